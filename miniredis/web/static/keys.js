// The key browser: the keys from SCAN on the left, as a tree separated by ":", and the value on the right.

import { command, edit, expect } from "./wire.js";
import { h, fill, typeBadge, attempt, dialog, toast, count } from "./dom.js";
import { text, isBinary, fields, unescaped } from "./values.js";
import { ttlField } from "./rows.js";
import { showKey } from "./key.js";

const PAGE = 500;
const MOST_ROUNDS = 40;
// How many top-level folders are open at first.
const OPEN_FOLDERS = 3;
const TYPES = ["any type", "string", "list", "hash", "set", "zset", "stream", "ReJSON-RL", "TSDB-TYPE"];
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

// Group keys into folders by the parts of their names between ":". A folder with a single entry is shown as that entry.
function treeOf(entries) {
  const root = { folders: new Map(), keys: [] };
  for (const entry of entries) {
    const parts = entry.name.split(":");
    let place = root;
    for (const part of parts.slice(0, -1)) {
      if (!place.folders.has(part)) place.folders.set(part, { folders: new Map(), keys: [] });
      place = place.folders.get(part);
    }
    place.keys.push(entry);
  }
  return root;
}

function sizeOf(folder) {
  let total = folder.keys.length;
  for (const inner of folder.folders.values()) total += sizeOf(inner);
  return total;
}

function only(folder) {
  return folder.keys[0] ?? only([...folder.folders.values()][0]);
}

const inOrder = new Intl.Collator("en", { numeric: true }).compare;

export function show(view, [givenDb, givenKey]) {
  let db = Number(givenDb) || 0;
  let cursor = "0";
  let generation = 0;
  let current = null;
  let shown = null;
  let entries = [];
  let folders = null;
  const pattern = h("input", { placeholder: "Pattern or prefix, such as user:*", "data-search": true, className: "mono grow", "aria-label": "Pattern", spellcheck: false, autocapitalize: "none" });
  const type = h("select", { "aria-label": "Type" }, TYPES.map((each) => h("option", {}, each)));
  const dbs = h("select", { "aria-label": "Database" });
  const list = h("ul", { className: "keylist" });
  const more = h("button", { onclick: () => attempt(load), hidden: true }, "More");
  const found = h("span", { className: "muted small" });
  const detail = h("div", { className: "detail" });
  const split = h("div", { className: "split" },
    h("section", { className: "card flush list" },
      h("form", { className: "row", onsubmit: (event) => { event.preventDefault(); restart(); } }, pattern, type),
      list,
      h("div", { className: "row" }, found, h("div", { className: "spacer" }), more)),
    detail);
  for (const row of split.querySelectorAll(".list > .row")) row.style.padding = "10px 12px";
  fill(view,
    h("div", { className: "head" }, h("h1", {}, "Keys"), dbs, h("div", { className: "spacer" }),
      h("button", { onclick: () => restart() }, "Refresh"),
      h("button", { className: "primary", onclick: create }, "New key")),
    split);
  empty();

  function empty() {
    shown = null;
    split.classList.remove("open");
    fill(detail, h("div", { className: "card empty" }, "Choose a key to see its value."));
  }

  async function databases() {
    const [, amount] = await command(["CONFIG", "GET", "databases"]).then((reply) => reply.map[0], () => ["", 16]);
    const info = fields(await command(["INFO", "keyspace"]).catch(() => ""));
    fill(dbs, Array.from({ length: Number(amount) }, (_, at) => {
      const keys = /keys=(\d+)/.exec(info[`db${at}`] || "");
      return h("option", { value: at, selected: at === db }, keys ? `db${at} · ${count(keys[1])} keys` : `db${at}`);
    }));
  }

  function glob() {
    const given = pattern.value.trim();
    if (!given) return null;
    return /[*?[\\]/.test(given) ? given : `${given}*`;
  }

  function restart() {
    cursor = "0";
    generation++;
    entries = [];
    folders = null;
    fill(list);
    attempt(async () => {
      await load();
      databases();
    });
  }

  async function load() {
    const mine = generation;
    const fresh = [];
    let rounds = 0;
    more.disabled = true;
    try {
      do {
        const argv = ["SCAN", cursor, "COUNT", "500"];
        if (glob()) argv.push("MATCH", glob());
        if (type.selectedIndex) argv.push("TYPE", type.value);
        const [next, keys] = await command(argv, { db });
        if (mine !== generation) return;
        cursor = text(next);
        fresh.push(...keys);
        rounds++;
      } while (cursor !== "0" && fresh.length < PAGE && rounds < MOST_ROUNDS);
      entries.push(...fresh.map((key) => ({ key, name: text(key) })));
      draw();
      more.hidden = cursor === "0";
      found.textContent = `${count(entries.length)} keys${cursor === "0" ? "" : " so far"}`;
    } finally {
      more.disabled = false;
    }
  }

  function draw() {
    if (!entries.length) return fill(list, h("li", { className: "empty" }, cursor === "0" ? "No key matches." : "No match yet; press More to continue."));
    const tree = treeOf(entries);
    folders ??= new Set(tree.folders.size <= OPEN_FOLDERS ? [...tree.folders.keys()].map((name) => `${name}:`) : []);
    fill(list, rows(tree, ""));
    askTypes();
  }

  function rows(folder, path) {
    const inner = [...folder.folders].map(([name, each]) => {
      const whole = `${path}${name}:`;
      return [whole, sizeOf(each) === 1 ? row(only(each), path) : branch(each, name, whole)];
    });
    const own = folder.keys.map((entry) => [entry.name, row(entry, path)]);
    return [...inner, ...own].sort(([one], [other]) => inOrder(one, other)).map(([, element]) => element);
  }

  function branch(folder, name, path) {
    const isOpen = folders.has(path);
    const toggle = () => {
      if (!folders.delete(path)) folders.add(path);
      draw();
      [...list.querySelectorAll("button")].find((each) => each.dataset.folder === path)?.focus();
    };
    const button = h("button", { className: "folder", onclick: toggle, "aria-expanded": String(isOpen) },
      h("span", { className: "name", title: path }, `${name || "(empty)"}:`), h("span", { className: "muted small" }, count(sizeOf(folder))));
    button.dataset.folder = path;
    return h("li", {}, button, isOpen ? h("ul", {}, rows(folder, path)) : null);
  }

  function row(entry, path) {
    const button = h("button", { onclick: () => open(entry.key, button) },
      h("span", { className: "name", title: entry.name }, entry.name.slice(path.length) || "(empty name)"), entry.type ? typeBadge(entry.type) : null);
    button.dataset.key = entry.name;
    button.entry = entry;
    if (shown === entry.name) {
      button.setAttribute("aria-current", "true");
      current = button;
    }
    return h("li", {}, button);
  }

  // Request the type only of visible keys, and only once for each.
  async function askTypes() {
    const asked = [...list.querySelectorAll("button")].filter((each) => each.entry && !each.entry.type);
    for (const { entry } of asked) entry.type = "…";
    // Keys that this user may not access are listed, too.
    await Promise.all(asked.map(async ({ entry }) => {
      entry.type = text(await command(["TYPE", entry.key], { db }).catch(() => "no access"));
    }));
    for (const button of list.querySelectorAll("button")) {
      if (!button.entry) continue;
      button.querySelector(".badge")?.remove();
      button.append(typeBadge(button.entry.type));
    }
  }

  function open(key, button) {
    shown = text(key);
    current?.removeAttribute("aria-current");
    current = button ?? [...list.querySelectorAll("button")].find((each) => each.dataset.key === text(key)) ?? null;
    current?.setAttribute("aria-current", "true");
    split.classList.add("open");
    if (!isBinary(key)) history.replaceState(null, "", `#/keys/${db}/${encodeURIComponent(key)}`);
    showKey(detail, key, db, { gone: () => { empty(); restart(); }, renamed: (name) => { restart(); open(name); }, back: empty });
  }

  function create() {
    dialog("New key", [
      { name: "key", label: "Name", required: true, hint: "\\xNN stands for a byte." },
      { name: "type", label: "Type", options: TYPES.slice(1) },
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
        restart();
        open(key);
      },
    });
  }

  dbs.addEventListener("change", () => {
    db = Number(dbs.value);
    history.replaceState(null, "", `#/keys/${db}`);
    empty();
    restart();
  });
  type.addEventListener("change", restart);
  let typing = 0;
  pattern.addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(restart, 250);
  });
  list.addEventListener("keydown", (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const expanded = document.activeElement.getAttribute("aria-expanded");
    if ((event.key === "ArrowRight" && expanded === "false") || (event.key === "ArrowLeft" && expanded === "true")) document.activeElement.click();
    if (!step) return;
    event.preventDefault();
    const buttons = [...list.querySelectorAll("button")];
    buttons[buttons.indexOf(document.activeElement) + step]?.focus();
  });
  restart();
  if (givenKey !== undefined) open(givenKey);
  return () => {
    generation++;
  };
}

