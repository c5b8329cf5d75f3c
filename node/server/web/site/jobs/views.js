// views.js - the views of queues, jobs, runs and schedules, by their name in the URL.
import { html, note } from "../base/draw.js";
import { itemsPage } from "./items.js";
import { jobPage } from "./job.js";
import { overviewPage } from "./overview.js";
import { queueCauses, queueHeading, queueJobs, queueWorkers } from "./queue.js";
import { runPage } from "./run.js";
import { runsPage } from "./runs.js";
import { schedulePage, schedulesPage } from "./schedules.js";

const panel = (id, i) => html("div", { id: `browse-${id}`, class: "panel wide" }, i === 0 && note("Loading…"));
const chart = () => html("section", { class: "wide", hidden: "" },
  html("h2", {}, "Throughput ", html("small", {}, "jobs per second, in all queues")), html("div", { id: "browse-chart", class: "throughput" }));

/** @type {import("../browse.js").View["enter"]} */
function enter(route, before) {
  if (before && ["name", "queue", "id", "step", "cursor", "at"].some((field) => route[field] !== before[field])) scrollTo(0, 0);
}

/** @param {string} tab @param {Object<string, any>} panels @param {string[]} order On the page. @returns {import("../browse.js").View} */
const view = (tab, panels, order = Object.keys(panels)) => ({ tab, kind: "pages", panels, enter, frame: () => order.map(panel) });
const overview = { ...view("jobs", { page: overviewPage }), frame: () => [panel("page", 0), chart()] };

/** #queues is the same as #jobs, but asks for a login. */
export const JOB_VIEWS = {
  jobs: overview, queues: overview,
  queue: view("jobs", { heading: queueHeading, jobs: queueJobs, workers: queueWorkers, causes: queueCauses }, ["heading", "causes", "jobs", "workers"]),
  job: view("jobs", { page: jobPage }),
  runs: view("runs", { page: runsPage }),
  run: view("runs", { page: runPage }),
  items: view("runs", { page: itemsPage }),
  schedules: view("schedules", { page: schedulesPage }),
  schedule: view("schedules", { page: schedulePage }),
};
