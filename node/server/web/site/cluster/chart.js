// chart.js - lines over time. The legend has the newest values, or those under the pointer.
import { clock, dot, faint, html, show, svg } from "../base/draw.js";

const HEIGHT = 190, LEFT = 58, TOP = 8, FLOOR = HEIGHT - 22;
const pointers = new Map(); // Of each chart: how far from its left edge.

// A scale of these values: its ticks, and how far up a value stands, from 0 to 1.
export function linear(values) {
  const most = Math.max(4, ...values), power = 10 ** Math.floor(Math.log10(most / 4));
  const step = power * [1, 2, 5, 10].find((n) => 4 * n * power >= most), n = Math.ceil(most / step);
  return { ticks: Array.from({ length: n + 1 }, (_, i) => i * step), share: (value) => value / (n * step) };
}

/**
 * A linear scale whose ticks are round numbers of KiB, MiB or GiB.
 * @param {number[]} values
 */
export function binary(values) {
  const unit = 1024 ** Math.floor(Math.log2(Math.max(4, ...values) / 4) / 10), scale = linear(values.map((value) => value / unit));
  return { ticks: scale.ticks.map((tick) => tick * unit), share: (value) => scale.share(value / unit) };
}

export function logarithmic(values) {
  const log = (value) => Math.log10(Math.max(value, 1));
  const low = Math.floor(log(Math.min(100, ...values))), n = Math.ceil(log(Math.max(1e4, ...values))) - low;
  return { ticks: Array.from({ length: n + 1 }, (_, i) => 10 ** (low + i)), share: (value) => (log(value) - low) / n };
}

// The stretches without a gap, as points.
function runs(samples, value, x, y) {
  const all = [[]];
  for (const sample of samples) {
    if (value(sample) === null) all.push([]);
    else all.at(-1).push([x(sample.at_ms).toFixed(1), y(value(sample)).toFixed(1)]);
  }
  return all.filter((run) => run.length > 0);
}

function curve(line, stretches) {
  const path = (kind, end) => svg("path", { class: `${line.tone} ${kind}`, d: stretches.map((run) => `M${run.join("L")}${end(run)}`).join("") });
  return [line.filled && path("area", (run) => `V${FLOOR}H${run[0][0]}Z`), path("curve", () => "h0")];
}

function timeTicks(time, x, width) {
  const step = 6e4 * ([1, 2, 5, 10, 15].find((minutes) => x(time.from + 6e4 * minutes) - LEFT > 60) ?? 30), ticks = [];
  for (let at = time.from + step - time.wall(time.from) % step; x(at) < width - 18; at += step)
    ticks.push(svg("text", { x: x(at), y: HEIGHT - 4, "text-anchor": "middle" }, clock(time.wall(at)).slice(0, 5)));
  return ticks;
}

function legend({ lines, format }, sample, moment) {
  const entry = (line) => html("span", { title: line.help }, dot(line.tone), faint(line.label), " ", format(sample && line.value(sample)));
  return html("div", { class: "legend" }, lines.map(entry), moment && faint(`at ${moment}`));
}

function followPointer(place, redraw) {
  place.onpointermove = place.onpointerdown = (event) => {
    pointers.set(place.id, event.clientX - place.getBoundingClientRect().left);
    redraw();
  };
  place.onpointerleave = () => pointers.delete(place.id);
}

// kind: {lines: [{label, help, tone, filled, value(sample)}], scale, format}. time: {from, to, wall(ms)}.
export function chart(id, kind, samples, time) {
  const place = document.getElementById(id), width = Math.max(place.clientWidth, 2 * LEFT);
  const scale = kind.scale(kind.lines.flatMap((line) => samples.map(line.value)).filter((value) => value !== null));
  const x = (ms) => LEFT + (width - LEFT - 2) * (ms - time.from) / (time.to - time.from);
  const y = (value) => FLOOR - (FLOOR - TOP) * scale.share(value);
  const pointed = pointers.has(id) && samples.find((s) => x(s.at_ms + s.span_ms / 2) >= pointers.get(id));
  const level = (value) => [svg("line", { x1: LEFT, x2: width, y1: y(value), y2: y(value) }),
    svg("text", { x: LEFT - 8, y: y(value) + 4, "text-anchor": "end" }, kind.format(value))];
  show(id,
    svg("svg", { height: HEIGHT, "aria-hidden": true, "pointer-events": "none" }, scale.ticks.map(level), timeTicks(time, x, width),
      kind.lines.map((line) => curve(line, runs(samples, line.value, x, y))).reverse(),
      pointed && svg("line", { class: "cursor", x1: x(pointed.at_ms), x2: x(pointed.at_ms), y1: TOP, y2: FLOOR })),
    legend(kind, pointed || samples.at(-1), pointed && clock(time.wall(pointed.at_ms))));
  followPointer(place, () => chart(id, kind, samples, time));
}
