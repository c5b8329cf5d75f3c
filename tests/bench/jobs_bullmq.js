// The BullMQ side of jobs.py: prints how many empty jobs one worker process completes per second.
// Usage: node jobs_bullmq.js PORT CONCURRENCY JOBS
const { Queue, Worker } = require('bullmq');

const BULK = 1000;
const [port, concurrency, jobs] = process.argv.slice(2).map(Number);
const connection = { host: '127.0.0.1', port };

async function main() {
  const queue = new Queue('bench', { connection });
  for (let i = 0; i < jobs; i += BULK) await queue.addBulk(Array(BULK).fill({ name: 'empty', data: '' }));
  const began = performance.now();
  const worker = new Worker('bench', async () => {}, { connection, concurrency });
  let left = jobs;
  await new Promise((resolve, reject) => {
    worker.on('completed', () => --left === 0 && resolve());
    worker.on('error', reject);
  });
  console.log((1000 * jobs) / (performance.now() - began));
  await worker.close();
  await queue.obliterate();
  await queue.close();
}

main();
