-- The environment of scripts.  It gets the host's functions and creates everything that scripts can use.
--
-- Guarantees, tested by tests/scripting/test_sandbox.py:
--
-- - a script cannot access Python objects, `debug`, `io`, `os.exit`, `getfenv`, `newproxy` or bytecode;
-- - it cannot change globals, libraries or metatables that exist after its end;
-- - it can be killed at any time, even inside pcall, xpcall, coroutines and table.sort;
-- - known ways to crash Lua 5.1 (unpack, patterns, bytecode, a chunk name that the parser loses) are blocked.
--
-- Not guaranteed: a single call of a C function cannot be interrupted, as in redis-server.  Arguments known to cause a
-- very long call are rejected.
--
-- Our own chunks are named "\1", to distinguish positions in them from those in a script.  The name of a script's own
-- chunks is always a constant, because the parser of Lua 5.1 does not keep a name given by the script alive.

local host, HOOK_INSTRUCTIONS, MAX_STRING, make_encoder, make_json, make_msgpack, make_libraries, make_api = ...

-- Our own chunks keep Lua's functions in local variables.  Scripts get copies, and wrappers for dangerous functions.
local sethook, getinfo = debug.sethook, debug.getinfo
local co_create, co_resume, co_status = coroutine.create, coroutine.resume, coroutine.status
local raw_pcall, raw_xpcall, raise, raw_unpack, select, type = pcall, xpcall, error, unpack, select, type
local rawset, rawget, rawequal = rawset, rawget, rawequal
local getmetatable, setmetatable, setfenv, loadstring = getmetatable, setmetatable, setfenv, loadstring
local concat, byte, dump, gsub = table.concat, string.byte, string.dump, string.gsub
local pairs, ipairs, next, tostring, tonumber = pairs, ipairs, next, tostring, tonumber
local collectgarbage = collectgarbage
local as_function = python.as_function
-- If native/scripting/lua_bridge.c was built, it makes the calls between Lua and Python, and has the usual cases of
-- some library functions.  These return nothing in other cases.
local native = attach_bridge and attach_bridge() or {}
attach_bridge = nil
local is_over, touch = native.is_over or as_function(host.is_over), native.touch or function() end

local SCRIPT, LIBRARY = "@user_script", "@user_function"
local READONLY = "Attempt to modify a readonly table"

-- A function in C that calls `wrapper` only for arguments that need it (native/scripting/lua_shortcuts.h).
local is_shortcut = {}
local function shortcut(kind, original, wrapper)
  if not native.shortcut then return wrapper end
  local made = native.shortcut(kind, original, wrapper)
  is_shortcut[made] = true
  return made
end

-- For the helpers of a wrapper: the level of the function that the script called, which may be its shortcut.
local function called_level()
  local outer = getinfo(4, "f")
  return outer and is_shortcut[outer.func] and 3 or 2
end

-- Raise an error at the line that called the wrapped function.
local function refuse(message) raise(message, called_level() + 1) end

-- Raise the error for a wrong argument at the line that called the wrapped function.  The message contains the name by
-- which the script called it, or `name` if Lua does not know it, as after a tail call.  For a method, the object is not
-- counted as an argument.
local function bad_argument(number, name, expected, ...)
  local got, level = select("#", ...) == 0 and "no value" or type((...)), called_level()
  local called, caller = getinfo(level, "n"), getinfo(level + 1, "S")
  if caller and caller.source ~= "=\1" then name = called.name or name end
  if called.namewhat == "method" then number = number - 1 end
  local problem = " (" .. expected .. " expected, got " .. got .. ")"
  if number == 0 then raise("calling '" .. name .. "' on bad self" .. problem, level + 1) end
  raise("bad argument #" .. number .. " to '" .. name .. "'" .. problem, level + 1)
end

-- Ending a script.  The count hook raises an error when the script must end.  The script may catch it with pcall, so a
-- second hook raises the error again at every instruction of the script's own code, and `finish` raises it after each
-- wrapped pcall, xpcall and resume.  Nested calls of these functions therefore cannot keep the script running.
local killed = false
local KILLED = "Script killed"
local function kill()
  local running = getinfo(2, "S")
  if running and running.source ~= "=\1" then raise(KILLED, 0) end
end
local function stop()
  killed = true touch()
  sethook(kill, "l", 1)
  raise(KILLED, 0)
end
local function hook() if killed or is_over() then stop() end end
local function finish(ok, ...)
  if not ok then
    if killed or is_over() then stop() end
    -- The host's functions raise no errors.  An error of the bridge is a Python object, which scripts must not get.
    if type((...)) == "userdata" then return false, "internal error" end
  end
  return ok, ...
end

-- A hook applies to a single coroutine, so each new coroutine gets its own.
local function hooked(f)
  if type(f) ~= "function" then bad_argument(1, "create", "Lua function", f) end
  local co = co_create(f)
  sethook(co, hook, "", HOOK_INSTRUCTIONS)
  return co
end

-- Tables that exist longer than a script are frozen: scripts get an empty table that reads from the contents and
-- refuses writes.  rawset, setmetatable and table.insert bypass __newindex, so their wrappers check `contents_of`.
local contents_of = setmetatable({}, {__mode = "k"})
local function refuse_write() raise(READONLY, 2) end
local function freeze(contents)
  local frozen = setmetatable({}, {__index = contents, __newindex = refuse_write, __metatable = false})
  contents_of[frozen] = contents
  return frozen
end

local function copy(library, names)
  local copied = {}
  for _, name in ipairs(names) do copied[name] = library[name] end
  return copied
end

local base = {
  error = raise, select = select, type = type, rawequal = rawequal, ipairs = ipairs, assert = assert, gcinfo = gcinfo,
  tostring = shortcut("tostring", tostring, tostring), tonumber = shortcut("tonumber", tonumber, tonumber),
  _VERSION = _VERSION,
}

-- Remove the position before an error message if it is in one of our own chunks, not in the script.
local function without_place(message)
  if type(message) == "string" and byte(message, 1) == 1 then return (gsub(message, "^\1:%d+: ", "")) end
  return message
end

-- As in Redis, pcall returns the text of an error that was raised as {err = text}.
local function caught(ok, ...)
  if ok then return ok, ... end
  local problem = ...
  if type(problem) == "table" then
    local text = rawget(problem, "err")
    if type(text) == "string" then return false, text end
    return false, problem
  end
  return false, without_place(problem)
end
function base.pcall(...)
  if select("#", ...) == 0 then bad_argument(1, "pcall", "value") end
  return caught(finish(raw_pcall(...)))
end

-- Call the error handler of xpcall after the stack is unwound.  Lua's own xpcall calls it with hooks disabled if a hook
-- raised the error, so an endless handler could not be stopped.
local function explained(explain, ok, ...)
  if ok then return ok, ... end
  local done, value = finish(raw_pcall(explain, without_place((...))))
  if done then return false, value end
  return false, "error in error handling"
end
function base.xpcall(f, explain) return explained(explain, finish(raw_pcall(f))) end

function base.pairs(...)
  local t = ...
  if type(t) ~= "table" then bad_argument(1, "pairs", "table", ...) end
  local contents = contents_of[t]
  if contents == nil then return next, t, nil end
  return function(_, key) return next(contents, key) end, t, nil
end
function base.next(t, ...)
  if type(t) ~= "table" then bad_argument(1, "next", "table", t) end
  return next(contents_of[t] or t, ...)
end
function base.rawget(t, key)
  if type(t) ~= "table" then bad_argument(1, "rawget", "table", t) end
  return rawget(contents_of[t] or t, key)
end
function base.rawset(t, key, value)
  if contents_of[t] then raise(READONLY, 0) end
  if type(t) ~= "table" then bad_argument(1, "rawset", "table", t) end
  return rawset(t, key, value)
end
function base.setmetatable(t, m)
  if contents_of[t] then raise(READONLY, 0) end
  if type(t) ~= "table" then bad_argument(1, "setmetatable", "table", t) end
  if m ~= nil and type(m) ~= "table" then bad_argument(2, "setmetatable", "nil or table", m) end
  if getmetatable(t) ~= nil and rawget(getmetatable(t), "__metatable") ~= nil then
    raise("cannot change a protected metatable", 2)
  end
  return setmetatable(t, m)
end

-- Lua 5.1 computes j-i+1 in an int; when that overflows it writes past its stack.
function base.unpack(t, i, j)
  if type(t) ~= "table" then bad_argument(1, "unpack", "table", t) end
  local has_first, has_last = i ~= nil, j ~= nil
  i, j = i == nil and 1 or tonumber(i), j == nil and #t or tonumber(j)
  if type(i) ~= "number" or type(j) ~= "number" then refuse("bad argument to 'unpack' (number expected)") end
  if not (j - i < 7999) or i < -2147483648 or j > 2147483647 then refuse("too many results to unpack") end
  -- The arguments and the results share 8,000 places on the stack, so pass no more arguments than were given.
  if has_last then return raw_unpack(t, i, j) end
  if has_first then return raw_unpack(t, i) end
  return raw_unpack(t)
end
base.pairs, base.next = shortcut("pairs", next, base.pairs), shortcut("next", next, base.next)
base.unpack = shortcut("unpack", raw_unpack, base.unpack)

-- Scripts cannot stop or slow down the garbage collector: garbage would then grow up to the memory limit.
function base.collectgarbage(option)
  if option == "count" then return collectgarbage("count") end
  if option == nil or option == "collect" then return collectgarbage("collect") end
  if option == "step" then return collectgarbage("step") end
  return 0
end

base.coroutine = {
  create = hooked,
  resume = function(...) return finish(co_resume(...)) end,
  status = co_status, running = coroutine.running, yield = coroutine.yield,
}
local function result_of(ok, ...)
  if not ok then raise(without_place((...)), 0) end
  return ...
end
function base.coroutine.wrap(f)
  local co = hooked(f)
  return function(...) return result_of(finish(co_resume(co, ...))) end
end

for name, library in pairs(make_libraries(MAX_STRING, READONLY, bad_argument, refuse, shortcut, contents_of, copy)) do
  base[name] = library
end
base.os = {clock = os.clock}

-- Find the innermost line of the script for an error.  xpcall calls this before the stack is unwound.
local function located(problem)
  local source, line
  for level = 2, 50 do
    local info = getinfo(level, "Sl")
    if info == nil then break end
    if info.source == SCRIPT or info.source == LIBRARY then source, line = info.source, info.currentline break end
  end
  if type(problem) == "table" then
    local text = rawget(problem, "err")
    if type(text) == "number" then text = tostring(text) end
    if type(text) ~= "string" then text = "ERR unknown error" end
    return {text, source, line, rawget(problem, "ignore_error_stats_update") and true or false}
  end
  local text = type(problem) == "userdata" and "internal error" or tostring(problem)
  if byte(text, 1) == 1 then
    text = without_place(text)
    if source then text = source:sub(2) .. ":" .. line .. ": " .. text end
  end
  return {"ERR " .. text, source, line, false}
end

-- Create the global environment of scripts or libraries.  Names that are not in `contents` and all writes are errors.
local function missing(_, name)
  raise("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end
local function environment(contents)
  setmetatable(contents, {__index = missing})
  local shown = freeze({__index = missing, __newindex = refuse_write})
  local meta = {__index = contents, __newindex = refuse_write, __metatable = shown}
  local env = setmetatable({}, meta)
  contents_of[env] = contents
  contents._G = env

  -- Compile source code for this environment.  Bytecode is refused, because it can crash the Lua runtime.
  local function compiled(source, name)
    if byte(source, 1) == 27 then return nil, "binary chunk refused" end
    local chunk, message = loadstring(source, name)
    if chunk then setfenv(chunk, env) end
    return chunk, message
  end
  function contents.loadstring(source)
    if type(source) ~= "string" and type(source) ~= "number" then bad_argument(1, "loadstring", "string", source) end
    return compiled(tostring(source), rawget(contents, "KEYS") and SCRIPT or LIBRARY)
  end
  function contents.load(read)
    if type(read) ~= "function" then bad_argument(1, "load", "function", read) end
    local pieces = {}
    while true do
      local piece = read()
      if piece == nil or piece == "" then break end
      if type(piece) ~= "string" then return nil, "reader function must return a string" end
      pieces[#pieces + 1] = piece
    end
    return compiled(concat(pieces), rawget(contents, "KEYS") and SCRIPT or LIBRARY)
  end
  return env, meta
end

local state = {client_resp = 2, script_resp = 2}
local encode = make_encoder(state, host.shown_double)
local pack = as_function(host.pack)
local tools = {
  as_function = as_function, bad_argument = bad_argument, freeze = freeze, contents_of = contents_of, copy = copy,
  newproxy = newproxy, getmetatable = getmetatable, stop = stop, EXHAUSTED = 4, touch = touch, native = native,
}

-- Raise errors of a library function at the line that called it, as functions in C do.
local function results_or_failure(ok, ...)
  if ok then return ... end
  raise(without_place((...)), 3)
end
-- `usual` is tried first, if there is one.
local function guarded(f, usual)
  if not usual then return function(...) return results_or_failure(raw_pcall(f, ...)) end end
  return function(...)
    local result = usual(...)
    if result ~= nil then return result end
    return results_or_failure(raw_pcall(f, ...))
  end
end
tools.guarded = guarded
local reset_json
base.cjson, reset_json = make_json(host, tools)
base.cmsgpack = make_msgpack(host, tools)
local api, loading_api, functions = make_api(host, tools, state, base)
for name, value in pairs(base) do
  if type(value) == "table" then base[name] = freeze(value) end
end
local library_base = {}
for name, value in pairs(base) do library_base[name] = value end
base.redis = freeze(api)
base.server = base.redis
library_base.redis = base.redis
library_base.server = base.redis
local script_env = environment(base)
local library_env, library_meta = environment(library_base)
-- The environment of a library while it is loaded: it can only register functions and log.
local loading_base = setmetatable({}, {__index = missing})
loading_base.redis = freeze(setmetatable(loading_api, {__index = missing}))
loading_base.server = loading_base.redis

-- ("x"):rep(n) must call the wrapped function, and scripts must not change that through getmetatable("").
local string_metatable = getmetatable("")
string_metatable.__index = base.string
local shown_string_metatable = freeze({__index = base.string})
local function getmetatable_of(o)
  if type(o) == "string" then return shown_string_metatable end
  if type(o) ~= "table" then return nil end
  local m = getmetatable(o)
  if m == false and contents_of[o] then return nil end
  return m
end
base.getmetatable, library_base.getmetatable = getmetatable_of, getmetatable_of

-- Delete Lua's own globals: from now on scripts can use only the copies and wrappers above.
local globals, names = _G, {}
for name in pairs(globals) do names[#names + 1] = name end
for _, name in ipairs(names) do globals[name] = nil end

local prepared = {}
local ERROR, KILL, REPLY, ERROR_REPLY = 1, 2, 3, 4

local function outcome(ok, value)
  reset_json()
  if killed then
    killed = false
    sethook(hook, "", HOOK_INSTRUCTIONS)
    local place = type(value) == "table" and value or {}
    return KILLED, KILL, place[2] or false, place[3] or false, false
  end
  if not ok then
    if type(value) ~= "table" then return "ERR " .. tostring(value), ERROR, false, false, false end
    return value[1], ERROR, value[2] or false, value[3] or false, value[4]
  end
  local kind = type(value)
  if kind == "table" then
    local text = rawget(value, "err")
    if type(text) == "string" then
      return text, ERROR_REPLY, rawget(value, "ignore_error_stats_update") and true or false
    end
    local encoded, reply, errors = raw_pcall(encode, value)
    if killed then return outcome(false) end
    if not encoded then return "ERR " .. tostring(without_place(reply)), ERROR, false, false, false end
    if errors then return reply, REPLY, errors end
    return reply, REPLY
  end
  if kind == "string" or kind == "number" or kind == "boolean" then return value end
  return nil
end

local program = {}

-- Compile source code; return its bytecode, or false and the error message.
function program.compile(source, is_library)
  local name = is_library and LIBRARY or SCRIPT
  if byte(source, 1) == 27 then return false, "binary chunk refused" end
  local chunk, message = loadstring(source, name)
  if not chunk then return false, message end
  return dump(chunk)
end

-- Load bytecode as script number `id`.  It must come from `compile`; only bytecode.py may have changed it.
function program.prepare(id, bytecode, is_library)
  local chunk = loadstring(bytecode, is_library and LIBRARY or SCRIPT)
  setfenv(chunk, is_library and library_env or script_env)
  prepared[id] = chunk
end

function program.forget(id) prepared[id] = nil end

-- Run a script whose keys and arguments are tables.
function program.run_with(id, resp, keys, argv)
  state.client_resp, state.script_resp = resp, 2
  base.KEYS, base.ARGV = keys, argv
  return outcome(raw_xpcall(prepared[id], located))
end

-- Run a script whose keys and arguments are passed one by one, which is faster if they are few.
function program.run(id, resp, key_count, ...)
  local keys, argv
  if key_count == 0 then
    keys, argv = {}, {...}
  elseif key_count == 1 then
    keys, argv = {(...)}, {select(2, ...)}
  elseif key_count == select("#", ...) then
    keys, argv = {...}, {}
  else
    keys, argv = {...}, {select(key_count + 1, ...)}
    for i = key_count + 1, #keys do keys[i] = nil end
  end
  state.client_resp, state.script_resp = resp, 2
  base.KEYS, base.ARGV = keys, argv
  return outcome(raw_xpcall(prepared[id], located))
end

-- Load a library: its chunk registers functions through the host.
function program.load_library(id)
  library_meta.__index = loading_base
  local ok, problem = raw_xpcall(prepared[id], located)
  library_meta.__index = library_base
  prepared[id] = nil
  if ok and not killed then return nil end
  return outcome(false, problem)
end

local entered, first, second
local function enter() return entered(first, second) end
function program.call_function(id, resp, keys, argv)
  state.client_resp, state.script_resp = resp, 2
  entered, first, second = functions[id], keys, argv
  local ok, value = raw_xpcall(enter, located)
  entered, first, second = nil, nil, nil
  return outcome(ok, value)
end
function program.forget_function(id) functions[id] = nil end

-- Reset the state after a script that did not end normally.
function program.reset()
  killed = false
  sethook(hook, "", HOOK_INSTRUCTIONS)
  base.KEYS, base.ARGV = nil, nil
  library_meta.__index = library_base
end

function program.collect() collectgarbage("collect") end
if native.enter_by then native.enter_by(prepared, functions, base, state, located, outcome, stop) end
sethook(hook, "", HOOK_INSTRUCTIONS)
return program
