// schedules.js - the list of schedules, and one schedule.
import { buttons } from "../base/actions.js";
import { badge, count, factList, faint, html, note } from "../base/draw.js";
import { link, pagedTable, pager } from "../base/route.js";
import { label } from "../base/text.js";
import { ago, callout, deniedPage, duration, heading, jobLink, moment, queueLink, readTimed, searchForm, section, storedValue } from "./parts.js";

/** @typedef {import("../base/route.js").Route} Route */

const READ_AT_ONCE = 1000;

export const scheduleLink = (name) => link({ tab: "schedule", name }, label(name));
/** @param {any} s @returns {any} What is wrong with the schedule, if anything. */
export const scheduleProblem = (s) => (s.error ? ["Its next job cannot be put: ", label(s.error)]
  : s["overdue-at"] && ["It became overdue ", ago(s["overdue-at"]), ": its jobs are not being completed."]);
/** @param {Partial<Route>} route @returns {Promise<[?string, any[]]>} */
export const readSchedules = ({ prefix = "", from = "" }) => readTimed("SCHEDULE", "LIST", "PREFIX", prefix, "FROM", from, "COUNT", READ_AT_ONCE);

const status = (s) => (s["paused-by"] ? badge("warn", "paused by a recovery or import") : s.paused ? badge("grey", "paused")
  : s.error ? badge("bad", s.stopped ? "stopped" : "blocked") : s["overdue-at"] && badge("bad", "overdue"));
const cron = (s) => [label(s.cron), " ", faint(s.zone)];

/** @param {Route} route @returns {Promise<any>} */
export async function schedulesPage(route) {
  const [next, all, denial] = await readSchedules(route).catch(deniedPage), hasProblem = (s) => Boolean(scheduleProblem(s)), first = { tab: "schedules", prefix: route.prefix };
  const row = (s) => [[scheduleLink(s.name), " ", status(s)], cron(s), queueLink(s.queue), moment(s["next-at"]), s["last-at"] && ago(s["last-at"]), s["succeeded-at"] && ago(s["succeeded-at"]), s.user && label(s.user)];
  return section("Schedules", "in your time zone", html("div", { class: "tools" }, searchForm(first, "prefix", "Name prefix")),
    all.length > 0 ? pagedTable(route, "at", all.sort((a, b) => hasProblem(b) - hasProblem(a)), ["schedule", "cron", "queue", "next run", "last run", "last success", "user"], row)
      : note(denial ?? `No schedules that you may read${route.prefix ? " have this prefix" : ""}.`),
    pager("", { "First schedules": route.from !== undefined && first, "Further schedules": next !== null && { ...first, from: next } }));
}

/** @param {any} s @returns {import("../base/actions.js").Action[]} */
const actions = ({ name, queue, paused, stopped }) => [
  {
    label: "Run now", kind: "primary", command: ["SCHEDULE", "RUN", name], outcome: (id) => ["Put the job ", jobLink(queue, id), "."],
    ask: { title: ["Run ", label(name), " now?"], text: ["This puts one additional job into the queue ", label(queue), "."] },
  },
  paused || stopped ? { label: stopped ? "Take over" : "Resume", command: ["SCHEDULE", "RESUME", name], outcome: () => "The schedule continues with its next slot." } : {
    label: "Pause", command: ["SCHEDULE", "PAUSE", name], outcome: () => "The schedule is paused.",
    ask: { title: ["Pause ", label(name), "?"], text: "The slots that pass during the pause get no job, not even later." },
  },
];

/** @param {Route} route @returns {Promise<any>} */
export async function schedulePage({ name = "" }) {
  const s = await readTimed("SCHEDULE", "GET", name), path = link({ tab: "schedules" }, "Schedules");
  if (!s) return heading(path, label(name), null, note("This schedule does not exist."));
  return [heading(path, [label(name), " ", status(s)], await buttons(actions(s)),
    html("div", {}, scheduleProblem(s) && callout("bad", scheduleProblem(s))), factList([
      ["cron", cron(s)], ["queue", queueLink(s.queue)], s["next-at"] && ["next run", moment(s["next-at"])], s["last-at"] && ["last run", moment(s["last-at"])],
      s["last-job"] && ["last job", jobLink(s.queue, s["last-job"])], s["succeeded-at"] && ["last success", moment(s["succeeded-at"])],
      ["jobs put", count(s["total-put"])], ["slots missed", count(s["total-missed"])], !s.overlap && ["slots skipped for an overlap", count(s["total-overlapped"])],
      s.timeout > 0 && ["timeout", duration(s.timeout)], s.user && ["user", label(s.user)]])),
  section("Payload", s.type, storedValue(s.payload, "payload"))];
}
