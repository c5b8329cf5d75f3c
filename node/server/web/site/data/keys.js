// keys.js - the list of keys with a prefix, and their recent changes.
import { nullIfDenied, read, readAll, scope } from "../base/api.js";
import { badge, clock, code, count, faint, html, millis, note, several, table } from "../base/draw.js";
import { itemLink, link, pager } from "../base/route.js";
import { label } from "../base/text.js";
import { ancestors, keyPage } from "./folders.js";

/** @typedef {import("../base/route.js").Route} Route */

const CHANGES_READ = 1000, CHANGES_SHOWN = 50;
const TYPE_TONES = { string: "blue", list: "teal", hash: "violet", set: "orange", zset: "pink", stream: "olive" };
let feed = {};
addEventListener("login", () => (feed = {}));

/** @param {string} type @param {string} text @returns {HTMLElement} */
export const typeBadge = (type, text = type) => badge(TYPE_TONES[type] ?? "grey", text);

/** @param {Route} route @returns {HTMLElement | false} */
function path({ tab, db, prefix }) {
  const step = (folder, i, all) => link({ tab, db, prefix: folder }, label(folder.slice(all[i - 1]?.length ?? 0)));
  return prefix !== "" && html("p", { class: "path" }, link({ tab, db }, "All keys"), ancestors(prefix).map(step));
}

/** @param {Route} route @param {import("./folders.js").Entry} folder @returns {any[]} */
const folderRow = ({ tab, db }, { name, n, isPartial }) => [link({ tab, db, prefix: name }, label(name)), badge("grey", "folder"),
  n > 0 && faint(isPartial ? `over ${several(n, "key")}` : several(n, "key"))];

/** @param {Route} route @returns {Promise<any[]>} */
export async function keyList(route) {
  const page = await keyPage(route).catch(nullIfDenied);
  if (!page) {
    return [note("NOPERM: You may not list keys here. That needs the permission ", code("+scan"), route.db > 0 && [" and ", code("+select")],
      route.prefix && ", and access to keys with this prefix", ". ",
      route.prefix ? ["Open the key ", itemLink(route, "key", route.prefix, label(route.prefix)), "."] : "To open a key, enter its full name.")];
  }
  const folders = page.entries.filter((entry) => "n" in entry), keys = page.entries.filter((entry) => !("n" in entry)).map((entry) => entry.name);
  const facts = await readAll(route.db, keys.flatMap((key) => [["TYPE", key], ["PTTL", key]]));
  const [total] = (await scope()).prefixes[0] === "" ? await readAll(route.db, [["DBSIZE"]]) : [];
  const row = (key, i) => {
    const [type, ttl] = facts.slice(2 * i);
    return type !== "none" && [itemLink(route, "key", key, label(key)), typeof type === "string" && typeBadge(type),
      typeof ttl === "bigint" && (ttl < 0 ? faint("none") : millis(Number(ttl)))];
  };
  const rows = keys.map(row).filter(Boolean), first = { ...route, from: undefined, cursor: undefined };
  return [path(route),
    table(["key", "type", "TTL"], [...folders.map((folder) => folderRow(route, folder)), ...rows]) ||
      note(page.next ? "No readable key was found on this page." : `No keys that you may read${route.prefix ? " have this prefix" : ""}.`),
    pager([folders.length > 0 && `${several(folders.length, "folder")} and `, `${several(rows.length, "key")} shown`,
      typeof total === "bigint" && `, ${count(total)} in database ${route.db}`], {
      "Show folders": route.flat && { ...first, flat: undefined }, "Show all keys": folders.some((folder) => folder.n > 0) && { ...first, flat: 1 },
      First: (route.from ?? route.cursor) !== undefined && first, Next: page.next && { ...first, ...page.next },
    }),
  ];
}

/** If changes come faster than they are read, the feed skips to the present. @param {Route} route */
async function extendFeed({ db, prefix }) {
  if (feed.db !== db || feed.prefix !== prefix) feed = { db, prefix, next: 0n, changes: [], hasGaps: false };
  const state = feed, [changes, next] = await read(db, "HISTORY", prefix, "FROM", state.next, "COUNT", CHANGES_READ)
    .catch((error) => (error.code === "COMPACTED" ? [[], 0n] : Promise.reject(error)));
  const seen = changes.slice(-CHANGES_SHOWN).map(([revision, event, key]) => ({ revision, event, key, time: Date.now() }));
  state.changes = [...seen.reverse(), ...state.changes].slice(0, CHANGES_SHOWN);
  state.next = changes.length < CHANGES_READ ? next : 0n;
  state.hasGaps ||= state.next === 0n;
  return state;
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function changeList(route) {
  const state = await extendFeed(route).catch(nullIfDenied);
  if (!state) return [note("To follow changes, enter a prefix whose keys you may all read. You also need the permission ", code("+history"), ".")];
  const row = (c) => [c.event === "flushall" ? faint("all keys") : itemLink(route, "key", c.key, label(c.key)),
    c.event, html("span", { title: `revision ${c.revision}` }, clock(c.time))];
  return [table(["key", "event", "seen at"], state.changes.map(row)) || note("No changes yet."),
    state.hasGaps && note("Some changes were skipped, because they came faster than this page reads them.")];
}
