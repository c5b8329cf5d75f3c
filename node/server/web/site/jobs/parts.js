// parts.js - what the pages of jobs, runs and schedules have in common: links, times, stored values and failed attempts.
import { button } from "../base/actions.js";
import { isDenied, readAll, succeeded } from "../base/api.js";
import { badge, bytes as size, count, faint, html, millis, note, when } from "../base/draw.js";
import { toArray } from "../base/resp.js";
import { href, link } from "../base/route.js";
import { block, characterStart, fromInput, hexDump, indentedJson, isBinary, label, toInput } from "../base/text.js";

/** @typedef {import("../base/route.js").Route} Route */

const SHOWN_BYTES = 16 * 1024, HEX_BYTES = 512, SEARCH_BYTES_MAX = 100;
const OUTCOMES = { failed: "failed", timeout: "timed out", lost: "lost its worker" };
let clockOffsetMs = 0;

/** Also sets the clock of nowMs(). @param {import("../base/api.js").Command} command @returns {Promise<any>} */
export async function readTimed(...command) {
  const [reply, now] = await readAll(0, [command, ["SCHEDULE", "NOW"]]);
  if (typeof now === "bigint") clockOffsetMs = Number(now) - Date.now();
  return succeeded(reply);
}

/** For catch(): turns a denied listing into an empty page, followed by the error's text. @param {Error} error */
export const deniedPage = (error) => (isDenied(error) ? [null, [], label(error.message, 1024)] : Promise.reject(error));

/** @returns {number} The cluster's Unix time. */
export const nowMs = () => Date.now() + clockOffsetMs;
/** @param {?(bigint | number)} ms @returns {string} */
export const duration = (ms) => millis(Math.max(0, Number(ms)));
/** @param {bigint} from @param {?bigint} to Null: until now. @returns {string} */
export const took = (from, to) => duration(Number(to ?? nowMs()) - Number(from));
/** @param {bigint} ms @returns {string} */
const relative = (ms) => (ms > nowMs() + 500 ? `in\u00a0${duration(Number(ms) - nowMs())}` : nowMs() - Number(ms) < 1000 ? "now" : `${took(ms)}\u00a0ago`);
/** @param {?bigint} ms @returns {any} */
export const ago = (ms) => (ms ? html("span", { title: new Date(Number(ms)).toString() }, relative(ms)) : faint("–"));
/** @param {?bigint} ms @returns {any} */
export const moment = (ms) => ms && [when(Number(ms)), " ", faint(relative(ms))];

export const queueLink = (name, state) => link({ tab: "queue", name, state }, label(name));
export const jobLink = (queue, id) => link({ tab: "job", queue, id }, label(id));
export const runLink = (name) => link({ tab: "run", name }, label(name));

/** @param {string} title @param {any} subtitle @param {...any} content @returns {HTMLElement} */
export const section = (title, subtitle, ...content) =>
  html("section", { class: "wide", "data-key": title }, html("h2", {}, title, subtitle && [" ", html("small", {}, subtitle)]), content);
/** The first section of a page. @param {any[]} path Links to the pages above. @param {any} title @param {any} actions @param {...any} content */
export const heading = (path, title, actions, ...content) => html("section", { class: "wide", "data-key": "heading" },
  html("p", { class: "path" }, path), html("div", { class: "head" }, html("h3", {}, title), actions), content);
/** @param {string} tone @param {...any} content @returns {HTMLElement} */
export const callout = (tone, ...content) => html("div", { class: `callout ${tone}` }, content);
/** @param {?string} error @param {number} [max] @returns {any} */
export const errorLine = (error, max = 160) => error && html("span", { class: "trouble bad" }, label(error.split("\n", 1)[0] || error, max));

/** @param {Array<{text: string, route: Partial<Route>, isCurrent: boolean, n?: bigint, tone?: string}>} choices @returns {HTMLElement} */
export const filterTabs = (choices) => html("div", { class: "filters" }, choices.map(({ text, route, isCurrent, n, tone }) =>
  html("a", { href: href(route), "aria-current": isCurrent }, text, n !== undefined && [" ", tone && n > 0 ? badge(tone, count(n)) : faint(count(n))])));

/** @param {Route} route @param {string} field Of the route. @param {string} hint @returns {HTMLElement} */
export function searchForm(route, field, hint) {
  const value = route[field] ?? "";
  const form = html("form", { role: "search", "data-key": value }, html("input", {
    id: "search", type: "search", value: toInput(value), "aria-label": hint, placeholder: hint, maxlength: SEARCH_BYTES_MAX,
    autocomplete: "off", autocapitalize: "none", spellcheck: "false",
  }), html("button", {}, "Search"));
  form.onsubmit = (event) => {
    event.preventDefault();
    const text = fromInput(event.target.elements.search.value.trim()) || undefined;
    location.hash = href({ ...route, cursor: undefined, from: undefined, at: undefined, [field]: text });
  };
  return form;
}

/** @param {string} bytes @param {string} name */
function download(bytes, name) {
  const url = URL.createObjectURL(new Blob([toArray(bytes)], { type: "application/octet-stream" }));
  html("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000);
}

/** A payload, result, input or checkpoint. @param {string} bytes @param {string} name For a download. @returns {any} */
export function storedValue(bytes, name) {
  if (bytes === "") return note("(empty)");
  const isHex = isBinary(bytes), text = isHex ? bytes : indentedJson(bytes) ?? bytes;
  const shown = text.slice(0, isHex ? HEX_BYTES : characterStart(text, SHOWN_BYTES));
  return [isHex ? hexDump(shown, 0, innerWidth < 820 ? 8 : 16) : block(shown),
    (isHex || shown.length < text.length) && html("p", { class: "pager" }, faint(shown.length < text.length && "The beginning of ", size(bytes.length)),
      button("Download", () => download(bytes, name)))];
}

/** @param {any} past An entry of a history. @param {boolean} isOpen Whether its traceback is shown at first. @returns {HTMLElement} */
function failedAttempt(past, isOpen) {
  return html("div", { class: "attempt", "data-key": `${past.attempt} ${past["ended-at"]}` },
    html("div", { class: "head" },
      html("span", {}, html("b", {}, `Attempt ${past.attempt} ${OUTCOMES[past.outcome] ?? past.outcome}`), past.worker && [faint(" on "), label(past.worker)]),
      faint(past["started-at"] && `after ${took(past["started-at"], past["ended-at"])}, `, moment(past["ended-at"]))),
    past.error && html("div", { class: "trouble bad" }, block(past.error)),
    past.trace && html("details", isOpen ? { open: "" } : {}, html("summary", {}, "Traceback"), block(past.trace)));
}

/** @param {any[]} [history] From the oldest. @param {boolean} [opensNewest] @returns {HTMLElement[]} From the newest. */
export const failedAttempts = (history = [], opensNewest = true) => [...history].reverse().map((past, i) => failedAttempt(past, opensNewest && i === 0));
