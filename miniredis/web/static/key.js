// One key: its type, its time to live, and its value, which can be edited.
//
// A view reads by `run` and writes only by `change(done, checks, ...commands)`.  The checks name what the edit relies on,
// and the server refuses the edit if another client has changed that since it was shown.

import { command, ask, route, edit, expect, isTooLarge, StaleError } from "./wire.js";
import { h, fill, typeBadge, badge, attempt, dialog, confirm, size, count, duration, toast, loading } from "./dom.js";
import { text, isBinary, pairs, items, number, draftOf, indented } from "./values.js";
import { PAGE, MOST_TEXT, TOO_LARGE, editable, ttlField, shownValue, shownName, removal, pager, fittingPage } from "./rows.js";
import { MOST_BYTES, mayBeEncoded, decoded } from "./readable.js";
import { viewer, openValue } from "./viewer.js";
import { infoPage, showJson, showSeries, showArray } from "./newer.js";
import { showVectorSet, similarButtonsOfKey, vectorIndexesOf, vectorReader, shownVector } from "./vectors.js";

// The types of keys that can be indexed, by their names in FT.INFO.
const DOCUMENTS = { hash: "HASH", "ReJSON-RL": "JSON" };

export async function showKey(place, key, db, { gone, renamed, back }) {
  // The reads of the view as it first appears: the size of the value and its first page.
  const asShown = [];
  let isShown = false;
  const read = async (lane, argv) => {
    const reply = await command(argv, { db, lane });
    if (!isShown) asShown.push(expect(argv, reply));
    return reply;
  };
  const run = (...argv) => read("page", argv);
  // For a read of one element, which may be larger than a page.
  run.large = (...argv) => read("large", argv);
  // For reads whose replies differ although the value has not changed.
  run.unchecked = (...argv) => command(argv, { db });
  run.unchecked.large = (...argv) => command(argv, { db, lane: "large" });
  const body = h("div", {}, loading());
  const facts = h("div", { className: "row" });
  const reload = () => showKey(place, key, db, { gone, renamed, back });

  const backButton = h("button", { className: "small back", onclick: back, "aria-label": "Back to the list" }, "‹");
  const { reply: answer, node } = await route(["TYPE", key], { db });
  const type = text(answer);
  if (answer.error !== undefined || type === "none") {
    fill(place, h("div", { className: "card empty" }, backButton, " ", answer.error ?? "This key no longer exists."));
    return;
  }
  const optional = (...argv) => ask(argv, { db }).then((reply) => (reply && reply.error !== undefined ? null : reply));
  const [ttl, encoding, memory] = await Promise.all([optional("PTTL", key), optional("OBJECT", "ENCODING", key), optional("MEMORY", "USAGE", key)]);

  const apply = async (done, checks, commands) => {
    await edit([expect(["TYPE", key], answer), ...checks], commands, { db, key });
    toast(done);
  };
  const change = (done, checks, ...commands) => apply(done, checks, commands).then(() => { reload(); });

  const setTtl = () => dialog("Time to live", [ttlField("Seconds", "Empty: the key stays until it is deleted.", number(ttl))], {
    submit: (given) => change("Changed", [], given.ttl === "" ? ["PERSIST", key] : ["EXPIRE", key, given.ttl]),
  });
  const rename = () => dialog("Rename", [{ name: "name", label: "New name", stored: key, required: true }], {
    action: "Rename",
    submit: async ({ name }) => {
      const isRenamed = await edit([expect(["TYPE", key], answer)], [["RENAMENX", key, name]], { db, key }).catch((problem) => {
        throw problem.message.startsWith("CROSSSLOT") ? new Error("In a cluster both names must be in the same slot: give them the same {hash tag}.") : problem;
      });
      if (!isRenamed) throw new Error("This key exists already.");
      toast("Renamed");
      renamed(name);
    },
  });
  const remove = async () => {
    if (!(await confirm("Delete this key?", text(key)))) return;
    const unlink = (checks) => apply("Deleted", checks, [["UNLINK", key]]).then(gone);
    // Without the second question, a key that is written all the time could never be deleted.
    attempt(() => unlink(asShown).catch(async (problem) => {
      if (!(problem instanceof StaleError)) throw problem;
      if (await confirm("This key has changed", `${text(key)} no longer has the value that is shown.`, "Delete anyway")) await unlink([]);
    }));
  };

  const similar = h("div", { className: "stack similar", tabIndex: -1, hidden: true });
  const ttlButton = h("button", { className: "small", onclick: setTtl }, "TTL");
  // Only database 0 has indexes.
  if (db === 0 && type in DOCUMENTS) attempt(async () => ttlButton.before(...await similarButtonsOfKey(similar, key, DOCUMENTS[type])));
  fill(facts,
    typeBadge(type), encoding && text(encoding) !== "raw" ? badge(text(encoding)) : null,
    badge(ttl > 0 ? `expires in ${duration(ttl / 1000)}` : "no expiry", ttl > 0 ? "warn" : ""),
    memory ? badge(size(memory)) : null,
    node ? badge(`on ${node}`) : null,
    h("div", { className: "row actions" },
      ttlButton,
      h("button", { className: "small", onclick: rename }, "Rename"),
      h("button", { className: "small", onclick: reload }, "Refresh"),
      h("button", { className: "small danger", onclick: remove }, "Delete")));
  fill(place, h("section", { className: "card" },
    h("div", { className: "stack" },
      h("div", { className: "row" }, backButton, h("span", { className: "keyname" }, text(key) || "(empty name)")),
      facts, similar, body)));
  const show = VIEWS[type];
  if (!show) fill(body, h("p", { className: "muted" }, `A value of the type ${type} can be looked at from the command line only.`));
  else await show(body, key, run, change, db).catch((problem) => fill(body, h("p", { className: "problem", role: "alert" }, problem.message)));
  isShown = true;
}

const VIEWS = {
  string: showString, list: showList, hash: showHash, set: showSet, zset: showSortedSet, stream: showStream, array: showArray,
  "ReJSON-RL": showJson, "TSDB-TYPE": showSeries,
  "MBbloom--": infoPage("BF.INFO"), "MBbloomCF": infoPage("CF.INFO"), "CMSk-TYPE": infoPage("CMS.INFO"), "TopK-TYPE": infoPage("TOPK.INFO"),
  "TDIS-TYPE": infoPage("TDIGEST.INFO"), vectorset: showVectorSet,
};

async function showString(body, key, run, change) {
  const [length, value] = await Promise.all([run("STRLEN", key), run("GETRANGE", key, "0", String(MOST_TEXT - 1))]);
  const whole = length <= MOST_TEXT;
  const isCut = length > MOST_BYTES;
  let readAll = null;
  const all = async () => (whole ? value : readAll ??= await run.unchecked.large("GETRANGE", key, "0", String(MOST_BYTES - 1)));
  const draft = draftOf(value, { multiline: true });
  const area = h("textarea", { value: draft.text, rows: Math.min(Math.max(draft.text.split("\n").length + 1, 6), 24), spellcheck: false, "aria-label": "Value", readOnly: !whole });
  const format = () => {
    const formatted = indented(draft.value(area.value), draft.lineEnd);
    if (formatted === null) return toast("This is not valid JSON.", true);
    area.value = draft.textOf(formatted);
    area.rows = Math.min(area.value.split("\n").length + 1, 24);
  };
  const save = () => attempt(() => change("Saved", [expect(["GET", key], value)], ["SET", key, draft.value(area.value), "KEEPTTL"]));
  const editor = h("div", { className: "stack" },
    area,
    h("div", { className: "row" },
      h("span", { className: "muted small" }, `${size(length)}${whole ? "" : `, the first ${size(MOST_TEXT)} are shown`}. ${draft.hint}`),
      h("div", { className: "spacer" }),
      h("button", { className: "small", onclick: () => attempt(async () => openValue(await all(), { isCut })) }, "Open"),
      whole ? h("button", { className: "small", onclick: format }, "Format JSON") : null,
      whole ? h("button", { className: "primary", onclick: save }, "Save") : null));
  const found = mayBeEncoded(value) && await decoded(await all(), { isCut });
  if (!found) return fill(body, editor);
  fill(body, h("div", { className: "stack decoded" }, viewer(await all(), { isCut, found }), h("details", {}, h("summary", {}, "Stored bytes"), editor)));
}

async function showList(body, key, run, change) {
  const total = await run("LLEN", key);
  const push = (name) => dialog("New element", [{ name: "value", label: "Value", rows: 5 }], {
    action: "Add",
    submit: ({ value }) => change("Added", [], [name, key, value]),
  });
  await pager(body, {
    total,
    columns: [["Index", "num tight"], "Value", ""],
    controls: [h("button", { onclick: () => push("LPUSH") }, "Add in front"), h("button", { onclick: () => push("RPUSH") }, "Add at the end")],
    load: async (from) => {
      const { found: values, isEnd } = await fittingPage(run, async (read, most, before) => {
        const found = await read("LRANGE", key, String(from + before), String(from + before + most - 1));
        return { found, isEnd: found.length < most || from + before + most >= total };
      }, { skip: (before) => ({ found: [TOO_LARGE], isEnd: from + before + 1 >= total }) });
      const row = (value, at) => {
        const index = String(from + at);
        // The elements before it are compared too: after a pop, an equal element may have moved to this index.
        const inPlace = () => [expect(["LRANGE", key, String(from), index], values.slice(0, at + 1))];
        // LREM removes elements by value, so this one gets a unique value first.
        const remove = () => {
          const mark = `removed-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
          return change("Removed", inPlace(), ["LSET", key, index, mark], ["LREM", key, "1", mark]);
        };
        return [[index, "num"], editable(value, (now) => change("Saved", inPlace(), ["LSET", key, index, now])), [removal(value, remove), "tight"]];
      };
      return { isEnd, fresh: values.map(row) };
    },
  });
}

// Loads pages of the elements whose names contain `wanted`; another text starts anew.
function scanner(run, name, key) {
  let scan = {};
  return (wanted) => {
    if (scan.wanted !== wanted) scan = { wanted, cursor: "0" };
    const mine = scan;
    const pattern = wanted ? ["MATCH", `*${wanted.replace(/[*?[\]\\]/g, "\\$&")}*`] : [];
    const step = async (read, most, ...options) => {
      const [next, found] = await read(name, key, mine.cursor, ...pattern, "COUNT", String(most), ...options);
      mine.cursor = text(next);
      return { found: name === "HSCAN" && !options.length ? pairs(found) : items(found), isEnd: mine.cursor === "0" || mine !== scan };
    };
    // One step may give several fields, which are too large only together.
    const oneByOne = async () => {
      const { found: fields, isEnd } = await step(run.large, 1, "NOVALUES");
      const found = [];
      for (const field of fields) {
        found.push([field, await run.large("HGET", key, field).catch((problem) => (isTooLarge(problem) ? TOO_LARGE : Promise.reject(problem)))]);
      }
      return { found: found.filter(([, value]) => value !== null), isEnd };
    };
    return fittingPage(run, (read, most) => step(read, most), { skip: name === "HSCAN" ? oneByOne : null, most: wanted ? 10 * PAGE : PAGE });
  };
}

// The remaining time to live of the fields in ms, -1 without one; null if this user may not run HPTTL.
async function timesOf(run, key, fields) {
  if (!fields.length) return [];
  return run.unchecked("HPTTL", key, "FIELDS", String(fields.length), ...fields).catch(() => null);
}

async function showHash(body, key, run, change, db) {
  const vectorOf = vectorReader((db === 0 ? await vectorIndexesOf(key, "HASH") : []).map(({ info }) => info));
  const total = await run("HLEN", key);
  const scan = scanner(run, "HSCAN", key);
  const add = () => dialog("New field", [
    { name: "field", label: "Field" },
    { name: "value", label: "Value", rows: 4 },
    ttlField("Time to live in seconds", "Empty: it stays."),
  ], {
    action: "Add",
    submit: ({ field, value, ttl }) => change("Saved", [expect(["HEXISTS", key, field], 0, "This field exists already.")],
      ttl === "" ? ["HSET", key, field, value] : ["HSETEX", key, "EX", ttl, "FIELDS", "1", field, value]),
  });
  // `left` is the time to live in ms, -1 without one, and null if this user may not read it.
  const row = (field, value, left) => {
    const asShown = expect(["HGET", key, field], value);
    const named = ["FIELDS", "1", field];
    // HSET removes the field's expiry, so it is used only while there is none.
    const save = (now) => (left === -1
      ? change("Saved", [asShown, expect(["HPTTL", key, ...named], [-1])], ["HSET", key, field, now])
      : change("Saved", [asShown], ["HSETEX", key, "KEEPTTL", ...named, now]));
    const setTime = () => dialog("Time to live of the field", [ttlField("Seconds", "Empty: the field stays until it is deleted.", left)], {
      submit: ({ ttl }) => change("Changed", [asShown], ttl === "" ? ["HPERSIST", key, ...named] : ["HEXPIRE", key, ttl, ...named]),
    });
    const time = h("button", { className: "editable", title: "Change when the field expires", onclick: setTime },
      left > 0 ? `in ${duration(left / 1000)}` : h("span", { className: "muted" }, "never"));
    if (value === TOO_LARGE) return [[shownName(field), "mono field"], shownValue(value), "", ""];
    const vector = vectorOf(field, value);
    return [[shownName(field), "mono field"], editable(value, save, undefined, vector && shownVector(vector)), [left === null ? "–" : time, "tight"],
      [removal(field, () => change("Removed", [asShown], ["HDEL", key, field])), "tight"]];
  };
  await pager(body, {
    total,
    columns: ["Field", "Value", "Expires", ""],
    controls: [h("button", { onclick: add }, "Add a field")],
    filter: "Filter fields",
    load: async (from, wanted) => {
      const { found, isEnd } = await scan(wanted);
      const times = await timesOf(run, key, found.map(([field]) => field));
      return { isEnd, fresh: found.map(([field, value], at) => row(field, value, times ? times[at] : null)) };
    },
  });
}

async function showSet(body, key, run, change) {
  const total = await run("SCARD", key);
  const scan = scanner(run, "SSCAN", key);
  const add = () => dialog("New member", [{ name: "value", label: "Member", rows: 3 }], {
    action: "Add",
    submit: ({ value }) => change("Added", [], ["SADD", key, value]),
  });
  await pager(body, {
    total,
    columns: ["Member", ""],
    controls: [h("button", { onclick: add }, "Add a member")],
    filter: "Filter members",
    load: async (from, wanted) => {
      const { found, isEnd } = await scan(wanted);
      return { isEnd, fresh: found.map((member) => [[shownValue(member), "mono"], [removal(member, () => change("Removed", [expect(["SISMEMBER", key, member], 1)], ["SREM", key, member])), "tight"]]) };
    },
  });
}

async function showSortedSet(body, key, run, change) {
  const total = await run("ZCARD", key);
  const add = () => dialog("New member", [{ name: "member", label: "Member" }, { name: "score", label: "Score", example: "1.5", required: true }], {
    action: "Add",
    submit: ({ member, score }) => change("Saved", [expect(["ZSCORE", key, member], null, "This member exists already.")], ["ZADD", key, score, member]),
  });
  const asShown = (member, score) => [expect(["ZSCORE", key, member], score)];
  const setScore = (member, score) => dialog("Change the score", [{ name: "score", label: "Score", stored: text(score), required: true }], {
    submit: (given) => change("Saved", asShown(member, score), ["ZADD", key, given.score, member]),
  });
  await pager(body, {
    total,
    note: ", highest score first",
    columns: [["Rank", "num tight"], "Member", ["Score", "num"], ""],
    controls: [h("button", { onclick: add }, "Add a member")],
    load: async (from) => {
      const { found, isEnd } = await fittingPage(run, async (read, most, before) => {
        const reply = await read("ZRANGE", key, String(from + before), String(from + before + most - 1), "REV", "WITHSCORES");
        return { found: reply, isEnd: reply.length < most || from + before + most >= total };
      });
      return {
        isEnd,
        fresh: found.map(([member, score], at) => [[String(from + at), "num"], [shownValue(member), "mono field"],
          [h("button", { className: "editable", title: "Change the score", onclick: () => setScore(member, score) }, text(score)), "num"],
          [removal(member, () => change("Removed", asShown(member, score), ["ZREM", key, member])), "tight"]]),
      };
    },
  });
}

async function showStream(body, key, run, change, db) {
  // XINFO STREAM would also send two entries.  A user may lack the right to see the groups.
  const [total, groups] = await Promise.all([run("XLEN", key), run.unchecked("XINFO", "GROUPS", key).catch(() => null)]);
  let last = "+";
  const add = () => dialog("New entry", [{ name: "id", label: "ID", hint: "Empty: the server chooses it." }], {
    action: "Add",
    several: [{ name: "field", label: "Field" }, { name: "value", label: "Value", rows: 2 }],
    another: "Another field",
    submit: (given) => {
      // Ignore empty pairs, except the first.
      const meant = given.field.map((field, at) => [field, given.value[at]]).filter(([field, value], at) => !at || field || value);
      return change("Added", [], ["XADD", key, given.id || "*", ...meant.flat()]);
    },
  });
  await pager(body, {
    total,
    note: `, newest first${groups ? ` · ${count(groups.length)} groups` : ""}`,
    columns: ["ID", "Fields", ""],
    controls: [isBinary(key) ? null : h("a", { href: `#/streams/${db}/${encodeURIComponent(key)}` }, "Groups"), h("button", { onclick: add }, "Add an entry")],
    load: async () => {
      const { found: entries, isEnd } = await fittingPage(run, async (read, most) => {
        const found = await read("XREVRANGE", key, last, "-", "COUNT", String(most));
        if (found.length) last = `(${text(found.at(-1)[0])}`;
        return { found, isEnd: found.length < most };
      });
      return {
        isEnd,
        fresh: entries.map(([id, fields]) => [[text(id), "mono tight"],
          [pairs(fields).map(([name, value]) => h("div", { className: "named" }, h("div", { className: "muted" }, shownName(name), " "), shownValue(value))), "mono"],
          [removal(text(id), () => change("Removed", [expect(["XREVRANGE", key, id, id], [[id, fields]])], ["XDEL", key, id])), "tight"]]),
      };
    },
  });
}
