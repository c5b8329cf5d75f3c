// overview.js - the Jobs tab after a login: what needs attention, and the user's queues.
import { isDenied, may, nullIfDenied, readAll, scope } from "../base/api.js";
import { about, badge, code, count, faint, html, note, several } from "../base/draw.js";
import { link, pagedTable, pager } from "../base/route.js";
import { label } from "../base/text.js";
import { ago, deniedPage, duration, errorLine, nowMs, queueLink, readTimed, runLink, searchForm, section } from "./parts.js";
import { isStalled } from "./queue.js";
import { MISMATCH, isMismatched, readRuns, runBadge, runCounts } from "./runs.js";
import { readSchedules, scheduleLink, scheduleProblem } from "./schedules.js";

/** @typedef {import("../base/route.js").Route} Route */

const READ_AT_ONCE = 1000, SHOWN = 5, RUN_READS_MAX = 10, RATE_SPAN_MS = 20000, FAILURE_SHOWN_MS = 3600000;
let samples = [];
addEventListener("login", () => (samples = []));

/** @param {Partial<Route>} route @returns {Promise<[?string, any[], any?]>} */
const readQueues = ({ prefix = "", from = "" }) => readTimed("QUEUE", "LIST", "PREFIX", prefix, "FROM", from, "COUNT", READ_AT_ONCE).catch(deniedPage);

/** The badges of the tab. @param {(id: string, ...content: any[]) => void} show */
export async function showAttention(show) {
  const [next, queues] = await readQueues({}), dead = queues.reduce((sum, queue) => sum + queue.dead, 0n), stopped = (await runCounts())?.stopped;
  show("attention", stopped > 0 && badge("warn", `${count(stopped)} stopped`), dead > 0 && badge("bad", `${count(dead)}${next === null ? "" : "+"} dead`));
}

// ---- What needs attention ----

const incident = (title, time, ...text) => html("div", { class: "incident" }, html("div", { class: "head" }, html("span", {}, title), faint(time)), html("div", {}, text));
const runWithError = (run) => incident([runLink(run.name), " ", runBadge(run)], ago(run["changed-at"]), errorLine(run.error, 300));
const more = (route, text) => html("div", { class: "incident" }, link(route, text));

/** @param {string} state @param {bigint} [total] @returns {Promise<{runs: any[], rows: any[]}>} */
async function runIncidents(state, total) {
  const page = total !== 0n && await readRuns({ state }, SHOWN + 1, RUN_READS_MAX).catch(nullIfDenied), runs = page?.items?.slice(0, SHOWN) ?? [];
  const text = (run) => (state === "awaiting" ? [faint("signal "), label(run.step.name)] : errorLine(run.error, 300));
  const all = state === "awaiting" ? "All runs that wait for a signal" : `All ${total === undefined ? `${state} runs` : several(Number(total), `${state} run`)}`;
  const hasMore = total === undefined ? page?.items.length > SHOWN || page?.next : total > runs.length;
  return { runs, rows: [runs.map((run) => incident([runLink(run.name), " ", runBadge(run)], ago(run["changed-at"]), text(run))), hasMore && more({ tab: "runs", state }, all)] };
}

/** A failed run is final, so nobody could clear its entry. @returns {Promise<any[]>} */
async function recentFailures() {
  const page = await readRuns({ state: "failed" }, SHOWN + 1, RUN_READS_MAX).catch(nullIfDenied);
  const runs = page?.items?.filter((run) => nowMs() - Number(run["finished-at"]) < FAILURE_SHOWN_MS) ?? [];
  return [runs.slice(0, SHOWN).map(runWithError), runs.length > SHOWN && more({ tab: "runs", state: "failed" }, "All failed runs")];
}

/** @returns {Promise<any[]>} */
async function mismatchIncidents() {
  const filter = { state: "idle", search: MISMATCH }, page = await readRuns(filter, SHOWN + 1, RUN_READS_MAX).catch(nullIfDenied);
  const runs = page?.items?.filter(isMismatched) ?? [];
  return [runs.slice(0, SHOWN).map(runWithError),
    runs.length > SHOWN && more({ tab: "runs", ...filter }, "All runs that do not fit the code")];
}

/** @returns {Promise<any>} */
async function missingPermissions() {
  const groups = ["queue", "workflow", "schedule"], isAllowed = await may(groups.map((group) => [group, "LIST"]));
  return isAllowed.includes(false) && note("This page is incomplete, because you lack these permissions:", groups.map((group, i) => !isAllowed[i] && [" ", code(`+${group}|list`)]));
}

/** A queue is left out if all its dead jobs belong to runs that are shown. @param {any[]} queues @param {any[]} shownRuns @returns {Promise<any[]>} */
async function deadIncidents(queues, shownRuns) {
  const nShown = (queue) => shownRuns.filter((run) => run.queue === queue.name && run["job-state"] === "dead").length;
  const dying = queues.filter((queue) => queue.dead > nShown(queue)).sort((a, b) => Number(b.dead - a.dead));
  const pages = await readAll(0, dying.slice(0, SHOWN).map((queue) => ["QUEUE", "JOBS", queue.name, "STATE", "dead", "COUNT", 1, "BRIEF", "REVERSE"]));
  const row = (page, i) => {
    const job = isDenied(page) ? null : page[1][0];
    return incident([queueLink(dying[i].name, "dead"), " ", badge("bad", several(Number(dying[i].dead), "dead job"))], job && ago(job["finished-at"]),
      errorLine(job?.error, 300), job?.parent && [faint(" in the run "), runLink(job.parent)]);
  };
  return [pages.map(row), dying.length > SHOWN && note(`Further queues with dead jobs: ${count(dying.length - SHOWN)}.`)];
}

/** @param {any[]} queues @returns {Promise<any[]>} */
async function unservedIncidents(queues) {
  const stalled = queues.filter(isStalled).sort((a, b) => Number(b.oldest - a.oldest)).slice(0, 4 * SHOWN);
  const workers = await readAll(0, stalled.map((queue) => ["QUEUE", "WORKERS", queue.name]));
  return stalled.filter((_, i) => workers[i].length === 0).slice(0, SHOWN).map((queue) => incident([queueLink(queue.name, "waiting"), " ", badge("warn", "no worker")], null,
    faint(`${several(Number(queue.waiting), "job")} waiting, the oldest for ${duration(queue.oldest)}`)));
}

/** @returns {Promise<any[]>} */
async function scheduleIncidents() {
  const troubled = (await readSchedules({}).catch(nullIfDenied))?.[1].filter(scheduleProblem) ?? [];
  return [troubled.slice(0, SHOWN).map((s) => incident([scheduleLink(s.name), " ", badge("bad", s.error ? "blocked schedule" : "overdue schedule")], null, faint(scheduleProblem(s)))),
    troubled.length > SHOWN && more({ tab: "schedules" }, `All ${count(troubled.length)} schedules with problems`)];
}

/** @param {any[]} queues @param {boolean} isPartial @returns {Promise<HTMLElement>} */
async function attention(queues, isPartial) {
  const counts = await runCounts(), stopped = await runIncidents("stopped", counts?.stopped);
  const awaiting = await runIncidents("awaiting", counts && counts.idle + counts.running === 0n ? 0n : undefined);
  const rows = html("div", {}, await missingPermissions(), stopped.rows, counts?.idle !== 0n && await mismatchIncidents(), counts?.failed !== 0n && await recentFailures(), await deadIncidents(queues, stopped.runs),
    await scheduleIncidents(), await unservedIncidents(queues), awaiting.rows);
  return section("Needs attention", isPartial && "in the queues listed below", rows.hasChildNodes() ? rows : note("Nothing needs your attention."));
}

// ---- Queues ----

/** Rates are measured by this page, between its refreshes. @param {any[]} queues @returns {(queue: any, field: string) => any} */
function rateMeter(queues) {
  const now = { ms: performance.now(), queues: new Map(queues.map((queue) => [queue.name, queue])) };
  samples = [...samples.filter((sample, i) => now.ms - sample.ms < RATE_SPAN_MS || i === samples.length - 1), now];
  return (queue, field) => {
    const before = samples[0].queues.get(queue.name), n = before && Number(queue[field] - before[field]);
    return !before || now.ms - samples[0].ms < 500 ? faint("–") : n <= 0 ? faint("0") : about(Math.max(0.1, 1000 * n / (now.ms - samples[0].ms)));
  };
}

/** @param {Route} route @param {any[]} queues @returns {any[]} */
function queueTable(route, queues) {
  const rate = rateMeter(queues), urgency = (queue) => 2 * (queue.dead > 0) + isStalled(queue);
  const jobs = (queue, state) => (queue[state] === 0n ? faint("0")
    : link({ tab: "queue", name: queue.name, state }, state === "dead" ? badge("bad", count(queue.dead)) : count(queue[state])));
  const row = (queue) => [[queueLink(queue.name, ["dead", "waiting", "active", "delayed", "done"].find((state) => queue[state] > 0)), queue.paused > 0 && [" ", badge("warn", "paused")]],
    jobs(queue, "dead"), jobs(queue, "waiting"), queue.waiting > 0 && duration(queue.oldest), jobs(queue, "delayed"), jobs(queue, "active"), jobs(queue, "done"),
    rate(queue, "total-put"), rate(queue, "total-done"), rate(queue, "total-failed"), queue.user && label(queue.user)];
  return pagedTable(route, "at", [...queues].sort((a, b) => urgency(b) - urgency(a)),
    ["queue", "dead", "waiting", "oldest", "delayed", "active", "done", "put/s", "done/s", "failed/s", "user"], row);
}

/** @param {Route} route @returns {Promise<any>} */
export async function overviewPage(route) {
  const { prefixes } = await scope();
  const [next, queues, denial] = await readQueues(route), first = { tab: "jobs", prefix: route.prefix };
  document.getElementById("browse-chart")?.parentNode.toggleAttribute("hidden", prefixes[0] !== ""); // The chart covers all users.
  return [await attention(queues, next !== null || route.from !== undefined || route.prefix !== ""),
    section("Queues", queues.length > 0 && count(queues.length), html("div", { class: "tools" }, (queues.length > 10 || route.prefix) && searchForm(first, "prefix", "Name prefix")),
      queues.length > 0 ? html("div", { class: "numbers" }, queueTable(route, queues)) : note(denial ?? `No queues that you may read${route.prefix ? " have this prefix" : ""}.`),
      (next !== null || route.from !== undefined) && pager("", { "First queues": route.from !== undefined && first, "Further queues": next !== null && { ...first, from: next } }))];
}
