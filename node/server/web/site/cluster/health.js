// health.js - shows the node's health report. The judging happens in C (node/health), as for `holdfast status`.
import { badge, dateTime, faint, html, millis, name, note, several, show } from "../base/draw.js";

/**
 * @typedef {{node: number, time: number, in_s: number}} Moment A Unix time, its distance from now, and its node.
 * @typedef {object} Health
 * @property {"good" | "warn" | "bad"} level
 * @property {string} summary
 * @property {string[]} problems
 * @property {string[]} notes
 * @property {string[]} next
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

/** @param {Health} health */
function headline({ level, summary, problems }) {
  if (level === "good") return `Healthy: ${summary}`;
  return `${several(problems.length, "problem")}: ${summary}`;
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

/** @param {?Health} health Null until the node has the replies of the other members. */
export function showHealth(health) {
  showVerdict(health?.level ?? "grey", health ? headline(health) : "Checking the nodes…");
  show("findings", health ? findings(health) : note("Waiting for the nodes to reply."));
  show("protection", health && facts(health));
}
