// locks.js - locks and sessions by name. Both belong to the cluster, not to a database.
import { Outdated, buttons, send } from "../base/actions.js";
import { nullIfDenied, read } from "../base/api.js";
import { code, count, factList, faint, html, millis, note, several, table } from "../base/draw.js";
import { itemLink, link, pagedTable } from "../base/route.js";
import { label, literalPattern, utf8 } from "../base/text.js";

/** @typedef {import("../base/route.js").Route} Route */

const duration = (ms) => (ms < 0 ? faint("no limit") : millis(Number(ms)));
const byName = (a, b) => (a.name === b.name ? Number(a.id - b.id) : a.name < b.name ? -1 : 1);
const sessionName = (id, name) => (name ? label(name) : `session ${id}`);
/** Only the hold of a run has neither a session nor a lease. */
const isRun = (party) => Number(party.session) === 0 && party.held !== undefined && party.left < 0;

/** @param {string} name @returns {HTMLElement} */
export const lockLink = (name) => link({ tab: "locks", lock: name }, label(name));
/** @param {any} party A holder or a waiter. @returns {any} */
export const holderLink = (party) => (isRun(party) ? link({ tab: "run", name: party.name }, label(party.name))
  : Number(party.session) === 0 ? label(party.name) : link({ tab: "sessions", id: party.session }, sessionName(party.session, party.name)));

/** @param {Route} route @returns {Promise<any[]>} */
export async function lockList(route) {
  const locks = await read(0, "LOCK", "LIST", "MATCH", `${literalPattern(route.prefix)}*`).catch(nullIfDenied);
  if (!locks) {
    return [note("NOPERM: You may not list locks. That needs the permission ", code("+lock|list"), route.prefix && ", and access to locks with this prefix", ". ",
      route.prefix ? ["Open the lock ", itemLink(route, "lock", route.prefix, label(route.prefix)), "."] : "To open a lock, enter its full name.")];
  }
  if (locks.length === 0) return [note(`No locks that you may read are held${route.prefix ? " with this prefix" : ""}.`)];
  return pagedTable(route, "from", locks.sort(byName), ["lock", "token", "holders", "waiters"],
    (l) => [itemLink(route, "lock", l.name, label(l.name)), String(l.token), count(l.holders), count(l.waiters)]);
}

/** GUARD ensures that the lock has not passed to another holder while the user was reading the question. @param {string} name @param {any} lock */
function breaking(name, { holders }) {
  const command = ["GUARD", name, holders[0].token, "LOCK", "BREAK", name];
  const whose = holders.length === 1 ? sessionName(holders[0].session, holders[0].name) : several(holders.length, "holder");
  return {
    label: "Break the lock", kind: "danger", command,
    ask: {
      title: ["Break the lock ", label(name), "?"], fields: [{ name: "reason", label: "Reason, for the log (optional)" }],
      text: ["This takes the lock from ", whose, ", and the next waiter gets it. A holder that is still working can overlap with the next one, unless its writes use the fencing token.",
        isRun(holders[0]) && " The run stops. To let it undo its work under the lock, cancel the run instead."],
    },
    async run({ reason }) {
      await send(...command, ...(reason ? ["REASON", utf8(reason)] : []))
        .catch((error) => Promise.reject(error.code === "STALETOKEN" ? new Outdated("that holder no longer has the lock.") : error));
      return "The lock was broken.";
    },
  };
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function lockDetails(route) {
  if (route.lock === undefined) return [note("Select a lock to see its holders and waiters.")];
  const lock = await read(0, "LOCK", "INFO", route.lock), title = html("h3", {}, label(route.lock, 1024));
  if (!lock) return [title, note("This lock is free.")];
  const party = (p) => [holderLink(p),
    p.owner !== undefined && faint(isRun(p) ? " (run)" : Number(p.session) === 0 ? " (owner)" : ` for the owner ${p.owner}`),
    p.mode === "shared" && faint(" shared"), p.permits > 0 && faint(` permits: ${p.permits}`), p.depth > 1 && faint(` entered ${p.depth} times`)];
  return [html("div", { class: "head" }, title, await buttons([lock.holders.length > 0 && breaking(route.lock, lock)])),
    factList([["holders", count(lock.holders.length)], ["waiters", count(lock.waiters.length)], lock.permits > 0 && ["permits", count(lock.permits)]]),
    pagedTable(route, "holders", lock.holders, ["holder", "token", "held for", "expires in"], (p) => [party(p), String(p.token), duration(p.held), duration(p.left)]),
    pagedTable(route, "waiters", lock.waiters, ["waiter, in order", "waiting for", "gives up in"], (p) => [party(p), duration(p.waiting), duration(p.left)])];
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function sessionList(route) {
  const all = await read(0, "SESSION", "LIST").catch(nullIfDenied);
  if (!all) return [note("You may not list sessions. That needs the permission ", code("+session|list"), ".")];
  const sessions = all.filter((s) => s.name.startsWith(route.prefix) || s.user === route.prefix || String(s.id) === route.prefix);
  if (sessions.length === 0) return [note(`No sessions that you may see are open${route.prefix ? " with this prefix" : ""}.`)];
  return pagedTable(route, "from", sessions.sort(byName), ["session", "ID", "locks", "expires in"],
    (s) => [[itemLink(route, "id", String(s.id), sessionName(s.id, s.name)), s.user && html("div", {}, faint("user "), label(s.user))],
      String(s.id), count(s.locks), duration(s.left)]);
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function sessionDetails(route) {
  if (route.id === undefined) return [note("Select a session to see its locks.")];
  const s = await read(0, "SESSION", "INFO", route.id).catch((error) => (error.code === "NOSESSION" ? null : Promise.reject(error)));
  if (!s) return [note("This session has expired or was closed.")];
  return [html("h3", {}, sessionName(s.id, s.name)),
    factList([["ID", String(s.id)], s.user && ["user", label(s.user)], ["TTL", duration(s.ttl)], ["expires in", duration(s.left)], ["open for", duration(s.age)],
      s.keys !== undefined && ["ephemeral keys", count(s.keys)]]),
    table(["lock that it holds or waits for"], s.locks.map((name) => [lockLink(name)])) || note("It holds no locks.")];
}
