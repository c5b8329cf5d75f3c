// actions.js - buttons that change something: their permission, their question, and the report of their outcome. An action
// is never sent twice. If its outcome is unknown, the report says so.
import { act, may, read, succeeded } from "./api.js";
import { html } from "./draw.js";
import { patch } from "./patch.js";
import { ReplyError } from "./resp.js";
import { label } from "./text.js";

/** @typedef {import("./api.js").Command} Command */
/** @typedef {{name: string, label: string, value?: string, choices?: Object<string, string>, isRequired?: boolean}} Field */
/** @typedef {{report: (...text: any[]) => void, isStopped: boolean, tone: string}} Progress */
/**
 * @typedef {object} Action
 * @property {string} label
 * @property {Command} command The button appears only if the user may run it.
 * @property {"primary" | "danger"} [kind]
 * @property {{title: any, text?: any, details?: any, fields?: Field[], check?: (answers: Object<string, string>) => ?string}} [ask]
 *   A question that the user must confirm. `check` returns what is wrong with the answers.
 * @property {() => Promise<Action>} [prepare] Reads the current state after the click, and returns the action to perform.
 * @property {(reply: any) => any} [outcome] Describes the reply to `command`.
 * @property {(answers: Object<string, string>, progress: Progress) => Promise<any>} [run] Replaces `command` and `outcome`.
 */

/** The page showed something that is no longer true, so nothing was sent. */
export class Outdated extends Error {}

const bar = document.getElementById("outcome"), dialog = document.getElementById("question");
let running = null, viewNumber = 0;

/** @param {string} text @param {() => void} onclick @param {Object<string, string>} [attributes] @returns {HTMLElement} */
export const button = (text, onclick, attributes = {}) => Object.assign(html("button", { type: "button", ...attributes }, text), { onclick });
/** @param {Command} command @returns {Promise<any>} Rejects with the command's error. */
export const send = async (...command) => succeeded((await act([command]))[0]);

/** A read before an action. If it fails, the action has not been sent. @param {Command} command @returns {Promise<any>} */
export const readFirst = (...command) => read(0, ...command)
  .catch((error) => Promise.reject(error instanceof ReplyError && error.code !== "UNKNOWN" ? error : new Outdated("the current state cannot be read.")));

/** @param {Field} field @returns {HTMLElement} */
function input({ name, label: text, value = "", choices, isRequired }) {
  const control = choices ? html("select", { name }, Object.entries(choices).map(([choice, shown]) => html("option", { value: choice }, shown)))
    : html("input", { name, value, autocomplete: "off", autocapitalize: "none", spellcheck: "false", ...(isRequired && { required: "" }) });
  return html("label", {}, text, control);
}

/** The focus begins on "Back", so that a repeated key press confirms nothing. @param {Action} action Runs if the user confirms. */
function ask(action) {
  const { label: verb, kind, ask: { title, text, details, fields = [], check } } = action;
  const back = button("Back", () => dialog.close(), { autofocus: "" }), problem = html("p", { class: "trouble bad", role: "alert" });
  const form = html("form", {}, html("h2", { id: "question-title" }, title), text && html("p", {}, text), details, fields.map(input), problem,
    html("div", { class: "actions" }, back, html("button", { class: kind ?? "primary" }, verb.replace(/…$/, ""))));
  form.onsubmit = (event) => {
    event.preventDefault();
    const answers = Object.fromEntries(new FormData(form));
    problem.textContent = check?.(answers) ?? "";
    if (problem.textContent || !dialog.open) return;
    dialog.close();
    run(action, answers);
  };
  dialog.replaceChildren(form);
  dialog.showModal();
}

/** @param {string} tone @param {any} text @param {HTMLElement} control */
const report = (tone, text, control) => patch(bar, html("div", { class: tone }, html("span", {}, text), control));
const clear = () => patch(bar);

/** @param {Error} error @returns {any} */
function failure(error) {
  if (error instanceof Outdated) return `Nothing was done: ${error.message}`;
  if (error instanceof ReplyError && error.code !== "UNKNOWN") return ["Not done: ", label(error.message, 600)];
  return ["The outcome is unknown. Check it before you try again. ", error instanceof ReplyError ? label(error.message) : error.message];
}

/** @param {Action} action @param {Object<string, string>} answers */
async function run(action, answers) {
  let soFar = null;
  const stop = button("Stop", () => Object.assign(progress, { isStopped: true }));
  const progress = { isStopped: false, tone: "good", report: (...text) => report("blue", [soFar = text, " so far…"], stop) };
  running = progress;
  document.body.classList.add("busy");
  report("blue", "Working…");
  try {
    const text = await (action.run ? action.run(answers, progress) : send(...action.command).then(action.outcome));
    report(progress.isStopped ? "warn" : progress.tone, [progress.isStopped && "Stopped. ", text], button("Close", clear));
  } catch (error) {
    report("bad", [soFar && [soFar, ". The next part failed. "], failure(error)], button("Close", clear));
  }
  running = null;
  document.body.classList.remove("busy");
  dispatchEvent(new Event("acted"));
}

/** @param {Action} action */
function prepare(action) {
  const view = viewNumber;
  action.prepare().then((prepared) => view === viewNumber && perform(prepared),
    (error) => view === viewNumber && report("bad", failure(error), button("Close", clear)));
}

/** @param {Action} action */
function perform(action) {
  if (running || dialog.open) return;
  if (action.prepare) prepare(action);
  else if (action.ask) ask(action);
  else run(action, {});
}

/** @param {Array<Action | false>} actions @returns {Promise<HTMLElement>} The buttons of those that the user may run. */
export async function buttons(actions) {
  const offered = actions.filter(Boolean), isAllowed = await may(offered.map((action) => action.command));
  return html("div", { class: "actions" }, offered.filter((_, i) => isAllowed[i])
    .map((action) => button(action.label, () => perform(action), { class: action.kind ?? "", "data-key": action.label })));
}

/** An open question and the report of a success belong to the view that the user has left. Other reports stay until they are closed. */
function leaveView() {
  viewNumber++;
  dialog.close();
  if (bar.querySelector(".good")) clear();
}

addEventListener("hashchange", leaveView);
addEventListener("login", () => {
  if (running) running.isStopped = true;
  leaveView();
});
addEventListener("beforeunload", (event) => running && event.preventDefault());
