// items.js - the items of a map, which is a step that fans out into one job or child run for each item. In the route, `name`
// is the run, `step` the position, `at` the offset of the page, and `failed` selects the failed and canceled items.
import { read, readAll, succeeded } from "../base/api.js";
import { badge, bar, count, dot, faint, html, note, table } from "../base/draw.js";
import { link, offsetPager, pager, position } from "../base/route.js";
import { label } from "../base/text.js";
import { PAGE_ITEMS } from "./listing.js";
import { errorLine, filterTabs, heading, runLink, section } from "./parts.js";
import { stepName } from "./runs.js";
import { ITEM_TONES } from "./states.js";

/** @typedef {import("../base/route.js").Route} Route */

const WINDOW = 1000, WINDOWS_AT_ONCE = 20, PREVIEW_BYTES = 100;
const failuresOf = (map) => Number(map.failed + map.canceled);

/** @param {any} map @returns {HTMLElement} */
export function mapProgress(map) {
  const states = Object.keys(ITEM_TONES).filter((state) => map[state] > 0), share = (state) => Number(map[state]) / Number(map.size);
  const part = (state, i) => ({ from: states.slice(0, i).reduce((sum, s) => sum + share(s), 0), share: share(state), tone: ITEM_TONES[state], title: state });
  return html("div", { class: "fan-out" }, bar(states.map(part)), html("div", { class: "legend" },
    html("b", {}, `${count(map.done)} of ${count(map.size)} done`),
    states.filter((state) => state !== "done").map((state) => html("span", {}, dot(ITEM_TONES[state]), `${count(map[state])} ${state}`))));
}

/**
 * The server examines one window of items for each command. It may end a window early, but only after an item that it returns.
 * @param {string} name @param {any} step @param {number} offset @param {number} wanted @returns {Promise<any[]>}
 */
export async function readFailedItems(name, { position: place, map }, offset, wanted) {
  const items = [], view = location.hash;
  for (let index = offset + 1, nWindows = 1; index <= map.size && items.length < Math.min(wanted, failuresOf(map)) && location.hash === view;) {
    const starts = Array.from({ length: nWindows }, (_, i) => index + i * WINDOW).filter((start) => start <= map.size);
    const found = (await readAll(0, starts.map((start) => ["WORKFLOW", "RESULTS", name, place, "INDEX", start, "FAILED"]))).find((window) => window.length !== 0);
    items.push(...succeeded(found ?? []));
    index = found ? Number(found.at(-1).index) + 1 : starts.at(-1) + WINDOW;
    nWindows = found ? 1 : WINDOWS_AT_ONCE;
  }
  return items.slice(0, wanted);
}

/** @param {any} map @param {any[]} items @returns {HTMLElement | false} */
export const itemTable = ({ queue }, items) => table(["item", "state", "payload", "outcome"], items.map((item) => [
  item.job && queue ? link({ tab: "job", queue, id: item.job }, `#${count(item.index)}`) : `#${count(item.index)}`, badge(ITEM_TONES[item.state], item.state),
  item.payload !== null && label(item.payload, PREVIEW_BYTES), item.result !== null ? label(item.result, PREVIEW_BYTES) : errorLine(item.error)]));

/** @param {Route} route @returns {Promise<any>} */
export async function itemsPage(route) {
  const { name = "", failed } = route, at = position(route.at), path = [link({ tab: "runs" }, "Runs"), runLink(name)], first = { ...route, at: undefined };
  const step = (await read(0, "WORKFLOW", "GET", name, "BRIEF", "FROMSTEP", position(route.step) || 1, "COUNT", 1))?.steps[0];
  if (!step?.map) return heading(path, "Items", null, note("The run has no map at this position."));
  const items = failed ? await readFailedItems(name, step, at, PAGE_ITEMS) : await read(0, "WORKFLOW", "RESULTS", name, step.position, "INDEX", at + 1, "COUNT", PAGE_ITEMS);
  const isShort = items.length > 0 && items.length < PAGE_ITEMS && items.at(-1).index < step.map.size; // Large items end a page early.
  return [heading(path, stepName(step), step.map.queue && html("span", {}, faint("jobs in "), link({ tab: "queue", name: step.map.queue }, label(step.map.queue))), mapProgress(step.map)),
    section("Items", null, filterTabs([{ text: "all", route: { ...first, failed: undefined }, isCurrent: !failed, n: step.map.size },
      { text: "failed or canceled", route: { ...first, failed: 1 }, isCurrent: Boolean(failed), n: failuresOf(step.map), tone: "bad" }]),
    itemTable(step.map, items) || note("No items."),
    failed || isShort ? pager("", { First: at > 0 && first, Next: (failed ? items.length === PAGE_ITEMS : true) && { ...route, at: items.at(-1).index } })
      : offsetPager(route, "at", PAGE_ITEMS, Number(step.map.size), "items"))];
}
