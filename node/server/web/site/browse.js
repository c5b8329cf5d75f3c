// browse.js - the views behind the login. One loop refreshes the panels of the current view, one request at a time.
import { login, mayBrowse, setLogin } from "./base/account.js";
import { button } from "./base/actions.js";
import { forgetPermissions, isDenied, isTemporary, post, receivedBytes } from "./base/api.js";
import { html, name, note, show } from "./base/draw.js";
import { loginCard, loginLink } from "./base/login.js";
import { patch } from "./base/patch.js";
import { ReplyError } from "./base/resp.js";
import { currentRoute, href, link } from "./base/route.js";
import { label } from "./base/text.js";
import { showOwnLocks } from "./cluster/own_locks.js";
import { showUsage } from "./cluster/usage.js";
import { DATA_VIEWS } from "./data/views.js";
import { showAttention } from "./jobs/overview.js";
import { JOB_VIEWS } from "./jobs/views.js";

/** @typedef {import("./base/route.js").Route} Route */
/**
 * @typedef {object} View
 * @property {string} tab The link in the navigation that stands for this view.
 * @property {string} kind The class of the element around it.
 * @property {() => any} frame Draws what stays, with an element browse-ID for each panel.
 * @property {Object<string, (route: Route) => Promise<any>>} panels By ID, in the order in which they are read.
 * @property {string[]} [lists] The panels that do not describe the selected item.
 * @property {(route: Route, before: ?Route) => void} [enter] `before` is the previous route in the same view.
 */

const EVERY_MS = 1000, PAUSE_MS_MAX = 30000, BYTES_PER_MS = 256, REST_FACTOR = 4, ATTENTION_EVERY_MS = 5000;
const LOGIN_ERRORS = ["NOAUTH", "DISABLED", "NEEDTLS", "NEEDCERT", "NEEDPASSWORD"];
const ITEM_FIELDS = ["db", "key", "lock", "id", "name", "queue", "step"];
/** @type {Object<string, View>} */
const VIEWS = { ...JOB_VIEWS, ...DATA_VIEWS };
const main = document.getElementById("browse-view"), element = (id) => document.getElementById(`browse-${id}`);
let layout = "", shownRoute = null, notice = "", generation = 0, attentionDueMs = 0, wake = () => {};

/** Without a login, #jobs is the public view. @returns {?View} The current view, if it is one of these. */
export function browseView() {
  const { tab } = currentRoute();
  return Object.hasOwn(VIEWS, tab) && (mayBrowse() || tab !== "jobs") ? VIEWS[tab] : null;
}

// ---- The login ----

/** @param {string} message Shown above the login form. */
function endLogin(message) {
  notice = message;
  setLogin(null);
}

async function logOut() {
  patch(document.getElementById("outcome"));
  const confirmed = await post("logout", "", login.token).then(() => true, () => false);
  endLogin(confirmed ? "" : "This tab has discarded the login, but the node did not confirm the logout.");
}

function onLogin() {
  if (login) notice = "";
  layout = "";
  attentionDueMs = 0;
  main.replaceChildren();
  for (const id of ["attention", "locks"]) document.getElementById(id).replaceChildren();
  patch(document.getElementById("limits"), !mayBrowse() && note(login ? "Run ACL USAGE" : loginLink(), " to see the limits."));
  patch(document.getElementById("account"),
    login ? [name(login.user), button("Log out", logOut, { id: "logout" })] : loginLink());
  refreshNow();
}

/** @param {() => boolean} isCurrent */
async function refreshLogin(isCurrent) {
  const card = await loginCard().catch(() => null); // The header reports a node that does not respond.
  if (!card || !isCurrent() || layout === card.state) return;
  layout = card.state;
  main.className = "";
  main.replaceChildren(html("section", { id: "login", class: "wide" }, card.draw(), notice && html("p", { class: "trouble warn", role: "status" }, notice)));
  main.querySelector("section > form #password")?.focus();
}

// ---- Refreshing ----

/** The panel's next content enables the controls again. @param {string} id */
function markOutdated(id) {
  element(id).classList.add("outdated");
  for (const control of element(id).querySelectorAll(".actions button, [type=checkbox]")) control.disabled = true;
}

/** No action of the previous route can be started, and nothing about another item stays visible. @param {View} view @param {Route} route */
function retirePanels({ panels, lists }, route) {
  const isOtherItem = ITEM_FIELDS.some((field) => route[field] !== shownRoute[field]);
  Object.keys(panels).forEach((id, i) => {
    if (isOtherItem && !lists?.includes(id)) patch(element(id), i === 0 && note("Loading…"));
    markOutdated(id);
  });
}

/** @param {Route} route */
function drawFrame(route) {
  const view = VIEWS[route.tab], isNew = layout !== route.tab;
  if (isNew) {
    main.className = view.kind;
    main.replaceChildren(html("div", {}, html("div", { id: "browse-problem", class: "wide", role: "status" }), view.frame()));
    scrollTo(0, 0);
  } else if (href(route) !== href(shownRoute)) retirePanels(view, route);
  layout = route.tab;
  if (isNew || href(route) !== href(shownRoute)) view.enter?.(route, isNew ? null : shownRoute);
  shownRoute = route;
}

/** A panel keeps its old content only if that content belongs to this route. @param {Route} route @param {Error} error */
function showFailure(route, error) {
  patch(element("problem"), html("p", { class: "trouble warn" }, "Cannot refresh; retrying. ", error instanceof ReplyError ? label(error.message) : error.message));
  for (const id of Object.keys(VIEWS[route.tab].panels)) {
    if (element(id).dataset.route !== href(route)) patch(element(id), note("Loading…"));
    markOutdated(id);
  }
}

/** @param {Route} route @param {Error} error @returns {HTMLElement} */
const errorPanel = (route, error) => html("div", {}, isDenied(error) && html("p", {}, "You may not see this."),
  html("p", { class: "trouble bad" }, label(error.message, 400)), html("p", {}, link({ tab: VIEWS[route.tab].tab }, "Back to the list")));

/** @param {Route} route @param {() => boolean} isCurrent */
async function refreshPanels(route, isCurrent) {
  drawFrame(route);
  for (const [id, load] of Object.entries(VIEWS[route.tab].panels)) {
    const content = await load(route).catch((error) => error);
    if (!isCurrent()) return;
    if (LOGIN_ERRORS.includes(content?.code)) throw content;
    if (isTemporary(content)) return showFailure(route, content);
    if (content instanceof Error && !(content instanceof ReplyError)) reportError(content);
    patch(element(id), content instanceof Error ? errorPanel(route, content) : content);
    element(id).dataset.route = href(route);
    element(id).classList.remove("outdated");
  }
  patch(element("problem"));
}

/** @param {() => boolean} isCurrent */
async function refreshAsUser(isCurrent) {
  const showIfCurrent = (...content) => isCurrent() && show(...content);
  if (browseView()) await refreshPanels(currentRoute(), isCurrent);
  else for (const panel of [showUsage, showOwnLocks]) await panel(showIfCurrent);
  if (!isCurrent() || performance.now() < attentionDueMs) return;
  await showAttention(showIfCurrent);
  attentionDueMs = isCurrent() ? performance.now() + ATTENTION_EVERY_MS : 0;
}

/** @param {() => boolean} isCurrent */
async function refresh(isCurrent) {
  try {
    if (mayBrowse()) await refreshAsUser(isCurrent);
    else if (browseView()) await refreshLogin(isCurrent);
  } catch (error) {
    if (LOGIN_ERRORS.includes(error.code) && isCurrent()) endLogin("Your login has ended.");
    else if (!isTemporary(error)) reportError(error);
  }
}

function refreshNow() {
  generation++;
  wake();
}

function navigate() {
  forgetPermissions();
  if (Object.hasOwn(VIEWS, location.hash.slice(1))) scrollTo(0, 0); // The browser has scrolled to a public panel with this ID.
  if (mayBrowse() && browseView()) drawFrame(currentRoute());
  refreshNow();
}

/** Large responses and long searches are refreshed less often. */
async function loop() {
  for (;;) {
    const began = generation, beganMs = performance.now(), bytesBefore = receivedBytes, isCurrent = () => generation === began;
    if (!document.hidden) await refresh(isCurrent);
    const restMs = element("problem")?.hasChildNodes() ? 0 : REST_FACTOR * (performance.now() - beganMs);
    const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(EVERY_MS + (receivedBytes - bytesBefore) / BYTES_PER_MS, restMs));
    if (isCurrent()) await new Promise((resolve) => setTimeout(wake = resolve, pauseMs));
  }
}

addEventListener("hashchange", navigate);
addEventListener("login", onLogin);
addEventListener("acted", () => (attentionDueMs = 0));
for (const event of ["visibilitychange", "acted", "selected"]) addEventListener(event, refreshNow);
onLogin();
loop();
