// client_cache.js READER_PORT WRITER_PORT - uses the client-side cache of node-redis, and writes through another node.
const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { BasicClientSideCache, createClient } = require("redis");

const [readerPort, writerPort] = process.argv.slice(2).map(Number);

function connect(port, options) {
  return createClient({ socket: { host: "127.0.0.1", port }, ...options }).on("error", () => {}).connect();
}

// The test's own timeout ends a wait in vain.
async function until(read, expected) {
  while (JSON.stringify(await read()) !== JSON.stringify(expected)) await sleep(1);
}

async function main() {
  const cache = new BasicClientSideCache();
  const reader = await connect(readerPort, { RESP: 3, clientSideCache: cache });
  const writer = await connect(writerPort);
  await writer.flushAll();
  await writer.set("flag", "0");
  await reader.ping();

  for (let i = 0; i < 100; i++) assert.strictEqual(await reader.get("flag"), "0");
  assert.ok(cache.stats().hitCount >= 98, `only ${cache.stats().hitCount} of 100 reads were cached`);

  for (let i = 1; i <= 20; i++) {
    await writer.set("flag", `other ${i}`);
    await until(() => reader.get("flag"), `other ${i}`);
    await reader.set("flag", `own ${i}`);
    assert.strictEqual(await reader.get("flag"), `own ${i}`);
    await writer.set("flag", `synced ${i}`);
    await reader.ping();
    assert.strictEqual(await reader.get("flag"), `synced ${i}`);
  }

  assert.deepStrictEqual(await reader.lRange("list", 0, -1), []);
  await writer.rPush("list", "a");
  await until(() => reader.lRange("list", 0, -1), ["a"]);
  await writer.pExpire("list", 100);
  await until(() => reader.lRange("list", 0, -1), []);
  await writer.flushAll();
  await until(() => reader.get("flag"), null);

  await writer.sendCommand(["CLIENT", "KILL", "ID", String(await reader.clientId())]);
  await writer.set("flag", "after reconnecting");
  await until(() => reader.get("flag").catch(() => null), "after reconnecting");
}

main().then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
