// own_locks.js - the locks panel after a login: the locks that the user may read, with their names.
import { nullIfDenied, read, readAll } from "../base/api.js";
import { count, faint, html, millis, note, several, table } from "../base/draw.js";
import { link } from "../base/route.js";
import { label } from "../base/text.js";

const LOCKS_SHOWN = 20, PARTIES_SHOWN = 4;

/** @param {any[]} all @param {string} field Holds the time in ms. @returns {any[]} */
function parties(all, field) {
  const party = (p) => html("div", {}, p.name ? label(p.name) : `session ${p.session}`, faint(` for ${millis(Number(p[field]))}`, p.mode === "shared" && ", shared"));
  return [all.slice(0, PARTIES_SHOWN).map(party), all.length > PARTIES_SHOWN && faint(`and ${count(all.length - PARTIES_SHOWN)} more`)];
}

/** @param {(id: string, ...content: any[]) => void} show */
export async function showOwnLocks(show) {
  const all = await read(0, "LOCK", "LIST", "MATCH", "*").catch(nullIfDenied);
  if (!all?.length) return show("locks", note(all ? "No locks that you may read are held." : "You may not list locks."));
  const names = all.sort((a, b) => Number(b.waiters - a.waiters || a.token - b.token)).slice(0, LOCKS_SHOWN).map((lock) => lock.name);
  const locks = await readAll(0, names.map((name) => ["LOCK", "INFO", name]));
  const row = (lock, i) => lock?.holders && [link({ tab: "locks", lock: names[i] }, label(names[i])), parties(lock.holders, "held"), parties(lock.waiters, "waiting")];
  show("locks", note(`${several(all.length, "lock")} held`, all.length > names.length && `, ${names.length} shown`, "."),
    table(["lock", "holders", "waiters"], locks.map(row).filter(Boolean)));
}
