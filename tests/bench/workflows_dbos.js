// The DBOS side of workflows.py. Both roles print "ready", and then serve requests from stdin.
// Usage: node workflows_dbos.js client URL
//        node workflows_dbos.js worker URL EXECUTOR [QUEUE]    recovers the runs of an earlier EXECUTOR, and polls QUEUE
const assert = require('node:assert/strict');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { DBOS, DBOSClient } = require('@dbos-inc/dbos-sdk');

const APPLICATION = 'bench';
const POOL_SIZE = 32; // A connection for each of a worker's runs. The default is 10.
const POLL_MS = 20; // A queue's default is 1 s, which would be most of the time of a recovery.
const WAIT_S = 600;
const [role, systemDatabaseUrl, executorID, queue] = process.argv.slice(2);
process.noDeprecation = true; // The package pg warns about how DBOS prepares a connection.

// Returns the number of steps that were executed, and not replayed.
async function steps(n) {
  let executed = 0;
  for (let i = 0; i < n; i++) await DBOS.runStep(async () => void executed++, { name: 'empty' });
  return executed;
}

async function resume(n) {
  await steps(n);
  for (;;) {
    await DBOS.runStep(async () => console.log('resumed'), { name: 'report' });
    assert.ok(await DBOS.recv('go', WAIT_S), `no signal arrived within ${WAIT_S} s`);
  }
}

async function worker() {
  const workflows = { steps: DBOS.registerWorkflow(steps), resume: DBOS.registerWorkflow(resume) };
  // This version has no admin server and no update check. It connects to DBOS's cloud only if it is given a key.
  DBOS.setConfig({
    name: APPLICATION,
    systemDatabaseUrl,
    systemDatabasePoolSize: POOL_SIZE,
    executorID,
    listenQueues: queue ? [queue] : [],
    enableOTLP: false,
    tracingEnabled: false,
    logLevel: 'error',
  });
  await DBOS.launch();
  if (queue) await DBOS.registerQueue(queue, { minPollingIntervalMs: POLL_MS });
  return {
    // DBOS is a library, so the fastest way to execute a workflow is in the same process, without a queue.
    async execute(name, size, ...ids) {
      const run = async (workflowID) => (await DBOS.startWorkflow(workflows[name], { workflowID })(+size)).getResult();
      for (const executed of await Promise.all(ids.map(run))) assert.equal(executed, +size);
    },
  };
}

async function client() {
  const dbos = await DBOSClient.create({ systemDatabaseUrl, applicationName: APPLICATION });
  return {
    start: (workflowName, queueName, size, ...ids) =>
      Promise.all(ids.map((workflowID) => dbos.enqueue({ workflowName, queueName, workflowID }, +size))),
    signal: (id, payload) => dbos.send(id, payload, 'go'),
    // The last thing that recv() records before it waits is its timeout, as a sleep.
    async idle(id) {
      for (;;) {
        const names = (await dbos.listWorkflowSteps(id)).map((step) => step.name);
        if (names.slice(-2).join() === 'report,DBOS.sleep') return;
        await sleep(POLL_MS);
      }
    },
    async verify(size, ...ids) {
      for (const id of ids) {
        const recorded = (await dbos.listWorkflowSteps(id)).filter((step) => step.name === 'empty' && !step.error);
        assert.equal(recorded.length, +size, `run ${id} has ${recorded.length} recorded steps, not ${size}`);
      }
    },
  };
}

async function main() {
  const requests = await { worker, client }[role]();
  console.log('ready');
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [verb, ...words] = line.split(' ');
    await requests[verb](...words);
    if (verb !== 'signal') console.log('ok');
  }
  process.exit(0);
}

main();
