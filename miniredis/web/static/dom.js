// Functions that create elements, used by all views.

import { draftOf } from "./values.js";

export function h(tag, properties, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties || {})) {
    if (value === null || value === undefined || (value === false && name !== "spellcheck")) continue;
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (name in element && name !== "list" && name !== "form") element[name] = value;
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
  return element;
}

export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
  return element;
}

// Like `fill`, but children that stay are not moved, so that they keep the focus.  Their order must not change.
export function arrange(element, children) {
  const wanted = new Set(children);
  for (const child of [...element.children]) if (!wanted.has(child)) child.remove();
  let next = element.firstElementChild;
  for (const child of children) {
    if (child === next) next = next.nextElementSibling;
    else element.insertBefore(child, next);
  }
}

// Show a result, and move the focus to it.
export function reveal(element) {
  element.hidden = false;
  element.focus({ preventScroll: true });
  element.scrollIntoView({ block: "nearest" });
}

export function loading() {
  return h("p", { className: "empty loading", role: "status" }, "Loading…");
}

export function badge(label, kind = "") {
  return h("span", { className: `badge ${kind}` }, label);
}

// The types of modules, whose replies to TYPE say little.
const TYPE_NAMES = new Map([["ReJSON-RL", "JSON"], ["TSDB-TYPE", "series"], ["vectorset", "vectors"], ["MBbloom--", "Bloom"],
  ["MBbloomCF", "cuckoo"], ["CMSk-TYPE", "count-min"], ["TopK-TYPE", "top-k"], ["TDIS-TYPE", "t-digest"]]);

export function typeName(type) {
  return TYPE_NAMES.get(type) ?? type;
}

export function typeBadge(type) {
  return h("span", { className: "badge", "data-type": type, title: type }, typeName(type));
}

// rows: lists of cells; a cell is text, an element, or [content, class]. Columns: "Name" or ["Name", class].
export function table(columns, rows, empty = "Nothing here.") {
  if (!rows.length) return h("p", { className: "empty" }, empty);
  const cell = (tag, content) => {
    const [inside, className] = Array.isArray(content) ? content : [content, ""];
    return h(tag, { className, scope: tag === "th" ? "col" : null }, inside ?? "");
  };
  return h("div", { className: "scroll" },
    h("table", {},
      h("thead", {}, h("tr", {}, columns.map((column) => cell("th", column)))),
      h("tbody", {}, rows.map((row) => h("tr", {}, row.map((content) => cell("td", content)))))));
}

export function card(title, ...children) {
  const heading = title === null ? null : h("div", { className: "title" }, typeof title === "string" ? h("h2", {}, title) : title);
  return h("section", { className: "card" }, heading, children);
}

export function flushCard(title, ...children) {
  const made = card(title, ...children);
  made.classList.add("flush");
  return made;
}

export function head(title, ...controls) {
  return h("div", { className: "head" }, h("h1", {}, title), h("div", { className: "spacer" }), controls);
}

export function toast(message, bad = false) {
  const element = h("div", { className: bad ? "toast bad" : "toast" }, message);
  document.getElementById("toasts").append(element);
  setTimeout(() => element.remove(), bad ? 7000 : 3000);
}

// Run the action of a button; show the error if it fails.
export async function attempt(work, done) {
  try {
    const result = await work();
    if (done) toast(done);
    return result ?? true;
  } catch (problem) {
    toast(problem.message, true);
    return null;
  }
}

export function pairsList(entries) {
  return h("dl", { className: "pairs" }, entries.filter(Boolean).map(([name, value]) => [h("dt", {}, name), h("dd", {}, value ?? "")]));
}

// A dialog with fields: [{name, label, stored, example, type, min, required, options, nameOf, rows, hint, when}].
// Returns their values, or null if cancelled.
//   `stored` is what the server has now, and the only way to fill a field; an `example` is shown but never sent.
//   `when(values)` says whether the field is shown.
// `several`: fields that can have several values, which are returned as lists.
// `submit(values)` makes the change.  If it fails, the dialog stays open with the error and all that was typed.  It is
// not called if all fields are stored ones and none was edited.
export function dialog(title, inputs, { action = "Save", danger = false, note = "", several = null, another = "", submit = null } = {}) {
  return new Promise((resolve) => {
    const drafts = new Map();
    const make = (input) => {
      const draft = draftOf(input.stored ?? "", { multiline: Boolean(input.rows) });
      const common = { name: input.name, value: draft.text, placeholder: input.example, spellcheck: false, required: Boolean(input.required) };
      let control;
      if (input.options) control = h("select", { name: input.name }, input.options.map((option) => h("option", { value: option }, input.nameOf?.(option) ?? option)));
      else if (input.rows) control = h("textarea", { ...common, rows: input.rows });
      else control = h("input", { ...common, type: input.type || "text", min: input.min, className: "mono", autocomplete: "off" });
      drafts.set(control, { input, draft });
      const hint = [input.hint, draft.hint].filter(Boolean).join(" ");
      return h("label", { className: "field" }, input.label, control, hint ? h("span", { className: "muted small" }, hint) : null);
    };
    const groups = h("div", { className: "groups" });
    const addGroup = () => {
      const group = h("div", { className: "group" }, several.map(make));
      for (const control of group.querySelectorAll("input, textarea, select")) control.dataset.several = "yes";
      groups.append(group);
      return group;
    };
    if (several) addGroup();
    const values = () => {
      const found = {};
      for (const [control, { draft }] of drafts) {
        if (control.dataset.several) (found[control.name] ??= []).push(control.value);
        else found[control.name] = draft.value(control.value);
      }
      return found;
    };
    const showFields = () => {
      for (const [control, { input }] of drafts) {
        if (input.when) control.disabled = control.parentElement.hidden = !input.when(values());
      }
    };
    const problem = h("p", { className: "problem", role: "alert" });
    const button = h("button", { className: danger ? "danger" : "primary" }, action);
    let result = null;
    const submitted = async (event) => {
      event.preventDefault();
      const isUnedited = drafts.size > 0 && [...drafts].every(([control, { input, draft }]) => input.stored !== undefined && control.value === draft.text);
      if (isUnedited) return element.close();
      const given = values();
      button.disabled = true;
      try {
        await submit?.(given);
        result = given;
        element.close();
      } catch (failure) {
        if (element.open) problem.textContent = failure.message;
        else toast(failure.message, true);
      }
      button.disabled = false;
    };
    const element = h("dialog", { "aria-label": title },
      h("form", { onsubmit: submitted, onchange: showFields },
        h("h2", {}, title),
        note ? h("p", { className: "muted" }, note) : null,
        inputs.map(make),
        several ? [groups, h("button", { type: "button", className: "small", onclick: () => addGroup().querySelector("input, textarea").focus() }, another)] : null,
        problem,
        h("div", { className: "row" }, h("button", { type: "button", onclick: () => element.close() }, "Cancel"), button)));
    showFields();
    element.addEventListener("close", () => {
      element.remove();
      resolve(result);
    });
    document.body.append(element);
    element.showModal();
  });
}

export async function confirm(title, note, action = "Delete") {
  return (await dialog(title, [], { action, danger: true, note })) !== null;
}

const SIZES = ["B", "KB", "MB", "GB", "TB"];

export function size(bytes) {
  let unit = 0;
  let value = Number(bytes);
  while (value >= 1024 && unit < SIZES.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${unit && value < 100 ? Number(value.toFixed(1)) : Math.round(value)} ${SIZES[unit]}`;
}

// A whole number with all its digits.
export function amount(value) {
  return Number(value).toLocaleString("en");
}

export function count(given) {
  const value = Number(given);
  if (Math.abs(value) >= 1e9) return `${Number((value / 1e9).toFixed(2))}G`;
  if (Math.abs(value) >= 1e6) return `${Number((value / 1e6).toFixed(2))}M`;
  if (Math.abs(value) >= 1e4) return `${Number((value / 1e3).toFixed(1))}k`;
  return value >= 100 || Number.isInteger(value) ? Math.round(value).toLocaleString("en") : value.toFixed(1);
}

export function microseconds(value) {
  if (value === null || value === undefined) return "–";
  if (value >= 1e6) return `${Number((value / 1e6).toPrecision(3))} s`;
  if (value >= 1e3) return `${Number((value / 1e3).toPrecision(3))} ms`;
  return `${Number(value.toPrecision(3))} µs`;
}

export function duration(seconds) {
  const value = Math.max(Math.round(Number(seconds)), 0);
  if (value < 60) return `${value} s`;
  if (value < 3600) return `${Math.floor(value / 60)} min ${value % 60} s`;
  if (value < 86400) return `${Math.floor(value / 3600)} h ${Math.floor((value % 3600) / 60)} min`;
  return `${Math.floor(value / 86400)} d ${Math.floor((value % 86400) / 3600)} h`;
}

export function clock(seconds) {
  return new Date(seconds * 1000).toLocaleTimeString("en-GB");
}

export function moment(seconds) {
  return new Date(seconds * 1000).toLocaleString("sv-SE");
}

// Call `work` now and at regular intervals; returns a function that stops this.
export function every(milliseconds, work) {
  let live = true;
  const turn = async () => {
    if (!live) return;
    if (!document.hidden) await work();
    if (live) setTimeout(turn, milliseconds);
  };
  turn();
  return () => {
    live = false;
  };
}
