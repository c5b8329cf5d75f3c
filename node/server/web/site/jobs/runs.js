// runs.js - the list of runs, from the one that changed last. In the route, `state` may also be "awaiting".
import { buttons } from "../base/actions.js";
import { read, readAll, scope } from "../base/api.js";
import { badge, faint, html, note, several } from "../base/draw.js";
import { pager } from "../base/route.js";
import { label } from "../base/text.js";
import { PAGE_ITEMS, changeEach, collect, describeTally, heldPage, newTally, selectableTable } from "./listing.js";
import { ago, errorLine, filterTabs, nowMs, readTimed, runLink, searchForm, section, took } from "./parts.js";
import { RUN_TONES } from "./states.js";

/** @typedef {import("../base/route.js").Route} Route */
/** @typedef {import("./listing.js").Page} Page */

const FILTERS = { "": "all", stopped: "stopped", failed: "failed", awaiting: "waiting for a signal", running: "running", idle: "idle", pending: "pending", done: "done", canceled: "canceled" };
export const OPEN_STATES = ["pending", "running", "idle", "stopped"];

/** @param {any} run @returns {boolean} */
export const isAwaiting = (run) => run.step?.state === "waiting" && (run.state === "idle" || run.state === "running");
export const MISMATCH = "STEPMISMATCH";
/** @param {any} run @returns {boolean} True if the code of the workers does not fit the recorded steps. */
export const isMismatched = (run) => run.state === "idle" && Boolean(run.error?.startsWith(MISMATCH));
/** The code may have handled a step's failure, and failed later. A run that fails because of a step quotes that step's error. @param {any} run @param {any} step */
export const isCause = (run, step) => ["failed", "interrupted", "expired"].includes(step?.state) &&
  ((run.state === "stopped" && step.position === run.step.position && (step.state === "interrupted" || step.kind === "undo")) ||
    !run.bug && Boolean(run.error?.includes(step.error?.slice(0, 200) ?? step.name)));
/** @param {any} step @returns {any[]} */
export const stepName = (step) => [label(step.name), step.key && [faint(" "), label(`[${step.key}]`)]];
/** @param {any} run @returns {HTMLElement} */
export const runBadge = (run) => (run.state === "stopped" ? badge("warn", run.bug ? "stopped by a bug" : "needs a person")
  : isMismatched(run) ? badge("warn", "does not fit the code") : run.ending ? badge("orange", "ending") : run.deadlock ? badge("warn", "deadlock")
  : run["awaited-lock"] ? badge("pink", "waits for a lock")
  : isAwaiting(run) ? badge("pink", "waits for a signal") : badge(RUN_TONES[run.state], run.state));

/** @returns {Promise<?Object<string, bigint>>} The user's runs by state. Null: the user's permissions are not plain prefixes. */
export async function runCounts() {
  const { prefixes, isComplete } = await scope();
  if (!isComplete) return null;
  const parts = await readAll(0, prefixes.map((prefix) => ["WORKFLOW", "COUNTS", ...(prefix ? ["PREFIX", prefix] : [])]));
  if (parts.some((part) => part instanceof Error)) return null;
  return Object.fromEntries(Object.keys(RUN_TONES).map((state) => [state, parts.reduce((sum, part) => sum + part[state], 0n)]));
}

/** Only idle and running runs can wait, so "awaiting" reads those two states in turn, and the cursor names the state. */
async function readAwaiting(options, cursor, n) {
  const [state, at] = cursor === "0" ? ["idle", "0"] : cursor.split("-");
  const [next, runs] = await read(0, "WORKFLOW", "LIST", "RECENT", "STATE", state, "AWAITING", ...options, "CURSOR", at, "COUNT", n);
  return [next !== 0n ? `${state}-${next}` : state === "idle" ? "running-0" : "0", runs];
}

/** @param {{state?: string, search?: string, cursor?: string}} filter @param {number} [wanted] @param {number} [readsMax] @returns {Promise<Page>} */
export async function readRuns({ state, search, cursor }, wanted = PAGE_ITEMS, readsMax = undefined) {
  const options = search ? ["SEARCH", search] : [], ofState = state && state !== "awaiting" ? ["STATE", state] : [];
  return collect((at, n) => (state === "awaiting" ? readAwaiting(options, at, n)
    : readTimed("WORKFLOW", "LIST", "RECENT", ...ofState, ...options, "CURSOR", at, "COUNT", n)), cursor, wanted, readsMax);
}

// ---- Actions on many runs ----

const VERBS = [
  { word: "RETRY", verb: "Retry", past: "Retried", kind: "primary", states: ["stopped"], text: "Each run repeats the step at which it has stopped. A run that lacks a lock is skipped." },
  { word: "CANCEL", verb: "Cancel", past: "Canceled", kind: "danger", states: OPEN_STATES, text: "Each run loses its worker, and its undo steps are executed." },
];

/** A retry has no POSITION, so it never executes an undo step without its lock. @param {import("./listing.js").Tally} tally @param {any} verb @param {any[]} runs */
const changeRuns = (tally, { word, states }, runs) => changeEach(tally, runs.map((run) => run.name), {
  get: (name) => ["WORKFLOW", "GET", name, "BRIEF", "COUNT", 1], change: (name) => ["WORKFLOW", word, name],
  objection: (run) => !states.includes(run.state) && `it is ${run.state}`,
});

/** @param {any[]} runs @returns {import("../base/actions.js").Action[]} */
const actionsOnSelection = (runs) => VERBS.filter(({ states }) => runs.some((run) => states.includes(run.state))).map((verb) => ({
  label: `${verb.verb} ${several(runs.length, "run")}`, kind: verb.kind, command: ["WORKFLOW", verb.word, runs[0].name],
  ask: { title: `${verb.verb} ${several(runs.length, "run")}?`, text: verb.text },
  run: async (_, progress) => describeTally(await changeRuns(newTally(), verb, runs), verb.past, "run", progress),
}));

/**
 * Runs that have changed since the page was drawn are left out. A run that is changed moves before the cursor, so none is found twice.
 * @param {{state: string, search?: string}} filter @param {any} example @param {bigint} [total] @param {number} [drawnMs]
 * @returns {import("../base/actions.js").Action[]}
 */
const actionsOnAll = ({ state, search }, example, total, drawnMs = nowMs()) => VERBS.filter(({ states }) => states.includes(state)).map((verb) => ({
  label: `${verb.verb} all${search ? " that match" : ""}`, kind: verb.kind, command: ["WORKFLOW", verb.word, example.name],
  ask: { title: [`${verb.verb} all ${search || !total ? `${state} runs` : several(Number(total), `${state} run`)}`, search && [" that contain ", label(search)], "?"], text: verb.text },
  async run(_, progress) {
    const tally = newTally();
    for (let cursor = "0"; cursor !== null && !progress.isStopped;) {
      const page = await readRuns({ state, search, cursor });
      await changeRuns(tally, verb, page.items.filter((run) => run["changed-at"] <= drawnMs));
      progress.report(`${verb.past} ${several(tally.n, "run")}`);
      cursor = page.next;
    }
    return describeTally(tally, verb.past, "run", progress);
  },
}));

// ---- The page ----

const cells = (run) => [runLink(run.name), runBadge(run), run.step && (OPEN_STATES.includes(run.state) || isCause(run, run.step)) && stepName(run.step), run.state !== "done" && errorLine(run.error),
  run["created-at"] && took(run["created-at"], run["finished-at"]), ago(run["changed-at"]), run.user && label(run.user)];

/** @param {Route} route @returns {Promise<any>} */
export async function runsPage(route) {
  const state = Object.hasOwn(FILTERS, route.state) ? route.state : "", { search } = route, first = { tab: "runs", state: state || undefined, search };
  const counts = await runCounts();
  const { items, next, selected } = await heldPage(route, () => readRuns({ ...route, state }));
  const canSelect = (await buttons(actionsOnSelection(items))).hasChildNodes();
  const tab = ([s, text]) => ({ text, route: { ...first, state: s || undefined }, isCurrent: s === state, n: counts?.[s], tone: { stopped: "warn", failed: "bad" }[s] });
  return section("Runs", "of workflows, from the one that changed last", filterTabs(Object.entries(FILTERS).map(tab)),
    html("div", { class: "tools" }, searchForm(first, "search", "Name or error"),
      await buttons(selected.size > 0 ? actionsOnSelection(items.filter((run) => selected.has(run.name))) : items.length > 0 ? actionsOnAll({ state, search }, items[0], counts?.[state]) : [])),
    selectableTable(canSelect ? selected : null, ["run", "state", "step", "error", "duration", "changed", "user"], items, (run) => run.name, cells) ||
      note(next ? "No run has matched so far. The search continues on the next page." : state || search ? "No run matches." : "No runs yet."),
    pager(items.length > 0 && `${several(items.length, "run")} shown`, { First: route.cursor !== undefined && first, Next: next && { ...first, cursor: next } }));
}
