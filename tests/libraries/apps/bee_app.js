// The producer and the worker for Bee-Queue.
const queue = require("./bee.js");
const { logError, perform, produce } = require("./jobs.js");

queue.on("error", logError);
if (process.argv[2] === "produce") {
  produce((data) => {
    const job = queue.createJob(data).retries(5).backoff("fixed", 500);
    return (data.kind === "delayed" ? job.delayUntil(Date.now() + 1000) : job).save();
  });
} else {
  queue.process(4, (job) => perform(job.data));
}
