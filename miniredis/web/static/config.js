// The configuration: changes are collected and applied together by one CONFIG SET, all or none.

import { command, edit, expect, has } from "./wire.js";
import { h, fill, head, table, flushCard, attempt, count } from "./dom.js";
import { text, pairs, draftOf } from "./values.js";

const SECRET = /pass|masterauth/;

// Set directives, given as [name, value that was shown, new value], unless one of them has changed meanwhile.
export function setDirectives(changes) {
  const checks = changes.map(([name, shown]) => expect(["CONFIG", "GET", name], has([name, shown]), `Nothing was changed: ${name} no longer has the value that was shown.`));
  return edit(checks, [["CONFIG", "SET", ...changes.flatMap(([name, , value]) => [name, value])]]);
}

export function show(view) {
  const place = h("div", {});
  const search = h("input", { placeholder: "Filter", "data-search": true, "aria-label": "Filter", oninput: draw });
  const apply = h("button", { className: "primary", disabled: true, onclick: change }, "Apply");
  const undo = h("button", { disabled: true, onclick: () => { changed.clear(); load(); } }, "Undo");
  const rewrite = h("button", { title: "CONFIG REWRITE: comments and order of the file stay", onclick: () => attempt(() => command(["CONFIG", "REWRITE"]), "Written to the configuration file") }, "Write to file");
  const changed = new Map();
  let directives = [];
  let summaries = {};
  fill(view, head("Configuration", search, undo, apply, rewrite), flushCard(null, h("form", { onsubmit: (event) => { event.preventDefault(); change(); } }, place)));

  function buttons() {
    apply.disabled = undo.disabled = !changed.size;
    apply.textContent = changed.size ? `Apply ${count(changed.size)}` : "Apply";
  }

  function draw() {
    const wanted = search.value.toLowerCase();
    fill(place, table(["Directive", "Value"], directives.filter(([name, { text: value }]) => name.includes(wanted) || (summaries[name] || "").toLowerCase().includes(wanted) || (wanted && value.toLowerCase().includes(wanted))).map(([name, { text: value }]) => {
      const input = h("input", { className: "mono", value: changed.get(name) ?? value, "aria-label": name, spellcheck: false, type: SECRET.test(name) ? "password" : "text", autocomplete: SECRET.test(name) ? "new-password" : "off" });
      input.style.width = "100%";
      const mark = () => {
        if (input.value === value) changed.delete(name);
        else changed.set(name, input.value);
        input.style.borderColor = changed.has(name) ? "var(--accent)" : "";
        buttons();
      };
      input.addEventListener("input", mark);
      if (changed.has(name)) input.style.borderColor = "var(--accent)";
      return [[[h("span", { className: "mono" }, name), h("p", { className: "muted small" }, summaries[name] || "")], "directive"], input];
    }), "No directive matches."));
    place.querySelector("table")?.classList.add("stacked");
    buttons();
  }

  async function load() {
    await attempt(async () => {
      const reply = await command(["CONFIG", "GET", "*"]);
      if (!Object.keys(summaries).length) summaries = await fetch("/api/directives", { credentials: "same-origin" }).then((answer) => (answer.ok ? answer.json() : {}));
      directives = pairs(reply).map(([name, value]) => [text(name), draftOf(value)]).sort((one, other) => (one[0] < other[0] ? -1 : 1));
      draw();
    });
  }

  async function change() {
    if (!changed.size) return;
    const changes = directives.filter(([name]) => changed.has(name)).map(([name, draft]) => [name, draft.stored, draft.value(changed.get(name))]);
    if ((await attempt(() => setDirectives(changes), changed.size === 1 ? "Changed" : "All changed")) !== null) {
      changed.clear();
      load();
    }
  }

  load();
}
