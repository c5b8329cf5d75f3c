// keys.js - the list of keys with a prefix, and their recent changes.
import { isDenied, read, readAll } from "../base/api.js";
import { badge, clock, code, count, faint, html, millis, note, several, table } from "../base/draw.js";
import { ReplyError } from "../base/resp.js";
import { itemLink, pager } from "../base/route.js";
import { label, literalPattern } from "../base/text.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {{keys: string[], next: ?Object<string, string>}} Page */

const PAGE_KEYS = 50, SCAN_COUNTS = [50, 200, ...Array(10).fill(1000)];
const CHANGES_READ = 1000, CHANGES_SHOWN = 50;
const TYPE_TONES = { string: "blue", list: "teal", hash: "violet", set: "orange", zset: "pink", stream: "olive" };
let feed = {};

/** @param {string} type @param {string} text @returns {HTMLElement} */
export const typeBadge = (type, text = type) => badge(TYPE_TONES[type] ?? "grey", text);

/** @param {Route} route @returns {Promise<Page>} */
async function scanPage({ db, prefix, cursor = "0" }) {
  const keys = new Set();
  for (const n of SCAN_COUNTS) {
    const [next, found] = await read(db, "SCAN", cursor, "MATCH", `${literalPattern(prefix)}*`, "COUNT", n);
    for (const key of found) keys.add(key);
    cursor = next;
    if (cursor === "0" || keys.size >= PAGE_KEYS) break;
  }
  return { keys: [...keys].sort(), next: cursor === "0" ? null : { cursor } };
}

/** VLIST needs feature level 3, and permission for all keys with the prefix. @param {Route} route @returns {Promise<Page>} */
async function listPage(route) {
  if (route.cursor !== undefined) return scanPage(route);
  const [reply] = await readAll(route.db, [["VLIST", route.prefix, "FROM", route.from ?? route.prefix, "COUNT", PAGE_KEYS, "KEYSONLY"]]);
  if (isDenied(reply) || reply.code === "ERR") return scanPage(route);
  if (reply instanceof ReplyError) throw reply;
  return { keys: reply[0], next: reply[1] === null ? null : { from: reply[1] } };
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function keyList(route) {
  const page = await listPage(route).catch((error) => (isDenied(error) ? null : Promise.reject(error)));
  if (!page) {
    return [note("You may not list keys here. That needs the permission ", code("+scan"), route.db > 0 && [" and ", code("+select")], ". ",
      route.prefix ? ["Open the key ", itemLink(route, "key", route.prefix, label(route.prefix)), "."] : "To open a key, enter its full name.")];
  }
  const [total, ...facts] = await readAll(route.db, [["DBSIZE"], ...page.keys.flatMap((key) => [["TYPE", key], ["PTTL", key]])]);
  const row = (key, i) => {
    const [type, ttl] = facts.slice(2 * i);
    return type !== "none" && [itemLink(route, "key", key, label(key)), typeof type === "string" && typeBadge(type),
      typeof ttl === "bigint" && (ttl < 0 ? faint("none") : millis(Number(ttl)))];
  };
  const rows = page.keys.map(row).filter(Boolean), first = { ...route, from: undefined, cursor: undefined };
  return [
    table(["key", "type", "TTL"], rows) ||
      note(page.next ? "No readable key was found on this page." : `No keys that you may read${route.prefix ? " have this prefix" : ""}.`),
    pager([`${several(rows.length, "key")} shown`, typeof total === "bigint" && `, ${count(total)} in database ${route.db}`],
      { First: (route.from ?? route.cursor) !== undefined && first, Next: page.next && { ...first, ...page.next } }),
  ];
}

export function forgetChanges() {
  feed = {};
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
  const state = await extendFeed(route).catch((error) => (isDenied(error) ? null : Promise.reject(error)));
  if (!state) return [note("To follow changes, enter a prefix whose keys you may all read. You also need the permission ", code("+history"), ".")];
  const row = (c) => [c.event === "flushall" ? faint("all keys") : itemLink(route, "key", c.key, label(c.key)),
    c.event, html("span", { title: `revision ${c.revision}` }, clock(c.time))];
  return [table(["key", "event", "seen at"], state.changes.map(row)) || note("No changes yet."),
    state.hasGaps && note("Some changes were skipped, because they came faster than this page reads them.")];
}
