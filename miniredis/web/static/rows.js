// Rows of an editable value: paging, editing an element, removing one.

import { h, fill, attempt, dialog, confirm, table, amount } from "./dom.js";
import { text, isBinary } from "./values.js";

export const PAGE = 100;
export const MOST_TEXT = 65536;

// A button that shows the value and opens a dialog to change it.
export function editable(value, save, title = "Change the value") {
  const open = () => dialog(title, [{ name: "value", label: "Value", rows: 6, stored: value }], { submit: (given) => save(given.value) });
  return h("button", { className: "editable", title, onclick: open }, text(value) === "" ? h("span", { className: "muted" }, "(empty)") : clipped(text(value), isBinary(value) ? 120 : undefined));
}

// The field of a dialog for a time to live; `left` is the present one in ms.  Zero or less would delete the data.
export function ttlField(label, hint, left) {
  const stored = left === undefined ? undefined : left > 0 ? String(Math.ceil(left / 1000)) : "";
  return { name: "ttl", label, type: "number", min: 1, hint, stored };
}

export function clipped(shown, most = 2000) {
  return shown.length > most ? `${shown.slice(0, most)}…` : shown;
}

// A link to a key of database 0; an address cannot name a binary one.
export function keyLink(key) {
  return isBinary(key) ? text(key) : h("a", { href: `#/keys/0/${encodeURIComponent(key)}` }, text(key));
}

export function removal(element, work) {
  return h("button", { className: "small quiet danger", title: "Remove", "aria-label": "Remove", onclick: async () => {
    if (await confirm("Remove this element?", clipped(element), "Remove")) attempt(work);
  } }, "✕");
}

// Pages of rows, loaded by a cursor or an offset.
export function pager(body, { total, note, columns, load, controls }) {
  const place = h("div", {});
  const rows = [];
  const more = h("button", { onclick: () => attempt(next) }, "More");
  const seen = h("span", { className: "muted small" });
  async function next() {
    const { fresh, isEnd } = await load(rows.length);
    rows.push(...fresh);
    fill(place, table(columns, rows, "The value is empty."));
    more.hidden = isEnd;
    seen.textContent = `${amount(rows.length)} of ${amount(total)}${note || ""}`;
  }
  fill(body, h("div", { className: "stack" },
    h("div", { className: "row" }, seen, h("div", { className: "spacer" }), controls),
    place, h("div", { className: "row" }, more)));
  return next();
}
