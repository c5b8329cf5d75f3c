// The producer and the worker for Bull.
const Queue = require("bull");
const connection = require("./connection.js");
const { logError, perform, produce } = require("./jobs.js");

const settings = { lockDuration: 10000, stalledInterval: 5000 };
const queue = new Queue("jobs", { redis: connection, settings }).on("error", logError);
if (process.argv[2] === "produce") {
  produce((job) => queue.add(job, { attempts: 5, backoff: 500, delay: job.kind === "delayed" ? 1000 : 0 }));
} else {
  queue.process(4, (job) => perform(job.data));
}
