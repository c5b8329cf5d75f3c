// difference.js - shows how two byte strings differ: line by line, or only around the first difference if they are binary,
// large or very different. The limits bound the work, because a page compares its versions again at every refresh.
import { count, faint, html, note, several } from "../base/draw.js";
import { characterStart, hex, indentedJson, isBinary, textNodes } from "../base/text.js";

/** @typedef {{tag: "del" | "ins", line: string, at: number}} Edit `at` is its position in the old lines. */

const COMPARED_BYTES_MAX = 256 * 1024, COMPARED_LINES_MAX = 10000, EDITS_MAX = 100;
const CONTEXT_LINES = 2, LEAD_BYTES = 40, LINE_BYTES = 240, EXCERPT_LINES = 8, HEX_BYTES = 24;

/** @param {string} a @param {string} b @returns {number} The length of their common beginning. */
function commonLength(a, b) {
  let n = 0;
  while (n < a.length && a.charCodeAt(n) === b.charCodeAt(n)) n++;
  return n;
}

/**
 * Myers' algorithm. For each diagonal, `paths` has the path with n edits that reaches furthest into `a`.
 * @param {string[]} a @param {string[]} b @returns {?Edit[]} The fewest edits that turn a into b. Null: too many.
 */
function shortestEdits(a, b) {
  const paths = new Map();
  for (let n = 0; n <= EDITS_MAX; n++) {
    for (let diagonal = -n; diagonal <= n; diagonal += 2) {
      const above = paths.get(diagonal + 1), left = paths.get(diagonal - 1), path = { at: 0, edits: [] };
      if (above && (!left || left.at < above.at)) {
        path.at = above.at;
        path.edits = [...above.edits, { tag: "ins", line: b[above.at - diagonal - 1], at: above.at }];
      } else if (left) {
        path.at = left.at + 1;
        path.edits = [...left.edits, { tag: "del", line: a[left.at], at: left.at }];
      }
      while (path.at < a.length && a[path.at] === b[path.at - diagonal]) path.at++;
      if (path.at === a.length && path.at - diagonal === b.length) return path.edits;
      paths.set(diagonal, path);
    }
  }
  return null;
}

/** @param {string} tag @param {string} line @param {number} [focus] An offset that must be visible. @returns {HTMLElement} */
function row(tag, line, focus = 0) {
  const from = line.length > LINE_BYTES && focus > LEAD_BYTES ? characterStart(line, focus - LEAD_BYTES) : 0;
  const to = characterStart(line, from + LINE_BYTES);
  return html(tag, {}, from > 0 && faint("…"), textNodes(line.slice(from, to)), to < line.length && faint("…"),
    line === "" && tag !== "div" && faint("(empty)"));
}

/** @param {string[]} lines Unchanged. @param {number} head @param {number} tail How many to show at each end. @returns {any[]} */
function context(lines, head, tail) {
  const nHidden = lines.length - head - tail, rows = (part) => part.map((line) => row("div", line));
  if (nHidden <= 1) return rows(lines);
  return [rows(lines.slice(0, head)), html("div", { class: "faint" }, `… ${several(nHidden, "unchanged line")}`), rows(lines.slice(head + nHidden))];
}

/** @param {string} before @param {string} after @returns {?any[]} Null: beyond the limits. */
function changedLines(before, after) {
  const a = before.split("\n"), b = after.split("\n"), rows = [];
  const edits = Math.max(a.length, b.length) <= COMPARED_LINES_MAX && shortestEdits(a, b);
  if (!edits) return null;
  let at = 0;
  for (const edit of edits) {
    const focus = Math.max(0, ...edits.filter((other) => other.tag !== edit.tag).map((other) => commonLength(edit.line, other.line)));
    rows.push(context(a.slice(at, edit.at), rows.length > 0 ? CONTEXT_LINES : 0, CONTEXT_LINES), row(edit.tag, edit.line, focus));
    at = edit.at + (edit.tag === "del" ? 1 : 0);
  }
  return [rows, context(a.slice(at), CONTEXT_LINES, 0)];
}

/** @param {string} tag @param {string} bytes @param {number} at @param {boolean} isHex @returns {any[]} The rows around an offset. */
function excerpt(tag, bytes, at, isHex) {
  if (isHex) return [html(tag, {}, [...bytes.slice(at, at + HEX_BYTES)].map(hex).join(" "), at + HEX_BYTES < bytes.length && faint(" …"))];
  const from = bytes.slice(0, at).lastIndexOf("\n") + 1, lines = bytes.slice(from).split("\n", EXCERPT_LINES + 1);
  return lines.map((line, i) => (i < EXCERPT_LINES ? row(tag, line, i === 0 ? at - from : 0) : html(tag, {}, faint("…"))));
}

const box = (...rows) => html("div", { class: "difference", tabindex: 0, dir: "ltr" }, rows);
const readable = (bytes) => (bytes.length <= COMPARED_BYTES_MAX && indentedJson(bytes)) || bytes;

/** The beginning of a value that has nothing to be compared with. @param {"div" | "del" | "ins"} tag @param {string} bytes @returns {HTMLElement} */
export const beginning = (tag, bytes) => box(excerpt(tag, readable(bytes), 0, isBinary(bytes)));

/** @param {?string} before @param {?string} after Null: there is no value. @returns {any} */
export function difference(before, after) {
  if (before === after) return after !== null && note("The value is the same.");
  if (before === null || after === null) return beginning(after === null ? "del" : "ins", after ?? before);
  const isHex = isBinary(before) || isBinary(after), texts = [before, after].map(readable);
  const isSmall = Math.max(before.length, after.length) <= COMPARED_BYTES_MAX;
  const rows = !isHex && isSmall && (texts[0] === texts[1] ? changedLines(before, after) : changedLines(...texts));
  if (rows) return box(rows);
  const at = commonLength(before, after), reason = isHex ? "Binary data" : "Too large or too different to compare by lines";
  return [box(excerpt("del", before, at, isHex), excerpt("ins", after, at, isHex)), note(`${reason}. The first difference is at offset ${count(at)}.`)];
}
