// folders.js - one page of the keys with a prefix. Keys that continue up to the same separator form a folder.
import { isDenied, read, readAll, scope, succeeded } from "../base/api.js";
import { literalPattern } from "../base/text.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {{name: string, n?: number, isPartial?: boolean}} Entry A key, or a folder of n keys, or of at least n. */
/** @typedef {{entries: Entry[], next: ?Object<string, string>}} Page */

const PAGE_ENTRIES = 50, READ_KEYS = 200, SCAN_COUNTS = [50, 200, ...Array(10).fill(1000)];

/** @param {string} key @param {string} prefix @returns {?string} The key up to the first separator after the prefix. */
function folderOf(key, prefix) {
  const at = key.slice(prefix.length).search(/[:/]/);
  return at < 0 ? null : key.slice(0, prefix.length + at + 1);
}

/** @param {Entry[]} entries Receives the keys, which are in order. @param {string[]} keys @param {Route} route */
function group(entries, keys, { prefix, flat }) {
  for (const key of keys) {
    const name = flat ? null : folderOf(key, prefix), last = entries.at(-1);
    if (name === null || !last?.name.startsWith(name)) entries.push({ name: key });
    else entries[entries.length - 1] = { name, n: (last.n ?? 1) + 1 };
  }
}

/** SCAN has no order, so a page cannot know its folders. @param {Route} route @returns {Promise<Page>} */
async function scanPage({ db, prefix, cursor = "0" }) {
  const keys = new Set();
  for (const n of SCAN_COUNTS) {
    const [next, found] = await read(db, "SCAN", cursor, "MATCH", `${literalPattern(prefix)}*`, "COUNT", n);
    for (const key of found) keys.add(key);
    cursor = next;
    if (cursor === "0" || keys.size >= PAGE_ENTRIES) break;
  }
  return { entries: [...keys].sort().map((name) => ({ name })), next: cursor === "0" ? null : { cursor } };
}

/** Skips the rest of a folder that continues beyond one read. @param {Route} route @returns {Promise<?Page>} Null: VLIST is denied. */
async function orderedPage(route) {
  const entries = [];
  let from = route.from ?? route.prefix;
  while (from !== null && entries.length <= PAGE_ENTRIES) {
    const [reply] = await readAll(route.db, [["VLIST", route.prefix, "FROM", from, "COUNT", route.flat ? PAGE_ENTRIES + 1 : READ_KEYS, "KEYSONLY"]]);
    if (isDenied(reply)) return null;
    group(entries, succeeded(reply)[0], route);
    const last = entries.at(-1);
    from = reply[1];
    if (last?.n && from?.startsWith(last.name)) {
      last.isPartial = true;
      from = last.name.slice(0, -1) + String.fromCharCode(last.name.charCodeAt(last.name.length - 1) + 1);
    }
  }
  return { entries: entries.slice(0, PAGE_ENTRIES), next: entries.length > PAGE_ENTRIES ? { from: entries[PAGE_ENTRIES].name } : null };
}

/**
 * VLIST needs permission for all keys with the prefix. Above the prefixes that a user may read, those prefixes are the folders.
 * @param {Route} route @returns {Promise<?Page>} Null: the user may read no key with the prefix.
 */
export async function keyPage(route) {
  const { prefixes, isComplete } = await scope();
  if (route.cursor !== undefined) return scanPage(route);
  if (!isComplete || prefixes.some((prefix) => route.prefix.startsWith(prefix))) return await orderedPage(route) ?? scanPage(route);
  const entries = prefixes.filter((prefix) => prefix.startsWith(route.prefix)).map((name) => ({ name, n: 0, isPartial: true }));
  return entries.length > 0 || route.prefix === "" ? { entries, next: null } : null;
}

/** @param {string} prefix @returns {string[]} The folders that lead to the prefix, and the prefix itself. */
export const ancestors = (prefix) => [...prefix.matchAll(/[^:/]*[:/]|[^:/]+$/g)].map((part) => prefix.slice(0, part.index + part[0].length));
