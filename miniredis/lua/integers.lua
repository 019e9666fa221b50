-- `string.format` and `tonumber` for integers of 64 bits, where C's `long` has only 32, as on Windows.
--
-- Lua 5.1 passes integers through a `long` there, which would cut a time in milliseconds or the start of a hash. This
-- chunk replaces both functions; it runs before other chunks take them.

local format, gsub, match, rep, sub = string.format, string.gsub, string.match, string.rep, string.sub
local narrow_tonumber, select, type, unpack, pcall, raise = tonumber, select, type, unpack, pcall, error
local floor, ceil, abs = math.floor, math.ceil, math.abs
local PART, LIMIT = 2 ^ 24, 2 ^ 63

-- Call a function of Lua, whose errors are to name the line of the script.
local function checked(name, ok, result)
  if not ok then raise((gsub(result, "'%?'", "'" .. name .. "'", 1)), 3) end
  return result
end

-- The digits of a whole number's 64 bits.  Parts of 24 bits suit both hexadecimal and octal.
local function unsigned_digits(number, kind)
  local high, middle, low = floor(number / PART ^ 2) % 65536, floor(number / PART) % PART, number % PART
  if kind == "u" then  -- 2^64 is 1844674407 * 10^10 + 3709551616
    if number >= 0 then return format("%.0f", number) end
    local digits = format("%020.0f", -number)
    local left = 1844674407 - narrow_tonumber(sub(digits, 1, 10))
    local right = 3709551616 - narrow_tonumber(sub(digits, 11))
    if right < 0 then left, right = left - 1, right + 1e10 end
    return format("%.0f%010.0f", left, right)
  end
  local part = (kind == "o" and "%08" or "%06") .. kind
  return match(format(rep(part, 3), high, middle, low), "^0*(.+)")
end

local function wide_integer(number, flags, width, precision, kind)
  number = number < 0 and ceil(number) or floor(number)
  local is_signed = kind == "d" or kind == "i"
  if not (number >= -LIMIT and number < (is_signed and LIMIT or 2 * LIMIT)) then number = -LIMIT end
  local digits, prefix
  if is_signed then
    digits, prefix = format("%.0f", abs(number)), number < 0 and "-" or match(flags, "%+") or match(flags, " ") or ""
  else
    digits, prefix = unsigned_digits(number, kind), ""
    if match(flags, "#") and kind == "o" then digits = "0" .. digits end
    if match(flags, "#") and (kind == "x" or kind == "X") then prefix = "0" .. kind end
  end
  digits = rep("0", (narrow_tonumber(sub(precision, 2)) or 0) - #digits) .. digits
  local missing = (narrow_tonumber(width) or 0) - #prefix - #digits
  if match(flags, "%-") then return prefix .. digits .. rep(" ", missing) end
  if match(flags, "0") and precision == "" then return prefix .. rep("0", missing) .. digits end
  return rep(" ", missing) .. prefix .. digits
end

local function widened(form, ...)
  local values, at = {...}, 0
  form = gsub(form, "%%([-+ #0]*)(%d?%d?)(%.?%d?%d?)(.)", function(flags, width, precision, kind)
    if kind == "%" then return end
    at = at + 1
    local number = match(kind, "[diouxX]") and narrow_tonumber(values[at] or "")
    if number and not (number > -1 and number < 2 ^ 31) and not match(precision, "^%d") then
      values[at] = wide_integer(number, flags, width, precision, kind)
      return "%s"
    end
  end)
  return form, unpack(values, 1, select("#", ...))
end

function string.format(...)
  local result
  if type((...)) == "string" and match((...), "%%[-+ #%d.]*[diouxX]") then
    result = checked("format", pcall(format, widened(...)))
  else
    result = checked("format", pcall(format, ...))
  end
  return result
end

function tonumber(...)
  local text, base = ...
  if base == nil and text ~= nil then return narrow_tonumber(text) end
  local number = checked("tonumber", pcall(narrow_tonumber, ...))
  base = floor(narrow_tonumber(base or 10))
  if number == nil or base == 10 then return number end
  local sign, digits = match(text, "([-+]?)(%w+)")
  if base == 16 then digits = gsub(digits, "^0[xX]", "") end
  -- In two halves, so that only the sum is rounded.
  local high, low = 0, 0
  for at = 1, #digits do
    low = low * base + narrow_tonumber(sub(digits, at, at), base)
    high, low = high * base + floor(low / 2 ^ 32), low % 2 ^ 32
    if high >= 2 ^ 32 then return 2 ^ 64 end
  end
  if sign == "-" and high + low > 0 then high, low = 2 ^ 32 - high, -low end
  return high * 2 ^ 32 + low
end
