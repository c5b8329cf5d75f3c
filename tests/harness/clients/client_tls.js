// client_tls.js LIBRARY PORT CA STEM - redis or ioredis over TLS, as their manuals have it.
const fs = require("fs");
const [library, port, ca, stem] = process.argv.slice(2);
const tls = { ca: fs.readFileSync(ca), cert: fs.readFileSync(stem + ".crt"), key: fs.readFileSync(stem + ".key") };
const place = { host: "127.0.0.1", port: Number(port), connectTimeout: 60000 };
const login = { username: "app", password: "hush" };

async function main() {
  const Library = require(library);
  const client = library === "ioredis" ? new Library({ ...place, ...login, tls, lazyConnect: true })
    : Library.createClient({ ...login, socket: { ...place, ...tls, tls: true } });
  await client.connect();
  await client.set("k", "by " + library);
  console.log(await client.get("k"));
  await client.quit();
}
main();
