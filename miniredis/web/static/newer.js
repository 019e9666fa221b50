// Values of newer types: JSON documents, time series, arrays, sketches, vector sets.

import { expect } from "./wire.js";
import { Chart } from "./chart.js";
import { h, fill, attempt, dialog, table, size, count, duration, moment, pairsList, toast } from "./dom.js";
import { text, pairs, number, object } from "./values.js";
import { PAGE, MOST_TEXT, editable, removal, pager } from "./rows.js";

// The reply of the type's INFO command, for values without elements to show.
export function infoPage(name) {
  return async (body, key, run) => {
    fill(body, pairsList(pairs(await run(name, key)).map(([field, value]) => [text(field), text(value)])));
  };
}

export async function showJson(body, key, run, change) {
  // The server formats the JSON, because a browser would round large integers.
  const read = ["JSON.GET", key, "INDENT", "  ", "NEWLINE", "\n", "SPACE", " "];
  const stored = await run(...read);
  const value = text(stored);
  const save = () => (area.value === value ? toast("Nothing was edited.") : attempt(() => change("Saved", [expect(read, stored)], ["JSON.SET", key, "$", area.value])));
  const whole = value.length <= MOST_TEXT;
  const area = h("textarea", { value: value.slice(0, MOST_TEXT), rows: Math.min(value.split("\n").length + 1, 30), spellcheck: false, "aria-label": "Document", readOnly: !whole });
  fill(body, h("div", { className: "stack" }, area,
    h("div", { className: "row" },
      h("span", { className: "muted small" }, whole ? "" : `The first ${size(MOST_TEXT)} of ${size(value.length)}.`),
      h("div", { className: "spacer" }),
      whole ? h("button", { className: "primary", onclick: save }, "Save") : null)));
}

const MOST_SAMPLES = 300;

export async function showSeries(body, key, run, change) {
  const about = object(await run("TS.INFO", key));
  const [total, first, last] = [about.totalSamples, about.firstTimestamp, about.lastTimestamp].map(number);
  const bucket = Math.max(Math.ceil((last - first + 1) / MOST_SAMPLES), 1);
  const samples = await run("TS.RANGE", key, "-", "+", ...(total > MOST_SAMPLES ? ["AGGREGATION", "avg", String(bucket)] : []));
  const chart = new Chart(["value"], { format: (value) => String(Number(value.toPrecision(5))), label: `Samples of ${text(key)}`, whole: true });
  const add = () => dialog("New sample", [{ name: "time", label: "Time in milliseconds", hint: "Empty: now." }, { name: "value", label: "Value", example: "21.5", required: true }], {
    action: "Add",
    submit: ({ time, value }) => {
      const isFree = expect(["TS.RANGE", key, time, time], [], "There is a sample at this time already.");
      return change("Added", ["", "*"].includes(time) ? [] : [isFree], ["TS.ADD", key, time || "*", value]);
    },
  });
  fill(body, h("div", { className: "stack" },
    h("div", { className: "row" }, h("span", { className: "muted small" }, `${count(total)} samples${total > MOST_SAMPLES ? ", averages" : ""}`), h("div", { className: "spacer" }), h("button", { onclick: add }, "Add a sample")),
    total ? chart.element : null,
    pairsList([
      ["Labels", pairs(about.labels).map(([name, value]) => `${text(name)}=${text(value)}`).join(", ") || "none"],
      ["Retention", number(about.retentionTime) ? duration(number(about.retentionTime) / 1000) : "for ever"],
      ["Duplicates", text(about.duplicatePolicy) || "as the server is set"],
    ]),
    table(["Time", ["Value", "num"]], samples.slice(-20).reverse().map(([time, value]) => [moment(number(time) / 1000), [text(value), "num"]]), "There are no samples.")));
  chart.fill(samples.map(([time, value]) => ({ time: number(time) / 1000, values: [number(value)] })));
}

export async function showArray(body, key, run, change) {
  const total = await run("ARCOUNT", key);
  let next = "0";
  const add = () => dialog("New element", [{ name: "index", label: "Index", required: true }, { name: "value", label: "Value", rows: 4 }], {
    submit: ({ index, value }) => change("Saved", [expect(["ARGET", key, index], null, "There is an element at this index already.")], ["ARSET", key, index, value]),
  });
  const row = (index, value) => {
    const asShown = [expect(["ARGET", key, index], value)];
    return [[index, "num"], editable(value, (now) => change("Saved", asShown, ["ARSET", key, index, now]), "Change the element"),
      [removal(text(value), () => change("Removed", asShown, ["ARDEL", key, index])), "tight"]];
  };
  await pager(body, {
    total,
    columns: [["Index", "num tight"], "Value", ""],
    controls: [h("button", { onclick: add }, "Add an element")],
    load: async () => {
      const found = await run("ARSCAN", key, next, "18446744073709551614", "LIMIT", String(PAGE));
      if (found.length) next = String(BigInt(text(found[found.length - 1][0])) + 1n);
      return { isEnd: found.length < PAGE, fresh: found.map(([index, value]) => row(text(index), value)) };
    },
  });
}
