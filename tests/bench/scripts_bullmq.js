// The BullMQ side of scripts.py. Usage: node scripts_bullmq.js PORT process|fill|drain|obliterate JOBS
const assert = require('assert');
const { Queue, Worker } = require('bullmq');

const PRODUCERS = 16;
const CONCURRENCY = 16;
const BULK = 1000;

const [port, action, count] = process.argv.slice(2);
const jobs = Number(count);
const connection = { host: '127.0.0.1', port: Number(port) };
const queue = new Queue('bench', { connection });
const data = { to: 'someone@example.com', text: 'x'.repeat(64) };

async function produce(n) {
  for (let i = 0; i < n; i++) await queue.add('mail', data, { removeOnComplete: true });
}

const actions = {
  async process() {
    const worker = new Worker('bench', async () => 'sent', { connection, concurrency: CONCURRENCY });
    let left = jobs;
    const finished = new Promise((resolve, reject) => {
      worker.on('completed', () => --left === 0 && resolve());
      worker.on('error', reject);
    });
    await Promise.all([finished, ...Array.from({ length: PRODUCERS }, () => produce(jobs / PRODUCERS))]);
    await worker.close();
  },
  async fill() {
    for (let i = 0; i < jobs; i += BULK) await queue.addBulk(Array(BULK).fill({ name: 'mail', data }));
    assert.equal(await queue.getWaitingCount(), jobs);
  },
  async drain() {
    await queue.drain();
    assert.equal(await queue.getWaitingCount(), 0);
  },
  async obliterate() {
    await queue.obliterate();
    assert.equal(await queue.getWaitingCount(), 0);
  },
};

actions[action]().then(() => queue.close());
