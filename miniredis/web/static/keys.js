// The key browser: the keys on the left, as a tree separated by ":", and on the right a value or a folder's summary.
//
// Each open folder is a level, which the server counts with a survey of its own (see scans.py).

import { command, perform, keysByDatabase, edit, expect } from "./wire.js";
import { h, fill, arrange, typeBadge, typeName, attempt, dialog, toast, amount, size, loading } from "./dom.js";
import { text, isBinary, isSame, fields, object, unescaped, patternOf, literalPattern } from "./values.js";
import { ttlField } from "./rows.js";
import { showKey } from "./key.js";
import { scanName, keyCount, summaryCard, deleteByPattern } from "./summary.js";

// The entries of a level at first, and at most.
const PAGE = 200;
const MAX_LISTED = 1000;
// So many top-level folders open by themselves, each if it has at most FEW_KEYS keys; a search with so few opens all.
const OPEN_FOLDERS = 3;
const FEW_KEYS = 50;
// The server keeps few surveys, so only the top level and this many of the last opened ones run at a time.
const RUNNING_LEVELS = 3;
const TYPES_AT_ONCE = 100;
const TYPES = ["string", "list", "hash", "set", "zset", "stream", "ReJSON-RL", "TSDB-TYPE", "vectorset", "array",
  "MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE"];
// The command that creates a key of each type from the fields of the dialog.
const FIRST = {
  string: (key, { value }) => ["SET", key, value],
  list: (key, { value }) => ["RPUSH", key, value],
  hash: (key, { field, value }) => ["HSET", key, field, value],
  set: (key, { value }) => ["SADD", key, value],
  zset: (key, { score, value }) => ["ZADD", key, score || "0", value],
  stream: (key, { field, value }) => ["XADD", key, "*", field, value],
  "ReJSON-RL": (key, { value }) => ["JSON.SET", key, "$", value || "{}"],
  "TSDB-TYPE": (key, { value }) => (value === "" ? ["TS.CREATE", key] : ["TS.ADD", key, "*", value]),
};

const idOf = JSON.stringify;

// What was typed: a pattern if it has a wildcard, else the start of a name.  `prefix` is the folder of all matches.
function filterOf(typed) {
  const isPattern = /[*?[]/.test(typed);
  const start = isPattern ? /^[^*?[\\]*/.exec(typed)[0] : typed;
  const prefix = start.slice(0, start.lastIndexOf(":") + 1);
  const glob = isPattern || !typed ? typed : `${literalPattern(unescaped(typed))}*`;
  return { glob, prefix: unescaped(prefix), hasWholeFolders: !isPattern || typed === `${start}*` };
}

export function show(view, [givenDb, givenKey]) {
  let db = Number(givenDb) || 0;
  // The search that is shown: its filter, its levels by their prefix, and what is known of its keys.
  let search = null;
  // The folders that were opened (true) or closed (false) by hand.
  let toggled = new Map();
  // On the right: the ID of a key, or a level with its card.
  let shownKey = null;
  let summary = null;
  const pattern = h("input", { placeholder: "Key, prefix or pattern*", "data-search": true, className: "mono grow", "aria-label": "Pattern", spellcheck: false, autocapitalize: "none" });
  const type = h("select", { "aria-label": "Type" }, h("option", { value: "" }, "any type"), TYPES.map((each) => h("option", { value: each }, typeName(each))));
  const dbs = h("select", { "aria-label": "Database" });
  const list = h("ul", { className: "keylist" });
  const nothing = h("li", { className: "empty" });
  const progress = h("progress", { max: 1, "aria-label": "Scanned" });
  const found = h("span", { className: "muted small grow" });
  const pause = h("button", { className: "small", onclick: stopOrContinue });
  const problems = h("p", { className: "problem", role: "alert" });
  const detail = h("div", { className: "detail" });
  const split = h("div", { className: "split browser" },
    h("section", { className: "card flush list" },
      h("form", { className: "row", onsubmit: submit }, pattern, type),
      h("div", { className: "scanning" }, h("div", { className: "row nowrap" }, found, pause), progress, problems),
      list),
    detail);
  fill(view,
    h("div", { className: "head" }, h("h1", {}, "Keys"), dbs, h("div", { className: "spacer" }),
      h("button", { onclick: () => { showSummary(search.root); split.classList.add("open"); } }, "Largest keys"),
      h("button", { onclick: () => removeAll(search.filter.glob) }, "Delete keys"),
      h("button", { onclick: () => restart() }, "Refresh"),
      h("button", { className: "primary", onclick: create }, "New key")),
    split);

  async function databases() {
    const [settings, info, keys] = await Promise.all([
      command(["CONFIG", "GET", "databases", "cluster-databases"]).then(object, () => ({})),
      command(["INFO", "cluster"]).then(fields, () => ({})),
      keysByDatabase(),
    ]);
    const length = Number(info.cluster_enabled === "1" ? settings["cluster-databases"] ?? 1 : settings.databases ?? 16);
    fill(dbs, Array.from({ length }, (_, at) =>
      h("option", { value: at, selected: at === db }, keys.has(at) ? `db${at} · ${keyCount(keys.get(at))}` : `db${at}`)));
  }

  function restart() {
    clearTimeout(typing);
    const filter = filterOf(pattern.value.trim());
    search = { filter, type: type.value, levels: new Map(), rows: new Map(), types: new Map(), exact: null, isStopped: false, isRunning: false, failure: "" };
    search.root = levelOf(filter.prefix, null);
    if (shownKey === null) showSummary(search.root);
    draw();
    search.lookup = attempt(() => findExact(search));
    attempt(databases);
  }

  function newSearch() {
    toggled = new Map();
    restart();
  }

  // A whole name needs no scan.  It may contain wildcards, blanks at its ends, or what looks like an escape.
  async function findExact(mine) {
    for (const key of new Set([pattern.value, pattern.value.trim(), unescaped(pattern.value.trim())])) {
      const kind = key === "" ? "none" : await command(["TYPE", key], { db }).then(text, () => "none");
      if (mine !== search) return;
      if (kind === "none" || (mine.type && mine.type !== kind)) continue;
      mine.types.set(idOf(key), Promise.resolve(kind));
      mine.exact = { key, size: await command(["MEMORY", "USAGE", key], { db }).catch(() => 0) };
      if (mine === search) draw();
      return;
    }
  }

  // Enter opens the key of this name.
  async function submit(event) {
    event.preventDefault();
    newSearch();
    const mine = search;
    await mine.lookup;
    if (mine === search && mine.exact) open(mine.exact.key);
  }

  function levelOf(prefix, parent) {
    const id = idOf(prefix);
    if (!search.levels.has(id)) search.levels.set(id, { prefix, parent, name: scanName(), most: PAGE, state: null, isDue: true, isVisible: true, steps: 0 });
    return search.levels.get(id);
  }

  function dueLevels() {
    const due = [...search.levels.values()].filter((level) => level.isDue && (level.isVisible || level === summary?.level));
    return due.filter((level, at) => level === search.root || at >= due.length - RUNNING_LEVELS);
  }

  // The outermost level around this one that has so few keys that the server remembers them all.
  function smallAncestor({ parent }) {
    return parent && (smallAncestor(parent) ?? (parent.state?.done && parent.state.keys <= MAX_LISTED ? parent : null));
  }

  // Continue the surveys in turn, until all are done or the user stops them.
  async function scan(mine) {
    if (mine.isRunning) return;
    mine.isRunning = true;
    try {
      for (let step = 1; mine === search && !mine.isStopped && dueLevels().length; step++) {
        const level = dueLevels().sort((one, other) => one.steps - other.steps)[0];
        const { name, prefix, most } = level;
        const state = await perform({ survey: { name, db, prefix, most, pattern: patternOf(mine.filter.glob), type: mine.type, within: smallAncestor(level)?.name } });
        if (mine !== search) return;
        Object.assign(level, { state, isDue: !state.done || most !== level.most, steps: step });
        if (summary?.level === level) summary.update(state);
        draw();
      }
    } catch (problem) {
      Object.assign(mine, { isStopped: true, failure: problem.message });
      if (mine === search) draw();
    } finally {
      mine.isRunning = false;
    }
  }

  function stopOrContinue() {
    Object.assign(search, { isStopped: !search.isStopped, failure: "" });
    draw();
  }

  function draw() {
    const { root, exact } = search;
    for (const level of search.levels.values()) level.isVisible = false;
    search.drawn = new Map();
    const rows = [...(exact ? [keyRow(exact, exact.key)] : []), ...levelRows(root)];
    search.rows = search.drawn;
    const due = dueLevels();
    nothing.textContent = !due.length ? (search.filter.glob || search.type ? "No key matches." : "There is no key.") : search.isStopped ? "No match so far." : "Scanning…";
    arrange(list, rows.length ? rows : [nothing]);
    const { keys = 0, size: bytes = 0 } = root.state ?? {};
    const share = Math.min(...due.map((level) => level.state?.progress ?? 0));
    const doing = !due.length ? "" : ` · ${search.isStopped ? "stopped at" : "scanned"} ${Math.min(Math.floor(share * 100), 99)}%`;
    found.textContent = `${keyCount(Math.max(keys, exact ? 1 : 0))}${bytes ? ` · ${size(bytes)}` : ""}${doing}`;
    progress.hidden = pause.hidden = !due.length;
    if (due.length) progress.value = share;
    pause.textContent = search.isStopped ? "Continue" : "Stop";
    problems.textContent = [...new Set([search.failure, ...[...search.levels.values()].flatMap((level) => level.state?.problems ?? [])])].join(" ").trim();
    scan(search);
  }

  // The element of a row is reused, so that it keeps the focus and can be clicked while a scan runs.
  function kept(id, make) {
    const row = search.rows.get(id) ?? make();
    search.drawn.set(id, row);
    return row;
  }

  function levelRows(level) {
    level.isVisible = true;
    if (!level.state) return [];
    const { entries, others, done, keys } = level.state;
    const isRoot = level === search.root;
    const folders = entries.filter((entry) => entry.folder !== undefined).length;
    const isFew = search.filter.glob !== "" && keys <= FEW_KEYS;
    const opensAll = done && (isFew || (isRoot ? folders <= OPEN_FOLDERS : entries.length === 1));
    const rows = entries.filter((entry) => !search.exact || !isSame(entry.key, search.exact.key)).map((entry) => {
      const label = isRoot ? entry.folder ?? entry.key : entry.label;
      return entry.folder === undefined ? keyRow(entry, label) : folderRow(entry, label, level, toggled.get(idOf(entry.folder)) ?? (opensAll && (!isRoot || entry.keys <= FEW_KEYS)));
    });
    return others ? [...rows, moreRow(level)] : rows;
  }

  function moreRow(level) {
    const more = () => {
      Object.assign(level, { most: Math.min(level.most + 2 * PAGE, MAX_LISTED), isDue: true });
      search.isStopped = false;
      draw();
    };
    const row = kept(`more ${level.name}`, () => h("li", {}, h("button", { className: "muted small", onclick: more })));
    row.firstChild.disabled = level.most === MAX_LISTED;
    row.firstChild.textContent = `${amount(level.state.others)} more${row.firstChild.disabled ? ": search to find them" : "…"}`;
    return row;
  }

  function folderRow(entry, label, parent, isOpen) {
    const id = idOf(entry.folder);
    const row = kept(`folder ${id}`, () => {
      const button = h("button", { className: "folder", onclick: () => toggle(entry.folder, parent, button.getAttribute("aria-expanded") === "false") },
        h("span", { className: "name", title: text(entry.folder) }, text(label)), h("span", { className: "muted small" }), h("span", { className: "muted small size" }));
      return h("li", {}, button, h("ul", {}));
    });
    const [button, inner] = row.children;
    const level = isOpen ? levelOf(entry.folder, parent) : null;
    // The folder's own survey may finish before that of its parent.
    const { keys, size: bytes } = level?.state?.done ? level.state : entry;
    button.setAttribute("aria-expanded", String(isOpen));
    button.children[1].textContent = amount(keys);
    button.children[2].textContent = bytes ? size(bytes) : "";
    const rows = level ? levelRows(level) : [];
    arrange(inner, level?.isDue && !rows.length ? [kept(`wait ${id}`, () => h("li", {}, loading()))] : rows);
    return row;
  }

  function toggle(prefix, parent, isOpen) {
    toggled.set(idOf(prefix), isOpen);
    if (isOpen) search.isStopped = false;
    showSummary(isOpen ? levelOf(prefix, parent) : parent);
    draw();
  }

  function keyRow(entry, label) {
    const id = idOf(entry.key);
    const row = kept(`key ${id} ${idOf(label)}`, () => h("li", {}, h("button", { onclick: () => open(entry.key) },
      h("span", { className: "name", title: text(entry.key) }, text(label) || "(empty name)"), typeOf(entry.key),
      h("span", { className: "muted small size" }, entry.size ? size(entry.size) : ""))));
    if (shownKey === id) row.firstChild.setAttribute("aria-current", "true");
    else row.firstChild.removeAttribute("aria-current");
    return row;
  }

  // A badge that gets the key's type.  Types are requested once for each key, and only some at a time.
  function typeOf(key) {
    const mine = search;
    const id = idOf(key);
    if (!mine.types.has(id)) {
      if (mine.types.size % TYPES_AT_ONCE === 0) mine.earlierTypes = mine.lastType;
      // Keys that this user may not access are listed, too.
      const request = () => (mine === search ? command(["TYPE", key], { db }).then(text, (problem) => (problem.message.startsWith("NOPERM") ? "no access" : "?")) : "");
      mine.types.set(id, mine.lastType = Promise.resolve(mine.earlierTypes).then(() => mine.type || request()));
    }
    const place = h("span", {});
    mine.types.get(id).then((kind) => fill(place, typeBadge(kind === "none" ? "gone" : kind)));
    return place;
  }

  function showSummary(level) {
    const { filter, root } = search;
    const glob = level === root ? filter.glob : filter.hasWholeFolders ? `${literalPattern(level.prefix)}*` : "";
    summary = { level, ...summaryCard(level === root ? filter.glob || "All keys" : text(level.prefix), {
      typeOf,
      openKey: open,
      openFolder: (prefix) => toggle(prefix, level, true),
      remove: glob ? () => removeAll(glob) : null,
      back: () => split.classList.remove("open"),
    }) };
    if (level.state) summary.update(level.state);
    fill(detail, summary.element);
    if (shownKey === null) return;
    shownKey = null;
    history.replaceState(null, "", `#/keys/${db}`);
    draw();
  }

  function close() {
    split.classList.remove("open");
    showSummary(search.root);
  }

  function removeAll(typed) {
    deleteByPattern({ db, type: search.type, typed }, () => {
      if (!search) return;
      close();
      restart();
    });
  }

  function open(key) {
    shownKey = idOf(key);
    summary = null;
    draw();
    split.classList.add("open");
    history.replaceState(null, "", `#/keys/${db}${isBinary(key) ? "" : `/${encodeURIComponent(key)}`}`);
    // A place of its own, so that a late reply for another key cannot replace it.
    const place = h("div", {}, h("div", { className: "card" }, loading()));
    fill(detail, place);
    const ifShown = (work) => (name) => search && work(name);
    attempt(() => showKey(place, key, db, {
      gone: ifShown(() => { close(); restart(); }),
      renamed: ifShown((name) => { restart(); open(name); }),
      back: close,
    }));
  }

  function create() {
    dialog("New key", [
      { name: "key", label: "Name", required: true, hint: "\\xNN stands for a byte." },
      { name: "type", label: "Type", options: Object.keys(FIRST), nameOf: typeName },
      { name: "field", label: "First field", when: (given) => ["hash", "stream"].includes(given.type) },
      { name: "value", label: "First value", rows: 4 },
      { name: "score", label: "Score", hint: "Empty: 0.", when: (given) => given.type === "zset" },
      ttlField("Time to live in seconds", "Empty: it stays."),
    ], {
      action: "Create",
      submit: async (given) => {
        const key = unescaped(given.key);
        await edit([expect(["EXISTS", key], 0, "This key exists already.")], [FIRST[given.type](key, given)], { db, key });
        toast("Created");
        // A step of its own, because users without the right to transactions may create keys too.
        if (given.ttl) await attempt(() => command(["EXPIRE", key, given.ttl], { db }));
        if (!search) return;
        restart();
        open(key);
      },
    });
  }

  dbs.addEventListener("change", () => {
    db = Number(dbs.value);
    history.replaceState(null, "", `#/keys/${db}`);
    close();
    newSearch();
  });
  type.addEventListener("change", newSearch);
  let typing = 0;
  pattern.addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(newSearch, 200);
  });
  pattern.addEventListener("keydown", (event) => {
    if (event.key !== "ArrowDown") return;
    event.preventDefault();
    list.querySelector("button")?.focus();
  });
  list.addEventListener("keydown", (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const expanded = document.activeElement.getAttribute("aria-expanded");
    if ((event.key === "ArrowRight" && expanded === "false") || (event.key === "ArrowLeft" && expanded === "true")) document.activeElement.click();
    if (!step) return;
    event.preventDefault();
    const stops = [pattern, ...list.querySelectorAll("button:enabled")];
    stops[stops.indexOf(document.activeElement) + step]?.focus();
  });
  restart();
  if (givenKey !== undefined) open(givenKey);
  const leave = () => {
    clearTimeout(typing);
    search = null;
  };
  // A link to another key of this database needs no new scan.
  leave.stayFor = ([linkedDb, key]) => {
    const stays = key !== undefined && Number(linkedDb) === db;
    if (stays) open(key);
    return stays;
  };
  return leave;
}
