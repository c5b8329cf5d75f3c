// client_isolated.js MODE ADDRESS... - ioredis publishes to its own subscriber until it is killed.
// Each message is the value of the key "phase". It prints each new value that the subscriber receives.
const { setTimeout: sleep } = require("node:timers/promises");
const { Redis, Cluster } = require("ioredis");

const [mode, ...addresses] = process.argv.slice(2);
const nodes = addresses.map((a) => ({ host: a.split(":")[0], port: Number(a.split(":")[1]) }));

// The Sentinel settings are those of docs/guides/connecting.md.
function connect() {
  const client = mode === "cluster" ? new Cluster(nodes) : new Redis({
    sentinels: nodes,
    name: "mymaster",
    socketTimeout: 3000,
    commandTimeout: 3000,
    connectTimeout: 1000,
    sentinelCommandTimeout: 1000,
    autoResendUnfulfilledCommands: false,
  });
  return client.on("error", () => {});
}

async function main() {
  const client = connect(), subscriber = connect();
  let last = null;
  subscriber.on("message", (channel, phase) => {
    if (phase !== last) console.log(phase);
    last = phase;
  });
  await subscriber.subscribe(mode);
  if (mode === "sentinel") setInterval(() => subscriber.ping().catch(() => {}), 1000);
  for (;;) {
    await client.get("phase").then((phase) => client.publish(mode, phase)).catch(() => {});
    await sleep(50);
  }
}

main();
