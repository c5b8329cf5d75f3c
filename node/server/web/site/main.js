// main.js - asks the node once a second while the page is in sight. The hour is fetched once and continued from the
// samples that come with each answer; anew after a gap, or when another process answers.
import { login, mayBrowse, setLogin } from "./base/account.js";
import { readNow } from "./base/api.js";
import { when } from "./base/draw.js";
import { ReplyError } from "./base/resp.js";
import { browseView } from "./browse.js";
import { showHealth, showVerdict } from "./cluster/health.js";
import { showHistory, showThroughput } from "./cluster/history.js";
import { showJobs, showJobsTab } from "./cluster/jobs.js";
import { isAwaited, showMembers } from "./cluster/members.js";
import { showLocks, showTables } from "./cluster/tables.js";

const EVERY_MS = 1000, PATIENCE_MS = 5000, HOUR_SAMPLES = 720;
const BLINKS_MS = [20, 40, 80, 160, 320];
let now, jobs, heardMs, wallOffsetMs = 0, hour = {};
const view = () => (browseView() ? "browse" : location.hash === "#jobs" ? "jobs" : "cluster");

async function get(file) {
  const reply = await fetch(`page/${file}.json`, { signal: AbortSignal.timeout(PATIENCE_MS) });
  if (!reply.ok) throw new Error(`${file}: ${reply.status}`);
  return reply.json();
}

// browse.js reports the end of a login that it uses. An answer for a login that has ended meanwhile is dropped.
async function getNowOnce() {
  const asker = login, answer = await (asker ? readNow(PATIENCE_MS) : get("now")).catch((error) => {
    if (!(error instanceof ReplyError)) throw error;
    if (login === asker && asker.isLimited) setLogin(null);
    return get("now");
  });
  return login === asker ? answer : getNowOnce();
}

// The node asks the others only because it was asked itself, so its first answer after a pause lacks theirs.
async function getNow() {
  const isPartial = (answer) => !answer.health || answer.members.some(isAwaited);
  let answer = await getNowOnce();
  for (const ms of now && isPartial(now) ? [] : BLINKS_MS) {
    if (!isPartial(answer)) break;
    await new Promise((resolve) => setTimeout(resolve, ms));
    answer = await getNowOnce();
  }
  return answer;
}

function extendHour({ columns, rows, first }) {
  const fresh = rows.slice(hour.next - first).map((row) => Object.fromEntries(columns.map((column, i) => [column, row[i]])));
  hour.samples = [...hour.samples, ...fresh].slice(-HOUR_SAMPLES);
  hour.next += fresh.length;
}

async function ask() {
  const answer = await getNow(), source = `${answer.node.id} ${answer.node.started_ms}`;
  heardMs = Date.now();
  if (hour.source !== source || answer.recent.first > hour.next) {
    const whole = await get("hour");
    hour = { source, samples: [], next: whole.first };
    extendHour(whole);
  }
  extendHour(answer.recent);
  now = answer;
  // Not with each answer, or the times that are shown would waver.
  if (Math.abs(heardMs - now.node.now_ms - wallOffsetMs) > EVERY_MS) wallOffsetMs = heardMs - now.node.now_ms;
  jobs = view() === "jobs" ? await get("jobs") : undefined;
}

function redrawHistory() {
  if (now && view() === "cluster") showHistory(now, hour.samples, wallOffsetMs);
  for (const place of document.querySelectorAll("main:not([hidden]) .throughput")) if (now) showThroughput(place.id, now, hour.samples, wallOffsetMs);
}

function switchView() {
  for (const main of document.querySelectorAll("main")) main.hidden = main.id !== `${view()}-view`;
  for (const tab of document.querySelectorAll("nav a")) tab.setAttribute("aria-current", tab.hash === `#${browseView()?.tab ?? view()}`);
  redrawHistory();
  if (now && view() === "jobs") get("jobs").then(showJobs, () => {}); // The next refresh reports a failure.
}

async function refresh() {
  const answered = await ask().then(() => true, () => false);
  document.body.classList.toggle("stale", !answered);
  if (!answered) return showVerdict("bad", `This node is not responding${heardMs ? `; last response at ${when(heardMs)}` : ""}`);
  showHealth(now);
  showMembers(now);
  showTables(now);
  // After a login, browse.js fills these, but its commands need a leader.
  if (!mayBrowse() || !now.node.leader) for (const panel of [showLocks, showJobsTab]) panel(now);
  if (jobs !== undefined) showJobs(jobs);
  redrawHistory();
}

async function turn() {
  try {
    if (document.hidden) document.title = "Holdfast";
    else await refresh();
  } finally {
    setTimeout(turn, EVERY_MS);
  }
}

addEventListener("resize", redrawHistory);
addEventListener("change", redrawHistory);
addEventListener("hashchange", switchView);
addEventListener("login", switchView);
addEventListener("login", refresh);
switchView();
turn();
