// api.js - the requests of node/server/web/api.h.
import { login } from "./account.js";
import { ReplyError, decode, encode, fromArray, toArray } from "./resp.js";

/** @typedef {import("./resp.js").Reply} Reply */
/** @typedef {Array<string | number | bigint>} Command */
/**
 * @typedef {object} Scope What the user may read.
 * @property {string[]} prefixes The user may read all names with these prefixes. None begins with another.
 * @property {boolean} isComplete The user may read no other names.
 */

const TIMEOUT_MS = 15000, RETRIES_MS = [100, 200, 400, 800], SCOPE_FRESH_MS = 5000, PERMISSIONS_FRESH_MS = 30000;
const BATCH_COMMANDS_MAX = 256, BATCH_BYTES_MAX = 256 * 1024;
const PERMANENT_ERRORS = ["NOPERM", "TOOLARGE", "WRONGTYPE", "NOSESSION", "NOTFOUND", "COMPACTED", "NOVERSION", "ERR"];
const denied = new Map(), allowed = new Map();
let lastRequest = Promise.resolve(), known = null;

/** The node has sent no usable response. */
export class Unreachable extends Error {}

/** The bytes of all responses so far. */
export let receivedBytes = 0;

/** Permissions are remembered until this call, so that refreshing does not flood the audit log with denials. */
export function forgetPermissions() {
  denied.clear();
  allowed.clear();
}

setInterval(forgetPermissions, PERMISSIONS_FRESH_MS);
addEventListener("login", () => {
  forgetPermissions();
  known = null;
});

/** @param {string} path @param {string} body @param {string} [token] @returns {Promise<{isOk: boolean, replies: Reply[]}>} */
async function exchange(path, body, token, timeoutMs = TIMEOUT_MS) {
  const headers = { "Content-Type": "application/x-resp", ...(token && { "X-Holdfast-Token": token }) };
  try {
    const response = await fetch(`page/api/${path}`,
      { method: "POST", headers, body: toArray(body), redirect: "error", signal: AbortSignal.timeout(timeoutMs) });
    const bytes = fromArray(new Uint8Array(await response.arrayBuffer()));
    if (response.headers.get("Content-Type") !== headers["Content-Type"]) throw new Error(`HTTP status ${response.status}`);
    receivedBytes += bytes.length;
    return { isOk: response.ok, replies: decode(bytes) };
  } catch (cause) {
    throw new Unreachable("The node is not responding.", { cause });
  }
}

/** @param {string} path @param {string} body @param {string} [token] @returns {Promise<Reply[]>} Rejects with a ReplyError if the node does. */
export async function post(path, body = "", token = undefined) {
  for (let attempt = 0; ; attempt++) {
    const { isOk, replies } = await exchange(path, body, token);
    if (isOk) return replies;
    if (replies[0].code !== "OVERLOADED" || attempt === RETRIES_MS.length) throw replies[0];
    await new Promise((resolve) => setTimeout(resolve, RETRIES_MS[attempt]));
  }
}

/** The Cluster tab's data with the names that the user may see. It does not queue behind commands that wait for a leader. @param {number} timeoutMs */
export async function readNow(timeoutMs) {
  const { replies } = await exchange("now", "", login.token, timeoutMs);
  return JSON.parse(new TextDecoder().decode(toArray(succeeded(replies[0]))));
}

/** A login serves one request at a time. @param {string} path @param {string} [body] @returns {Promise<Reply[]>} */
function postAsUser(path, body) {
  const token = login?.token, request = lastRequest.then(() => post(path, body, token));
  lastRequest = request.catch(() => {});
  return request;
}

/** @param {string[]} requests @returns {string[][]} */
function batches(requests) {
  const all = [];
  let size = Infinity;
  for (const request of requests) {
    if (size + request.length > BATCH_BYTES_MAX || all.at(-1).length === BATCH_COMMANDS_MAX) {
      all.push([]);
      size = 0;
    }
    all.at(-1).push(request);
    size += request.length;
  }
  return all;
}

/** @param {Reply} reply @returns {boolean} */
export const isDenied = (reply) => reply instanceof ReplyError && reply.code === "NOPERM";
/** For catch(): turns a missing permission into null. @param {Error} error */
export const nullIfDenied = (error) => (isDenied(error) ? null : Promise.reject(error));
/** @param {any} value @returns {boolean} True for a failure that a retry may overcome, such as a missing leader. */
export const isTemporary = (value) => value instanceof Unreachable || (value instanceof ReplyError && !PERMANENT_ERRORS.includes(value.code));

/** @param {number} db @param {Command[]} commands @returns {Promise<Reply[]>} Rejects only with a temporary error. */
export async function readAll(db, commands) {
  const requests = commands.map(encode), replies = new Map(requests.map((request) => [request, denied.get(db + request)]));
  for (const batch of batches(requests.filter((request) => !replies.get(request)))) {
    const results = await postAsUser(`read/${db}`, batch.join("")).catch((error) => {
      if (isDenied(error)) return batch.map(() => error); // The user may not run SELECT.
      throw error;
    });
    if (results.some(isTemporary)) throw results.find(isTemporary);
    results.forEach((reply, i) => {
      replies.set(batch[i], reply);
      if (isDenied(reply)) denied.set(db + batch[i], reply);
    });
  }
  return requests.map((request) => replies.get(request));
}

/** @param {Reply} reply @returns {any} Throws if the reply is an error. */
export function succeeded(reply) {
  if (reply instanceof ReplyError) throw reply;
  return reply;
}

/** @param {number} db @param {Command} command @returns {Promise<any>} Rejects with the command's error. */
export const read = async (db, ...command) => succeeded((await readAll(db, [command]))[0]);

/** @param {Command[]} commands At most 256. @param {number} [db] For commands on keys. @returns {Promise<Reply[]>} */
export const act = (commands, db) => postAsUser(db === undefined ? "act" : `act/${db}`, commands.map(encode).join(""));

/** @param {Command[]} commands @returns {Promise<boolean[]>} Whether the user may run each one. Nothing is run or logged. */
export async function may(commands) {
  const requests = commands.map(encode), answers = new Map(requests.map((request) => [request, allowed.get(request)]));
  for (const batch of batches(requests.filter((request) => answers.get(request) === undefined)))
    (await postAsUser("may", batch.join(""))).forEach((answer, i) => [answers, allowed].forEach((map) => map.set(batch[i], answer)));
  return requests.map((request) => answers.get(request));
}

/** @returns {Promise<Scope>} */
export async function scope() {
  if (known && performance.now() - known.atMs < SCOPE_FRESH_MS) return known;
  const [{ patterns }] = await postAsUser("user"), isPrefix = (pattern) => /^[^\\*?[]*\*$/.test(pattern), prefixes = [];
  for (const prefix of patterns.filter(isPrefix).map((pattern) => pattern.slice(0, -1)).sort())
    if (prefixes.length === 0 || !prefix.startsWith(prefixes.at(-1))) prefixes.push(prefix);
  known = { prefixes, isComplete: prefixes[0] === "" || patterns.every(isPrefix), atMs: performance.now() };
  return known;
}
