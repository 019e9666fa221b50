// The standing problems of the server, above a view.

import { h, fill, flushCard, table, badge, duration } from "./dom.js";

// Returns the element, and a function that gives it the problems of a sample.
export function problemCard() {
  const rows = h("div", {});
  const element = flushCard("Problems", rows);
  element.classList.add("problems");
  element.hidden = true;
  const take = (problems = []) => {
    element.hidden = !problems.length;
    fill(rows, table(["Problem", "Cause and remedy", ["For", "num"]], problems.map((each) => [
      h("div", {}, badge(each.kind, "bad"), h("div", { className: "mono small" }, each.subject)),
      h("div", {}, h("div", {}, each.cause), h("div", { className: "muted" }, each.remedy)),
      [duration(each.seconds), "num"],
    ])));
  };
  return [element, take];
}
