// views.js - the tabs for keys, locks and sessions: a search field, a list, and the selected item alongside it.
import { html, note } from "../base/draw.js";
import { href } from "../base/route.js";
import { fromInput, toInput } from "../base/text.js";
import { changeList, keyList } from "./keys.js";
import { lockDetails, lockList, sessionDetails, sessionList } from "./locks.js";
import { keyDetails } from "./values.js";
import { versionList } from "./versions.js";

/** @typedef {import("../base/route.js").Route} Route */

const DATABASES = 16;
const element = (id) => document.getElementById(`browse-${id}`);

/** @param {string} tab @returns {HTMLElement} */
function searchForm(tab) {
  const options = Array.from({ length: DATABASES }, (_, db) => html("option", { value: db }, `DB ${db}`));
  const db = html("select", { id: "browse-db", "aria-label": "Database", ...(tab !== "keys" && { hidden: "" }) }, options);
  const prefix = html("input", {
    id: "browse-prefix", type: "search", "aria-label": "Prefix", placeholder: "Name prefix",
    title: "Write \\xNN for any byte, and \\\\ for a backslash", autocomplete: "off", autocapitalize: "none", spellcheck: "false",
  });
  const form = html("form", { role: "search", class: "wide" }, db, prefix, html("button", { class: "primary" }, "Show"));
  form.onsubmit = db.onchange = (event) => {
    event.preventDefault();
    location.hash = href({ tab, db: Number(db.value), prefix: fromInput(prefix.value) });
  };
  return form;
}

/** @param {string} item @param {Route} route @param {?Route} before */
function enter(item, route, before) {
  element("db").value = route.db;
  if (before?.prefix !== route.prefix) element("prefix").value = toInput(route.prefix);
  element("view").classList.toggle("selected", route[item] !== undefined);
  if (before && route[item] !== undefined && (route[item] !== before[item] || route.revision !== before.revision)) {
    element("details-section").focus({ preventScroll: true });
    element("details-section").scrollIntoView({ block: "nearest" });
  }
  if (before && route.key === before.key && route.before !== before.before) element("versions-section")?.scrollIntoView();
  if (["key", "at", "byte", "revision"].some((field) => route[field] !== before?.[field])) element("details").querySelector(".rows, pre")?.scrollTo(0, 0);
}

/**
 * @param {string} tab
 * @param {string} item The field of the route that selects an item.
 * @param {Object<string, [any, (route: Route) => Promise<any>]>} panels The title and the loader of each.
 * @returns {import("../browse.js").View}
 */
function view(tab, item, panels) {
  const section = (id) => id in panels && html("section", { id: `browse-${id}-section`, tabindex: -1 },
    html("h2", {}, panels[id][0]), html("div", { id: `browse-${id}` }, note("Loading…")));
  return {
    tab, kind: "split", lists: ["list", "changes"], enter: (route, before) => enter(item, route, before),
    frame: () => [searchForm(tab), section("list"), html("div", { class: "side" }, section("details"), section("versions"), section("changes"))],
    panels: Object.fromEntries(Object.entries(panels).map(([id, [, load]]) => [id, load])),
  };
}

export const DATA_VIEWS = {
  keys: view("keys", "key", {
    details: ["Value", keyDetails], versions: [["Versions ", html("small", {}, "newest first, in your time zone")], versionList],
    changes: ["Live changes", changeList], list: ["Keys", keyList],
  }),
  locks: view("locks", "lock", { details: ["Lock", lockDetails], list: ["Locks", lockList] }),
  sessions: view("sessions", "id", { details: ["Session", sessionDetails], list: ["Sessions", sessionList] }),
};
