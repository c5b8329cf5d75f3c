// The producer and the worker for BullMQ.
const { Queue, Worker } = require("bullmq");
const connection = require("./connection.js");
const { logError, perform, produce } = require("./jobs.js");

if (process.argv[2] === "produce") {
  const queue = new Queue("jobs", { connection }).on("error", logError);
  produce((job) => queue.add("job", job, { attempts: 5, backoff: 500, delay: job.kind === "delayed" ? 1000 : 0 }));
} else {
  const options = { connection, concurrency: 4, lockDuration: 10000, stalledInterval: 5000 };
  new Worker("jobs", (job) => perform(job.data), options).on("error", logError);
}
