// The results of a query: a table with a column for each field, also of JSON documents, and their download.

import { h, fill, table, flushCard, attempt, count, amount, toast } from "../dom.js";
import { text, object, pairs, number, isBinary, bytesOf } from "../values.js";
import { clipped, keyLink } from "../rows.js";
import { shownVector } from "../vectors.js";

export const PAGE = 20;
const LONGEST_VALUE = 400;
// With more columns than this, values are cut to one line.
const FEW_COLUMNS = 5;
const MOST_COLUMNS = 200;
const DOWNLOAD_PAGE = 1000;
const MOST_DOWNLOADED = 10000;
const TOKEN = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;
// As `miniredis export` has it: spreadsheets run such a cell as a formula, unless an apostrophe precedes it.
const FORMULA = /^'*[=+\-@\t\r]/;
const NUMBER = /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/;

// JSON.parse would round large numbers and sort names that are numbers.  So each string gets an "s" in front, and each
// number becomes a string with an "n".
function parsed(json) {
  return JSON.parse(json.replace(TOKEN, (token) => (token[0] === '"' ? `"s${token.slice(1)}` : `"n${token}"`)));
}

function jsonOf(value) {
  return JSON.stringify(value).replace(TOKEN, (token) => (token[1] === "n" ? token.slice(2, -1) : `"${token.slice(2)}`));
}

function isObject(value) {
  return value !== null && typeof value === "object" && !Array.isArray(value);
}

// The whole document in the field `$`, or null.  From dialect 3 on, it is in an array.
function documentOf(value) {
  try {
    const found = parsed(value);
    return [found].flat().length === 1 && isObject([found].flat()[0]) ? [found].flat()[0] : null;
  } catch {
    return null;
  }
}

// The values of a document as texts, those of nested objects under names such as address.city.
function flattened(value, path = "") {
  return Object.entries(value).flatMap(([name, each]) => {
    if (isObject(each) && Object.keys(each).length) return flattened(each, `${path}${name.slice(1)}.`);
    return each === null ? [] : [[path + name.slice(1), typeof each === "string" ? each.slice(1) : jsonOf(each)]];
  });
}

function rowOf(result, vectorOf) {
  const { id, extra_attributes: attributes } = object(result);
  const fields = new Map(pairs(attributes).map(([name, value]) => {
    const vector = vectorOf(name, value);
    return [text(name), vector ? { vector } : value];
  }));
  const whole = documentOf(fields.get("$"));
  if (whole) fields.delete("$");
  return { id, fields, whole, values: new Map([...(whole ? flattened(whole) : []), ...fields]) };
}

function namesOf(rows) {
  return [...new Set(rows.flatMap((row) => [...row.values.keys()]))];
}

function textOf(value) {
  if (value?.vector) return JSON.stringify(value.vector);
  return Array.isArray(value) ? value.map(text).join(", ") : text(value);
}

function shownValue(value) {
  if (value?.vector) return shownVector(value.vector);
  if (isBinary(value)) return h("span", { className: "muted" }, `${bytesOf(value).length} bytes`);
  const given = clipped(textOf(value), LONGEST_VALUE);
  return given.length > 30 ? h("span", { title: given }, given) : given;
}

function csvOf(rows) {
  const hasKeys = rows.some((row) => row.id !== undefined);
  const names = namesOf(rows);
  const cell = (value) => {
    const given = isBinary(value) ? "" : textOf(value);
    const safe = FORMULA.test(given) && !NUMBER.test(given) ? `'${given}` : given;
    return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
  };
  const line = (key, values) => `${[...(hasKeys ? [key] : []), ...values].map(cell).join(",")}\r\n`;
  // Excel needs the mark to recognise UTF-8.
  return ["\ufeff", line("_key", names), ...rows.map((row) => line(text(row.id), names.map((name) => row.values.get(name))))];
}

function linesOf(rows) {
  return rows.map(({ id, fields, whole }) => {
    const texts = [...fields].filter(([, value]) => !isBinary(value)).map(([name, value]) => [`s${name}`, value?.vector?.map((each) => `n${each}`) ?? `s${textOf(value)}`]);
    const [key, kind] = id === undefined ? [] : [{ s_key: `s${text(id)}` }, { s_as: whole ? "sjson" : "shash" }];
    return `${jsonOf({ ...key, ...whole, ...Object.fromEntries(texts), ...kind })}\n`;
  });
}

const FORMATS = { CSV: ["csv", "text/csv", csvOf], "JSON Lines": ["jsonl", "application/jsonl", linesOf] };

// One more than MOST_DOWNLOADED rows if there are that many.
async function allRows(search, vectorOf) {
  const rows = [];
  for (let size = DOWNLOAD_PAGE; rows.length <= MOST_DOWNLOADED;) {
    const wanted = Math.min(size, MOST_DOWNLOADED + 1 - rows.length);
    try {
      const fresh = object(await search(rows.length, wanted)).results;
      rows.push(...fresh.map((each) => rowOf(each, vectorOf)));
      if (fresh.length < wanted) break;
    } catch (problem) {
      if (size === 1 || !problem.message.includes("reply is larger")) throw problem;
      size = Math.ceil(size / 4);
    }
  }
  return rows;
}

function download(name, rows, [ending, type, write]) {
  const address = URL.createObjectURL(new Blob(write(rows.slice(0, MOST_DOWNLOADED)), { type }));
  h("a", { href: address, download: `${name}.${ending}` }).click();
  setTimeout(() => URL.revokeObjectURL(address), 60000);
  if (rows.length > MOST_DOWNLOADED) toast(`The file has only the first ${amount(MOST_DOWNLOADED)} results.`, true);
  if (rows.some((row) => [...row.fields.values()].some(isBinary))) toast("Binary values are left out.");
}

// `search(offset, count)` loads more, unless the query has its own LIMIT; `actions`, if given, makes the buttons of a
// document.  `vectorOf` is a `vectorReader`.
export function results(index, first, search, actions, vectorOf) {
  const rows = [];
  const place = h("div", {});
  const seen = h("span", { className: "muted small" });
  const more = h("button", { type: "button", onclick: () => attempt(async () => add(await search(rows.length, PAGE))) }, "More");
  const total = number(object(first).total_results);

  function add(reply) {
    const info = object(reply);
    rows.push(...info.results.map((each) => rowOf(each, vectorOf)));
    const hasKeys = rows.some((row) => row.id !== undefined);
    const all = namesOf(rows);
    const names = all.slice(0, MOST_COLUMNS);
    const columns = [...(hasKeys ? ["Key"] : []), ...names, ...(hasKeys && actions ? [""] : [])];
    place.classList.toggle("wide", names.length > FEW_COLUMNS);
    fill(place, table(columns, rows.map((row) => [
      ...(hasKeys ? [[keyLink(row.id), "mono"]] : []),
      ...names.map((name) => (row.values.has(name) ? shownValue(row.values.get(name)) : "")),
      ...(hasKeys && actions ? [[actions(row.id), "tight"]] : []),
    ]), "Nothing matches."));
    for (const line of place.querySelectorAll("tbody tr")) [...line.cells].forEach((cell, at) => { cell.dataset.label = columns[at]; });
    place.querySelector("table")?.classList.add("stacked", "labelled");
    const warnings = [...(info.warning || []).map(text), ...(all.length > names.length ? [`the first ${MOST_COLUMNS} fields`] : [])];
    seen.textContent = [`${count(rows.length)} of ${count(Math.max(total, rows.length))}`, ...warnings].join(" · ");
    more.hidden = !search || info.results.length < PAGE || rows.length >= total;
  }

  add(first);
  const downloads = Object.entries(FORMATS).map(([label, format]) => h("button", {
    className: "small",
    title: `Download the results as ${label}`,
    onclick: () => attempt(async () => download(index, search ? await allRows(search, vectorOf) : rows, format)),
  }, label));
  const title = h("div", { className: "row" }, h("h2", {}, "Results"), seen, h("div", { className: "spacer" }),
    rows.length ? [h("span", { className: "muted small" }, "Download"), downloads] : null);
  const made = flushCard(title, place, h("div", { className: "row after" }, more));
  made.classList.add("results");
  return made;
}
