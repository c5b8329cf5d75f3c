// job.js - one job: why it failed, its payload, its result and its attempts.
import { Outdated, buttons, readFirst, send } from "../base/actions.js";
import { badge, count, factList, html, note } from "../base/draw.js";
import { link } from "../base/route.js";
import { block, label } from "../base/text.js";
import { callout, duration, failedAttempts, heading, moment, queueLink, readTimed, runLink, section, storedValue, took } from "./parts.js";
import { JOB_TONES } from "./states.js";

/** @typedef {import("../base/route.js").Route} Route */

/** @param {string} queue @param {any} job @returns {Array<import("../base/actions.js").Action | false>} */
function actions(queue, { id, state, token, workflow }) {
  const isFinished = ["done", "dead", "canceled"].includes(state), isRun = workflow === `${queue}:${id}`;
  const action = (verb, outcome, rest) => ({
    ...rest, command: ["QUEUE", verb, queue, id],
    async run() {
      const now = await readFirst("QUEUE", "GET", queue, id, "BRIEF");
      if (now?.state !== state || now.token !== token || await send("QUEUE", verb, queue, id) === 0n) throw new Outdated("the job has changed meanwhile.");
      return outcome;
    },
  });
  return [
    (state === "dead" || (state === "canceled" && !isRun)) && action("RETRY", "The job is waiting for a worker.", {
      label: "Retry", kind: "primary",
      ask: workflow && { title: ["Retry the job ", label(id), "?"], text: "Its run continues, unless that run has ended or needs a decision." },
    }),
    state === "delayed" && !workflow && action("RETRY", "The job is waiting for a worker.", { label: "Run now", kind: "primary" }),
    !isFinished && action("CANCEL", "The job was canceled.", {
      label: "Cancel the job", kind: "danger",
      ask: { title: ["Cancel the job ", label(id), "?"], text: [state === "active" ? "Its worker loses the job." : "The job will not run.", workflow && " Its run cannot continue."] },
    }),
    isFinished && !isRun && action("REMOVE", "The job was removed.", {
      label: "Remove", kind: "danger",
      ask: { title: ["Remove the job ", label(id), "?"], text: "Its payload, result and errors are deleted, and its ID can be used again. This cannot be undone." },
    }),
  ];
}

/** @param {string} queue @param {any} job @returns {HTMLElement} */
const facts = (queue, job) => factList([
  job.workflow && ["run", runLink(job.workflow)], job.parent && ["item of the run", runLink(job.parent)],
  ["attempts", `${count(job.attempt)} of ${count(job.attempts)}`], job.worker && ["worker", label(job.worker)], job.progress && ["progress", label(job.progress)],
  job["created-at"] && ["put", moment(job["created-at"])], job["started-at"] && ["last started", moment(job["started-at"])],
  job["finished-at"] && ["finished", moment(job["finished-at"])], job.state === "done" && job["started-at"] && ["took", took(job["started-at"], job["finished-at"])],
  job["due-in"] !== null && [job.state === "active" ? "times out in" : "due in", duration(job["due-in"])],
  job.priority !== 0n && ["priority", count(job.priority)], job.group && ["group", label(job.group)], job.unique && ["unique key", label(job.unique)],
  job.batch && ["batch", link({ tab: "queue", name: queue, batch: job.batch }, label(job.batch))]]);

/** @param {any} job @returns {any} */
const ownerNote = ({ state, workflow, parent }) => state === "dead" && (workflow ?? parent) &&
  note("If the run ", runLink(workflow ?? parent), " has stopped, retry the run instead of this job.");

/** @param {Route} route @returns {Promise<any>} */
export async function jobPage({ queue = "", id = "" }) {
  const job = await readTimed("QUEUE", "GET", queue, id, "HISTORY");
  const path = [link({ tab: "jobs" }, "Queues"), queueLink(queue, job?.state)];
  if (!job) return heading(path, label(id), null, note("This job does not exist. A finished job is removed after its retention."));
  const failures = job.history?.length > 0 && section("Failed attempts", "the last ten, newest first", failedAttempts(job.history, job.state !== "done"));
  return [
    heading(path, [label(id, 255), " ", badge(JOB_TONES[job.state], job.state)], await buttons(actions(queue, job)),
      html("div", {}, job.error && job.state !== "done" && callout(job.state === "dead" ? "bad" : "warn", block(job.error)), ownerNote(job)), facts(queue, job)),
    job.state === "dead" && failures,
    section("Payload", job.type, storedValue(job.payload, "payload")),
    job.result !== null && section("Result", job["result-type"], storedValue(job.result, "result")),
    job.state !== "dead" && failures,
  ];
}
