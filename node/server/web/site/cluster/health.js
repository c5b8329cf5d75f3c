// health.js - shows the node's health report. The judging happens in C (node/health), as for `holdfast status`.
import { login } from "../base/account.js";
import { badge, dateTime, faint, html, millis, name, note, several, show } from "../base/draw.js";
import { loginLink } from "../base/login.js";

/**
 * @typedef {{node: number, time: number, in_s: number}} Moment A Unix time, its distance from now, and its node.
 * @typedef {object} Health
 * @property {"good" | "warn" | "bad"} level
 * @property {?string} summary This and the entries of the next three are null for a reader who may not see names.
 * @property {Array<?string>} problems
 * @property {Array<?string>} notes
 * @property {Array<?string>} next
 * @property {number} nodes_up
 * @property {number} nodes_listed
 * @property {?Moment} backup
 * @property {?Moment} certificate
 * @property {?string} client_tls
 * @property {?string} peer_auth
 * @property {?string} login_required
 */

const PEER_TLS = { none: "off", optional: "optional", secret: "required (shared secret)", tls: "required" };
const PASSWORD = { 0: "not required", 1: "required" };

/**
 * @param {string} tone
 * @param {string} text
 */
export function showVerdict(tone, text) {
  show("verdict", badge(tone, text));
  document.title = `${text} · Holdfast`;
}

/** @param {Health} health @param {{leader: number, term: number}} node */
function headline({ level, summary, problems, nodes_up, nodes_listed }, { leader, term }) {
  const text = summary ?? `${nodes_up} of ${nodes_listed} nodes up, ${leader ? `leader node ${leader}, term ${term}` : "no leader"}`;
  return `${level === "good" ? "Healthy" : several(problems.length, "problem")}: ${text}`;
}

/** @param {Health} health */
function countedFindings({ level, problems, notes }) {
  const verdict = { good: "No problems found", warn: `The cluster serves, but has ${several(problems.length, "problem")}`, bad: "The cluster is not known to serve" }[level];
  return [
    html("p", {}, verdict, notes.length > 0 && ` (${several(notes.length, "note")})`, "."),
    login ? note("The findings need the permission to run INFO.")
      : note(loginLink(), " to see the findings, addresses and names, or run holdfast status."),
  ];
}

/** @param {Health} health */
function findings({ level, problems, notes, next }) {
  const item = (tone) => (text) => html("li", { class: tone }, name(text));
  return [
    level === "good" && note("No problems found."),
    problems.length + notes.length > 0 && html("ul", {}, problems.map(item(level)), notes.map(item("grey"))),
    next.length > 0 && [html("h3", {}, "What to do next"), html("ol", {}, next.map(item("")))],
  ];
}

/** @param {Moment} moment */
function relative({ node, time, in_s }) {
  const distance = millis(1000 * Math.max(1, Math.abs(in_s)));
  return [in_s > 0 ? `in ${distance}` : `${distance} ago`, html("br", {}), faint(`${dateTime(1000 * time, "UTC").slice(0, -3)} UTC, node\u00a0${node}`)];
}

/** @param {Health} health */
function facts(health) {
  const all = {
    "last backup": health.backup ? relative(health.backup) : "none known",
    "first certificate expiry": health.certificate ? relative(health.certificate) : "no certificates",
    "password": PASSWORD[health.login_required],
    "TLS for clients": health.client_tls,
    "TLS between nodes": PEER_TLS[health.peer_auth],
  };
  return [
    html("dl", {}, Object.entries(all).map(([what, value]) => html("div", {}, html("dt", {}, what), html("dd", {}, value ?? "unknown")))),
    health.nodes_up < health.nodes_listed && note(`Only ${health.nodes_up} of ${health.nodes_listed} nodes are included.`),
  ];
}

/** @param {{health: ?Health, node: any}} now `health` is null until the node has the replies of the other members. */
export function showHealth({ health, node }) {
  showVerdict(health?.level ?? "grey", health ? headline(health, node) : "Checking the nodes…");
  show("findings", !health ? note("Waiting for the nodes to reply.") : health.summary === null ? countedFindings(health) : findings(health));
  show("protection", health && facts(health));
}
