// The workflows of workflows_temporal.js. Temporal bundles this file and runs it in a sandbox.
const { condition, defineSignal, proxyActivities, proxyLocalActivities, setHandler } = require('@temporalio/workflow');

const normal = proxyActivities({ startToCloseTimeout: '1 minute' });
const local = proxyLocalActivities({ startToCloseTimeout: '1 minute' });

async function steps(n) {
  for (let i = 0; i < n; i++) await normal.empty();
}

async function localSteps(n) {
  for (let i = 0; i < n; i++) await local.empty();
}

// Local activities leave the shortest history, and begin soonest after a signal.
async function resume(n, heartbeatSeconds) {
  const watched = proxyActivities({
    startToCloseTimeout: '10 minutes',
    heartbeatTimeout: 1000 * heartbeatSeconds,
    retry: { initialInterval: 1 },
  });
  const signals = [];
  setHandler(defineSignal('go'), (payload) => void signals.push(payload));
  await localSteps(n);
  for (;;) {
    await local.report();
    await condition(() => signals.length > 0);
    if (signals.shift() === 'hang') await watched.hang();
  }
}

module.exports = { steps, localSteps, resume };
