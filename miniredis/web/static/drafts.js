// Stored values as text in a form, and back, so that the bytes that were not edited stay.
//
// A form cannot hold every value: a textarea turns CR and CR LF into LF, an input drops both, and neither has bytes
// that are not UTF-8.  So a value is edited as plain text, as text whose line ends are all CR LF, or with \xNN escapes.

import { text, isBinary, unescaped } from "./values.js";

const CONTROL = /[\x00-\x08\x0b-\x1f\x7f]/;
// Deeper levels of JSON are not indented further, since the text would grow with the square of the depth.
const MAX_INDENT = 32;

function escaped(value, multiline) {
  if (isBinary(value)) return text(value);
  const hex = (c) => (multiline && c === "\n" ? c : `\\x${c.charCodeAt(0).toString(16).padStart(2, "0")}`);
  return value.replace(/[\x00-\x08\x0a-\x1f\x7f]|\\(?=x)/g, hex);
}

// `text` is for the form, and `value(typed)` for the server; `textOf` is the inverse of `value`.
export function draftOf(stored, { multiline = false } = {}) {
  const draft = (textOf, value, hint = "", lineEnd = "\n") => ({ stored, text: textOf(stored), textOf, value, hint, lineEnd });
  if (!isBinary(stored)) {
    const isPlain = (line) => !CONTROL.test(line) && !line.includes("\n");
    if (isPlain(stored) || (multiline && stored.split("\n").every(isPlain))) return draft((value) => value, (typed) => typed);
    if (multiline && stored.split("\r\n").every(isPlain)) {
      return draft((value) => value.replaceAll("\r\n", "\n"), (typed) => typed.replaceAll("\n", "\r\n"), "Lines end with CR LF.", "\r\n");
    }
  }
  return draft((value) => escaped(value, multiline), unescaped, "\\xNN stands for a byte.");
}

// JSON with one item a line, or null if it is not JSON.  Only white space changes: JSON.stringify would round large
// numbers, reorder keys that are numbers, drop repeated keys and rewrite escapes.
export function indented(json, lineEnd) {
  try {
    JSON.parse(json);
  } catch {
    return null;
  }
  let depth = 0;
  const newLine = () => lineEnd + "  ".repeat(Math.min(depth, MAX_INDENT));
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token[0] === '"') return token;
    if (token === "{" || token === "[") {
      depth++;
      return token + newLine();
    }
    if (token === "}" || token === "]") {
      depth--;
      return newLine() + token;
    }
    return { ",": `,${newLine()}`, ":": ": " }[token] ?? token.replace(/\s/g, "");
  });
}
