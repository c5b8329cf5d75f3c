// members.js - a card for each member.
import { badge, bytes, count, faint, html, micros, millis, name, nodeLabel, several, show } from "../base/draw.js";

const isAway = (m) => !m.linked || m.silent;
export const isAwaited = (m) => !m.says && !isAway(m);
const readiness = (says) => says.readyz ?? (says.ready ? "ready" : "not ready");
const complaint = (m) => (isAwaited(m) ? "Connected, but not reporting its status." : m.says && readiness(m.says) !== "ready" && readiness(m.says));
const hasTrouble = (m) => isAway(m) || (!isAwaited(m) && Boolean(complaint(m)));

function role(m, node) {
  if (isAway(m)) return badge("bad", m.linked ? "not responding" : "unreachable");
  return m.id === node.leader ? badge("good", "leader") : badge("grey", m.voter ? "follower" : "learner");
}

function figures(m) {
  const all = {
    "clients": count(m.says?.connected_clients), "blocked": count(m.says?.blocked_clients), "log lag": count(m.says?.behind),
    "disk free": bytes(m.says?.disk_free_bytes), "round trip": micros(m.round_trip_us),
  };
  return html("dl", {}, Object.entries(all).map(([what, value]) => html("div", {}, html("dt", {}, what), html("dd", {}, value))));
}

function card(m, node) {
  const trouble = (tone, text) => text && html("p", { class: `trouble ${tone}` }, name(text));
  const heard = m.heard_ms === null ? "No contact yet." : `Last contact ${millis(m.heard_ms)} ago.`;
  return html("article", {},
    html("div", { class: "head" }, html("h3", {}, nodeLabel(m.id), m.id === node.id && faint(" (this node)")), role(m, node)),
    faint(name([m.address, m.says?.holdfast_version].filter(Boolean).join(" · "))),
    isAway(m) ? trouble("bad", `${heard} ${m.trouble ?? ""}`) : [figures(m), trouble("warn", complaint(m))]);
}

export function showMembers(now) {
  const { node, members } = now;
  show("where", node.cluster !== null && ["cluster ", name(node.cluster), " · "], `${several(node.keys, "key")} · ${several(node.sessions, "session")}`,
    ` · viewed from node\u00a0${node.id}, up\u00a0${millis(node.now_ms - node.started_ms)}`);
  show("members", [...members].sort((a, b) => hasTrouble(b) - hasTrouble(a)).map((m) => card(m, node)));
  document.getElementById("members").classList.toggle("first", members.some(isAway));
}
