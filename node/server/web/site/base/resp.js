// resp.js - RESP3, the format of the logged-in views' requests and responses. Keys and values are byte strings: each
// character stands for one byte. Integers are BigInts and scores stay text, so no number is rounded.

/** @typedef {string | bigint | boolean | null | ReplyError | Array<any> | Object<string, any>} Reply */

export class ReplyError extends Error {
  /** @param {string} line The code and the message, as a byte string. */
  constructor(line) {
    super(line);
    this.code = line.split(" ", 1)[0];
  }
}

/** @param {string} bytes @returns {Uint8Array} */
export const toArray = (bytes) => Uint8Array.from(bytes, (c) => c.charCodeAt(0));

/** @param {Uint8Array} array @returns {string} A byte string. */
export function fromArray(array) {
  const chunks = [];
  for (let at = 0; at < array.length; at += 8192) chunks.push(String.fromCharCode.apply(null, array.subarray(at, at + 8192)));
  return chunks.join("");
}

/** @param {Array<string | number | bigint>} command @returns {string} */
export const encode = (command) => `*${command.length}\r\n${command.map((arg) => `$${String(arg).length}\r\n${arg}\r\n`).join("")}`;

/** @template T @param {T[]} flat @returns {T[][]} */
export const pairs = (flat) => Array.from({ length: flat.length / 2 }, (_, i) => flat.slice(2 * i, 2 * i + 2));

/** @param {string} bytes @returns {Reply[]} All replies. Throws if the bytes are not RESP. */
export function decode(bytes) {
  let at = 0;
  const many = (n) => Array.from({ length: n }, one);
  function one() {
    const end = bytes.indexOf("\r\n", at), type = bytes[at], line = bytes.slice(at + 1, end);
    if (end < 0) throw new Error("the response is incomplete");
    at = end + 2;
    switch (type) {
      case "+": case ",": return line;
      case "-": return new ReplyError(line);
      case ":": return BigInt(line);
      case "#": return line === "t";
      case "_": return null;
      case "*": case "~": return many(Number(line));
      case "%": return Object.fromEntries(pairs(many(2 * Number(line))));
      case "$": at += Number(line) + 2; return bytes.slice(end + 2, at - 2);
      case "=": at += Number(line) + 2; return bytes.slice(end + 2 + "txt:".length, at - 2);
      default: throw new Error("the response is not RESP");
    }
  }
  const replies = [];
  while (at < bytes.length) replies.push(one());
  return replies;
}
