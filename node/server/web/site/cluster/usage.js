// usage.js - the parts of the Cluster tab that name users, and therefore need a login.
import { may, nullIfDenied, read } from "../base/api.js";
import { bar, bytes, count, faint, html, note, table } from "../base/draw.js";
import { label } from "../base/text.js";

const WARNING_SHARE = 0.8;
let clientIds = [], users = new Map();
addEventListener("login", () => (users = new Map()));

/** @param {any} entry Of ACL USAGE. @returns {any[]} */
function limitRow({ limit, used, max, users: holders }) {
  const amount = (n) => (limit === "data_bytes" ? bytes(Number(n)) : count(n)), share = Math.min(1, Number(used) / Number(max));
  return [[limit, limit === "connections" && faint(" on this node")], `${amount(used)} of ${amount(max)}`,
    used > 0 && bar([{ from: 0, share, tone: share >= WARNING_SHARE ? "bad" : "blue", title: `${Math.floor(100 * share)}%` }]),
    holders.map(({ user, held }) => html("div", {}, label(user), " ", faint(amount(held))))];
}

/** @param {string[]} ids The clients in the panel. @returns {Map<string, string>} The users of those that an earlier refresh has read. */
export function clientUsers(ids) {
  clientIds = ids;
  return users;
}

async function readClientUsers() {
  const command = ["CLIENT", "LIST", "LOCAL", "ID", ...clientIds], known = users;
  const [isAllowed] = await may([["CLIENT", "LIST"]]);
  const text = isAllowed && clientIds.length > 0 ? await read(0, ...command).catch(nullIfDenied) : null;
  known.clear();
  for (const [, id, user] of (text ?? "").matchAll(/^id=(\d+) .* user=([^ \n]+)/gm)) known.set(id, user);
}

/** @param {(id: string, ...content: any[]) => void} show */
export async function showUsage(show) {
  const [isAllowed] = await may([["ACL", "USAGE"]]);
  const limits = isAllowed && await read(0, "ACL", "USAGE").catch(nullIfDenied);
  show("limits", limits ? table(["limit", "in use", "share", "largest holders that you may see"], limits.map(limitRow))
    : note("You may not see the limits."));
  await readClientUsers();
}
