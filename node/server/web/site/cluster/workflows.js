// workflows.js - each run of a workflow as a timeline of its steps. Times are the cluster's Unix time.
import { badge, code, count, faint, html, millis, name, note, reason, several, show, when } from "../base/draw.js";
import { RUN_TONES, STEP_TONES } from "../jobs/states.js";

const stepName = ({ name, lock, key, kind, position }) => (name ?? lock ?? `${kind} ${position}`) + (key === null ? "" : `[${key}]`);
// A patch, and an undo step that has not begun, are only records.
const isRecord = (step) => step.kind === "patch" || step.state === "registered";
const endOf = (step, run, nowMs) => (isRecord(step) ? step.started_ms
  : step.finished_ms ?? run.finished_ms ?? (step.state === "interrupted" ? run.changed_ms : nowMs));

function stepStatus(step, run, nowMs) {
  const took = millis(Math.max(0, endOf(step, run, nowMs) - step.started_ms));
  const left = step.due_in_ms !== null && millis(step.due_in_ms);
  if (isRecord(step)) return step.kind === "patch" ? "patch" : "not begun";
  if (step.finished_ms !== null) return step.state === "done" ? took : `${step.state} after ${took}`;
  if (run.finished_ms !== null) return "not finished";
  return {
    running: `running for ${took}`,
    backoff: `retries in ${left}`,
    mapping: `waits for its jobs, ${took} so far`,
    locking: `waits for a lock${left ? `, ${left} left` : ""}`,
    sleeping: `sleeps for ${left} more`,
    waiting: `waits for a signal${left ? `, ${left} left` : ""}`,
  }[step.state] ?? step.state;
}

// Each step has the width that its text needs, and the rest of the line is shared by duration.
function timeline(run, nowMs) {
  const duration = (step) => Math.max(1, endOf(step, run, nowMs) - step.started_ms), longest = Math.max(...run.steps.map(duration));
  const earlier = run.steps[0].position - 1, later = run.n_steps - run.steps.at(-1).position;
  const item = (step) => {
    const isCurrent = step.finished_ms === null && run.finished_ms === null && !isRecord(step);
    const li = html("li", { class: `${STEP_TONES[step.state]}${isCurrent ? " current" : ""}`, title: `started at ${when(step.started_ms)}` },
      html("div", {}, name(stepName(step))),
      html("small", {}, ["undo", "lock", "unlock"].includes(step.kind) && `${step.kind}: `, stepStatus(step, run, nowMs), step.attempt > 1 && `, attempt\u00a0${step.attempt}`));
    li.style.flexGrow = Math.ceil(100 * duration(step) / longest);
    return li;
  };
  return html("ol", {}, earlier > 0 && html("li", { class: "grey" }, faint(several(earlier, "earlier step"))), run.steps.map(item),
    later > 0 && html("li", { class: "grey" }, faint(several(later, "later step"))));
}

function runItem(run, nowMs) {
  const isStopped = run.state === "stopped";
  const age = millis(Math.max(0, (run.finished_ms ?? nowMs) - run.created_ms));
  return html("div", { class: `run ${RUN_TONES[run.state]}${isStopped ? " stopped" : ""}` },
    html("div", { class: "head" },
      html("span", {}, run.name === null ? "(name hidden)" : code(run.name), " ", badge(RUN_TONES[run.state], run.bug ? "stopped by a bug" : isStopped ? "needs a person" : run.ending ? "ending" : run.state)),
      faint(`started ${when(run.created_ms)}, `, run.finished_ms === null ? `${age} ago` : `took ${age}`)),
    run.steps.length > 0 && timeline(run, nowMs),
    run.error && html("p", { class: `trouble ${isStopped ? "warn" : "bad"}` }, reason(run.error)),
    isStopped && note(html("a", { href: "#runs?state=stopped" }, "Log in"), " to check what the run has done, and to let it continue."));
}

export function showWorkflows({ workflows, time_ms }) {
  if (workflows.n === 0) return show("workflows", note("No workflows yet. A run appears here when a program calls ", code("state.workflow()"), " or ", code("WORKFLOW START"), "."));
  const order = Object.keys(RUN_TONES), rank = (run) => (run.finished_ms === null ? order.indexOf(run.state) : order.length);
  const states = order.filter((state) => workflows.states[state] > 0).map((state) => `${count(workflows.states[state])} ${state}`);
  const runs = workflows.top.sort((a, b) => rank(a) - rank(b) || b.created_ms - a.created_ms);
  show("workflows",
    note(`${several(workflows.n, "run")}: ${states.join(", ")}.`,
      workflows.n > runs.length && [` Showing ${runs.length} that have changed recently. To see all, run `, code("holdfast workflow list"), "."]),
    runs.map((run) => runItem(run, time_ms)));
}
