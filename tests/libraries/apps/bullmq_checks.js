// bullmq_checks.js workers|drain ADDRESS... - checks of BullMQ without a failover. Exits with an error if one fails.
const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, Worker } = require("bullmq");

const DRAIN_JOBS = 100000;
const BATCH = 1000;
const [check, ...addresses] = process.argv.slice(2);
const nodes = addresses.map((address) => address.split(":")).map(([host, port]) => ({ host, port: Number(port) }));

function fail(error) {
  console.error(error);
  process.exit(1);
}

// Starts a worker on each node. Every node must then list all of them.
async function workers() {
  const names = nodes.map((_, i) => `worker${i}`);
  const started = nodes.map((connection, i) => new Worker("jobs", async () => {}, { connection, name: names[i] }));
  await Promise.all(started.map((worker) => worker.on("error", fail).waitUntilReady()));
  for (const connection of nodes) {
    const queue = new Queue("jobs", { connection });
    for (;;) {
      const listed = (await queue.getWorkers()).map((worker) => worker.rawname.split(":").pop()).sort();
      if (listed.join() === names.join()) break;
      console.error(`port ${connection.port} lists [${listed}]`);
      await sleep(500);
    }
  }
}

// Adds all jobs before the worker starts, so that the scripts run on large lists, sorted sets and streams.
async function drain() {
  const [connection] = nodes;
  const queue = new Queue("jobs", { connection }).on("error", fail);
  for (let first = 0; first < DRAIN_JOBS; first += BATCH) {
    await queue.addBulk(Array.from({ length: BATCH }, (_, i) => ({ name: "job", data: first + i })));
  }
  assert.equal(await queue.getWaitingCount(), DRAIN_JOBS);
  const ran = new Set();
  new Worker("jobs", async (job) => void ran.add(job.data), { connection, concurrency: 100 }).on("error", fail);
  while ((await queue.getCompletedCount()) < DRAIN_JOBS) await sleep(500);
  assert.equal(ran.size, DRAIN_JOBS);
  assert.equal(await queue.getJobCountByTypes("waiting", "active", "failed"), 0);
}

({ workers, drain })[check]().then(() => process.exit(0), fail);
