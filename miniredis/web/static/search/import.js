// Imports a file.  The preview is a dry run of `miniredis import` (see uploads.py), so it shows what will be stored.

import { post, awaited } from "../wire.js";
import { h, fill, head, table, card, flushCard, badge, size, amount, loading } from "../dom.js";

// Half of what the server takes in one request.
const PIECE = 512 * 1024;
const TYPES = ["text", "tag", "exact", "number", "boolean", "json", "vector", "geo"];
const KEYS = { "": "A column such as id, else numbers", append: "Numbers after the highest (--append)", "row-keys": "Numbers from 1 (--row-keys)" };

let dropped = null;
// Shows a file, while this view is open.
let take = null;
// The server has one file for each login, and reads it once at a time.
let lastWork = Promise.resolve();

function inTurn(work) {
  const result = awaited(lastWork.then(work));
  lastWork = result.catch(() => {});
  return result;
}

export function choose(file) {
  if (take) take(file);
  else dropped = file;
}

async function upload(file, bar) {
  for (let offset = 0; offset === 0 || offset < file.size; offset += PIECE) {
    await post(`/api/upload?offset=${offset}`, file.slice(offset, offset + PIECE));
    bar.value = offset + PIECE;
  }
}

function prefixOf(name) {
  const stem = name.replace(/(\.[a-z]+)\.zip$/i, "$1").replace(/\.(gz|bz2|xz)$/i, "").replace(/(.)\.[^.]*$/, "$1");
  return `${stem.replace(/[^\p{L}\p{N}_]+/gu, "_").replace(/^_+|_+$/g, "")}:`;
}

// Each control is named after its option, which the messages of the import mention.
function setting(label, name, control) {
  control.name = name;
  return h("label", { className: "field" }, h("span", {}, label, " ", h("code", {}, name === "keys" ? "" : `--${name}`)), control);
}

const line = (placeholder, value = "") => h("input", { className: "mono", placeholder, value, spellcheck: false, autocomplete: "off" });
const choice = (labels) => h("select", {}, Object.entries(labels).map(([value, label]) => h("option", { value }, label)));
const check = (label, name, checked = false) => h("label", { className: "check", title: `--${name}` }, h("input", { type: "checkbox", name, checked }), label);
const problemOf = (problem) => h("p", { className: "problem", role: "alert" }, problem.message);

export function show(view) {
  const picker = h("input", { type: "file", hidden: true, onchange: () => { if (picker.files.length) take(picker.files[0]); picker.value = ""; } });
  const pick = (className) => h("button", { className, onclick: () => picker.click() }, "Choose a file");
  const body = h("div", { className: "stack import" },
    h("section", { className: "card drop" },
      h("h2", {}, "Drop a file here"),
      h("p", { className: "muted" }, "CSV, JSON, JSON Lines, GeoJSON, xlsx or Parquet. You see its columns before anything is stored."),
      pick("primary")));
  fill(view, head("Import", picker), body);
  take = async (file) => {
    const bar = h("progress", { max: file.size || 1, value: 0, "aria-label": "Uploaded" });
    const place = h("div", { className: "stack" }, bar);
    fill(body, h("div", { className: "row" }, h("span", { className: "keyname" }, file.name), badge(size(file.size)), h("div", { className: "spacer" }), pick("")), place);
    try {
      await inTurn(() => upload(file, bar));
      showPreview(place, file);
    } catch (problem) {
      fill(place, problemOf(problem));
    }
  };
  if (dropped) take(dropped);
  dropped = null;
  return () => { take = null; };
}

function showPreview(place, file) {
  const types = new Map();
  const report = h("div", {});
  const columns = h("div", {});
  const button = h("button", { className: "primary", type: "button", onclick: store }, "Import");
  const form = h("form", { className: "stack", onchange: preview, onsubmit: (event) => event.preventDefault() },
    h("div", { className: "settings" },
      setting("Key prefix", "prefix", line("", prefixOf(file.name))),
      setting("Key column", "key", line("automatic")),
      setting("Store as", "as", choice({ "": "Automatic", hash: "Hashes", json: "JSON documents" })),
      setting("Decimal mark", "decimal", choice({ "": "Automatic", point: "Point: 1,234.5", comma: "Comma: 1.234,5" }))),
    h("details", {}, h("summary", {}, "More options"), h("div", { className: "settings" },
      setting("Without a column, keys are", "keys", choice(KEYS)),
      setting("Encoding", "encoding", line("automatic")),
      setting("Delimiter", "delimiter", line("automatic")),
      setting("Quoting", "quoting", choice({ "": "Automatic", double: "double", backslash: "backslash", single: "single", none: "none" })),
      setting("Language of the index", "language", line("automatic")),
      setting("Header in line", "header-line", line("automatic")),
      setting("Without a header", "columns", line("id,name")),
      setting("Sheet", "sheet", line("the first")),
      setting("Array in JSON", "records", line("automatic")))),
    h("div", { className: "row" },
      check("Create a search index", "index", true), check("Replace existing keys", "replace"), check("Keep everything as text", "all-text"),
      check("Keep all rows", "keep-rows"),
      h("div", { className: "spacer" }), button));
  let turn = 0;

  function run(isDry) {
    const options = { "dry-run": isDry, type: [...types].map(([name, type]) => `${name}=${type}`) };
    for (const control of form.querySelectorAll("[name]")) {
      if (control.type === "checkbox") options[control.name] = control.checked;
      else if (control.name !== "keys" && (control.value || control.name === "prefix")) options[control.name] = control.value;
    }
    if (!options.key && form.elements.keys.value) options[form.elements.keys.value] = true;
    return post("/api/import", JSON.stringify({ name: file.name, options }));
  }

  async function preview() {
    const mine = ++turn;
    const isWanted = () => mine === turn && place.isConnected;
    button.disabled = true;
    if (!report.childElementCount) fill(report, loading());
    try {
      const result = await inTurn(() => isWanted() && run(true));
      if (!isWanted()) return;
      fill(report, reportCard("What the import will do", result));
      fill(columns, columnsCard(result));
      button.disabled = !result.stored;
      button.textContent = `Import ${amount(result.stored)} ${result.stored === 1 ? "record" : "records"}`;
    } catch (problem) {
      if (isWanted()) fill(report, problemOf(problem));
    }
  }

  async function store() {
    // No preview must overtake the import, or repeat it.
    for (const control of place.querySelectorAll("input, select, button")) control.disabled = true;
    button.textContent = "Importing…";
    try {
      const result = await inTurn(() => run(false));
      const [label, target] = result.index ? ["Search the records", `search/${encodeURIComponent(result.index)}`] : ["Show the first record", `keys/0/${encodeURIComponent(result.keys[0])}`];
      fill(place, reportCard(result.not_stored ? "Imported in part" : "Imported", result), h("p", {}, h("a", { href: `#/${target}` }, label)));
    } catch (problem) {
      for (const control of place.querySelectorAll("input, select, button")) control.disabled = false;
      button.textContent = "Import";
      fill(report, problemOf(problem));
    }
  }

  // A row for each column, so that any number of them fits.
  function columnsCard(result) {
    const typeChoice = ({ name, type }) => {
      const changed = ({ target }) => {
        if (target.value) types.set(name, target.value);
        else types.delete(name);
        preview();
      };
      return h("select", { "aria-label": `Type of ${name}`, onchange: changed },
        h("option", { value: "" }, types.has(name) ? "automatic" : `${type} (automatic)`),
        TYPES.map((each) => h("option", { value: each, selected: types.get(name) === each }, each)));
    };
    const rows = result.columns.map((column) => [
      [column.name, "mono"], [typeChoice(column), "tight"], [column.field ? badge(column.field) : "", "tight"], ...column.values,
    ]);
    return flushCard("Columns and first records", h("div", { className: "wide" }, table(["Column", "Type", "Index", ...result.keys], rows)));
  }

  fill(place, card(null, form), report, columns);
  preview();
}

// The schema is in the table of columns, so its command is left out; the counts come first.
function reportCard(title, result) {
  const lines = result.output.filter((each) => !each.startsWith("FT.CREATE "));
  const counts = lines.findIndex((each) => /^(Stored|Would store) /.test(each));
  return card(title, h("pre", { className: "plan" }, [...lines.slice(counts), ...lines.slice(0, counts)].join("\n")));
}
