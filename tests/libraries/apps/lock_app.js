// A contender that runs an example of the guide on lock libraries. See ../locks.py for the protocol.
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { logError, record } = require("./jobs.js");
const redis = require("./client.js");

const [file, id] = process.argv.slice(2);
const AsyncFunction = (async () => {}).constructor;
const example = new AsyncFunction("require", "redis", "work", fs.readFileSync(file, "utf8"));

async function work() {
  record("enter", id);
  await sleep(10);
  if (fs.existsSync("hold")) {
    record("hold", id);
    while (fs.existsSync("hold")) await sleep(10);
  }
  record("leave", id);
}

async function contend() {
  for (;;) {
    await example(require, redis, work).catch(logError);
    await sleep(30);
  }
}

redis.on("error", logError);
contend();
