// run_actions.js - what a person can do to one run.
import { Outdated, readFirst, send } from "../base/actions.js";
import { label, utf8 } from "../base/text.js";
import { OPEN_STATES, RETRIED_STATES, cannotContinue, isAwaiting, isCause, stepName } from "./runs.js";

/** @typedef {import("../base/actions.js").Action} Action */

const REPEATED = 2n;
const valueFields = (what) => [{ name: "value", label: `${what} (optional)` }, { name: "type", label: "Its type", choices: { str: "text", json: "JSON" } }];
const valueArguments = (word, { value, type }) => (value ? [word, utf8(value), "TYPE", type] : []);
const stepRange = (first, last) => (first < last ? `steps ${first} to ${last}` : `step ${first}`);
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

/** @param {any} run @param {any} step @returns {Action} */
export const retryFrom = (run, step) => onCurrentStep(run, {
  label: "Retry from here", kind: "danger", command: ["WORKFLOW", "RETRY", run.name, "FROMSTEP", step.position],
  ask: { title: ["Retry ", label(run.name), " from ", stepName(step), "?"], text: [
    step.position > 1 && `Kept: ${stepRange(1, Number(step.position) - 1)}. A kept step counts as done, even if its work was reversed later. `,
    `Executed again: ${stepRange(step.position, run["step-count"])}, with all writes and other effects, even after a success. Undo steps among them are discarded without running.`] },
}, "The run starts again from that step.");

/** @param {any} run @returns {any} */
function retryText(run) {
  if (run.step?.kind === "undo" && run.step.state !== "registered" && !run.ending) {
    return `The run has been undone, so it starts over. All steps are executed again, including any that no undo step has reversed. To keep the first steps, use "Retry from here".`;
  }
  if (run.bug && run.step?.state !== "interrupted") return "The run continues after its recorded steps. It stops again unless the workers have the corrected code.";
  if (run.step?.map && run.step.state !== "done") return ["The items of ", stepName(run.step), " that are not done get new jobs. Finished steps are not repeated, but a child run that has been undone starts over."];
  const repeats = run.step && !["done", "skipped"].includes(run.step.state);
  return [repeats && ["The step ", stepName(run.step), " is executed again. "], run.step?.state === "interrupted" && "It was interrupted, so it may have done a part of its work. ",
    "Finished steps are not repeated, and a failure that the code has handled stays.",
    run.steps.some((step) => step.kind === "lock") && run.locks.length === 0 && " Other holders of its locks may have changed the work of those steps meanwhile."];
}

/** @param {any} run @returns {Action} */
function cancel(run) {
  const command = ["WORKFLOW", "CANCEL", run.name, ...(run.ending ? ["FORCE"] : [])];
  const text = run.ending ? "The run ends now. Its remaining undo steps are not executed." : "The run loses its worker, its jobs are canceled, and its undo steps are executed.";
  return {
    label: run.ending ? "Cancel without undoing" : "Cancel the run", kind: "danger", command, ask: { title: ["Cancel ", label(run.name), "?"], text },
    outcome: (reply) => (reply === 0n ? "Nothing was done: the run has ended already." : "The run was canceled, and ends after any active jobs and undo steps."),
  };
}

/** @param {any} run @returns {Array<Action | false>} */
export function runActions(run) {
  const { name, state, step } = run, isDelayed = OPEN_STATES.includes(state) && ["backoff", "sleeping"].includes(step?.state);
  const isStuck = ["stopped", "failed"].includes(state) && isCause(run, step) && step.kind !== "lock" && !cannotContinue(run);
  return [
    RETRIED_STATES.includes(state) && !cannotContinue(run) && onCurrentStep(run, {
      label: "Retry", kind: "primary", command: ["WORKFLOW", "RETRY", name], ask: { title: ["Retry ", label(name), "?"], text: retryText(run) },
    }, "The run was retried, and waits for a worker."),
    isDelayed && state !== "stopped" && !(run.strict && step.state === "backoff") && onCurrentStep(run, {
      label: "Continue now", command: run.strict ? ["WORKFLOW", "SKIP", name, "POSITION", step.position] : ["WORKFLOW", "RETRY", name],
      ask: { title: ["Skip the rest of the delay of ", stepName(step), "?"] },
    }, "The run continues."),
    isStuck && onCurrentStep(run, {
      label: "Skip the step", kind: "danger", command: ["WORKFLOW", "SKIP", name],
      ask: { title: ["Skip ", stepName(step), "?"], text: "The run continues as if this step had succeeded. Use this if you have finished the step by hand.", fields: valueFields("Result"), check },
    }, "The step was skipped, and the run continues."),
    OPEN_STATES.includes(state) && !run.ending && !isAwaiting(run) && otherSignal(run),
    OPEN_STATES.includes(state) && cancel(run),
  ];
}
