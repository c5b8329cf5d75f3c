// queue.js - one queue: its jobs by state, the causes of their errors, and its workers. In the route, `search` and `cause`
// select jobs, `batch` replaces `state`, and `reverse` changes the order.
import { buttons, send } from "../base/actions.js";
import { nullIfDenied, read } from "../base/api.js";
import { badge, count, factList, faint, html, note, several, table } from "../base/draw.js";
import { currentRoute, href, link, pagedTable, pager } from "../base/route.js";
import { label } from "../base/text.js";
import { changeEach, collect, describeTally, heldPage, newTally, selectableTable } from "./listing.js";
import { ago, callout, duration, errorLine, filterTabs, heading, jobLink, readTimed, runLink, searchForm, section } from "./parts.js";
import { JOB_TONES } from "./states.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {import("../base/actions.js").Action} Action */

const PREVIEW_BYTES = 100, CAUSES_SHOWN = 8, CAUSE_READS_MAX = 100, UNSERVED_MS = 10000, BULK_JOBS = 1000;
const OPEN_STATES = ["waiting", "delayed", "active"];
let info = null, causes = {};
addEventListener("login", () => (causes = {}));

/** @param {any} queue @returns {boolean} True if jobs have been waiting for a while, and none is active. */
export const isStalled = (queue) => queue.waiting > 0 && queue.active === 0n && !queue.paused && queue.oldest > UNSERVED_MS;
/** @param {Route} route @returns {string[]} */
const filters = ({ search, cause }) => [...(search ? ["SEARCH", search] : []), ...(cause === undefined ? [] : ["MATCH", cause])];

// ---- The heading ----

/** The state goes into the URL, so that the list and its buttons do not change when the last dead job leaves. @param {Route} route */
function chooseState(route) {
  if (route.batch || Object.hasOwn(JOB_TONES, route.state) || href(route) !== href(currentRoute())) return;
  route.state = info.dead > 0 ? "dead" : "waiting";
  history.replaceState(null, "", href(route));
}

/** @param {Route} route @returns {Promise<any>} */
export async function queueHeading(route) {
  const { name = "" } = route, path = link({ tab: "jobs" }, "Queues");
  info = null;
  info = await readTimed("QUEUE", "INFO", name);
  if (!info) return heading(path, label(name), null, note("This queue does not exist."));
  chooseState(route);
  const toggle = info.paused ? { label: "Resume", kind: "primary", command: ["QUEUE", "RESUME", name], outcome: () => "The queue hands out jobs again." }
    : { label: "Pause", command: ["QUEUE", "PAUSE", name], outcome: () => "The queue is paused. Its active jobs continue." };
  return heading(path, [label(name, 512), info.paused > 0 && [" ", badge("warn", info["paused-by"] ? "paused by a recovery or import" : "paused")]], await buttons([toggle]), factList([
    info.waiting > 0 && ["oldest waiting job", duration(info.oldest)], ["jobs put", count(info["total-put"])], ["done", count(info["total-done"])],
    ["failed attempts", count(info["total-failed"])], ["attempts for each job", count(info.attempts)],
    info.timeout > 0 && ["timeout", duration(info.timeout)], info.rate > 0 && ["rate limit", `${count(info.rate)} per ${duration(info["rate-period"])}`],
    info.user && ["user", label(info.user)]]));
}

// ---- Actions on many jobs ----

const VERBS = {
  RETRY: { verb: "Retry", past: "Retried", kind: "primary", states: ["dead", "canceled"], text: "Each job gets all its attempts again. A job is skipped if its run has ended or needs a decision." },
  RUN: { word: "RETRY", verb: "Run", past: "Released", kind: "primary", states: ["delayed"], text: "Each job skips the rest of its delay." },
  CANCEL: { verb: "Cancel", past: "Canceled", kind: "danger", states: OPEN_STATES, text: "Canceled jobs do not run, and an active job is taken from its worker. The job of a workflow cancels its run. An item of a map counts as failed." },
  REMOVE: { verb: "Remove", past: "Removed", kind: "danger", states: ["dead", "done", "canceled"], text: "Their payloads, results and errors are deleted. This cannot be undone." },
};

/** @param {string} name @param {string} state @param {string[]} ids @returns {Action[]} */
const actionsOnSelection = (name, state, ids) => Object.entries(VERBS).filter(([, { states }]) => states.includes(state))
  .map(([key, { word = key, verb, past, kind, text }]) => ({
    label: `${verb} ${several(ids.length, "job")}`, kind, command: ["QUEUE", word, name, ""],
    ask: { title: [`${verb} ${several(ids.length, `${state} job`)} of `, label(name), "?"], text },
    run: async (_, progress) => describeTally(await changeEach(newTally(), ids, {
      get: (id) => ["QUEUE", "GET", name, id, "BRIEF"], change: (id) => ["QUEUE", word, name, id],
      objection: (job) => (job.state !== state ? `it is ${job.state} now` : key === "RUN" && job.workflow && "its run decides when it continues"),
    }), past, "job", progress),
  }));

/** All jobs that the filters select, on every page, but no more than the question names. @param {Route} route @param {string} state @returns {Action | false} */
function actionOnAll(route, state) {
  if (state !== "dead" && !OPEN_STATES.includes(state)) return false;
  const { verb, past, kind, text } = VERBS[state === "dead" ? "RETRY" : "CANCEL"], isFiltered = filters(route).length > 0;
  const total = Math.max(1, Number(info[state]));
  const command = [...(state === "dead" ? ["QUEUE", "RETRYMANY", route.name] : ["QUEUE", "CANCELMANY", route.name, state]), ...filters(route)];
  const which = [route.search && [" that contain ", label(route.search)], route.cause !== undefined && [" with the error ", label(route.cause)]];
  return {
    label: isFiltered ? `${verb} all that match` : `${verb} all`, kind, command,
    ask: { title: [`${verb} all ${isFiltered ? `${state} jobs` : several(total, `${state} job`)} of `, label(route.name), which, "?"], text },
    async run(_, progress) {
      const tally = newTally();
      let cursor = "0";
      do {
        const page = await send(...command, "CURSOR", cursor, "COUNT", Math.min(BULK_JOBS, total - tally.n));
        Object.assign(tally, { n: tally.n + Number(page.retried ?? page.canceled), skipped: tally.skipped + Number(page.skipped ?? 0), reason: page["skip-reason"] ?? tally.reason });
        progress.report(`${past} ${several(tally.n, "job")}`);
        cursor = page.cursor;
      } while (cursor !== "0" && tally.n < total && !progress.isStopped);
      return describeTally(tally, past, "job", progress);
    },
  };
}

// ---- The jobs ----

const preview = (bytes) => bytes !== null && label(bytes, PREVIEW_BYTES);
const attempts = (job) => `${count(job.attempt)} of ${count(job.attempts)}`;
/** The columns after the ID and the payload. */
const COLUMNS = {
  dead: { error: (job) => errorLine(job.error), attempts, died: (job) => ago(job["finished-at"]) },
  waiting: { "last error": (job) => errorLine(job.error), group: (job) => job.group && label(job.group), put: (job) => ago(job["created-at"]) },
  delayed: { "last error": (job) => errorLine(job.error), attempts, "due in": (job) => duration(job["due-in"]) },
  active: { worker: (job) => job.worker && label(job.worker), progress: (job) => job.progress && label(job.progress), attempts, started: (job) => ago(job["started-at"]) },
  done: { result: (job) => preview(job.result), finished: (job) => ago(job["finished-at"]) },
  canceled: { "last error": (job) => errorLine(job.error), canceled: (job) => ago(job["finished-at"]) },
  batch: { state: (job) => badge(JOB_TONES[job.state], job.state), outcome: (job) => (job.state === "done" ? preview(job.result) : errorLine(job.error)) },
};

/** Finished jobs are shown from the newest, and the others in the order in which they are due. @param {Route} route @param {string} state */
function readJobs(route, state) {
  const isReversed = state !== "batch" && !OPEN_STATES.includes(state) !== Boolean(route.reverse);
  const options = [...(state === "batch" ? ["BATCH", route.batch] : ["STATE", state]), ...filters(route), ...(isReversed ? ["REVERSE"] : [])];
  return collect((cursor, n) => read(0, "QUEUE", "JOBS", route.name, ...options, "CURSOR", cursor, "COUNT", n), route.cursor);
}

/** @param {Route} route @returns {Promise<any>} */
export async function queueJobs(route) {
  if (!info) return null;
  const { name, search } = route, state = route.batch ? "batch" : route.state;
  const { items, next, selected } = await heldPage(route, () => readJobs(route, state));
  const first = { ...route, state: route.batch ? undefined : state, cursor: undefined }, columns = COLUMNS[state];
  const onSelection = await buttons(actionsOnSelection(name, state, [...selected])), canSelect = onSelection.hasChildNodes();
  const cells = (job) => [html("span", {}, jobLink(name, job.id), job.workflow && html("div", {}, faint("run "), runLink(job.workflow))),
    preview(job.payload), ...Object.values(columns).map((cell) => cell(job))];
  return section("Jobs", route.batch && ["of the batch ", label(route.batch)],
    filterTabs(Object.keys(JOB_TONES).map((s) => ({ text: s, route: { tab: "queue", name, state: s, search }, isCurrent: s === state, n: info[s], tone: s === "dead" && "bad" }))),
    html("div", { class: "tools" }, searchForm(first, "search", "ID, payload, error, group or batch"),
      selected.size > 0 ? onSelection : await buttons([items.length > 0 && actionOnAll(route, state)])),
    html("div", {}, route.cause !== undefined && note("Only jobs with the error ", label(route.cause), ". ", link({ ...first, cause: undefined }, "Show all"))),
    selectableTable(canSelect ? selected : null, ["job", "payload", ...Object.keys(columns)], items, (job) => job.id, cells) ||
      note(next ? "No job has matched so far. The search continues on the next page." : filters(route).length > 0 ? "No job matches." : `No ${route.batch ? "" : `${state} `}jobs.`),
    pager(items.length > 0 && `${several(items.length, "job")} shown`, {
      "Reverse the order": !route.batch && items.length > 1 && { ...first, reverse: route.reverse ? undefined : 1 },
      First: route.cursor !== undefined && first, Next: next && { ...first, cursor: next },
    }));
}

// ---- The causes of errors, and the workers ----

/** @param {string} name @returns {Promise<{all: any[], isPartial: boolean, isAbandoned: boolean}>} */
async function countCauses(name) {
  const all = new Map(), view = location.hash;
  let cursor = "0";
  for (let i = 0; i === 0 || (cursor !== "0" && i < CAUSE_READS_MAX && location.hash === view); i++) {
    const page = await read(0, "QUEUE", "ERRORS", name, "CURSOR", cursor);
    for (const cause of page.causes) all.set(cause.cause, { ...cause, count: cause.count + (all.get(cause.cause)?.count ?? 0n) });
    cursor = page.cursor;
  }
  return { all: [...all.values()].sort((a, b) => Number(b.count - a.count)), isPartial: cursor !== "0", isAbandoned: location.hash !== view };
}

/** The dead jobs are counted again only if they have changed. @param {Route} route @returns {Promise<any>} */
export async function queueCauses(route) {
  if (!info || route.batch || route.state !== "dead" || info.dead < 2) return null;
  const version = `${info.dead} ${info["total-dead"]} ${route.name}`;
  if (causes.version !== version || causes.isAbandoned) causes = { version, ...await countCauses(route.name) };
  const row = ({ cause, count: n }) => [link({ tab: "queue", name: route.name, state: "dead", cause }, label(cause)), count(n)];
  return section("Errors by cause", causes.isPartial && `of the oldest ${count(1000 * CAUSE_READS_MAX)} dead jobs`,
    table(["cause", "jobs"], causes.all.slice(0, CAUSES_SHOWN).map(row)),
    causes.all.length > CAUSES_SHOWN && note(`And ${several(causes.all.length - CAUSES_SHOWN, "rarer cause")}.`));
}

/** @param {Route} route @returns {Promise<any>} */
export async function queueWorkers(route) {
  const workers = info && await read(0, "QUEUE", "WORKERS", route.name).catch(nullIfDenied);
  if (!workers) return null;
  const row = (w) => [w.name ? label(w.name) : `session ${w.session}`, w.active > 0 ? badge("blue", "working") : badge("grey", "idle"), count(w.active)];
  const none = "No worker holds a job of this queue or waits for one.";
  return section("Workers", workers.length > 0 && count(workers.length),
    workers.length > 0 ? pagedTable(route, "workers", workers, ["worker", "state", "active jobs"], row)
      : isStalled(info) ? callout("warn", `${none} The oldest job has been waiting for ${duration(info.oldest)}.`) : note(none));
}
