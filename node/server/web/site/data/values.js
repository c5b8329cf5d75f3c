// values.js - the value of one key, a page at a time. In the route, `at` is the page of a collection, `cell` an element
// that is opened from that page, `byte` the page of a string or of that element, and `as` is "text" or "hex".
// With `revision`, the value is that of a kept version.
import { isDenied, read, readAll } from "../base/api.js";
import { bytes as size, count, exactTime, factList, faint, html, millis, note, several, table, when } from "../base/draw.js";
import { typeBadge } from "./keys.js";
import { ReplyError, pairs } from "../base/resp.js";
import { link, offsetPager, pager, position } from "../base/route.js";
import { block, characterStart, hexDump, indentedJson, isBinary, label } from "../base/text.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {{kind?: string, facts: Array<any[] | false>, body: any}} View */

const PAGE_BYTES = 16 * 1024, WHOLE_BYTES_MAX = 256 * 1024, CELL_BYTES = 200, PAGE_ITEMS = 50, PAGE_ROWS_MAX = 2000;
const DATED_TTL_MS_MAX = 300 * 864e5; // Dates are shown without a year.
const LUA_TYPES = { str: "string (Lua)", int: "integer", float: "float", bool: "boolean", json: "JSON" };
let pageSize = {};

// ---- Strings ----

/** @param {Route} route @param {string} bytes From route.byte on, with 3 more than a page. @param {number} total */
function bytesPage(route, bytes, total) {
  const at = position(route.byte), isHex = route.as ? route.as === "hex" : isBinary(bytes);
  const text = bytes.slice(at > 0 ? characterStart(bytes, 0) : 0, characterStart(bytes, PAGE_BYTES));
  return [isHex ? hexDump(bytes.slice(0, PAGE_BYTES), at, innerWidth < 1200 ? 8 : 16) : block(text),
    offsetPager(route, "byte", PAGE_BYTES, total, "bytes"),
    pager("", { [isHex ? "Show as text" : "Show as hex"]: { ...route, as: isHex ? "text" : "hex" } })];
}

/** @param {Route} route @param {string} value */
function wholeBytes(route, value) {
  const json = !route.as && value.length <= WHOLE_BYTES_MAX && indentedJson(value), at = position(route.byte);
  if (json) return [block(json), pager("", { "Show as stored": { ...route, as: "text" } })];
  return value === "" ? note("The value is empty.") : bytesPage(route, value.slice(at, at + PAGE_BYTES + 3), value.length);
}

/** @param {Route} route @returns {Promise<View>} */
async function stringView(route) {
  const { db, key } = route, at = position(route.byte), [length] = await readAll(db, [["STRLEN", key]]);
  if (typeof length === "bigint" && length > WHOLE_BYTES_MAX) {
    const bytes = await read(db, "GETRANGE", key, at, at + PAGE_BYTES + 2);
    return { facts: [["size", size(Number(length))]], body: bytesPage(route, bytes, Number(length)) };
  }
  const [value, type, version] = await read(db, "VGET", key)
    .catch(async (error) => (isDenied(error) ? [await read(db, "GET", key)] : Promise.reject(error))) ?? [null];
  if (value === null) return { kind: "none", facts: [], body: note("This key does not exist.") };
  const [estimate] = value.startsWith("HYLL") ? await readAll(db, [["PFCOUNT", key]]) : [], isHll = typeof estimate === "bigint";
  return {
    kind: isHll ? "HyperLogLog" : LUA_TYPES[type],
    facts: [isHll && ["distinct elements", `about ${count(estimate)}`], ["size", size(value.length)], version && ["version", String(version)]],
    body: wholeBytes(route, value),
  };
}

// ---- Collections ----

const byIndex = (route, n) => [route.key, position(route.at), position(route.at) + n - 1];

/** @param {Route} route @param {string} command @param {number} n @param {(items: string[]) => string[][]} toRows */
async function scanned(route, command, n, toRows) {
  const [cursor, items] = await read(route.db, command, route.key, route.at ?? 0, "COUNT", n);
  return { rows: toRows(items).sort((a, b) => (a[0] < b[0] ? -1 : 1)), next: cursor !== "0" && cursor };
}

/** @param {Route} route @param {number} n */
async function streamPage({ db, key, at }, n) {
  const entries = await read(db, "XREVRANGE", key, at ? `(${at}` : "+", "-", "COUNT", n);
  const rows = entries.flatMap(([id, fields]) => pairs(fields).map((pair, i) => [i === 0 ? id : null, ...pair]));
  return { rows, next: entries.length === n && entries.at(-1)[0] };
}

/** A page has rows of cells; a cell is a byte string, a number or null. Pages that are not read by index have `next`. */
const COLLECTIONS = {
  list: {
    length: "LLEN", unit: "elements", columns: ["index", "element"],
    page: async (r, n) => ({ rows: (await read(r.db, "LRANGE", ...byIndex(r, n))).map((e, i) => [position(r.at) + i, e]) }),
  },
  zset: {
    length: "ZCARD", unit: "members", columns: ["rank", "member", "score"],
    page: async (r, n) => ({ rows: (await read(r.db, "ZRANGE", ...byIndex(r, n), "WITHSCORES")).map((e, i) => [position(r.at) + i, ...e]) }),
  },
  hash: { length: "HLEN", unit: "fields", columns: ["field", "value"], page: (r, n) => scanned(r, "HSCAN", n, pairs) },
  set: { length: "SCARD", unit: "members", columns: ["member"], page: (r, n) => scanned(r, "SSCAN", n, (all) => all.map((m) => [m])) },
  stream: { length: "XLEN", unit: "entries", columns: ["ID, newest first", "field", "value"], page: streamPage },
};

/** Reads fewer elements while the reply is too large, and remembers that number for this key. @param {Route} route @param {Object} collection */
async function fittingPage(route, collection) {
  if (pageSize.db !== route.db || pageSize.key !== route.key) pageSize = { db: route.db, key: route.key, n: PAGE_ITEMS };
  for (const state = pageSize; ; state.n = Math.ceil(state.n / 8)) {
    try {
      const page = await collection.page(route, state.n);
      if (page.rows.length <= PAGE_ROWS_MAX || state.n === 1) return { ...page, n: state.n };
    } catch (error) {
      if (error.code !== "TOOLARGE" || state.n === 1) throw error;
    }
  }
}

/** @param {Route} route */
async function groupTable({ db, key }) {
  const [groups] = await readAll(db, [["XINFO", "GROUPS", key]]);
  return Array.isArray(groups) && table(["consumer group", "consumers", "pending", "lag"],
    groups.map((g) => [label(g.name), count(g.consumers), count(g.pending), count(g.lag)]));
}

/** @param {Route} route @param {string} type @returns {Promise<View>} */
async function collectionView(route, type) {
  const collection = COLLECTIONS[type], [length] = await readAll(route.db, [[collection.length, route.key]]);
  const { rows, next, n } = await fittingPage(route, collection), closed = { ...route, cell: undefined, byte: undefined, as: undefined };
  const facts = [typeof length === "bigint" && [collection.unit, count(length)]];
  const [row, column] = (route.cell ?? "").split(".").map(Number), opened = rows[row]?.[column];
  if (typeof opened === "string") {
    return { facts, body: [pager([`${collection.columns[column]}, ${size(opened.length)}`], { "Back to the page": closed }), wholeBytes(route, opened)] };
  }
  const cell = (value, i, j) => (typeof value !== "string" ? faint(value)
    : [label(value, CELL_BYTES), value.length > CELL_BYTES && [" ", link({ ...closed, cell: `${i}.${j}` }, "Open")]]);
  const total = typeof length === "bigint" ? Number(length) : position(route.at) + rows.length + Number(rows.length === n);
  const pages = next === undefined ? offsetPager(closed, "at", n, total, collection.unit)
    : (next || route.at) && pager(several(rows.length, "row"), { First: route.at && { ...closed, at: undefined }, Next: next && { ...closed, at: next } });
  const content = table(collection.columns, rows.map((cells, i) => cells.map((value, j) => cell(value, i, j))));
  return { facts, body: [content ? html("div", { class: "rows", tabindex: 0 }, content) : note("This page is empty."), pages, type === "stream" && await groupTable(route)] };
}

/** @param {Route} route @returns {Promise<any[]>} */
async function keptValue(route) {
  const version = await read(route.db, "VERSIONS", "GET", route.key, "REVISION", route.revision)
    .catch((error) => (error.code === "NOVERSION" ? null : Promise.reject(error)));
  const hasValue = typeof version?.value === "string";
  return [html("h3", {}, label(route.key, 1024), " ", hasValue && typeBadge("string", LUA_TYPES[version.type])),
    pager(version && html("span", { class: "tinted warn" }, `As of revision ${version.revision}, ${exactTime(Number(version.time))}`),
      { "Show the current value": { ...route, revision: undefined, byte: undefined, as: undefined } }),
    hasValue ? wholeBytes(route, version.value) : note("No value is kept for this revision.")];
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function keyDetails(route) {
  if (route.key === undefined) return [note("Select a key to see its value.")];
  if (route.revision !== undefined) return keptValue(route);
  const [reply, ttl] = await readAll(route.db, [["TYPE", route.key], ["PTTL", route.key]]), type = isDenied(reply) ? "string" : reply;
  const title = (kind) => html("h3", {}, label(route.key, 1024), " ", kind !== "none" && typeBadge(type, kind));
  if (type instanceof ReplyError) throw type;
  if (type === "none") return [title(type), note("This key does not exist.")];
  const view = type === "string" ? await stringView(route) : type in COLLECTIONS ? await collectionView(route, type)
    : { facts: [], body: note("No read-only command returns the state of a key of this type.") };
  const expiry = typeof ttl === "bigint" && ["TTL", ttl < 0 ? "none" : [millis(Number(ttl)), ttl < DATED_TTL_MS_MAX && faint(` until ${when(Date.now() + Number(ttl))}`)]];
  return [title(view.kind), factList([...view.facts, expiry]), view.body];
}
