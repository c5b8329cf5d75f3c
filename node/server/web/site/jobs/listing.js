// listing.js - a page of jobs or runs, and the user's selection in it. While something is selected the page is not read
// again, so that no row moves under the pointer.
import { Outdated } from "../base/actions.js";
import { act, readAll } from "../base/api.js";
import { count, html, several, table } from "../base/draw.js";
import { ReplyError } from "../base/resp.js";
import { href } from "../base/route.js";
import { label } from "../base/text.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {import("../base/api.js").Command} Command */
/** @typedef {{items: any[], next: ?string}} Page `next` is the cursor of the next page. */
/** @typedef {{n: number, skipped: number, reason: ?string}} Tally */

export const PAGE_ITEMS = 50;
const READS_MAX = 100;
let held = {};
for (const event of ["login", "acted", "hashchange"]) addEventListener(event, () => (held = {}));

/**
 * The server ends a page of a search after a short time, so filling one may take many reads.
 * @param {(cursor: string, n: number) => Promise<[string | bigint, any[]]>} readPart
 * @param {string} cursor @param {number} wanted @param {number} readsMax
 * @returns {Promise<Page>}
 */
export async function collect(readPart, cursor = "0", wanted = PAGE_ITEMS, readsMax = READS_MAX) {
  const items = [], view = location.hash, bytesOf = (item) => (item.payload?.length ?? 0) + (item.result?.length ?? 0);
  let size = 0;
  do {
    const [next, found] = await readPart(cursor, wanted - items.length);
    items.push(...found);
    size += found.reduce((sum, item) => sum + bytesOf(item), 0);
    cursor = String(next);
  } while (cursor !== "0" && items.length < wanted && size < 2 ** 20 && --readsMax > 0 && location.hash === view);
  return { items, next: cursor === "0" ? null : cursor };
}

/** @param {Route} route @param {() => Promise<Page>} read @returns {Promise<Page & {selected: Set<string>}>} */
export async function heldPage(route, read) {
  if (held.route !== href(route)) held = { route: href(route), selected: new Set() };
  const state = held, page = state.selected.size === 0 && await read();
  if (state.selected.size === 0) state.page = page || state.page;
  return { ...state.page, selected: state.selected };
}

/** @param {Set<string>} selected @param {string[]} names @param {string} title @returns {HTMLElement} */
function checkbox(selected, names, title) {
  const box = html("input", { type: "checkbox", "aria-label": title });
  box.checked = names.every((name) => selected.has(name));
  box.onclick = (event) => {
    for (const name of names) selected[event.target.checked ? "add" : "delete"](name);
    dispatchEvent(new Event("selected"));
  };
  return box;
}

/**
 * @param {?Set<string>} selected Null: the rows cannot be selected.
 * @param {string[]} columns @param {any[]} items @param {(item: any) => string} nameOf @param {(item: any) => any[]} cells
 * @returns {any}
 */
export function selectableTable(selected, columns, items, nameOf, cells) {
  const row = (item) => cells(item).map((cell, i) => (i === 0 && selected ? html("span", { class: "choice" }, checkbox(selected, [nameOf(item)], "Select"), cell) : cell));
  return items.length > 0 && [
    selected && html("label", { class: "choice faint" }, checkbox(selected, items.map(nameOf), "Select all on this page"),
      selected.size > 0 ? `${count(selected.size)} selected; the list is not refreshed meanwhile` : "Select all on this page"),
    table(columns, items.map(row))];
}

/**
 * Changes jobs or runs, unless they have changed since the page showed them.
 * @param {Tally} tally
 * @param {string[]} names
 * @param {object} how
 * @param {(name: string) => Command} how.get Reads one.
 * @param {(item: any) => ?string} how.objection Why that one must not be changed, if it must not.
 * @param {(name: string) => Command} how.change Its reply is 0 if it has done nothing.
 * @returns {Promise<Tally>}
 */
export async function changeEach(tally, names, { get, objection, change }) {
  const skip = (reason) => Object.assign(tally, { skipped: tally.skipped + 1, reason });
  const items = await readAll(0, names.map(get)).catch(() => Promise.reject(new Outdated("the current state cannot be read.")));
  const reasons = items.map((item) => (item instanceof ReplyError ? item.message : item === null ? "it no longer exists" : objection(item)));
  const commands = names.filter((_, i) => !reasons[i]).map(change);
  reasons.filter(Boolean).forEach(skip);
  for (const reply of commands.length > 0 ? await act(commands) : []) {
    if (reply?.code === "UNKNOWN") throw reply;
    if (reply instanceof ReplyError || reply === 0n) skip(reply.message ?? "its state has changed");
    else tally.n++;
  }
  return tally;
}

/** @returns {Tally} */
export const newTally = () => ({ n: 0, skipped: 0, reason: null });

/** @param {Tally} tally @param {string} verb @param {string} noun @param {import("../base/actions.js").Progress} progress @returns {any[]} */
export function describeTally({ n, skipped, reason }, verb, noun, progress) {
  if (skipped > 0 || n === 0) progress.tone = "warn";
  return [`${verb} ${several(n, noun)}.`, skipped > 0 && [` Skipped ${count(skipped)}; the last reason: `, label(reason, 400)]];
}
