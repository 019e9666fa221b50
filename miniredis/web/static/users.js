// Users and their permissions, and ACL LOG, which lists refused commands.

import { command, edit, expect, has } from "./wire.js";
import { h, fill, head, table, flushCard, badge, attempt, dialog, confirm, duration, toast } from "./dom.js";
import { text, object, isBinary, unescaped } from "./values.js";

const rulesField = (example, hint) => ({ name: "rules", label: "Rules, in the syntax of ACL SETUSER", rows: 5, example, hint });
const rulesOf = (given) => given.rules.split(/[ \t\n]+/).filter(Boolean);

export function show(view) {
  const users = h("div", {});
  const log = h("div", {});
  const me = h("span", { className: "muted small" });
  fill(view,
    head("Users", me,
      h("button", { onclick: create }, "New user"),
      h("button", { title: "ACL SAVE: write the aclfile", onclick: () => attempt(() => command(["ACL", "SAVE"]), "Saved") }, "Save to file"),
      h("button", { onclick: load }, "Refresh")),
    h("div", { className: "stack" }, flushCard("Users", users),
      flushCard(h("div", { className: "row" }, h("h2", {}, "Refused"), h("div", { className: "spacer" }),
        h("button", { className: "small", onclick: () => attempt(() => command(["ACL", "LOG", "RESET"]), "Emptied").then(load) }, "Reset")), log)));

  async function apply(done, check, argv) {
    await edit([check], [argv]);
    toast(done);
    load();
  }

  function create() {
    dialog("New user", [{ name: "name", label: "Name", required: true }, rulesField("on >PASSWORD ~app:* +@read", "Without rules the user is off, and has no password and no rights.")], {
      action: "Create",
      // ACL SETUSER would add the rules to a user of this name.
      submit: (given) => apply("Done", expect(["ACL", "GETUSER", given.name], null, "This user exists already."), ["ACL", "SETUSER", given.name, ...rulesOf(given)]),
    });
  }

  // `line` is the user's line of ACL LIST, as it is shown.
  function change(name, line) {
    dialog(`Change ${text(name)}`, [rulesField("-@dangerous", "They are added in order; put reset first to remove all earlier rules.")], {
      action: "Apply",
      submit: (given) => apply("Done", expect(["ACL", "LIST"], has(line)), ["ACL", "SETUSER", name, ...rulesOf(given)]),
    });
  }

  async function remove(name, line) {
    if (await confirm("Delete this user?", `${text(name)} is logged out everywhere.`)) attempt(() => apply("Deleted", expect(["ACL", "LIST"], has(line)), ["ACL", "DELUSER", name]));
  }

  async function load() {
    try {
      const [lines, who] = await Promise.all([command(["ACL", "LIST"]), command(["ACL", "WHOAMI"])]);
      me.textContent = `You are ${text(who)}.`;
      fill(users, table(["User", "State", "Rules", ""], lines.map((line) => {
        const [, shownName, ...rules] = text(line).split(" ");
        const name = isBinary(line) ? unescaped(shownName) : shownName;
        const open = rules.includes("nopass");
        const shown = rules.filter((rule) => !["on", "off"].includes(rule)).map((rule) => (rule.startsWith("#") ? `#${rule.slice(1, 9)}…` : rule)).join(" ");
        return [[text(name), "mono"], [[badge(rules.includes("on") ? "on" : "off", rules.includes("on") ? "good" : "bad"), open ? [" ", badge("no password", "warn")] : ""], "tight"], [shown, "mono"],
          [h("div", { className: "row nowrap" }, h("button", { className: "small", onclick: () => change(name, line) }, "Change"),
            name === "default" ? null : h("button", { className: "small danger", onclick: () => remove(name, line) }, "Delete")), "tight"]];
      })));
      users.querySelector("table")?.classList.add("stacked");
      const refusals = (await command(["ACL", "LOG"])).map(object);
      fill(log, table(["Why", "What", "User", "Client", ["Times", "num"], ["Ago", "num"]], refusals.map((each) => [
        `${text(each.reason)} (${text(each.context)})`, [text(each.object), "mono"], text(each.username),
        [/addr=(\S+)/.exec(text(each["client-info"]))?.[1] || "", "mono"], [text(each.count), "num"], [duration(Number(text(each["age-seconds"]))), "num"],
      ]), "Nothing was refused."));
    } catch (problem) {
      fill(users, h("p", { className: "empty" }, problem.message));
      fill(log, h("p", { className: "empty" }, "–"));
    }
  }

  load();
}
