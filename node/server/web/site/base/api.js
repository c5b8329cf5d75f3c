// api.js - the requests of node/server/web/api.h. The token stays in this tab's sessionStorage; the password is not kept.
import { ReplyError, decode, encode, fromArray, toArray } from "./resp.js";

/** @typedef {import("./resp.js").Reply} Reply */
/** @typedef {Array<string | number | bigint>} Command */

const TIMEOUT_MS = 15000, RETRIES_MS = [100, 200, 400, 800];
const BATCH_COMMANDS_MAX = 256, BATCH_BYTES_MAX = 256 * 1024;
const STORAGE_KEY = `holdfast-login ${location.pathname}`; // A proxy may serve several nodes under one origin.
const PERMANENT_ERRORS = ["NOPERM", "TOOLARGE", "WRONGTYPE", "NOSESSION", "COMPACTED", "ERR"];
const denied = new Map();

/** The bytes of all responses so far. */
export let receivedBytes = 0;
/** A page in a frame has no login, because the site around it could disguise it and trick the user (clickjacking). */
export const isFramed = top !== self;
/** @type {?{user: string, token: string}} */
export let login = isFramed ? null : withStorage((storage) => JSON.parse(storage.getItem(STORAGE_KEY)));

/** A browser that blocks site data throws. The login then lasts until the page is reloaded. @param {(s: Storage) => any} use */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

/** @param {?{user: string, token: string}} value */
export function setLogin(value) {
  login = value;
  forgetDenials();
  withStorage((storage) => (value ? storage.setItem(STORAGE_KEY, JSON.stringify(value)) : storage.removeItem(STORAGE_KEY)));
}

/** A denied command is not sent again until this call, so that refreshing does not flood the audit log. */
export const forgetDenials = () => denied.clear();

/** @param {string} path @param {string} body @param {string} [token] @returns {Promise<Reply[]>} Rejects with a ReplyError if the node does. */
export async function post(path, body = "", token = undefined) {
  const headers = { "Content-Type": "application/x-resp", ...(token && { "X-Holdfast-Token": token }) };
  for (let attempt = 0; ; attempt++) {
    const response = await fetch(`page/api/${path}`,
      { method: "POST", headers, body: toArray(body), redirect: "error", signal: AbortSignal.timeout(TIMEOUT_MS) });
    const bytes = fromArray(new Uint8Array(await response.arrayBuffer()));
    if (response.headers.get("Content-Type") !== headers["Content-Type"]) throw new Error(`HTTP status ${response.status}`);
    receivedBytes += bytes.length;
    if (response.ok) return decode(bytes);
    if (response.status !== 429 || attempt === RETRIES_MS.length) throw decode(bytes)[0];
    await new Promise((resolve) => setTimeout(resolve, RETRIES_MS[attempt]));
  }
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
/** @param {any} value @returns {boolean} True for a failure that a retry may overcome, such as a missing leader. */
export const isTemporary = (value) => value instanceof Error && !PERMANENT_ERRORS.includes(value.code);

/** @param {number} db @param {Command[]} commands @returns {Promise<Reply[]>} Rejects only with a temporary error. */
export async function readAll(db, commands) {
  const requests = commands.map(encode), replies = new Map(), token = login?.token;
  for (const batch of batches(requests.filter((request) => !denied.has(db + request)))) {
    const results = await post(`read/${db}`, batch.join(""), token).catch((error) => {
      if (isDenied(error)) return batch.map(() => error); // The user may not run SELECT.
      throw error;
    });
    if (results.some(isTemporary)) throw results.find(isTemporary);
    results.forEach((reply, i) => (isDenied(reply) ? denied.set(db + batch[i], reply) : replies.set(batch[i], reply)));
  }
  return requests.map((request) => (replies.has(request) ? replies.get(request) : denied.get(db + request)));
}

/** @param {number} db @param {Command} command @returns {Promise<any>} Rejects with the command's error. */
export async function read(db, ...command) {
  const [reply] = await readAll(db, [command]);
  if (reply instanceof ReplyError) throw reply;
  return reply;
}
