// run.js - one run: what it needs from a person, its input, its result, its steps and its events. In the route, `at` is
// the offset of the page of steps.
import { buttons } from "../base/actions.js";
import { nullIfDenied, read } from "../base/api.js";
import { badge, bar, count, factList, faint, html, note, several, table } from "../base/draw.js";
import { link, offsetPager, pager, position } from "../base/route.js";
import { block, label } from "../base/text.js";
import { holderLink, lockLink } from "../data/locks.js";
import { decision } from "./decisions.js";
import { itemTable, mapProgress, readFailedItems } from "./items.js";
import { callout, duration, failedAttempts, heading, jobLink, moment, nowMs, queueLink, readTimed, runLink, section, storedValue, took } from "./parts.js";
import { answerWait, runActions } from "./run_actions.js";
import { isAwaiting, isCause, isMismatched, runBadge, stepName } from "./runs.js";
import { STEP_TONES } from "./states.js";

/** @typedef {import("../base/route.js").Route} Route */

const PAGE_STEPS = 50, INLINE_BYTES = 120, FAILED_ITEMS_SHOWN = 5;

/** The start of a patch or an undo step is the time at which it was recorded. */
const isRecord = (step) => step.kind === "patch" || step.kind === "undo";
const endOf = (run, step) => Number(step["finished-at"] ?? (["stopped", "failed", "canceled"].includes(run.state) ? run["changed-at"] : nowMs()));

// ---- What the run needs ----

/** The step that has failed is not the current one if undo steps have followed it. @param {any} run @returns {Promise<any>} */
async function findFailedStep(run) {
  if (!run.step) return null;
  const first = run["step-count"] > 1000n ? run["step-count"] - 999n : 1n;
  const { steps = [] } = await read(0, "WORKFLOW", "GET", run.name, "BRIEF", "HISTORY", "FROMSTEP", first) ?? {};
  return steps.findLast((step) => isCause(run, step));
}

/** @param {any} run @returns {Promise<HTMLElement>} */
async function failure(run) {
  const step = await findFailedStep(run), ending = run.bug ? "was stopped by a bug" : run.state === "stopped" ? "has stopped" : run.state === "failed" ? "has failed" : "is ending after a failure";
  const trace = (step ? step.history.at(-1) : run.history?.at(-1))?.trace;
  const items = step?.map ? await readFailedItems(run.name, step, 0, FAILED_ITEMS_SHOWN) : [];
  return callout(run.state === "stopped" ? "warn" : "bad", html("b", {}, `The run ${ending}`, step && [" at ", stepName(step)]), run.error && block(run.error),
    step?.map && itemTable(step.map, items), trace && html("details", { open: "" }, html("summary", {}, "Traceback"), block(trace)),
    run.state === "failed" && note("The run never continues. To do its work again, start a run with a new ID."));
}

/** @param {any} run @returns {Promise<HTMLElement>} */
async function lockWait(run) {
  const name = run["awaited-lock"], holder = (await read(0, "LOCK", "INFO", name).catch(nullIfDenied))?.holders[0];
  return callout(run.deadlock ? "warn" : "pink", html("b", {}, "Waiting for the lock ", lockLink(name)), holder && [", which is held by ", holderLink(holder)],
    Boolean(run.deadlock) && note("This is a deadlock: the holder waits for this run, directly or through other runs. Cancel one of them."));
}

/** @param {any} run @returns {Promise<any>} */
async function need(run) {
  if (isMismatched(run)) return callout("warn", html("b", {}, "The workers' code does not fit the recorded steps"), block(run.error));
  const rest = run.ending && run.state !== "stopped" && note("The run ends when its running step, its active jobs and its undo steps have finished. Those need workers.");
  if (run.state === "stopped" || run.state === "failed" || run.ending === "failed") return [await failure(run), rest];
  if (run.ending) return callout("orange", html("b", {}, "The run is being canceled"), rest);
  if (isAwaiting(run)) {
    const left = run.step["due-in"] !== null && faint(` ${duration(run.step["due-in"])} left`);
    return callout("pink", html("div", { class: "head" }, html("span", {}, html("b", {}, "Waiting for the signal ", label(run.step.name)), left), await buttons([answerWait(run)])));
  }
  if (run.state !== "idle" || run["awaited-lock"] || ["backoff", "sleeping", "mapping"].includes(run.step?.state)) return null;
  return callout("violet", run["job-state"] === "waiting" ? ["The run waits for a worker of the queue ", queueLink(run.queue, "waiting"), "."]
    : run["job-state"] === "delayed" ? "The run's job is delayed." : "The run has no worker. It continues when a program starts it again.", run.error && block(run.error));
}

// ---- Steps ----

/** @param {any} run @param {any} step @returns {any} */
function timing(run, step) {
  if (isRecord(step) || !step["started-at"]) return null;
  const due = step["due-in"] !== null && step["finished-at"] === null && run["finished-at"] === null && `, ${duration(step["due-in"])} left`;
  return [step.attempt > 1 && `${several(Number(step.attempt), "attempt")}, `, took(step["started-at"], endOf(run, step)), due];
}

/** Where the step lies in the time of the whole run. @param {any} run @param {any} step @returns {HTMLElement} */
function span(run, step) {
  const from = Number(run["created-at"]), whole = Math.max(1, endOf(run, run) - from), began = Number(step["started-at"]);
  const share = (ms) => Math.min(1, Math.max(0, ms / whole));
  return bar(isRecord(step) || !began ? [] : [{ from: Math.min(0.996, share(began - from)), share: share(endOf(run, step) - began), tone: STEP_TONES[step.state], title: step.state }]);
}

/** @param {string} name @param {?string} bytes @returns {any} */
function stepValue(name, bytes) {
  if (bytes === null) return null;
  if (bytes.length <= INLINE_BYTES && !bytes.includes("\n")) return html("div", {}, faint(`${name} `), label(bytes));
  return html("details", {}, html("summary", {}, `${name} `, label(bytes, 60)), storedValue(bytes, name));
}

/** @param {any} run @param {any} step @returns {HTMLElement} */
function stepRow(run, step) {
  const failures = step.history ?? [], items = (fields) => ({ tab: "items", name: run.name, step: step.position, ...fields });
  return html("li", { "data-key": step.position },
    html("div", { class: "step" },
      html("span", {}, faint(`${step.position} `), stepName(step), step.kind !== "step" && faint(` ${step.kind}`), " ", badge(STEP_TONES[step.state], step.state), step.sender?.user && [faint(" by "), label(step.sender.user)]),
      span(run, step), faint(timing(run, step))),
    step.map && [mapProgress(step.map), pager("", { "Failed items": step.map.failed + step.map.canceled > 0 && items({ failed: 1 }), "All items": items() })],
    step.error && step.state !== "done" && html("div", { class: "trouble bad" }, block(step.error)),
    stepValue(step.kind === "lock" ? "token" : "result", step.result), stepValue("checkpoint", step.checkpoint),
    failures.length > 0 && html("details", {}, html("summary", {}, several(failures.length, "failed attempt")), failedAttempts(failures)));
}

/** @param {Route} route @param {any} run @returns {HTMLElement} */
function stepList(route, run) {
  const rows = run.steps.map((step) => stepRow(run, step)), total = Number(run["step-count"]), end = position(route.at) + run.steps.length;
  const isShort = run.steps.length < PAGE_STEPS && end < total; // Large results end a page early.
  return section("Steps", total > 0 && count(total), rows.length > 0 ? html("ol", { class: "steps" }, rows) : note("No steps yet."),
    isShort ? pager("", { First: end > run.steps.length && { ...route, at: undefined }, Next: { ...route, at: end } }) : offsetPager(route, "at", PAGE_STEPS, total, "steps"));
}

// ---- Events ----

/** Lists the events of a run with their authors. @param {any[]} events From the oldest. @returns {HTMLElement} */
function eventList(events) {
  const text = (value) => (value ? label(value) : faint("–")), nDropped = Number(events.at(-1).number) - events.length;
  const action = (event) => [event.action, event.detail && [" ", label(event.detail)], event.position && faint(` step\u00a0${event.position}`)];
  return section("Events", nDropped > 0 && `${count(nDropped)} more are no longer stored`, table(
    ["time", "event", "via", "user", "address", "client"],
    events.map((event) => [moment(event["recorded-at"]), action(event), event.via, text(event.user), text(event.address), text(event.client)])));
}

// ---- The page ----

/** @param {any} run @returns {HTMLElement} */
const facts = (run) => factList([
  run["created-at"] && ["created", moment(run["created-at"])], run["finished-at"] && ["finished", moment(run["finished-at"])],
  run["created-at"] && ["duration", took(run["created-at"], run["finished-at"])], run.worker && ["worker", label(run.worker)], run.user && ["user", label(run.user)],
  run.job && ["job", [queueLink(run.queue), faint(" / "), jobLink(run.queue, run.job)]], run.parent && ["parent run", runLink(run.parent)],
  run.locks?.length > 0 && ["locks", run.locks.map((name) => [lockLink(name), " "])], typeof run["deadline-in"] === "bigint" && ["deadline in", duration(run["deadline-in"])],
  run.signals.length > 0 && ["stored signals", [run.signals.slice(0, 10).map((signal) => [label(signal), " "]), run.signals.length > 10 && "…"]]]);

/** @param {Route} route @returns {Promise<any>} */
export async function runPage(route) {
  const { name = "" } = route, path = link({ tab: "runs" }, "Runs");
  const run = await readTimed("WORKFLOW", "GET", name, "FROMSTEP", position(route.at) + 1, "COUNT", PAGE_STEPS, "HISTORY");
  if (!run) return heading(path, label(name), null, note("This run does not exist. A finished run is removed after its retention."));
  return [
    heading(path, [label(name, 512), " ", runBadge(run)], await buttons(runActions(run)), html("div", {}, await need(run), await decision(run), run.state !== "stopped" && run["awaited-lock"] && await lockWait(run)), facts(run)),
    typeof run.input === "string" && section("Input", run["input-type"], storedValue(run.input, "input")),
    stepList(route, run),
    run.result !== null && section("Result", run["result-type"], storedValue(run.result, "result")),
    run.events?.length > 0 && eventList(run.events),
    run.history?.length > 0 && section("Failures outside steps", "newest first", failedAttempts(run.history, false)),
  ];
}
