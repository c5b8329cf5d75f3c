// history.js - the panels that look back: traffic, latency, data size, leaders, jobs. Times are the node's, shown by the browser's clock.
import { binary, chart, linear, logarithmic } from "./chart.js";
import { PHASE_TONES, about, bar, bytes, micros, millis, nodeLabel, nodeTone, show, table, when } from "../base/draw.js";

const MINUTE_MS = 60000;
const rate = (column) => (sample) => (sample[column] === null ? null : 1000 * sample[column] / sample.span_ms);

const TRAFFIC = [
  { label: "cluster changes", tone: "blue", filled: true, value: rate("changes"), help: "Changes made through any node, measured by the growth of the revision" },
  { label: "node writes", tone: "violet", value: rate("writes"), help: "Write commands from this node's clients" },
  { label: "node reads", tone: "teal", value: rate("reads"), help: "Read-only commands from this node's clients" },
  { label: "cluster errors", tone: "bad", value: rate("unserved"), help: "CLUSTERDOWN, TRYAGAIN, OVERLOADED, MISCONF, LOADING or UNKNOWN replies from this node" },
];

const THROUGHPUT = [
  { label: "done", tone: "good", filled: true, value: rate("jobs_done"), help: "Jobs that were completed" },
  { label: "put", tone: "blue", value: rate("jobs_put"), help: "Jobs that were added" },
  { label: "failed", tone: "bad", value: rate("jobs_failed"), help: "Attempts that failed" },
];

const SIZES = [
  { label: "state file", tone: "blue", filled: true, value: (sample) => sample.file_bytes, help: "The state file and its write-ahead log" },
  { label: "not yet in the file", tone: "teal", value: (sample) => sample.dirty_bytes, help: "Applied changes that are not in the state file yet" },
  { label: "Raft log", tone: "orange", value: (sample) => sample.log_bytes, help: "The Raft log entries on disk" },
];

const KEYS = [{ label: "keys", tone: "violet", filled: true, value: (sample) => sample.keys, help: "Keys in all databases" }];

const PHASES = {
  commit: "Time from sending a write batch until this node knows its replies",
  queue: "Time that requests wait on this node before they are sent",
  sync: "Time to fsync the Raft log on this node",
  replication: "On the leader, time from proposing an entry until a quorum has it",
  apply: "Time to apply a log entry",
  round: "On the leader, time for a quorum to confirm leadership for a read batch",
};

function showLeaders(leaders, time) {
  const stretches = leaders.map((l, i) => ({ ...l, until_ms: leaders[i - 1]?.since_ms ?? time.to }));
  const share = (ms) => Math.max(0, ms - time.from) / (time.to - time.from);
  const part = (s) => ({ from: share(s.since_ms), share: share(s.until_ms) - share(s.since_ms), tone: nodeTone(s.leader), title: nodeLabel(s.leader)[1] });
  const row = (s) => [nodeLabel(s.leader), when(time.wall(s.since_ms)), millis(s.until_ms - s.since_ms), s.leader ? s.term : "–"];
  const parts = stretches.filter((s) => s.until_ms > time.from).map(part).sort((a, b) => b.share - a.share);
  show("leaders", bar(parts), table(["leader", "since", "duration", "term"], stretches.map(row)));
}

// The last so many minutes; for 0, all that the node has.
function timeRange(node, minutes, wallOffsetMs) {
  const lived = Math.min(60 * MINUTE_MS, Math.max(MINUTE_MS, node.now_ms - node.started_ms));
  return { from: node.now_ms - (MINUTE_MS * minutes || lived), to: node.now_ms, wall: (ms) => ms + wallOffsetMs };
}

export function showThroughput(id, { node }, samples, wallOffsetMs) {
  const time = timeRange(node, 0, wallOffsetMs);
  chart(id, { lines: THROUGHPUT, scale: linear, format: about }, samples.filter((sample) => sample.at_ms >= time.from), time);
}

export function showHistory({ node, leaders }, samples, wallOffsetMs) {
  const quantile = document.getElementById("quantile").value;
  const time = timeRange(node, document.getElementById("span").value, wallOffsetMs);
  const shown = samples.filter((sample) => sample.at_ms >= time.from);
  const phase = ([label, help]) => ({ label, help, tone: PHASE_TONES[label], value: (sample) => sample[`${label}_${quantile}_us`] });
  chart("traffic", { lines: TRAFFIC, scale: linear, format: about }, shown, time);
  chart("latency", { lines: Object.entries(PHASES).map(phase), scale: logarithmic, format: micros }, shown, time);
  chart("size", { lines: SIZES, scale: binary, format: bytes }, shown, time);
  chart("key-count", { lines: KEYS, scale: linear, format: about }, shown, time);
  showLeaders(leaders, time);
}
