#!/usr/bin/python3
"""nginx_rate_limit.py [--rounds N] [--seconds N] - requests per second of a rate-limited location in nginx.

One location calls state.rate_limit. The other sends the same LIMIT command to the leader of three nodes with
lua-resty-redis, so its writes have no session and are not retried. Both locations take turns under wrk, in one worker.
A rate is the median of the rounds, and a ratio is the median of the ratios within each round. HOLDFAST_BUILD names
another build. `deploy/install bench` installs wrk."""
import argparse
import re
import statistics
import subprocess

import sides  # noqa: F401  (puts the harness on the path)
import nginx
from cluster import Cluster, expect

CONNECTIONS = (1, 4, 16, 64, 256)
LOCATIONS = ("holdfast", "redis")
SERVER = """
location /holdfast {
  access_by_lua_block {
    if not require("holdfast").rate_limit("ip:" .. ngx.var.remote_addr, 1000000, 1) then ngx.exit(429) end
  }
  content_by_lua_block { ngx.say("ok") }
}
location /redis {
  access_by_lua_block {
    local redis = require("nginx.redis"):new()
    assert(redis:connect("127.0.0.1", %d))
    local reply = assert(redis:limit("ip:" .. ngx.var.remote_addr, "ALGO", "window", "RATE", 1000000, "PER", 1000))
    redis:set_keepalive(60000, 512)
    if reply[1] ~= 1 then ngx.exit(429) end
  }
  content_by_lua_block { ngx.say("ok") }
}
"""


def rate(port: int, location: str, connections: int, seconds: int) -> float:
    url = f"http://127.0.0.1:{port}/{location}"
    output = subprocess.check_output(["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", url], text=True)
    found = re.search(r"Requests/sec:\s*([\d.]+)", output)
    expect(found and "Non-2xx" not in output and "Socket errors" not in output, "wrk: %s", output)
    assert found
    return float(found[1])


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    given = parser.parse_args()
    with Cluster(3) as c:
        http = 'init_by_lua_block { require("nginx.redis").add_commands("limit") }'
        with nginx.running(c.dir, c.addresses(), SERVER % c.wait_leader().port, http) as server:
            print("| Connections | Holdfast client | lua-resty-redis | Ratio |\n| --- | --- | --- | --- |")
            for connections in CONNECTIONS:
                rounds = [[rate(server.port, location, connections, given.seconds) for location in LOCATIONS]
                          for _ in range(given.rounds)]
                ours, theirs = (statistics.median(column) for column in zip(*rounds))
                ratio = statistics.median(a / b for a, b in rounds)
                print(f"| {connections} | {ours:,.0f} | {theirs:,.0f} | {ratio:.2f} |", flush=True)


if __name__ == "__main__":
    main()
