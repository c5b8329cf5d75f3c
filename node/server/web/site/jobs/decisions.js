// decisions.js - the decision that a run needs from a person, with a button and a shell command for each choice. The cases
// are those of node/cli/jobs/workflow_decisions.c.
import { buttons } from "../base/actions.js";
import { nullIfDenied, read } from "../base/api.js";
import { code, faint, html, note } from "../base/draw.js";
import { hex, label } from "../base/text.js";
import { callout, runLink } from "./parts.js";
import { cancel, retry, retryWithoutLock, skip } from "./run_actions.js";
import { MISMATCH, OPEN_STATES, isMismatched, readRuns, stepName } from "./runs.js";

/** @typedef {import("../base/actions.js").Action} Action */
/** @typedef {{action: Action, step?: any}} Choice */
/** @typedef {{text: any, choices: Choice[]}} Question */

const UNDOS_SHOWN = 10, ANCESTORS_MAX = 100, RUNS_SEARCHED = 1000, RUN_READS_MAX = 10;

// ---- The run's own decision ----

/** @param {any} run @returns {Promise<Choice[]>} For the undo steps that have not succeeded, in the order of their execution. */
async function omissions(run) {
  const undos = [];
  for (let from = 1, n = 1; n > 0 && from <= run["step-count"]; from += n) {
    /** @type {{steps?: any[]}} */
    const { steps = [] } = await read(0, "WORKFLOW", "GET", run.name, "BRIEF", "FROMSTEP", from) ?? {};
    undos.push(...steps.filter((step) => step.kind === "undo" && !["done", "skipped"].includes(step.state)));
    n = steps.length;
  }
  return undos.slice(-UNDOS_SHOWN).reverse().map((step) => ({ action: skip(run, step), step }));
}

/** The queue of a defined workflow has its name. @param {any} map @returns {Promise<boolean>} */
const startsRuns = async (map) => Boolean((await read(0, "WORKFLOW", "LIST", "PREFIX", `${map.queue}:`, "COUNT", 1).catch(nullIfDenied))?.[1][0]?.defined);

/** @param {any} run @returns {Promise<Question>} */
async function askAboutTakenLock(run) {
  const { step } = run, next = (await omissions(run)).slice(0, 1), hasOpenItems = step.state === "mapping" && step.map.open > 0;
  const text = ["Another holder has had the lock ", label(run["taken-locks"][0]), ", so undo steps could overwrite its work. "];
  if (hasOpenItems && (next.length === 0 || await startsRuns(step.map))) return { text: [text, "The child runs can end without theirs."], choices: [{ action: skip(run, step), step }] };
  return { text: [text, hasOpenItems && "First wait until the active jobs of the map have ended."], choices: next };
}

/** @param {any} run A run that has stopped, or does not fit the code. @returns {Promise<Question>} */
async function ask(run) {
  const { step, ending, "taken-locks": taken } = run, retrying = { action: retry(run) };
  if (isMismatched(run)) return { text: "The run continues when a worker with matching code receives it. If there will be none:", choices: ending ? await omissions(run) : [] };
  if (taken && !ending) return { text: "The run has lost a lock, so it cannot continue.", choices: [] };
  if (taken?.length > 0) return askAboutTakenLock(run);
  if (step?.kind === "undo" && step.state === "failed" && step.attempt === 0n && !step.map) {
    return { text: "The run lacks the lock of this undo step, so the step could overwrite the work of another holder.", choices: [{ action: skip(run, step), step }, { action: retryWithoutLock(run), step }] };
  }
  if (run.bug) {
    const remedy = run.defined ? "restart a worker, or retry the run." : run.job ? "retry the run." : "start its program again.";
    return { text: `The run keeps its recorded steps and its locks. Correct the code, and then ${remedy}`, choices: [retrying, ...(ending && step?.state !== "mapping" ? await omissions(run) : [])] };
  }
  if (["failed", "interrupted"].includes(step?.state) && Boolean(ending) === (step.kind === "undo") && step.kind !== "lock") {
    return { text: "The work of the step may be partly done. Check its effects, and then choose.", choices: [retrying, { action: skip(run, step), step }] };
  }
  return { text: taken ? "The run has lost a lock, but no other holder has had that lock." : "Check the cause that the error gives, and then choose.", choices: [retrying] };
}

/** @param {string} bytes @returns {string} One word for bash or zsh. */
const shellWord = (bytes) => (/^[\w@%+:,./-]+$/.test(bytes) ? bytes : `$'${bytes.replace(/[^ -~]|['\\!]/g, (byte) => `\\x${hex(byte)}`)}'`);

/** @param {any[]} command Of an action. @returns {string} */
function shellCommand([, verb, name, option, position]) {
  const options = option === "POSITION" ? ` --step ${position}` : option === "FORCE" ? " --force" : "";
  return `holdfast workflow ${verb.toLowerCase()}${options}${name.startsWith("-") ? " --" : ""} ${shellWord(name)}`;
}

/** @param {any} run @returns {Promise<any>} */
async function question(run) {
  const { text, choices } = await ask(run);
  /** @param {Choice} choice */
  const row = async ({ action, step = null }) => html("div", { class: "option", "data-key": action.label },
    await buttons([action]), step && html("span", {}, stepName(step)), faint("or run"), code(shellCommand(action.command)));
  return [note(text), await Promise.all([...choices, { action: cancel(run) }].map(row))];
}

// ---- Relatives ----

/** @param {any} run @returns {boolean} */
const needsPerson = (run) => run.state === "stopped" || isMismatched(run);

/** @param {any} run @param {(ancestor: any) => boolean} test @returns {Promise<any>} The nearest one that passes, or null. */
async function findAncestor(run, test) {
  for (let n = 0, ancestor = run; n < ANCESTORS_MAX && ancestor?.parent; n++) {
    ancestor = await read(0, "WORKFLOW", "GET", ancestor.parent, "BRIEF", "COUNT", 1).catch(nullIfDenied);
    if (ancestor && test(ancestor)) return ancestor;
  }
  return null;
}

/** Few runs need a person, so the search goes up from those. @param {any} run @returns {Promise<any>} */
async function findBlockingDescendant(run) {
  /** @param {any} other */
  const isChild = (other) => other.parent === run.name;
  for (const filter of [{ state: "stopped" }, { state: "idle", search: MISMATCH }]) {
    const page = await readRuns(filter, RUNS_SEARCHED, RUN_READS_MAX).catch(nullIfDenied);
    for (const other of page?.items?.filter(needsPerson) ?? []) if (isChild(other) || await findAncestor(other, isChild)) return other;
  }
  return null;
}

/** @param {any} run @returns {Promise<?HTMLElement>} Null: the run needs no decision. */
export async function decision(run) {
  if (!OPEN_STATES.includes(run.state)) return null;
  if (needsPerson(run)) return callout("warn", html("b", {}, "The run needs a decision"), await question(run));
  const ancestor = await findAncestor(run, (other) => Boolean(other["taken-locks"]));
  const relative = ancestor ?? (run.step?.state === "mapping" ? await findBlockingDescendant(run) : null);
  const relation = ancestor ? "ancestor" : relative?.parent === run.name ? "child run" : "descendant";
  return relative && callout("warn", html("b", {}, `The run waits for its ${relation} `, runLink(relative.name), ancestor && ", which has lost a lock"),
    needsPerson(relative) && await question(relative));
}
