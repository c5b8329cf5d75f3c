// The Temporal side of workflows.py. Both roles print "ready" first.
// Usage: node workflows_temporal.js client PORT BUNDLE                        writes BUNDLE, then serves requests from stdin
//        node workflows_temporal.js worker PORT BUNDLE QUEUE cached|uncached
const fs = require('node:fs');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { Context } = require('@temporalio/activity');
const { Client, Connection } = require('@temporalio/client');
const { DefaultLogger, NativeConnection, Runtime, Worker, bundleWorkflowCode } = require('@temporalio/worker');

const SLOTS = 128;
const POLLERS = 8;
const POLL_MS = 20;
const STARTUP_MS = 120000;
const [role, port, bundle, taskQueue, cache] = process.argv.slice(2);
const address = `127.0.0.1:${port}`;
const logger = new DefaultLogger('ERROR');

const activities = {
  async empty() {},
  async report() {
    console.log('resumed');
  },
  async hang() {
    if (Context.current().info.attempt > 1) return;
    console.log('hanging');
    for (;;) {
      Context.current().heartbeat();
      await sleep(POLL_MS);
    }
  },
};

async function runWorker() {
  Runtime.install({ logger, telemetryOptions: { logging: { filter: { core: 'ERROR', other: 'ERROR' } } } });
  const worker = await Worker.create({
    connection: await NativeConnection.connect({ address }),
    taskQueue,
    workflowBundle: { codePath: bundle },
    activities,
    maxCachedWorkflows: cache === 'cached' ? 2 * SLOTS : 0,
    maxConcurrentWorkflowTaskExecutions: SLOTS,
    maxConcurrentActivityTaskExecutions: SLOTS,
    maxConcurrentLocalActivityExecutions: SLOTS,
    maxConcurrentWorkflowTaskPolls: POLLERS,
    maxConcurrentActivityTaskPolls: POLLERS,
  });
  const running = worker.run();
  const connection = await connect();
  const polled = { namespace: 'default', taskQueue: { name: taskQueue } };
  const isOurs = (poller) => poller.identity === worker.options.identity;
  while (!(await connection.workflowService.describeTaskQueue(polled)).pollers.some(isOurs)) await sleep(POLL_MS);
  console.log('ready');
  await running;
}

async function connect() {
  for (const deadline = Date.now() + STARTUP_MS; ; await sleep(10 * POLL_MS)) {
    try {
      const connection = await Connection.connect({ address });
      await connection.workflowService.describeNamespace({ namespace: 'default' });
      return connection;
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

async function writeBundle() {
  const { code } = await bundleWorkflowCode({
    workflowsPath: require.resolve('./workflows_temporal_definitions.js'),
    logger,
    webpackConfigHook: (config) => ({ ...config, resolve: { ...config.resolve, modules: ['node_modules', process.env.NODE_PATH] } }),
  });
  fs.writeFileSync(bundle, code);
}

async function runClient() {
  await writeBundle();
  const { workflow } = new Client({ connection: await connect() });
  const requests = {
    start: (type, queue, size, heartbeatSeconds, ...ids) =>
      Promise.all(ids.map((workflowId) => workflow.start(type, { workflowId, taskQueue: queue, args: [+size, +heartbeatSeconds] }))),
    execute: (type, queue, size, ...ids) =>
      Promise.all(ids.map((workflowId) => workflow.execute(type, { workflowId, taskQueue: queue, args: [+size] }))),
    signal: (id, payload) => workflow.getHandle(id).signal('go', payload),
    async idle(id) {
      while ((await workflow.getHandle(id).describe()).raw.pendingWorkflowTask) await sleep(POLL_MS);
    },
  };
  console.log('ready');
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [verb, ...words] = line.split(' ');
    await requests[verb](...words);
    if (verb !== 'signal') console.log('ok');
  }
  process.exit(0);
}

(role === 'worker' ? runWorker : runClient)();
