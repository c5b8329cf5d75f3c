// run_actions.js - what a person can do to one run.
import { Outdated, readFirst, send } from "../base/actions.js";
import { label, utf8 } from "../base/text.js";
import { OPEN_STATES, isAwaiting, isMismatched, stepName } from "./runs.js";

/** @typedef {import("../base/actions.js").Action} Action */

const REPEATED = 2n;
const valueFields = (what) => [{ name: "value", label: `${what} (optional)` }, { name: "type", label: "Its type", choices: { str: "text", json: "JSON" } }];
const valueArguments = (word, { value, type }) => (value ? [word, utf8(value), "TYPE", type] : []);
const positionOf = (run) => [run?.state === "running" ? "idle" : run?.state, run?.step?.position, run?.step?.state, run?.step?.["started-at"]].join();

/** @param {Object<string, string>} answers @returns {?string} */
function check({ value, type }) {
  try {
    if (value && type === "json") JSON.parse(value);
    return null;
  } catch (error) {
    return `This is not JSON: ${error.message}`;
  }
}

/** These commands act on whatever step is current. Another person may have been faster. @param {any} run @param {...any} command */
async function sendIfUnchanged(run, ...command) {
  const now = await readFirst("WORKFLOW", "GET", run.name, "BRIEF", "COUNT", 1);
  const reply = positionOf(now) === positionOf(run) ? await send(...command) : null;
  if (reply === null || (reply === 0n && command[1] !== "SIGNAL")) throw new Outdated("the run has changed meanwhile.");
  return reply;
}

/** @param {any} run @param {Omit<Action, "run">} action @param {string} outcome @returns {Action} */
const onCurrentStep = (run, action, outcome) => ({
  ...action, run: (answers) => sendIfUnchanged(run, ...action.command, ...valueArguments("RESULT", answers)).then(() => outcome),
});

/** The ID names the wait, so that a second approval cannot satisfy a later wait. @param {any} run @returns {Action} */
export function answerWait(run) {
  const { name, position, "started-at": since } = run.step, command = ["WORKFLOW", "SIGNAL", run.name, name];
  return {
    label: "Send the signal", kind: "primary", command,
    ask: { title: ["Send ", label(name), " to ", label(run.name), "?"], text: "The run continues, and receives the payload as the result of this step.", fields: valueFields("Payload"), check },
    async run(answers) {
      const reply = await sendIfUnchanged(run, ...command, ...valueArguments("PAYLOAD", answers), "ID", `web-ui-${position}-${since}`);
      if (reply === REPEATED) throw new Outdated("the run has already received this signal.");
      return reply === 1n ? "The signal was delivered, and the run continues." : "The run no longer waits for the signal, so the signal was stored.";
    },
  };
}

/** @param {any} run @returns {Action} */
const otherSignal = (run) => ({
  label: "Send a signal…", command: ["WORKFLOW", "SIGNAL", run.name, ""],
  ask: {
    title: ["Send a signal to ", label(run.name)], text: "If no step waits for the signal yet, the run stores it.",
    fields: [{ name: "signal", label: "Name of the signal", isRequired: true }, ...valueFields("Payload")], check,
  },
  async run(answers) {
    const reply = await send("WORKFLOW", "SIGNAL", run.name, utf8(answers.signal), ...valueArguments("PAYLOAD", answers));
    return reply === 1n ? "The signal was delivered, and the run continues." : "The signal was stored for a later step.";
  },
});

/** @param {any} run @returns {any} */
function retryText({ bug, step, ending }) {
  if (bug && step?.state !== "interrupted") return "The run continues after its recorded steps. It stops again unless the workers have the corrected code.";
  if (!step || ["done", "skipped"].includes(step.state) || (ending && step.kind !== "undo")) return "The run continues. Finished steps are not repeated.";
  if (step.map) return ["The items of ", stepName(step), " that are not done get new jobs. Finished steps are not repeated."];
  return ["The step ", stepName(step), " is executed again. ", step.state === "interrupted" && "It was interrupted, so it may have done a part of its work. ", "Finished steps are not repeated."];
}

/** @param {any} run @returns {Action} */
export const retry = (run) => onCurrentStep(run, {
  label: "Retry", kind: "primary", command: ["WORKFLOW", "RETRY", run.name], ask: { title: ["Retry ", label(run.name), "?"], text: retryText(run) },
}, "The run was retried, and waits for a worker.");

/** @param {any} run @returns {Action} */
export const retryWithoutLock = (run) => onCurrentStep(run, {
  label: "Execute without the lock", kind: "danger", command: ["WORKFLOW", "RETRY", run.name, "POSITION", run.step.position],
  ask: { title: ["Execute ", stepName(run.step), " without its lock?"], text: "The undo step can overwrite the work of another holder of the lock." },
}, "The undo step waits for a worker.");

/** @param {any} run @param {any} step @returns {Action} */
export const skip = (run, step) => onCurrentStep(run, {
  label: `Skip step ${step.position}`, kind: "danger", command: ["WORKFLOW", "SKIP", run.name, "POSITION", step.position],
  ask: {
    title: ["Skip ", stepName(step), " of ", label(run.name), "?"], fields: run.ending ? [] : valueFields("Result"), check,
    text: step.state === "mapping" ? "Any child runs of this step end without their undo steps. Reverse their work by hand."
      : "The run continues as if this step had succeeded. Use this if you have done the step's work by hand.",
  },
}, "The step was skipped.");

/** @param {any} run @returns {Action} */
export function cancel(run) {
  const command = ["WORKFLOW", "CANCEL", run.name, ...(run.ending ? ["FORCE"] : [])];
  const text = run.ending ? "The run ends now. Its remaining undo steps are not executed." : "The run loses its worker, its jobs are canceled, and its undo steps are executed.";
  return {
    label: run.ending ? "Cancel without undoing" : "Cancel the run", kind: "danger", command, ask: { title: ["Cancel ", label(run.name), "?"], text },
    outcome: (reply) => (reply === 0n ? "Nothing was done: the run has ended already." : "The run was canceled, and ends after any active jobs and undo steps."),
  };
}

/** The actions that need no decision of decisions.js. @param {any} run @returns {Array<Action | false>} */
export function runActions(run) {
  const { name, state, step } = run, isOpen = OPEN_STATES.includes(state), isUnderWay = isOpen && state !== "stopped" && !isMismatched(run);
  return [
    isUnderWay && step?.state === "sleeping" && onCurrentStep(run, {
      label: "Continue now", command: ["WORKFLOW", "SKIP", name, "POSITION", step.position], ask: { title: ["Skip the rest of the delay of ", stepName(step), "?"] },
    }, "The run continues."),
    isOpen && !run.ending && !isAwaiting(run) && otherSignal(run),
    isUnderWay && cancel(run),
  ];
}
