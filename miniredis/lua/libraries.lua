-- The libraries string, table and math of scripts.
--
-- They are Lua's own, without the functions and arguments that could crash it or that run for very long in C.

local MAX_STRING, READONLY, bad_argument, refuse, shortcut, contents_of, copy = ...
local raise, select, type, pairs, tostring, tonumber = error, select, type, pairs, tostring, tonumber
local rep, find, match, gmatch, gsub = string.rep, string.find, string.match, string.gmatch, string.gsub
local insert = table.insert

-- Lua 5.1's matcher recurses in C for each item of a pattern: 200,000 of them overrun the stack.
local function is_text(value) return type(value) == "string" or type(value) == "number" end
local function is_long(p) return type(p) == "string" and #p > 2000 end

-- string.dump is omitted, because it returns bytecode.  Functions that can run very long or overflow the
-- stack are wrapped.
local library = {string = copy(string, {"byte", "char", "format", "len", "lower", "reverse", "sub", "upper"})}
function library.string.rep(s, n)
  if type(s) ~= "string" and type(s) ~= "number" then bad_argument(1, "rep", "string", s) end
  local count = tonumber(n)
  if count == nil then bad_argument(2, "rep", "number", n) end
  s, n = tostring(s), count
  if s == "" then return s end                       -- C would loop n times without effect
  if #s * n > MAX_STRING then raise("resulting string too large", 2) end
  return rep(s, n)
end
function library.string.find(s, p, init, plain)
  if not is_text(s) then bad_argument(1, "find", "string", s) end
  if not is_text(p) then bad_argument(2, "find", "string", p) end
  if not plain and is_long(p) then refuse("pattern too long") end
  return find(s, p, init, plain)
end
function library.string.match(s, p, ...)
  if not is_text(s) then bad_argument(1, "match", "string", s) end
  if not is_text(p) then bad_argument(2, "match", "string", p) end
  if is_long(p) then refuse("pattern too long") end
  return match(s, p, ...)
end
function library.string.gmatch(s, p)
  if not is_text(s) then bad_argument(1, "gmatch", "string", s) end
  if not is_text(p) then bad_argument(2, "gmatch", "string", p) end
  if is_long(p) then refuse("pattern too long") end
  return gmatch(s, p)
end
function library.string.gsub(s, p, ...)
  if not is_text(s) then bad_argument(1, "gsub", "string", s) end
  if not is_text(p) then bad_argument(2, "gsub", "string", p) end
  if is_long(p) then refuse("pattern too long") end
  return gsub(s, p, ...)
end
for name, original in pairs({find = find, match = match, gmatch = gmatch, gsub = gsub}) do
  library.string[name] = shortcut("match", original, library.string[name])
end
library.string.gfind = library.string.gmatch

library.table = copy(table, {"concat", "remove", "sort", "maxn", "getn", "setn", "foreach", "foreachi"})
-- A position far before the list makes insert shift up to 2^31 elements in C, which cannot be interrupted.
function library.table.insert(t, ...)
  if type(t) ~= "table" then bad_argument(1, "insert", "table", t) end
  if contents_of[t] then raise(READONLY, 0) end
  local count = select("#", ...)
  if count == 1 then return insert(t, ...) end
  if count ~= 2 then refuse("wrong number of arguments to 'insert'") end
  local position = tonumber((...))
  if position == nil then bad_argument(2, "insert", "number", (...)) end
  if not (#t - position < 1000000) then
    refuse("bad argument #2 to 'insert' (position out of bounds)")
  end
  return insert(t, ...)
end
library.table.insert = shortcut("insert", insert, library.table.insert)

library.math = {}
for name, value in pairs(math) do library.math[name] = value end
-- Random numbers of POSIX's lrand48 with its initial state, so that a script gets the same ones as in Redis.  The state
-- of 48 bits is stored in two halves, because Lua's numbers are exact only up to 53 bits.
local floor, ceil = math.floor, math.ceil
local high, low = 0x1234AB, 0xCD330E
local function draw()
  local product = low * 0xECE66D + 11
  high = (high * 0xECE66D + low * 0x5DE + floor(product / 0x1000000)) % 0x1000000
  low = product % 0x1000000
  return (high * 128 + floor(low / 0x20000)) % 0x7FFFFFFF / 0x7FFFFFFF
end
-- Convert a number to a 32-bit integer as C does, through a 64-bit one.
local function as_int(number)
  if not (number >= -0x8000000000000000 and number < 0x8000000000000000) then return 0 end
  local bits = (number < 0 and ceil(number) or floor(number)) % 0x100000000
  return bits < 0x80000000 and bits or bits - 0x100000000
end
function library.math.random(...)
  local count, drawn = select("#", ...), draw()
  if count == 0 then return drawn end
  if count > 2 then raise("wrong number of arguments", 2) end
  local first, second = tonumber((...)), tonumber((select(count, ...)))
  if first == nil then bad_argument(1, "random", "number", ...) end
  if second == nil then bad_argument(2, "random", "number", (select(2, ...))) end
  local least, most = count == 1 and 1 or as_int(first), as_int(second)
  if least > most then raise("bad argument #" .. count .. " to 'random' (interval is empty)", 2) end
  return floor(drawn * as_int(most - least + 1)) + least
end
function library.math.randomseed(...)
  local seed = tonumber((...))
  if seed == nil then bad_argument(1, "randomseed", "number", ...) end
  seed = as_int(seed) % 0x100000000
  high, low = floor(seed / 256), seed % 256 * 65536 + 0x330E
end
return library
