// tables.js - waiting requests, locks, slow requests and clients.
import { login, mayBrowse } from "../base/account.js";
import { PHASE_TONES, badge, bar, code, count, faint, html, micros, millis, name, nodeLabel, nodeList, note, several, show, table, when } from "../base/draw.js";
import { loginLink } from "../base/login.js";
import { label } from "../base/text.js";
import { clientUsers } from "./usage.js";

const QUEUES = {
  writes: "Writes in flight", reads: "Reads in flight", list: "Blocked on lists or jobs", key: "Waiting for keys", lock: "Waiting for locks",
};

const who = (client) => (client.address === null ? faint(client.id ? `client ${client.id}` : "hidden")
  : client.name ? [name(client.name), " ", faint(client.address)] : name(client.address));
const command = (text) => text && code(text.replace("|", " ").toUpperCase());

function showQueues({ clients, locks }) {
  const row = (what, where, n, us) => [[what, " ", faint(where)], count(n), n ? micros(us) : "–"];
  const here = Object.entries(QUEUES).map(([key, what]) => row(what, "this node", clients.queues[key].n, clients.queues[key].oldest_us));
  show("queues", table(["kind", "requests", "oldest"], [...here, row(QUEUES.lock, "all nodes", locks?.n_waiters, 1000 * locks?.oldest_wait_ms)]));
}

function parties(first, n) {
  const party = (p) => html("div", { title: `session ${p.session}${p.token === null ? "" : `, token ${p.token}`}` },
    name(p.name || p.owner || (p.session === 0 ? "(owner hidden)" : `session ${p.session}`)), faint(` for ${millis(p.ms)}`, p.shared && ", shared"));
  return [first.map(party), n > first.length && faint(`and ${count(n - first.length)} more`)];
}

function lockRow(lock) {
  const title = lock.name !== null ? code(lock.name) : "(name hidden)";
  return [[title, lock.permits > 0 && faint(` ${several(lock.permits, "permit")}`)],
    parties(lock.holders, lock.n_holders), parties(lock.waiters, lock.n_waiters)];
}

export function showLocks({ locks }) {
  if (!locks?.n) return show("locks", note(locks ? "No locks are held." : "Loading…"));
  show("locks",
    note(`${several(locks.n, "lock")} held`, locks.n > locks.top.length && `, ${locks.top.length} shown`, ".",
      locks.top[0].name === null && !mayBrowse() && (login ? [" Their names need ", code("web_login_without_password"), "."] : [" ", loginLink(), " to see their names."])),
    table(["lock", "holders", "waiters"], locks.top.map(lockRow)));
}

function phases(request) {
  const all = Object.entries(request.phases), whole = all.reduce((sum, [, us]) => sum + us, 0), parts = [];
  let from = 0;
  for (const [phase, us] of all) {
    parts.push({ from, share: us / whole, tone: PHASE_TONES[phase], title: `${phase} ${micros(us)}` });
    from += us / whole;
  }
  return [bar(parts), parts.sort((a, b) => b.share - a.share)[0]?.title];
}

// A pipeline is slow as a whole: its requests share a row.
function folded(requests) {
  const rows = new Map();
  for (const r of requests) {
    const key = [r.node, r.time, r.address, r.command, micros(r.us)].join();
    rows.set(key, { ...r, n: (rows.get(key)?.n ?? 0) + 1 });
  }
  return [...rows.values()].sort((a, b) => b.time - a.time);
}

function showSlow({ slow, members, node }) {
  const missing = members.filter((m) => !m.says);
  const row = (r) => [[command(r.command), r.n > 1 && faint(` ×${r.n}`)], micros(r.us), nodeLabel(r.node), phases(r), when(1000 * r.time), who(r)];
  show("slow",
    missing.length > 0 && note(`No data from ${nodeList(missing)} yet.`),
    table(["command", "duration", "node", "longest phase", "time", "client"], folded(slow).map(row)) ||
      note(node.slow_us < 0 ? "The slow log is disabled on this node." : `No request has taken ${micros(node.slow_us)} or longer.`));
}

function showClients({ clients }) {
  const state = (c) => (c.waits ? [badge("warn", `blocked on a ${c.waits === "list" ? "list or job" : c.waits}`), ` ${millis(c.quiet_ms)}`]
    : c.quiet_ms < 2000 ? badge("good", "active") : [badge("grey", "idle"), ` ${millis(c.quiet_ms)}`]);
  const users = clientUsers(clients.top.map((c) => c.id));
  const row = (c) => [who(c), state(c), command(c.last), count(c.commands), millis(c.age_ms), ...(users.size > 0 ? [label(users.get(c.id) ?? "")] : [])];
  show("clients",
    note(`${count(clients.n)} connected (limit: ${count(clients.max)}).`, clients.n > clients.top.length && " Showing the busiest clients and the longest-blocked clients."),
    table(["client", "state", "last command", "commands", "connected for", ...(users.size > 0 ? ["user"] : [])], clients.top.map(row)));
}

export function showTables(now) {
  for (const panel of [showQueues, showSlow, showClients]) panel(now);
}
