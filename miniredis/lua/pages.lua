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

-- Iterates over the arrays of a text in RESP.
local function arrays(text)
  local at, count, size = 1
  return function()
    if at >= #text then return end
    local words = {}
    count, at = text:match('^%*(%d+)\r\n()', at)
    for index = 1, count do
      size, at = text:match('^%$(%d+)\r\n()', at)
      words[index], at = text:sub(at, at + size - 1), at + size + 2
    end
    return words
  end
end

local function patch(text)
  for words in arrays(text) do call(unpack(words)) end
end

-- The checksum of DUMP, computed in halves of 32 bits.
local function crc64(parts)
  local xor, left, right, byte, lows, highs = bit.bxor, bit.lshift, bit.rshift, string.byte, {}, {}
  for index = 0, 255 do
    local low, high = index, 0
    for _ = 1, 8 do
      local odd = low % 2
      low, high = xor(right(low, 1), left(high, 31), odd * 0xac4bc9b5), xor(right(high, 1), odd * 0x95ac9329)
    end
    lows[index], highs[index] = low, high
  end
  local low, high = 0, 0
  for _, part in ipairs(parts) do
    for at = 1, #part do
      local index = xor(low, byte(part, at)) % 256
      low, high = xor(right(low, 8), high % 256 * 2^24, lows[index]), xor(right(high, 8), highs[index])
    end
  end
  return struct.pack('<I4I4', low % 2^32, high % 2^32)
end

-- Appends the rows of a page (datatypes/streams/pending_pages.py) to `rows` as DUMP has them, and their IDs to `owned`.
local function add_rows(page, gone, rows, owned)
  local count, at = page:match('^r(%x+)[^\n]*\n()')
  local planes, texts = page:byte(at), {}
  local positions, record = {page:byte(at + 1, at + planes)}, {page:byte(at + planes + 1, at + planes + 48)}
  count, at = tonumber(count, 16), at + planes + 49
  for row = 0, count - 1 do
    if bit.rshift(gone:byte(math.floor(row / 8) + 1) or 0, row % 8) % 2 == 0 then
      for plane = 1, planes do record[positions[plane] + 1] = page:byte(at + (plane - 1) * count + row) end
      local id, rest = string.char(unpack(record, 1, 16)), string.char(unpack(record, 17, 40))
      local owner, time, deliveries = struct.unpack('>I8c8I8', rest)
      texts[#texts + 1] = id .. time:reverse() .. (deliveries < 64 and rest:sub(24) or '\129' .. rest:sub(17))
      table.insert(owned[owner], id)
    end
  end
  rows[#rows + 1], rows.count = table.concat(texts), rows.count + #texts
end

-- The payload of a stream's groups with their cold pending entries (keyspace/segments/pages/pending_index.py).
-- No command could add these: XCLAIM skips deleted entries, and changes the times of its consumer.
local function with_pending(payload, index)
  local parts, copied, at, code = {}, 1, 2, payload:byte(1)
  local function length()  -- of a string that is stored as an integer: its bytes
    local first = payload:byte(at)
    local number, size = first < 128 and first % 64 or 0, first < 64 and 0 or first < 128 and 1 or 4 * (first - 127)
    if first >= 192 then number, size = 2^(first - 192), 0 end
    for offset = 1, size do number = number * 256 + payload:byte(at + offset) end
    at = at + 1 + size
    return number
  end
  local function skip(size) at = at + size end
  local function lengthen(count, texts)  -- returns the old length
    parts[#parts + 1] = payload:sub(copied, at - 1)
    local old = length()
    parts[#parts + 1], copied = struct.pack('>BI4', 128, old + count), at
    for _, text in ipairs(texts) do parts[#parts + 1] = text end
    return old
  end
  local next_array = arrays(index)
  local group = next_array()
  for _ = 1, 9 do length() end  -- the counters and IDs of the stream
  for place = 0, length() - 1 do
    local rows, owned, consumers = {count = 0}, {}, {}
    if group and tonumber(group[1]) == place then
      local numbers, ranges = next_array(), next_array()
      for each = 1, #numbers / 2 do
        consumers[each] = {}
        owned[tonumber(numbers[2 * each - 1])] = consumers[each]
      end
      for each = 1, #ranges, 2 do
        local page = read('r' .. ranges[each])
        if page then add_rows(page, ranges[each + 1], rows, owned) end
      end
      group = next_array()
    end
    skip(length())  -- the name
    for _ = 1, 3 do length() end  -- the position
    for _ = 1, lengthen(rows.count, rows) do skip(24) length() end
    for each = 1, length() do
      local ids = consumers[each] or {}
      skip(length() + (code >= 21 and 16 or 8))  -- the name and the times
      skip(16 * lengthen(#ids, {table.concat(ids)}))
    end
    if code >= 27 then skip(16 * length()) end  -- released entries
  end
  parts[#parts + 1] = payload:sub(copied, -9)
  parts[#parts + 1] = crc64(parts)
  return table.concat(parts)
end

local function expire(key, expiry)
  if expiry < 0 then call('PERSIST', key) else call('PEXPIREAT', key, ('%.0f'):format(math.min(expiry, 9.2e18))) end
end

local function assemble(key, head, expiry)
  local index
  call('DEL', key)
  for letter, rest in head:match('\n(.*)'):gmatch('(%a)(%S+)') do
    local first, second, third = rest:match(letter == 'q' and '(.*)%-(.*)' or '([^,]*),?([^,]*),?([^,]*)')
    if letter == 'i' then index = assert(read(letter .. rest), 'a page is missing')
    elseif letter == 'v' and index then call('RESTORE', key, 0, with_pending(read(letter .. rest), index))
    elseif letter == 'v' then call('RESTORE', key, 0, read(letter .. rest))
    elseif letter == 's' then call('SET', key, read(letter .. rest))
    elseif letter == 'c' then patch(read(letter .. rest))
    elseif letter == 'p' then append(key, first, second, third)
    elseif letter == 'x' then call('XSETID', key, first, 'ENTRIESADDED', second, 'MAXDELETEDID', third)
    elseif letter == 'q' then for number = first, second do append(key, number, 0) end end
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
