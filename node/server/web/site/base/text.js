// text.js - shows byte strings (resp.js) as text, and reads them from input fields. Bytes that are not UTF-8, and
// characters that are invisible or change the direction of text, appear as \xNN.
import { bytes as size, faint, html } from "./draw.js";
import { fromArray, toArray } from "./resp.js";

const UTF8_RUN = /((?:[\0-\x7f]|[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]){1,4096})/;
const HIDDEN = /([\p{C}\p{Zl}\p{Zp}]+)/u, HIDDEN_IN_LINES = /((?:(?![\n\t]|\u200c|\u200d)[\p{C}\p{Zl}\p{Zp}])+)/u;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const INDENT_MAX = 32;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** @param {string} text @returns {string} The byte string of its UTF-8 form. */
export const utf8 = (text) => fromArray(new TextEncoder().encode(text));
/** @param {string} byte @returns {string} */
export const hex = (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0");
const escaped = (bytes) => ({ escape: [...bytes].map((byte) => `\\x${hex(byte)}`).join("") });

/** @param {string} bytes @param {RegExp} hidden @returns {Array<string | {escape: string}>} */
function pieces(bytes, hidden) {
  const ofText = (run) => decoder.decode(toArray(run)).split(hidden).map((part, i) => (i % 2 ? escaped(utf8(part)) : part));
  return bytes.split(UTF8_RUN).flatMap((run, i) => (i % 2 ? ofText(run) : escaped(run))).filter((piece) => piece.escape ?? piece);
}

const nodes = (bytes, hidden) => pieces(bytes, hidden).map((p) => (p.escape ? html("span", { class: "escape" }, p.escape) : p));

/** @param {string} bytes @returns {string} The text that fromInput() turns into these bytes. */
export const toInput = (bytes) => pieces(bytes.replaceAll("\\", "\\\\"), HIDDEN).map((p) => p.escape ?? p).join("");
/** @param {string} text With \xNN for any byte, and \\ for a backslash. @returns {string} */
export const fromInput = (text) => utf8(text).replace(/\\(?:\\|x([0-9a-f]{2}))/gi, (_, nn) => (nn ? String.fromCharCode(parseInt(nn, 16)) : "\\"));
/** @param {string} bytes @returns {string} A glob pattern that matches only these bytes. */
export const literalPattern = (bytes) => bytes.replace(/[\\*?[\]]/g, "\\$&");

/** Moves an offset past the rest of a UTF-8 character. @param {string} bytes @param {number} at @returns {number} */
export const characterStart = (bytes, at) => at + /^[\x80-\xbf]{0,3}/.exec(bytes.slice(at, at + 3))[0].length;

/** A name or a short value, on one line. @param {string} bytes @param {number} max @returns {HTMLElement} */
export function label(bytes, max = 200) {
  if (bytes === "") return faint("(empty)");
  const shown = bytes.slice(0, characterStart(bytes, max));
  return html("code", {}, html("bdi", {}, nodes(shown, HIDDEN)), shown.length < bytes.length && faint(`… (${size(bytes.length)})`));
}

/** Keeps tabs and line breaks. @param {string} bytes @returns {Array<string | HTMLElement>} */
export const textNodes = (bytes) => nodes(bytes, HIDDEN_IN_LINES);
/** @param {string} bytes @returns {HTMLElement} */
export const block = (bytes) => html("pre", { tabindex: 0, dir: "ltr" }, textNodes(bytes));

/** @param {string} bytes @returns {boolean} True if more than a tenth of the first bytes would be escaped. */
export function isBinary(bytes) {
  const sample = bytes.slice(0, 1024).replaceAll("\r\n", "\n");
  return pieces(sample, HIDDEN_IN_LINES).reduce((n, p) => n + (p.escape?.length ?? 0) / 4, 0) > sample.length / 10;
}

/** @param {string} bytes @param {number} offset Of the first byte. @param {number} width @returns {HTMLElement} */
export function hexDump(bytes, offset, width) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += width) {
    const row = bytes.slice(at, at + width), address = (offset + at).toString(16).padStart(6, "0");
    lines.push(`${address}  ${[...row].map(hex).join(" ").padEnd(3 * width)} ${row.replace(/[^ -~]/g, ".")}`);
  }
  return html("pre", { tabindex: 0, class: "hex" }, lines.join("\n"));
}

/** Changes only the white space, so numbers stay exact. @param {string} bytes @returns {?string} Null: not JSON. */
export function indentedJson(bytes) {
  let depth = 0;
  const newline = (step) => `\n${"  ".repeat(Math.min(depth += step, INDENT_MAX))}`;
  try {
    if (typeof JSON.parse(bytes) !== "object") return null;
  } catch {
    return null;
  }
  return bytes.match(JSON_TOKEN).map((token) => {
    if (token === "{" || token === "[") return token + newline(1);
    if (token === "}" || token === "]") return newline(-1) + token;
    return token === "," ? token + newline(0) : token === ":" ? ": " : token;
  }).join("");
}
