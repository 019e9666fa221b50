// Streams and their consumer groups: the position of each group, and the pending entries of each consumer.

import { command, perform, awaited, keysByDatabase, edit, expect, has } from "./wire.js";
import { h, fill, head, table, flushCard, badge, attempt, dialog, confirm, count, duration, toast, loading } from "./dom.js";
import { text, object, number, isBinary } from "./values.js";
import { scanName } from "./summary.js";

const MOST = 500;

// The databases that have keys; database 0 if the user may not run INFO.
async function databases() {
  const found = [...(await keysByDatabase()).keys()];
  return found.length ? found : [0];
}

export function show(view, [givenDb, givenKey]) {
  const list = h("ul", { className: "keylist" });
  const detail = h("div", { className: "detail stack" });
  const split = h("div", { className: "split" }, h("section", { className: "card flush list" }, list), detail);
  fill(view, head("Streams", h("button", { onclick: () => attempt(load) }, "Refresh")), split);
  fill(detail, h("div", { className: "card empty" }, "Choose a stream to see its consumer groups."));
  let turn = 0;
  let shown = "";

  async function load() {
    const mine = ++turn;
    const found = [];
    const notes = new Set();
    fill(list, h("li", {}, loading()));
    for (const db of await databases()) {
      const survey = { name: scanName(), db, type: "stream", flat: true, most: MOST };
      let state;
      do {
        state = await awaited(perform({ survey }));
        if (mine !== turn) return;
      } while (!state.done);
      found.push(...state.entries.map(({ key }) => ({ db, key })));
      if (state.others) notes.add(`${count(state.others)} more in db${db}: find them under Keys.`);
      for (const problem of state.problems) notes.add(problem);
    }
    const row = ({ db, key }) => {
      const button = h("button", { onclick: () => open(key, db) }, h("span", { className: "name" }, text(key)), badge(`db${db}`));
      button.dataset.stream = `${db} ${text(key)}`;
      if (button.dataset.stream === shown) button.setAttribute("aria-current", "true");
      return h("li", {}, button);
    };
    if (!found.length && !notes.size) notes.add("There is no stream.");
    fill(list, found.map(row), [...notes].map((note) => h("li", { className: "empty" }, note)));
  }

  async function open(key, db) {
    if (!isBinary(key)) history.replaceState(null, "", `#/streams/${db}/${encodeURIComponent(key)}`);
    shown = `${db} ${text(key)}`;
    for (const button of list.querySelectorAll("button")) {
      if (button.dataset.stream === shown) button.setAttribute("aria-current", "true");
      else button.removeAttribute("aria-current");
    }
    split.classList.add("open");
    await attempt(() => describe(key, db));
  }

  async function describe(key, db) {
    const run = (...argv) => command(argv, { db });
    const change = async (done, checks, argv) => {
      await edit(checks, [argv], { db, key });
      toast(done);
      open(key, db);
    };
    const [about, groups] = await Promise.all([run("XINFO", "STREAM", key).then(object), run("XINFO", "GROUPS", key).then((reply) => reply.map(object))]);
    const add = () => dialog("New consumer group", [{ name: "group", label: "Name", required: true }, { name: "id", label: "Begins after", hint: "Empty: new entries only; 0: all of them." }], {
      action: "Create",
      submit: ({ group, id }) => change("Created", [], ["XGROUP", "CREATE", key, group, id || "$"]),
    });
    fill(detail,
      h("section", { className: "card" },
        h("div", { className: "row" },
          h("button", { className: "small back", onclick: () => split.classList.remove("open"), "aria-label": "Back to the list" }, "‹"),
          h("span", { className: "keyname" }, text(key)), h("div", { className: "spacer" }),
          isBinary(key) ? null : h("a", { href: `#/keys/${db}/${encodeURIComponent(key)}` }, "Entries"),
          h("button", { className: "small", onclick: () => open(key, db) }, "Refresh"), h("button", { className: "small", onclick: add }, "New group")),
        h("p", { className: "muted small" }, `${count(number(about.length))} entries · last ID ${text(about["last-generated-id"])} · ${count(number(about["entries-added"] ?? about.length))} ever added`)),
      groups.length ? groups.map((group) => groupCard(key, group, run, change)) : h("div", { className: "card empty" }, "No consumer group reads this stream."));
  }

  function groupCard(key, group, run, change) {
    const name = group.name;
    const consumers = h("div", {});
    const pending = h("div", {});
    const lag = number(group.lag ?? null);
    const removeConsumer = (consumer) => change("Removed",
      [expect(["XINFO", "CONSUMERS", key, name], has(has(["name", consumer.name], ["pending", consumer.pending])))],
      ["XGROUP", "DELCONSUMER", key, name, consumer.name]);
    const acknowledge = (id, consumer) => change("Acknowledged", [expect(["XPENDING", key, name, id, id, "1", consumer], has(has(id)))], ["XACK", key, name, id]);
    const more = async () => {
      await attempt(async () => {
        const [list_of, waiting] = await Promise.all([
          run("XINFO", "CONSUMERS", key, name).then((reply) => reply.map(object)),
          run("XPENDING", key, name, "-", "+", "100"),
        ]);
        fill(consumers, table(["Consumer", ["Pending", "num"], ["Idle", "num"], ""], list_of.map((consumer) => [
          [text(consumer.name), "mono"], [count(number(consumer.pending)), "num"], [duration(number(consumer.idle) / 1000), "num"],
          [h("button", { className: "small danger", onclick: async () => {
            if (await confirm("Remove this consumer?", `Its ${number(consumer.pending)} pending entries are forgotten.`, "Remove")) attempt(() => removeConsumer(consumer));
          } }, "Remove"), "tight"],
        ]), "No consumer has read yet."));
        fill(pending, waiting.length ? table(["Pending entry", "Consumer", ["Since", "num"], ["Deliveries", "num"], ""], waiting.map(([id, consumer, idle, times]) => [
          [text(id), "mono"], [text(consumer), "mono"], [duration(idle / 1000), "num"], [String(times), "num"],
          [h("button", { className: "small", onclick: () => attempt(() => acknowledge(id, consumer)) }, "Acknowledge"), "tight"],
        ])) : "");
      });
    };
    // A group in use moves on all the time, so only its existence is checked.
    const exists = [expect(["XINFO", "GROUPS", key], has(has(["name", name])))];
    const move = () => dialog(`Move ${text(name)}`, [{ name: "id", label: "Next delivery begins after", stored: group["last-delivered-id"], required: true, hint: "0: from the start; $: from now." }], {
      submit: ({ id }) => change("Moved", exists, ["XGROUP", "SETID", key, name, id]),
    });
    const destroy = async () => {
      if (await confirm("Delete this group?", text(name))) attempt(() => change("Deleted", exists, ["XGROUP", "DESTROY", key, name]));
    };
    more();
    return flushCard(h("div", { className: "row" },
      h("h2", {}, text(name)),
      badge(`${count(number(group.pending))} pending`, number(group.pending) ? "warn" : ""),
      badge(lag === null ? "lag unknown" : `lag ${count(lag)}`, lag ? "warn" : "good"),
      badge(`at ${text(group["last-delivered-id"])}`)), h("div", { className: "row group-actions" },
      h("button", { className: "small", onclick: move }, "Move"), h("button", { className: "small danger", onclick: destroy }, "Delete")), consumers, pending);
  }

  attempt(load);
  if (givenKey !== undefined) open(givenKey, Number(givenDb) || 0);
  return () => {
    turn++;
  };
}
