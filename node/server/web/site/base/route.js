// route.js - the fragment of the URL, such as #keys?db=1&prefix=user:&key=user:7. Its values are byte strings.
import { html, table } from "./draw.js";
import { hex } from "./text.js";

/** @typedef {{tab: string, db: number} & Object<string, any>} Route */

const PAGE_ROWS = 50;
const encoded = (bytes) => String(bytes).replace(/[^\w.:/-]/g, (byte) => `%${hex(byte)}`);
const decoded = (text) => text.replace(/%([0-9a-f]{2})/gi, (_, nn) => String.fromCharCode(parseInt(nn, 16)));

/** @returns {Route} */
export function currentRoute() {
  const [, tab, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash);
  const fields = Object.fromEntries([...query.matchAll(/(\w+)=([^&]*)/g)].map(([, name, value]) => [name, decoded(value)]));
  return { prefix: "", ...fields, tab, db: /^(\d|1[0-5])$/.test(fields.db) ? Number(fields.db) : 0 };
}

/** @param {Partial<Route>} route @returns {string} */
export function href({ tab, db, prefix, ...rest }) {
  const fields = Object.entries({ db: db || undefined, prefix: prefix || undefined, ...rest }).filter(([, value]) => value !== undefined);
  return `#${tab}${fields.length > 0 ? "?" : ""}${fields.map(([name, value]) => `${name}=${encoded(value)}`).join("&")}`;
}

/** @param {Partial<Route>} route @param {...any} children @returns {HTMLElement} */
export const link = (route, ...children) => html("a", { href: href(route) }, children);

/** A link in a list that opens one item beside the list. @param {Route} route @param {string} field @param {string} value @param {any} text */
export function itemLink(route, field, value, text) {
  const { tab, db, prefix, flat, from, cursor } = route;
  return html("a", { href: href({ tab, db, prefix, flat, from, cursor, [field]: value }), "aria-current": route[field] === value }, text);
}

/** @param {string} [text] @returns {number} A position from the URL; 0 if it is missing or invalid. */
export const position = (text) => (/^\d{1,15}$/.test(text) ? Number(text) : 0);

/** @param {any} summary @param {Object<string, Partial<Route> | false>} pages By the text of their links. @returns {HTMLElement} */
export const pager = (summary, pages) => html("p", { class: "pager" }, html("span", { class: "faint" }, summary),
  Object.entries(pages).map(([text, route]) => (route ? link(route, text) : html("span", { hidden: "" }))));

/** The pager of something that is read by offset. @param {Route} route @param {string} field @param {number} step @param {number} total @param {string} unit */
export function offsetPager(route, field, step, total, unit) {
  const at = position(route[field]), to = (offset) => ({ ...route, [field]: offset || undefined });
  const range = `${(at + 1).toLocaleString("en")}–${Math.min(at + step, total).toLocaleString("en")}`;
  return (at > 0 || total > step) && pager(`${at < total ? `${unit} ${range} of` : `This page is after the last of the ${unit}:`} ${total.toLocaleString("en")}`, {
    First: at > 0 && to(0), Previous: at > 0 && to(Math.max(0, at - step)), Next: at + step < total && to(at + step),
    Last: at + step < total && to(Math.floor((total - 1) / step) * step),
  });
}

/** @param {Route} route @param {string} field Holds the offset. @param {any[]} items @param {string[]} columns @param {(item: any) => any[]} row */
export function pagedTable(route, field, items, columns, row) {
  const at = position(route[field]);
  return [table(columns, items.slice(at, at + PAGE_ROWS).map(row)), offsetPager(route, field, PAGE_ROWS, items.length, "rows")];
}
