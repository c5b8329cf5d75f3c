// versions.js - the kept versions of a key, and the last change of each kept key with a prefix. In the route, `before` is
// the page of versions, and `kept` and `row` are the page of the keys.
import { Outdated, buttons } from "../base/actions.js";
import { act, isDenied, nullIfDenied, read, succeeded } from "../base/api.js";
import { badge, bytes as size, code, count, exactTime, faint, html, millis, note } from "../base/draw.js";
import { href, itemLink, link, pagedTable, pager } from "../base/route.js";
import { label } from "../base/text.js";
import { beginning, difference } from "./difference.js";
import { ancestors } from "./folders.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {import("../base/actions.js").Action} Action */
/** @typedef {Object<string, any>} Version As in the reply to VERSIONS LIST. */

const PAGE_VERSIONS = 10, KEYS_READ = 1000;
const STRING_TYPES = ["raw", "str", "int", "float", "bool", "json"];

/** @param {Version} v @returns {string} The event `existed` has the time at which the rule began. */
const timeOf = (v) => `${v.event === "existed" ? "before " : ""}${exactTime(Number(v.time))}`;
/** @param {Version} v @returns {HTMLElement} */
const eventBadge = (v) => badge(v.type === null ? "bad" : v.event === "revert" ? "violet" : "grey", label(v.event));

/** @param {Route} route @param {string} prefix @returns {any[]} The command leaves out a prefix that a shell would interpret. */
const howToKeep = ({ db }, prefix) => [" To keep versions from now on, an administrator runs:", html("br", {}),
  code(`holdfast versions keep ${/^\w[\w.:/-]*$/.test(prefix) ? prefix : "PREFIX"}${db > 0 ? ` --database ${db}` : ""}`)];

/** @param {Route} route @param {string} name @returns {Promise<?Object>} Null: no rule that the user may see keeps it. */
async function ruleOf({ db }, name) {
  const rules = await read(db, "VERSIONS", "RULES").catch(nullIfDenied) ?? [];
  const [rule] = rules.filter((r) => name.startsWith(r.prefix)).sort((a, b) => b.prefix.length - a.prefix.length);
  return rule?.last > 0 ? rule : null;
}

// ---- Reverting ----

/** @param {bigint} [ms] @returns {string} */
const ttlOf = (ms) => (ms ? millis(Number(ms)) : "none");

/** A dry run supplies both the difference in the question and the condition of the revert. @param {Route} route @param {Version} v @returns {Promise<Action>} */
async function revertQuestion({ db, key }, v) {
  const command = ["VERSIONS", "REVERT", key, "REVISION", v.revision];
  const change = await act([[...command, "DRYRUN"]], db).then(([reply]) => succeeded(reply))
    .catch((error) => Promise.reject(new Outdated(error.message)));
  if (change.problem) throw new Outdated(`the key cannot be reverted, because ${change.problem}.`);
  const hasEnded = Boolean(change["ttl-ended"]);
  if (change.action === "none" && hasEnded) throw new Outdated("the TTL of this version has ended, so the key stays absent.");
  if (change.action === "none") throw new Outdated("the key already equals this version.");
  const [from, to] = [change["from-type"], change["to-type"]], verb = to === null ? "Delete" : from === null ? "Restore" : "Revert";
  return {
    label: verb, kind: to === null ? "danger" : "primary",
    ask: {
      title: [`${verb} `, label(key), "?"],
      text: [`This returns the key${db > 0 ? ` in database ${db}` : ""} to revision ${v.revision} (${timeOf(v)}), unless the key changes first.`,
        from && to && from !== to && ` Its type changes from ${from} to ${to}.`,
        to && change["from-ttl"] !== change["to-ttl"] && ` TTL: ${ttlOf(change["from-ttl"])} now, ${ttlOf(change["to-ttl"])} afterward.`,
        hasEnded && " The TTL of that version has ended, so the key is deleted.",
        change.warning && ` Warning: ${change.warning}.`],
      details: difference(change["from-value"], change["to-value"]),
    },
    run: async () => {
      const [reply] = await act([[...command, "IFVER", change["key-version"]]], db);
      if (succeeded(reply) === null) throw new Outdated("the key has changed meanwhile. Check its versions, and try again.");
      return ["Reverted ", label(key), ` to revision ${v.revision}.`];
    },
  };
}

// ---- The versions of one key ----

/** @param {Version} v @param {Version} [older] @returns {any} */
function content(v, older) {
  if (v.event === "erase") return note("The earlier versions were erased.");
  if (v.type === null) return older?.value ? beginning("del", older.value) : note("The key does not exist in this version.");
  if (v.value === null) return note(STRING_TYPES.includes(v.type) ? "No value is kept." : `No value is kept for the type ${v.type}.`);
  return older && (older.value !== null || older.type === null) ? difference(older.value, v.value) : beginning("div", v.value);
}

/** @param {Route} route @param {Version} v @param {Version | undefined} older @param {boolean} isNewest @returns {Promise<HTMLElement>} */
async function versionItem(route, v, older, isNewest) {
  const canRevert = !isNewest && v.event !== "erase" && (v.type === null || (v.value !== null && !v.ephemeral));
  const revert = canRevert && { label: "Revert to this…", command: ["VERSIONS", "REVERT", route.key], prepare: () => revertQuestion(route, v) };
  const facts = [`revision ${v.revision}`, v.client && ["client ", label(v.client)], v.address && ["from ", label(v.address)],
    v.type && (older?.type && older.type !== v.type ? `type ${older.type} → ${v.type}` : v.type !== "raw" && `type ${v.type}`),
    v.ttl && `TTL ${millis(Number(v.ttl))}`, v.ephemeral && "ephemeral", v.imported && "imported, so the author is not verified",
    v.value && link({ ...route, revision: v.revision, byte: undefined, as: undefined }, `Show value (${size(v.value.length)})`)];
  return html("li", { "data-key": v.revision },
    html("div", { class: "head" },
      html("span", {}, html("b", {}, timeOf(v)), " ", eventBadge(v), v.user && [" by ", label(v.user)], isNewest && faint(" (current)")),
      await buttons([revert])),
    html("p", { class: "facts faint" }, facts.filter(Boolean).map((fact) => html("span", {}, fact))), content(v, older));
}

/** The last version that is read is only compared with, unless it is the oldest. @param {Route} route */
async function versionPage({ db, key, before }) {
  const list = (revision, n) => read(db, "VERSIONS", "LIST", key, ...(revision ? ["BEFORE", revision] : []), "COUNT", n);
  const [next, versions] = await list(before, PAGE_VERSIONS + 1), hasOlder = next !== null;
  if (hasOlder && versions.length === 1) versions.push(...(await list(next, 1))[1]); // One large value has filled the reply.
  return { versions, shown: hasOlder ? versions.slice(0, -1) : versions, hasOlder };
}

/** @param {Route} route @returns {Promise<any[]>} */
async function keyVersions(route) {
  const page = await versionPage(route).catch((error) => (error.code === "NOVERSION" ? null : Promise.reject(error)));
  const folder = ancestors(route.key).findLast((prefix) => /[:/]$/.test(prefix)) ?? route.key;
  if (!page) return [note("No versions of this key are kept.", howToKeep(route, folder))];
  const { versions, shown, hasOlder } = page, rule = await ruleOf(route, route.key), items = [];
  for (const [i, v] of shown.entries()) items.push(await versionItem(route, v, versions[i + 1], i === 0 && !route.before));
  return [items.length > 0 ? html("ol", { class: "versions" }, items) : note(`This key has no ${route.before ? "older " : ""}versions.`),
    pager(rule && `Up to ${count(rule.last)} versions are kept, each for ${millis(Number(rule.for))} after it is replaced.`, {
      Newest: route.before && { ...route, before: undefined }, Older: hasOlder && { ...route, before: shown.at(-1)?.revision },
      "Recent changes": { tab: route.tab, db: route.db, prefix: route.prefix },
    })];
}

// ---- The kept keys with a prefix ----

/** The server lists keys by name, so only the keys of one read can be ordered by time. @param {Route} route @returns {Promise<any[]>} */
async function lastChanges(route) {
  const { db, prefix, kept, deleted } = route, first = { ...route, kept: undefined, row: undefined };
  const [next, all] = await read(db, "VERSIONS", "KEYS", prefix, "FROM", kept ?? prefix, "COUNT", KEYS_READ), isPart = next !== null || kept !== undefined;
  if (all.length === 0 && !isPart) {
    return [note(`No changes of keys${prefix ? " with this prefix" : ""} are recorded.`, !await ruleOf(route, prefix) && howToKeep(route, prefix))];
  }
  const newest = all.filter((v) => !deleted || v.type === null).sort((a, b) => Number(b.revision - a.revision));
  const row = (v) => [itemLink(route, "key", v.key, label(v.key)), eventBadge(v), v.user && label(v.user), timeOf(v)];
  const [rows, pages] = pagedTable(route, "row", newest, ["key", "last change", "user", "time"], row);
  return [rows ? html("div", { class: "rows wide", tabindex: 0, "data-key": href(route) }, rows) : note(`No ${deleted ? "deleted " : ""}keys on this page.`), pages,
    pager(isPart && all.length > 0 && ["Only the keys from ", label(all[0].key, 40), " to ", label(all.at(-1).key, 40)], {
      [deleted ? "Show all" : "Show deleted keys"]: { ...first, deleted: deleted ? undefined : 1 },
      "First keys": kept !== undefined && first, "Next keys": next !== null && { ...first, kept: next },
    })];
}

/** @param {Route} route @returns {Promise<any[]>} */
export async function versionList(route) {
  const denial = route.key === undefined
    ? ["To see who changed or deleted keys, enter a prefix whose keys you may all read. You also need ", code("+versions|keys +vget"), "."]
    : ["To see versions, you need permission to read the key, and ", code("+versions|list +vget"), "."];
  return (route.key === undefined ? lastChanges(route) : keyVersions(route)).catch((error) => (isDenied(error) ? [note(denial)] : Promise.reject(error)));
}
