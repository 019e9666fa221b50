// Search indexes: their fields and progress, and queries with their results and FT.EXPLAIN.

import { command, edit, expect, has, ReplyError } from "./wire.js";
import { h, fill, head, table, flushCard, card, badge, attempt, confirm, count, size, pairsList, every } from "./dom.js";
import { text, object, pairs, items, number, isBinary, bytesOf, words } from "./values.js";
import { clipped, keyLink } from "./rows.js";
import { vectorFields, similarButtons } from "./vectors.js";

const PAGE = 20;
const MEGABYTE = 1048576;
const LONGEST_VALUE = 400;
const KINDS = { "FT.SEARCH": "Documents", "FT.AGGREGATE": "Groups and sums" };

// The condition that is added to the query when a field is clicked, by the field's type.
const CONDITIONS = {
  TEXT: (name) => `@${name}:(word)`,
  TAG: (name) => `@${name}:{value}`,
  NUMERIC: (name) => `@${name}:[-inf +inf]`,
  GEO: (name) => `@${name}:[0 0 100 km]`,
  GEOSHAPE: (name) => `@${name}:[WITHIN $shape]`,
  VECTOR: (name) => `=>[KNN 10 @${name} $vector]`,
};

// An attribute is a map in RESP3; its names are as the index writes them.
function fieldOf(reply) {
  const about = object(reply);
  const options = (about.flags || []).map(text);
  if (about.WEIGHT !== undefined && number(about.WEIGHT) !== 1) options.unshift(`weight ${text(about.WEIGHT)}`);
  if (text(about.SEPARATOR) && text(about.SEPARATOR) !== ",") options.unshift(`separator ${text(about.SEPARATOR)}`);
  if (about.dim !== undefined) options.unshift(`${text(about.algorithm)}, ${text(about.dim)} × ${text(about.data_type)}, ${text(about.distance_metric)}`);
  return { path: text(about.identifier), name: text(about.attribute), type: text(about.type), options: options.join(", ") };
}

function shownValue(value) {
  if (isBinary(value)) return h("span", { className: "muted" }, `${bytesOf(value).length} bytes`);
  const given = Array.isArray(value) ? value.map(text).join(", ") : text(value);
  return given.length > LONGEST_VALUE ? `${given.slice(0, LONGEST_VALUE)}…` : clipped(given);
}

// The PARAMS part of the options, which FT.EXPLAIN needs, too.
function parametersOf(options) {
  const at = options.findIndex((word) => text(word).toUpperCase() === "PARAMS");
  return at < 0 ? [] : options.slice(at, at + 2 + Number(options[at + 1]));
}

export function show(view, [givenIndex, givenQuery]) {
  const list = h("ul", { className: "keylist" });
  const detail = h("div", { className: "detail stack" });
  const split = h("div", { className: "split" }, h("section", { className: "card flush list" }, list), detail);
  let stop = null;
  fill(view, head("Search", h("button", { onclick: () => attempt(load) }, "Refresh")), split);
  fill(detail, h("div", { className: "card empty" }, "Choose an index to see its fields and to try queries."));

  async function load() {
    // Names are simple strings, or bulk strings if they are not a single line of text.
    const names = items(await command(["FT._LIST"])).map((name) => name.ok ?? name);
    names.sort((one, other) => text(one).localeCompare(text(other), "en", { numeric: true }));
    const row = (name) => {
      const documents = h("span", { className: "muted small" });
      command(["FT.INFO", name]).then((about) => { documents.textContent = count(number(object(about).num_docs)); }, () => {});
      const button = h("button", { onclick: () => open(name, "") }, h("span", { className: "name", title: text(name) }, text(name)), documents);
      button.dataset.index = text(name);
      return h("li", {}, button);
    };
    fill(list, names.length ? names.map(row) : h("li", { className: "empty" }, "There is no index. FT.CREATE makes one."));
  }

  async function open(name, query) {
    stop?.();
    remember(name, query);
    for (const button of list.querySelectorAll("button")) {
      if (button.dataset.index === text(name)) button.setAttribute("aria-current", "true");
      else button.removeAttribute("aria-current");
    }
    split.classList.add("open");
    const about = h("div", {});
    const fields = h("div", {});
    // The list of fields; it is closed when there are results, so that these appear below the query.
    const folding = h("details", { className: "card flush", open: true }, h("summary", {}, "Fields"), fields);
    const ask = queryCard(name, query, folding);
    fill(detail, about, folding, ask.element);
    if (query) ask.run();
    // Update the figures while documents are being indexed.
    let isComplete = false;
    stop = every(1000, async () => {
      if (isComplete || !detail.contains(about)) return;
      const reply = await attempt(() => command(["FT.INFO", name]));
      const info = reply && object(reply);
      isComplete = !info || number(info.indexing) === 0;
      if (!info) return;
      fill(about, aboutCard(name, reply));
      fill(fields, fieldsTable(info, ask.add));
    });
  }

  function remember(name, query) {
    if (!isBinary(name)) history.replaceState(null, "", `#/search/${encodeURIComponent(name)}${query ? `/${encodeURIComponent(query)}` : ""}`);
  }

  function aboutCard(name, reply) {
    const info = object(reply);
    const definition = object(info.index_definition);
    const share = Math.floor(number(info.percent_indexed) * 100);
    const errors = object(info["Index Errors"]);
    const failures = number(errors["indexing failures"]);
    const drop = async () => {
      if (!(await confirm("Delete this index?", `${text(name)}: its documents stay.`))) return;
      const asShown = expect(["FT.INFO", name], has(...pairs(reply).filter(([field]) => ["index_definition", "attributes"].includes(text(field)))));
      if ((await attempt(() => edit([asShown], [["FT.DROPINDEX", name]]), "Deleted")) === null) return;
      location.hash = "#/search";
      show(view, []);
    };
    return h("section", { className: "card" },
      h("div", { className: "row" },
        h("button", { className: "small back", onclick: () => split.classList.remove("open"), "aria-label": "Back to the list" }, "‹"),
        h("span", { className: "keyname" }, text(name)),
        badge(definition.key_type === undefined ? "" : text(definition.key_type)),
        number(info.indexing) ? badge(`${share}% indexed`, "warn") : badge("complete", "good"),
        h("div", { className: "spacer" }),
        h("button", { className: "small danger", onclick: drop }, "Delete")),
      number(info.indexing) ? h("progress", { max: 100, value: share, "aria-label": "Indexed" }) : null,
      pairsList([
        ["Documents", count(number(info.num_docs))],
        ["Keys", (definition.prefixes || []).map((prefix) => `${text(prefix)}*`).join(", ")],
        definition.filter ? ["Filter", text(definition.filter)] : null,
        ["Words", count(number(info.num_terms))],
        ["Memory", size(number(info.total_index_memory_sz_mb) * MEGABYTE)],
        failures ? ["Not indexed", `${count(failures)}, the last was ${text(errors["last indexing error key"])}: ${text(errors["last indexing error"])}`] : null,
      ]));
  }

  function fieldsTable(info, add) {
    const found = info.attributes.map(fieldOf);
    const hasPaths = found.some((field) => field.path !== field.name);
    return table(["Field", "Type", ...(hasPaths ? ["Read from"] : []), "Options"], found.map((field) => [
      [h("button", { className: "editable", title: "Add it to the query", onclick: () => add(field) }, field.name), "tight"],
      [badge(field.type), "tight"],
      ...(hasPaths ? [[field.path, "mono"]] : []),
      [field.options, "muted"],
    ]));
  }

  // The query, its explanation and its results.
  function queryCard(name, given, folding) {
    const kind = h("select", { "aria-label": "Kind" }, Object.entries(KINDS).map(([value, label]) => h("option", { value }, label)));
    const dialect = h("select", { "aria-label": "Dialect" }, [2, 1, 3, 4].map((each) => h("option", { value: each }, `Dialect ${each}`)));
    const query = h("input", { className: "mono grow", value: given, placeholder: "Query, such as sea @year:[1900 2000]; empty: all documents", "aria-label": "Query", "data-search": true, spellcheck: false, autocapitalize: "none", autocomplete: "off" });
    const options = h("input", { className: "mono", placeholder: "Options, such as SORTBY year DESC", "aria-label": "Options", spellcheck: false, autocapitalize: "none", autocomplete: "off" });
    const found = h("div", { className: "stack" });
    let turn = 0;

    async function run() {
      const mine = ++turn;
      const asked = query.value.trim() || "*";
      remember(name, query.value.trim());
      try {
        const more = words(options.value);
        if (more === null) throw new ReplyError("A quote in the options is not closed.");
        const tail = ["DIALECT", dialect.value];
        const search = (offset) => command([kind.value, name, asked, ...more, ...(hasLimit(more) ? [] : ["LIMIT", String(offset), String(PAGE)]), ...tail]);
        const explained = command(["FT.EXPLAIN", name, asked, ...parametersOf(more), ...tail]).catch((problem) => problem.message);
        const vectors = command(["FT.INFO", name]).then(vectorFields, () => []);
        const [plan, first, fields] = await Promise.all([explained, search(0), vectors]);
        if (mine !== turn) return;
        const similar = h("section", { className: "card stack similar", tabIndex: -1, hidden: true });
        const actions = fields.length ? (key) => similarButtons(similar, name, fields, key) : null;
        fill(found, similar, results(first, hasLimit(more) ? null : search, actions), understood(plan));
        folding.open = false;
      } catch (problem) {
        if (mine === turn) fill(found, h("p", { className: "problem", role: "alert" }, problem.message));
      }
    }

    function add(field) {
      const before = field.type === "VECTOR" ? query.value.trim() || "*" : query.value.trim();
      query.value = `${before}${before && field.type !== "VECTOR" ? " " : ""}${(CONDITIONS[field.type] || CONDITIONS.TEXT)(field.name)}`;
      query.focus();
    }

    const form = h("form", { className: "stack query", onsubmit: (event) => { event.preventDefault(); run(); } },
      h("div", { className: "row" }, query, h("button", { className: "primary" }, "Search")),
      options, h("div", { className: "row" }, kind, dialect));
    return { element: h("div", { className: "stack" }, card("Query", form), found), run, add };
  }

  attempt(load).then(() => givenIndex !== undefined && open(givenIndex, givenQuery ?? ""));
  return () => stop?.();
}

function hasLimit(options) {
  return options.some((word) => text(word).toUpperCase() === "LIMIT");
}

function understood(plan) {
  return card("Explanation of the query", h("pre", { className: "plan" }, text(plan)));
}

// A row for each document or group, and a column for each field that occurs; `search` loads the next page, and
// `actions`, if given, makes the buttons of a document.
function results(first, search, actions) {
  const rows = [];
  const place = h("div", {});
  const seen = h("span", { className: "muted small" });
  const more = h("button", { type: "button", onclick: () => attempt(async () => add(await search(rows.length))) }, "More");
  const total = number(object(first).total_results);

  function add(reply) {
    const info = object(reply);
    const fresh = info.results.map((result) => {
      const { id, extra_attributes: attributes } = object(result);
      return { id, values: new Map(pairs(attributes).map(([field, value]) => [text(field), value])) };
    });
    rows.push(...fresh);
    const hasKeys = rows.some((row) => row.id !== undefined);
    const names = [...new Set(rows.flatMap((row) => [...row.values.keys()]))];
    const columns = [...(hasKeys ? ["Key"] : []), ...names, ...(hasKeys && actions ? [""] : [])];
    fill(place, table(columns, rows.map((row) => [
      ...(hasKeys ? [[keyLink(row.id), "mono"]] : []),
      ...names.map((name) => (row.values.has(name) ? shownValue(row.values.get(name)) : "")),
      ...(hasKeys && actions ? [[actions(row.id), "tight"]] : []),
    ]), "Nothing matches."));
    for (const line of place.querySelectorAll("tbody tr")) [...line.cells].forEach((cell, at) => { cell.dataset.label = columns[at]; });
    place.querySelector("table")?.classList.add("stacked", "labelled");
    const warnings = (info.warning || []).map(text).join(" ");
    seen.textContent = `${count(rows.length)} of ${count(Math.max(total, rows.length))}${warnings ? ` · ${warnings}` : ""}`;
    more.hidden = !search || !fresh.length || rows.length >= total;
  }

  add(first);
  const made = flushCard(h("div", { className: "row" }, h("h2", {}, "Results"), seen), place, h("div", { className: "row after" }, more));
  made.classList.add("results");
  return made;
}
