// browse.js - the tabs behind the login. One loop refreshes the panels of the current tab, one request at a time.
import { forgetDenials, isTemporary, login, post, receivedBytes, setLogin } from "./base/api.js";
import { html, name, note } from "./base/draw.js";
import { changeList, forgetChanges, keyList } from "./data/keys.js";
import { lockDetails, lockList, sessionDetails, sessionList } from "./data/locks.js";
import { loginCard } from "./base/login.js";
import { ReplyError } from "./base/resp.js";
import { currentRoute, href } from "./base/route.js";
import { fromInput, label, toInput } from "./base/text.js";
import { keyDetails } from "./data/values.js";

/** @typedef {import("./base/route.js").Route} Route */

const EVERY_MS = 1000, PAUSE_MS_MAX = 30000, BYTES_PER_MS = 256, DATABASES = 16;
const LOGIN_ERRORS = ["NOAUTH", "DISABLED", "NEEDTLS", "NEEDCERT"];
/** `item` is the field of the route that selects an item. Panels are read in this order. */
const TABS = {
  keys: { item: "key", panels: { details: ["Value", keyDetails], changes: ["Live changes", changeList], list: ["Keys", keyList] } },
  locks: { item: "lock", panels: { details: ["Lock", lockDetails], list: ["Locks", lockList] } },
  sessions: { item: "id", panels: { details: ["Session", sessionDetails], list: ["Sessions", sessionList] } },
};
const view = document.getElementById("browse-view"), element = (id) => document.getElementById(`browse-${id}`);
let layout = "", shownRoute = {}, notice = "", generation = 0, wake = () => {};

/** @returns {?string} The current tab, if it is one of these. */
export const browseTab = () => (Object.hasOwn(TABS, currentRoute().tab) ? currentRoute().tab : null);

/** Changes only what differs, which keeps the focus, the selection and scroll positions. @param {Node} old @param {Node} fresh */
function patchChildren(old, fresh) {
  const children = [...fresh.childNodes];
  while (old.childNodes.length > children.length) old.lastChild.remove();
  children.forEach((child, i) => {
    const before = old.childNodes[i];
    if (!before) return old.append(child);
    if (before.nodeName !== child.nodeName) return before.replaceWith(child);
    if (before.isEqualNode(child)) return;
    if (child.nodeType === Node.TEXT_NODE) return before.replaceData(0, before.length, child.data);
    for (const key of before.getAttributeNames()) if (!child.hasAttribute(key)) before.removeAttribute(key);
    for (const { name: key, value } of child.attributes) before.setAttribute(key, value);
    patchChildren(before, child);
  });
}

const patch = (id, ...children) => patchChildren(element(id), html("div", {}, children));

// ---- The layout ----

/** @param {string} message Shown above the login form. */
function endLogin(message) {
  setLogin(null);
  forgetChanges();
  notice = message;
  layout = "";
  view.replaceChildren();
  refreshNow();
}

async function logOut() {
  const confirmed = await post("logout", "", login.token).then(() => true, () => false);
  endLogin(confirmed ? "" : "This tab has discarded the login, but the node did not confirm the logout.");
}

/** @param {string} tab @returns {HTMLElement} */
function toolbar(tab) {
  const options = Array.from({ length: DATABASES }, (_, db) => html("option", { value: db }, `DB ${db}`));
  const db = html("select", { id: "browse-db", "aria-label": "Database", ...(tab !== "keys" && { hidden: "" }) }, options);
  const prefix = html("input", {
    id: "browse-prefix", type: "search", "aria-label": "Prefix", placeholder: "Name prefix",
    title: "Write \\xNN for any byte, and \\\\ for a backslash", autocomplete: "off", autocapitalize: "none", spellcheck: "false",
  });
  const search = html("form", { role: "search" }, db, prefix, html("button", {}, "Show")), leave = html("button", { id: "logout" }, "Log out");
  const go = (event) => {
    event.preventDefault();
    location.hash = href({ tab, db: Number(db.value), prefix: fromInput(prefix.value) });
    navigate();
  };
  search.addEventListener("submit", go);
  db.addEventListener("change", go);
  leave.addEventListener("click", logOut);
  return html("div", { class: "toolbar wide" }, search, html("div", {}, html("span", { class: "faint" }, name(login.user), ", read-only"), leave));
}

/** @param {Route} route */
function drawLayout(route) {
  const { item, panels } = TABS[route.tab], isNew = layout !== route.tab;
  const section = (id) => id in panels && html("section", { id: `browse-${id}-section`, tabindex: -1 },
    html("h2", {}, panels[id][0]), html("div", { id: `browse-${id}` }, note("Loading…")));
  if (isNew) {
    view.replaceChildren(toolbar(route.tab), html("div", { id: "browse-problem", class: "wide", role: "status" }),
      section("list"), html("div", { class: "side" }, section("details"), section("changes")));
  }
  layout = route.tab;
  element("db").value = route.db;
  if (isNew || shownRoute.prefix !== route.prefix) element("prefix").value = toInput(route.prefix);
  view.classList.toggle("selected", route[item] !== undefined);
  if (!isNew && route[item] !== undefined && route[item] !== shownRoute[item]) {
    element("details-section").focus({ preventScroll: true });
    element("details-section").scrollIntoView({ block: "nearest" });
  }
  if (["key", "at", "byte"].some((field) => route[field] !== shownRoute[field])) element("details").querySelector(".rows, pre")?.scrollTo(0, 0);
  shownRoute = route;
}

// ---- Refreshing ----

/** @param {() => boolean} isCurrent */
async function refreshLogin(isCurrent) {
  const card = await loginCard(() => {
    notice = "";
    refreshNow();
  }).catch(() => null); // The header reports a node that does not respond.
  if (!card || !isCurrent() || layout === card.state) return;
  layout = card.state;
  view.replaceChildren(html("section", { id: "login", class: "wide" }, card.draw(), notice && html("p", { class: "trouble warn", role: "status" }, notice)));
  view.querySelector("section > form #password")?.focus();
}

/** A panel keeps its old content only if that content belongs to this route. @param {Route} route @param {Error} error */
function showFailure(route, error) {
  const reason = error instanceof ReplyError ? label(error.message) : "The node is not responding.";
  patch("problem", html("p", { class: "trouble warn" }, "Cannot refresh; retrying. ", reason));
  for (const id of Object.keys(TABS[route.tab].panels)) {
    if (element(id).dataset.route !== href(route)) patch(id, note("Loading…"));
    element(id).classList.add("outdated");
  }
}

/** @param {Route} route @param {() => boolean} isCurrent */
async function refreshPanels(route, isCurrent) {
  drawLayout(route);
  for (const [id, [, load]] of Object.entries(TABS[route.tab].panels)) {
    const content = await load(route).catch((error) => error);
    if (!isCurrent()) return;
    if (LOGIN_ERRORS.includes(content.code)) return endLogin("Your login has ended.");
    if (isTemporary(content)) return showFailure(route, content);
    patch(id, content instanceof Error ? html("p", { class: "trouble bad" }, label(content.message, 400)) : content);
    element(id).dataset.route = href(route);
    element(id).classList.remove("outdated");
  }
  patch("problem");
}

function refreshNow() {
  generation++;
  wake();
}

function navigate() {
  forgetDenials();
  if (location.hash === "#locks") scrollTo(0, 0); // The browser has scrolled to the Cluster tab's element with this ID.
  if (login && browseTab()) drawLayout(currentRoute());
  refreshNow();
}

/** Large responses are refreshed less often. */
async function loop() {
  for (;;) {
    const began = generation, bytesBefore = receivedBytes, isCurrent = () => generation === began;
    if (browseTab() && !document.hidden) await (login ? refreshPanels(currentRoute(), isCurrent) : refreshLogin(isCurrent)).catch(reportError);
    const pauseMs = Math.min(PAUSE_MS_MAX, EVERY_MS + (receivedBytes - bytesBefore) / BYTES_PER_MS);
    if (isCurrent()) await new Promise((resolve) => setTimeout(wake = resolve, pauseMs));
  }
}

addEventListener("hashchange", navigate);
addEventListener("visibilitychange", refreshNow);
loop();
