// jobs.js - the panels of queues, dead jobs and schedules. A name or a reason that the node does not expose is null.
import { login } from "../base/account.js";
import { about, badge, code, count, faint, html, millis, name, note, reason, several, show, table, when } from "../base/draw.js";
import { loginLink } from "../base/login.js";
import { showWorkflows } from "./workflows.js";

const byPosition = (a, b) => a.position - b.position;
const byWaiting = (a, b) => b.waiting - a.waiting || byPosition(a, b);
const title = (kind, item) => (item.name === null ? `${kind}\u00a0${item.position}` : code(item.name));
const amount = (n, tone) => (n === 0 ? faint("0") : html("span", tone ? { class: `tinted ${tone}` } : {}, count(n)));
const perSecond = (rate) => (rate === 0 ? faint("0") : about(Math.max(rate, 0.1)));

function showPrivacy({ exposes_names, exposes_errors, queues, workflows, schedules }) {
  const [what, settings] = exposes_names ? ["Error messages", "expose_job_errors"] : ["Names and error messages", "expose_job_names and expose_job_errors"];
  show("privacy", html("p", {}, login ? html("a", { href: "#queues" }, "Open the login for jobs") : loginLink(), " to inspect, retry and cancel your jobs. ",
    !exposes_errors && queues.n + workflows.n + schedules.n > 0 && faint(`${what} are hidden without a login (${settings}).`)));
}

function queueRow(q) {
  return [[title("queue", q), q.paused && [" ", badge("grey", "paused")]],
    amount(q.waiting), q.oldest_ms === null ? faint("–") : millis(q.oldest_ms), amount(q.delayed), amount(q.active),
    amount(q.dead, "bad"), perSecond(q.rates.put), perSecond(q.rates.done), perSecond(q.rates.failed),
    amount(q.totals.done), amount(q.totals.failed)];
}

function showQueues({ queues }) {
  if (queues.n === 0) return show("job-queues", note("No queues yet. To put a job, run ", code("holdfast queue put mail hello"), "."));
  const isPartial = queues.n > queues.top.length;
  const states = ["waiting", "delayed", "active", "dead"].map((state) => `${count(queues[state])} ${state}`);
  show("job-queues",
    note(`Jobs in ${several(queues.n, "queue")}: ${states.join(", ")}.`,
      isPartial && [` Showing the ${queues.top.length} busiest queues. To see all, run `, code("holdfast queue list"), "."]),
    table(["queue", "waiting", "oldest", "delayed", "active", "dead", "put/s", "done/s", "failed/s", "total done", "total failed"],
      queues.top.sort(isPartial ? byWaiting : byPosition).map(queueRow)));
}

function showDead({ dead, queues }) {
  const job = (j) => html("div", { class: "incident" },
    html("div", { class: "head" }, html("span", {}, title("queue", j.queue), j.id !== null && [faint(" / "), code(j.id)]),
      faint(`${several(j.attempt, "attempt")}, ${millis(j.age_ms)} ago`)),
    j.error && html("div", { class: "trouble bad" }, reason(j.error)));
  if (dead.length === 0) return show("dead", note("No dead jobs. A job appears here when its last attempt has failed."));
  show("dead", queues.dead > dead.length && note(`Showing the newest ${dead.length} of ${count(queues.dead)}.`), dead.map(job));
}

function nextRun(s, nowMs) {
  if (s.paused) return badge("grey", "paused");
  if (s.next_ms === null) return faint("–");
  if (s.obstacle) return [badge("bad", "blocked"), " ", faint(s.obstacle)];
  return [when(s.next_ms), faint(s.next_ms > nowMs ? ` in\u00a0${millis(s.next_ms - nowMs)}` : " now")];
}

function showSchedules({ schedules, time_ms }) {
  if (schedules.n === 0) return show("schedules", note("No schedules yet. To create one, run ", code("holdfast schedule set nightly '30 2 * * *' reports"), "."));
  const row = (s) => [title("schedule", s), s.cron === null ? faint("hidden") : [code(s.cron), " ", faint(name(s.zone))],
    s.queue === null ? faint("hidden") : code(s.queue), nextRun(s, time_ms), s.last_ms === null ? faint("never") : when(s.last_ms),
    amount(s.put), amount(s.missed, "warn"), amount(s.overlapped, "warn")];
  show("schedules",
    schedules.n > schedules.top.length && note(`Showing the ${schedules.top.length} of ${count(schedules.n)} schedules that run next. To see all, run `, code("holdfast schedule list"), "."),
    table(["schedule", "cron", "queue", "next run", "last run", "jobs put", "missed", "overlapped"], schedules.top.sort(byPosition).map(row)));
}

// The tab shows what needs attention while the other view is open.
export function showJobsTab({ jobs }) {
  show("attention", jobs?.stopped > 0 && badge("warn", `${count(jobs.stopped)} stopped`), jobs?.dead > 0 && badge("bad", `${count(jobs.dead)} dead`));
}

export function showJobs(jobs) {
  if (jobs === null) {
    for (const id of ["job-queues", "dead", "workflows", "schedules"]) show(id, note("No data yet: this node is reading or repairing its state."));
    return;
  }
  const markProblem = (id, hasProblem) => document.getElementById(id).parentNode.classList.toggle("first", hasProblem);
  markProblem("workflows", jobs.workflows.states.stopped > 0);
  markProblem("dead", jobs.dead.length > 0);
  markProblem("schedules", jobs.schedules.top.some((s) => s.obstacle));
  for (const panel of [showPrivacy, showQueues, showDead, showWorkflows, showSchedules]) panel(jobs);
}
