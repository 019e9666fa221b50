-- For Redis and Valkey: makes values of the pages that miniredis has written (keyspace/segments/pages/heads.py).
-- ARGV: the hash of the pages, the hash of the heads, and the databases that have segments.
local pages, heads, piece = ARGV[1], ARGV[2], ARGV[1] .. ':piece'
-- It must raise no error, which would crash these servers.  But any call can fail: the script has the rights of the
-- default user, and obeys min-replicas-to-write.  So the pages and the heads stay unless every value was made.
local call, db = redis.call
local is_complete = true

local function read(name)
  call('SELECT', 0)
  local page = call('HGET', pages, name)
  call('SELECT', db)
  return page
end

local function append(key, number, skipped, count)
  local page = read('q' .. number)
  if not page then return end
  call('RESTORE', piece, 0, page, 'REPLACE')
  local is_list = call('TYPE', piece).ok == 'list'
  local items = is_list and call('LRANGE', piece, 0, -1) or call('XRANGE', piece, '-', '+')
  for at = skipped + 1, skipped + (count or #items) do
    if is_list then call('RPUSH', key, items[at]) else call('XADD', key, items[at][1], unpack(items[at][2])) end
  end
end

local function patch(text)
  local at, count, size = 1
  while at < #text do
    local words = {}
    count, at = text:match('^%*(%d+)\r\n()', at)
    for index = 1, count do
      size, at = text:match('^%$(%d+)\r\n()', at)
      words[index], at = text:sub(at, at + size - 1), at + size + 2
    end
    call(unpack(words))
  end
end

local function expire(key, expiry)
  if expiry < 0 then call('PERSIST', key) else call('PEXPIREAT', key, ('%.0f'):format(math.min(expiry, 9.2e18))) end
end

local function assemble(key, head, expiry)
  call('DEL', key)
  for letter, rest in head:match('\n(.*)'):gmatch('(%a)(%S+)') do
    local first, second, third = rest:match(letter == 'q' and '(.*)%-(.*)' or '([^,]*),?([^,]*),?([^,]*)')
    if letter == 'v' then call('RESTORE', key, 0, read(letter .. rest))
    elseif letter == 's' then call('SET', key, read(letter .. rest))
    elseif letter == 'c' then patch(read(letter .. rest))
    elseif letter == 'p' then append(key, first, second, third)
    elseif letter == 'x' then call('XSETID', key, first, 'ENTRIESADDED', second, 'MAXDELETEDID', third)
    else for number = first, second do append(key, number, 0) end end
  end
  expire(key, expiry)
end

local function fail(subject, problem)
  is_complete = false
  local reason = type(problem) == 'table' and problem.err or problem
  redis.log(redis.LOG_WARNING, '== CRITICAL == ' .. subject .. ' cannot be loaded (' .. tostring(reason) ..
    '). The pages are kept. Stop this server, and use SAVE in miniredis')
end

local function assemble_database()
  call('SELECT', db)
  local found = call('HGETALL', heads)
  for index = 1, #found, 2 do
    local key, head = found[index], found[index + 1]
    local marker = 'miniredis:pages:' .. redis.sha1hex(head)
    if call('TYPE', key).ok == 'string' and call('GET', key) == marker then
      local expiry = call('PEXPIRETIME', key)
      call('SET', key, marker, 'KEEPTTL')  -- shows that the marker can be put back
      local is_made, problem = pcall(assemble, key, head, expiry)
      if not is_made then
        fail('The key ' .. key, problem)
        call('SET', key, marker)  -- commands then fail, instead of using a part of the value
        pcall(expire, key, expiry)
      end
    end
  end
end

local function delete(database, key)
  call('SELECT', database)
  call('DEL', key)
end

for at = 3, #ARGV do
  db = ARGV[at]
  local is_read, problem = pcall(assemble_database)
  if not is_read then fail('The large values of database ' .. db, problem) end
  pcall(delete, db, piece)
end
if is_complete then
  for at = 3, #ARGV do pcall(delete, ARGV[at], heads) end
  pcall(delete, 0, pages)
end
