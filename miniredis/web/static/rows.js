// Rows of an editable value: paging, editing an element, removing one.

import { h, fill, attempt, dialog, confirm, table, amount } from "./dom.js";
import { text, isBinary } from "./values.js";
import { readableOr } from "./readable.js";

export const PAGE = 100;
export const MOST_TEXT = 65536;
const FEW_ROWS = 20;
const PAGE_TEXT = 1 << 20;

// How many items of a queue to load at once, if they are as large as this one.
export function pageLike(item) {
  return Math.max(1, Math.min(PAGE, Math.floor(PAGE_TEXT / JSON.stringify(item ?? "").length)));
}

// A button that shows the value and opens a dialog to change it.
export function editable(value, save, title = "Change the value", shown = null) {
  const open = () => dialog(title, [{ name: "value", label: "Value", rows: 6, stored: value }], { submit: (given) => save(given.value) });
  return h("button", { className: "editable", title, onclick: open }, shown ?? (text(value) === "" ? h("span", { className: "muted" }, "(empty)") : readableOr(value, clipped(text(value), isBinary(value) ? 120 : undefined))));
}

// The field of a dialog for a time to live; `left` is the present one in ms.  Zero or less would delete the data.
export function ttlField(label, hint, left) {
  const stored = left === undefined ? undefined : left > 0 ? String(Math.ceil(left / 1000)) : "";
  return { name: "ttl", label, type: "number", min: 1, hint, stored };
}

export function clipped(shown, most = 2000) {
  return shown.length > most ? `${shown.slice(0, most)}…` : shown;
}

// A value that is not edited.
export function shownValue(value) {
  return readableOr(value, clipped(text(value)));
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

// Pages of rows, loaded by a cursor or an offset.  With `filter`, its label, `load` also gets the text to look for.
export function pager(body, { total, note, columns, load, controls, filter }) {
  const place = h("div", {});
  let rows = [];
  let wanted = "";
  const more = h("button", { onclick: () => attempt(next) }, "More");
  const seen = h("span", { className: "muted small" });
  async function next() {
    const mine = rows;
    const { fresh, isEnd } = await load(rows.length, wanted);
    if (mine !== rows) return;
    rows.push(...fresh);
    fill(place, table(columns, rows, wanted ? `Nothing matches${isEnd ? "" : " so far"}.` : "The value is empty."));
    more.hidden = isEnd;
    seen.textContent = `${amount(rows.length)} of ${amount(total)}${note || ""}`;
  }
  const narrow = ({ target }) => {
    [rows, wanted] = [[], target.value];
    attempt(next);
  };
  const input = filter && total > FEW_ROWS ? h("input", { type: "search", className: "mono", placeholder: filter, "aria-label": filter, spellcheck: false, autocapitalize: "none", oninput: narrow }) : null;
  fill(body, h("div", { className: "stack" },
    h("div", { className: "row" }, seen, h("div", { className: "spacer" }), input, controls),
    place, h("div", { className: "row" }, more)));
  return next();
}
