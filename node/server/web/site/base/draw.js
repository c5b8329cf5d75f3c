// draw.js - elements, and numbers in words. Strings only ever become text nodes: no name is taken for markup.

function fill(element, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...present(children));
  return element;
}

const present = (children) => children.flat(Infinity).filter((child) => child || child === 0);
export const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// What has not changed stays, and so does what somebody has selected to copy it.
export function show(id, ...children) {
  const place = document.getElementById(id), fresh = fill(place.cloneNode(), {}, children), selection = getSelection();
  const selected = id !== "verdict" && !selection.isCollapsed && place.contains(selection.anchorNode);
  if (!selected && !place.isEqualNode(fresh)) place.replaceChildren(...fresh.childNodes);
}

export const name = (text) => html("bdi", {}, text);
export const code = (text) => html("code", {}, name(text));
export const reason = (text) => name(text.replaceAll("\\x0a", "\n")); // The node escapes line breaks.
export const faint = (...text) => html("span", { class: "faint" }, text);
export const note = (...text) => html("p", { class: "faint" }, text);
export const badge = (tone, text) => html("span", { class: `badge ${tone}` }, text);
export const dot = (tone) => html("span", { class: `dot ${tone}` });

export function table(columns, rows) {
  const row = (cells) => html("tr", {}, cells.map((cell, i) => html("td", { "data-column": columns[i] }, cell)));
  const head = html("thead", {}, html("tr", {}, columns.map((column) => html("th", {}, column))));
  return rows.length > 0 && html("table", {}, head, html("tbody", {}, rows.map(row)));
}

/** @param {Array<any[] | false>} facts Pairs of a name and a value. @returns {HTMLElement} */
export const factList = (facts) => html("dl", {}, facts.filter(Boolean).map(([name, value]) => html("div", {}, html("dt", {}, name), html("dd", {}, value))));

// parts: {from, share, tone, title}, of a whole of 1. The smallest is still seen.
export function bar(parts) {
  const rect = (p) => svg("rect", { class: p.tone, x: `${100 * p.from}%`, width: `${Math.max(100 * p.share, 0.4)}%`, height: "100%" },
    svg("title", {}, p.title));
  return svg("svg", { class: "bar" }, parts.map(rect));
}

export const PHASE_TONES = {
  commit: "blue", forward: "blue", queue: "grey", leader: "bad", sync: "orange", replication: "violet", apply: "teal",
  round: "pink", read: "olive",
};
const NODE_TONES = ["olive", "blue", "teal", "violet", "orange", "pink"];
export const nodeTone = (id) => (id ? NODE_TONES[id % NODE_TONES.length] : "bad");
export const nodeLabel = (id) => [dot(nodeTone(id)), id ? `node\u00a0${id}` : "no leader"];
export const nodeList = (members) => `node${members.length > 1 ? "s" : ""} ${members.map((m) => m.id).join(", ")}`;

function scaled(n, units) {
  if (n === null || n === undefined) return "–";
  const [size, unit] = units.findLast(([least]) => n >= least) ?? units[0];
  return `${Number((n / size).toFixed(n < 10 * size ? 1 : 0))}${unit}`.replace(" ", "\u00a0");
}

export const micros = (us) => scaled(us, [[1, " µs"], [1e3, " ms"], [1e6, " s"], [6e7, " min"], [36e8, " h"], [864e8, " d"]]);
export const millis = (ms) => (ms === 0 ? "0\u00a0ms" : micros(1000 * ms));
export const bytes = (n) => scaled(n, [[1, " B"], [2 ** 10, " KiB"], [2 ** 20, " MiB"], [2 ** 30, " GiB"], [2 ** 40, " TiB"]]);
export const about = (n) => scaled(n, [[1, ""], [1e3, "k"], [1e6, "M"]]);
export const count = (n) => n?.toLocaleString("en") ?? "–";
export const several = (n, thing) => `${count(n)} ${thing}${n === 1 ? "" : "s"}`;
export const dateTime = (wallMs, timeZone) => new Date(wallMs).toLocaleString("sv", { timeZone }); // As in 2026-12-30 14:00:00.
/** A time that the CLI reads as the same moment, as in 2026-12-30 14:00:05.300 +01:00.
 * @param {number} wallMs @returns {string} */
export function exactTime(wallMs) {
  const zone = new Date(wallMs).toLocaleString("en", { timeZoneName: "longOffset" }).split("GMT")[1] || "UTC";
  return `${dateTime(wallMs)}.${String(wallMs % 1000).padStart(3, "0")} ${zone}`;
}
export const clock = (wallMs) => dateTime(wallMs).slice(-8);

export function when(wallMs) {
  const day = new Date(wallMs).toDateString();
  return day === new Date().toDateString() ? clock(wallMs) : `${day.slice(4, 10)} ${clock(wallMs)}`;
}
