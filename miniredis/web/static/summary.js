// Many keys at once: the largest keys and folders of a survey, and deleting by a pattern.

import { perform } from "./wire.js";
import { h, fill, table, badge, size, amount, toast, typeName } from "./dom.js";
import { text, patternOf } from "./values.js";

const LARGEST_FOLDERS = 8;
const PREVIEWED = 8;
let scans = 0;

// A name for a new scan; the server keeps the scan's state under it (see scans.py).
export function scanName() {
  return ++scans;
}

export function keyCount(keys) {
  return `${amount(keys)} ${keys === 1 ? "key" : "keys"}`;
}

function meter(share) {
  const made = h("div", { className: "meter" });
  made.style.width = `${share * 100}%`;
  return [made, "share hide-small"];
}

// The card of a folder, or of all keys that match.  `remove` is null if no pattern selects just these keys.
export function summaryCard(title, { openKey, openFolder, typeOf, remove, back }) {
  const facts = h("span", { className: "row" });
  const tables = h("div", { className: "stack" });
  const element = h("section", { className: "card stack summary" },
    h("div", { className: "row" },
      h("button", { className: "small back", onclick: back, "aria-label": "Back to the list" }, "‹"),
      h("span", { className: "keyname" }, title), facts, h("div", { className: "spacer" }),
      remove ? h("button", { className: "small danger", onclick: remove }, "Delete these keys") : null),
    tables);
  const link = (name, onclick) => [h("button", { className: "link", title: text(name), onclick }, text(name) || "(empty name)"), "cut"];
  const keysPart = h("div", {});
  const foldersPart = h("div", {});
  const note = h("p", { className: "muted small" });
  fill(tables, keysPart, foldersPart, note);
  let drawn = "";

  function update(state) {
    fill(facts, badge(keyCount(state.keys)), state.size ? badge(size(state.size)) : null,
      state.done && !state.problems.length ? null : badge("so far", "warn"));
    // Rows that are replaced while a scan runs are hard to click, so they stay until their keys change.
    if (drawn !== JSON.stringify([state.largest, state.done])) {
      drawn = JSON.stringify([state.largest, state.done]);
      fill(keysPart, table(["Largest keys", "Type", ["Memory", "num"], ["", "hide-small"]],
        state.largest.map(({ key, size: bytes }) => [link(key, () => openKey(key)), [typeOf(key), "tight"], [size(bytes), "num tight"], meter(bytes / state.largest[0].size)]),
        state.keys ? "No size is known." : state.done ? "There is no key." : "Scanning…"));
    }
    const folders = state.entries.filter((each) => each.folder !== undefined && each.size).sort((one, other) => other.size - one.size).slice(0, LARGEST_FOLDERS);
    foldersPart.hidden = folders.length < 2;
    fill(foldersPart, table([state.others ? "Largest listed folders" : "Largest folders", ["Keys", "num"], ["Memory", "num"], ["", "hide-small"]],
      folders.map((each) => [link(each.folder, () => openFolder(each.folder)), [amount(each.keys), "num tight"], [size(each.size), "num tight"], meter(each.size / folders[0].size)])));
    note.textContent = state.unmeasured ? `The memory of ${keyCount(state.unmeasured)} is not counted: this user may not read it.` : "";
    note.hidden = !state.unmeasured;
  }

  return { element, update };
}

// Ask for a pattern, show what it matches, and delete that.  `changed` is called if keys may have been deleted.
export function deleteByPattern({ db, type, typed }, changed) {
  const input = h("input", { name: "pattern", value: typed, className: "mono", placeholder: "such as session:*", spellcheck: false, autocomplete: "off", autocapitalize: "none" });
  const status = h("p", { role: "status" });
  const progress = h("progress", { max: 1, hidden: true, "aria-label": "Progress" });
  const names = h("ul", { className: "preview" });
  const problem = h("p", { className: "problem", role: "alert" });
  const cancel = h("button", { type: "button", onclick: () => element.close() }, "Cancel");
  // Not the form's button: Enter in the field must not delete.
  const button = h("button", { type: "button", className: "danger", onclick: () => guarded(remove) }, "Delete");
  const element = h("dialog", { "aria-label": "Delete keys" },
    h("form", { onsubmit: (event) => event.preventDefault() },
      h("h2", {}, "Delete keys"),
      h("label", { className: "field" }, `Pattern of ${type ? `${typeName(type)} keys` : "keys"} in db${db}`, input,
        h("span", { className: "muted small" }, "* stands for any text, ? for one byte, \\* for a star.")),
      status, progress, names, problem, h("div", { className: "row" }, cancel, button)));
  let turn = 0;
  let typing = 0;
  let previewed = 0;

  const guarded = (work) => work().catch((failure) => {
    progress.hidden = true;
    if (element.open) problem.textContent = failure.message;
    else toast(failure.message, true);
  });
  const selection = () => ({ name: scanName(), db, type, pattern: patternOf(input.value) });

  function forget() {
    turn++;
    clearTimeout(typing);
    button.disabled = true;
    button.textContent = "Delete";
    progress.hidden = true;
    problem.textContent = "";
    status.textContent = input.value ? "Counting…" : "Type a pattern to see its keys.";
    fill(names);
  }

  async function preview() {
    const mine = turn;
    if (!input.value) return;
    const survey = { ...selection(), flat: true, most: PREVIEWED };
    let state;
    do {
      state = await perform({ survey });
      if (mine !== turn) return;
      progress.hidden = state.done;
      progress.value = state.progress ?? 0;
      status.textContent = state.done && !state.keys ? "No key matches." : `${keyCount(state.keys)}${state.size ? `, ${size(state.size)}` : ""}${state.done ? "" : " so far"}`;
      fill(names, state.entries.map((each) => h("li", {}, text(each.key))), state.others ? h("li", { className: "muted" }, `and ${amount(state.others)} more`) : null);
    } while (!state.done);
    problem.textContent = state.problems.join(" ");
    previewed = state.keys;
    // After an error, more keys might be deleted than were shown.
    button.disabled = !state.keys || state.problems.length > 0;
    if (state.keys) button.textContent = `Delete ${keyCount(state.keys)}`;
  }

  async function remove() {
    const removal = selection();
    input.disabled = button.disabled = true;
    cancel.textContent = "Stop";
    cancel.focus();
    progress.hidden = false;
    progress.value = 0;
    let state;
    try {
      do {
        state = await perform({ remove: removal });
        progress.value = state.deleted / previewed;
        status.textContent = `Deleted ${amount(state.deleted)} of ${keyCount(previewed)}.`;
      } while (!state.done && element.open);
    } finally {
      cancel.textContent = "Close";
      changed();
    }
    if (element.open && (state.problems.length || state.deleted < previewed)) {
      progress.hidden = true;
      fill(names);
      problem.textContent = state.problems.join(" ") || "The others were gone already, or this user may not delete them.";
      return;
    }
    element.close();
    toast(`${state.done ? "Deleted" : "Stopped after"} ${keyCount(state.deleted)}`);
  }

  input.addEventListener("input", () => {
    forget();
    typing = setTimeout(() => guarded(preview), 250);
  });
  element.addEventListener("close", () => {
    turn++;
    clearTimeout(typing);
    element.remove();
  });
  document.body.append(element);
  element.showModal();
  forget();
  guarded(preview);
}
