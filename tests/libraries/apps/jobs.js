// The parts that the Node.js applications share. See ../application.py for the protocol.
const fs = require("node:fs");
const readline = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const record = (event, id) => fs.appendFileSync("events", `${event} ${id}\n`);
const logError = (error) => console.error(error.message);

async function perform({ id, kind }) {
  if (kind === "retried" && !fs.existsSync(`failed-${id}`)) {
    fs.writeFileSync(`failed-${id}`, "");
    throw new Error("the first attempt fails");
  }
  record("ran", id);
}

async function produce(enqueue) {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [id, kind] = line.split(" ");
    for (;;) {
      try {
        await enqueue({ id, kind });
        break;
      } catch (error) {
        logError(error);
        await sleep(100);
      }
    }
    record("queued", id);
  }
}

module.exports = { logError, perform, produce, record };
