"""TLS between a node and its clients, and the certificates for it."""
import contextlib
import os
import resource
import shutil
import signal
import socket
import ssl
import subprocess
import urllib.request

import redis

from certs import WAIT_S, Authority, TlsCluster, TlsWire, is_served, run
from cluster import BUILD, CLIENTS, HOLDFAST, TOP, Cluster, Unavailable, die_with_parent, expect, free_ports, wait_for
from npm_packages import NODE_MODULES, need_npm_package
from wire import Wire, encode

LOCKED = dict(tls_only="yes", tls_client_certs="yes")
HANDSHAKES_MAX = 1024


@contextlib.contextmanager
def with_a_user():
    """A node that wants a certificate, and the user app with the password hush."""
    with TlsCluster(1, **LOCKED) as c, c.nodes[0].wire() as w:
        w.call("ACL", "SETUSER", "app", "on", ">hush", "~?", "+@all", "-@dangerous", "+info")
        w.call("ACL", "SETUSER", "default", "off")
        yield c


def test_redis_cli_and_redis_py():
    with with_a_user() as c:
        port, cert, key = c.nodes[0].port, c.user + ".crt", c.user + ".key"
        run("redis-cli", "-p", port, "--tls", "--cacert", c.authority.ca, "--cert", cert, "--key", key, "--user", "app", "-3", "SET", "k", "v",
            says="OK", REDISCLI_AUTH="hush")
        with redis.Redis("127.0.0.1", port, ssl=True, ssl_ca_certs=c.authority.ca, ssl_certfile=cert, ssl_keyfile=key, ssl_check_hostname=True,
                         username="app", password="hush") as r:
            expect(r.pipeline().get("k").incr("n").execute() == [b"v", 1], "redis-py")


def with_node_js(library):
    need_npm_package(library)
    with with_a_user() as c:
        run("node", CLIENTS + "/client_tls.js", library, c.nodes[0].port, c.authority.ca, c.user, says="by " + library, NODE_PATH=NODE_MODULES)


def test_node_redis():
    with_node_js("redis")


def test_ioredis():
    with_node_js("ioredis")


def test_hiredis():
    if run("cc", "-fsyntax-only", "-include", "hiredis/hiredis.h", "-include", "hiredis/hiredis_ssl.h", "-xc", "-", status=None):
        raise Unavailable("this hiredis has no TLS")
    with with_a_user() as c:
        run("cc", "-o", c.dir + "/client", CLIENTS + "/client_hiredis_tls.c", "-lhiredis_ssl", "-lhiredis", "-lssl", "-lcrypto")
        run(c.dir + "/client", c.nodes[0].port, c.authority.ca, c.user + ".crt", c.user + ".key", says="by hiredis")


def test_a_node_refuses_clients():
    port, = free_ports(1)
    with TlsCluster(1, tls_listen="127.0.0.1:%d" % port, tls_client_certs="yes") as c:
        for stem in [None, c.authority.expired(c.user), Authority(c.dir + "/foreign").user("app")]:
            expect(not is_served(port, c.authority.context(stem)), "%s was served", stem)
        run(HOLDFAST, "-n", "127.0.0.1:%d" % port, "-t", 30, "set", "k", "v", status=5, says="accepts TLS only")
        run("openssl", "s_client", "-connect", "127.0.0.1:%d" % port, "-tls1_1", "-cipher", "ALL:@SECLEVEL=0", status=1, says="alert protocol version")
        expect(c.nodes[0].info()["tls_failures"] == "5", "each is counted")
        c.context.maximum_version = ssl.TLSVersion.TLSv1_2
        expect(is_served(port, c.context), "TLS 1.2")
        with Wire(c.nodes[0].port) as plain:
            expect(plain.call("GET", "k") is None, "the other port")


def test_a_client_refuses_nodes():
    with TlsCluster(1) as c, socket.create_server(("127.0.0.1", 0)) as other:
        c.holdfast("ping", status=3, says="unable to get local issuer", HOLDFAST_CA=Authority(c.dir + "/foreign").ca)
        c.holdfast("ping", "-n", "localhost:%d" % c.nodes[0].port, status=3, says="hostname mismatch")
        c.holdfast("ping", status=2, says="HOLDFAST_CA: cannot read", HOLDFAST_CA="")
        run(HOLDFAST, "cert", "node", c.authority.dir, 2, "127.0.0.2")
        other.settimeout(WAIT_S)
        for stem, says in [(c.authority.expired(c.nodes[0].stem), "expired"), (c.authority.dir + "/node-2", "address mismatch"), (None, "TLS")]:
            with subprocess.Popen([HOLDFAST, "-t", "60", "-n", "127.0.0.1:%d" % other.getsockname()[1], "ping"], text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=dict(os.environ, **c.client_environment())) as client:
                with other.accept()[0] as s, contextlib.suppress(OSError):
                    if stem:
                        c.authority.context(stem, ssl.PROTOCOL_TLS_SERVER).wrap_socket(s, server_side=True)
                    s.sendall(b"+PONG\r\n")
                said = client.communicate()[0]
            expect(client.returncode == 3 and says in said, "%s: %s", stem, said)


def test_status_takes_no_mistake_about_tls_for_a_lost_cluster():
    with TlsCluster(1) as secure, Cluster(1) as plain:
        foreign = dict(os.environ, HOLDFAST_CA=Authority(secure.dir + "/foreign").ca)
        for c in secure, plain:
            done = subprocess.run([HOLDFAST, "-t", "5", "-n", c.addresses(), "status"], env=foreign, capture_output=True, text=True)
            expect(done.returncode == 3 and "HOLDFAST_CA" in done.stdout and "recover" not in done.stdout, "%s", done.stdout)


def test_long_pipelines_and_slow_readers():
    with TlsCluster(1) as c, c.nodes[0].wire() as w:
        value = os.urandom(4 << 20)
        w.call("SET", "k", value)
        w.send_raw(encode(["GET", "k"]) * 4 + encode(["INCR", "n"]) * 2000 + encode(["QUIT"]))
        wait_for(lambda: int(c.nodes[0].info("stats")["total_net_output_bytes"]) > len(value), 20, "replies that wait")
        expect([w.reply() for _ in range(2005)] == [value] * 4 + list(range(1, 2001)) + ["OK"], "the replies")
        expect(w.file.read(1) == b"", "an orderly end")


def test_half_handshakes_are_bounded_in_number_and_time():
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2 * HANDSHAKES_MAX), hard))
    with TlsCluster(1, tls_only="yes", tcp_backlog=2 * HANDSHAKES_MAX) as c, c.nodes[0].wire() as w, contextlib.ExitStack() as stack:
        node = c.nodes[0]
        w.call("PING")
        node.pause()  # So all are there at once, however slow this is.
        halves = [stack.enter_context(socket.create_connection((node.host, node.port), WAIT_S)) for _ in range(HANDSHAKES_MAX + 1)]
        for s in halves[:100]:
            s.sendall(b"\x16\x03\x01\x02\x00\x01")
        node.resume()
        wait_for(lambda: "too many TLS handshakes" in node.log_text(), 20, "one too many")
        expect(w.call("INCR", "n") == 1, "who is there is served")
        expect(all(s.recv(1) == b"" for s in halves), "all are closed")
        expect(w.call("INCR", "n") == 2 and is_served(node.port, c.context), "afterwards")


def test_certificates_are_read_again():
    port, = free_ports(1)
    with TlsCluster(1, peer_tls="require", metrics_tls="yes", metrics_listen="127.0.0.1:%d" % port) as c, c.nodes[0].wire() as before:
        node = c.nodes[0]

        def end():
            told = int(node.info()["tls_expires"])
            for p in node.port, port:
                with TlsWire(p, c.context) as w:
                    expect(ssl.cert_time_to_seconds(w.sock.getpeercert()["notAfter"]) == told, "port %d shows another certificate", p)
            return told

        first = end()
        expect("certificate" not in c.holdfast("status", status=None), "a warning 100 days ahead")
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "reloaded certificates" in node.log_text(), 20, "SIGHUP")
        bad = {"has expired": c.authority.expired(node.stem), "was issued for node 2": c.authority.node(2), "does not identify a node": c.user,
               "rejected by peers": Authority(c.dir + "/foreign").node(1)}
        for why, stem in bad.items():
            for ending in ".crt", ".key":
                os.rename(shutil.copy(stem + ending, c.dir + "/next"), node.stem + ending)
            wait_for(lambda: why in node.log_text(), 20, why)
            expect(end() == first, "it was taken, though it %s", why)
        c.authority.node(1, days=3)
        wait_for(lambda: int(node.info()["tls_expires"]) < first, 20, "the new certificate")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=c.context))
        with opener.open("https://127.0.0.1:%d/metrics" % port) as page:
            expect(b"holdfast_tls_expires_timestamp_seconds %d\n" % end() in page.read(), "the metric")
        c.holdfast("status", status=1, says="the certificate of node 1 (%s) expires on" % c.nodes[0].address())
        expect(before.call("PING") == "PONG", "a connection from before")


def test_mistakes_are_named():
    with contextlib.closing(TlsCluster(1)) as c:
        node, folder = c.nodes[0], c.authority.dir
        expect(os.stat(node.stem + ".key").st_mode & 0o77 == 0, "others may read the key")
        run(HOLDFAST, "cert", "authority", folder, status=8, says="already contains a CA")
        run(HOLDFAST, "cert", "user", c.dir, "app", status=8, says="ca.crt: No such file")
        for words in [("node", folder, 0, "a"), ("node", folder, 2, "a,URI:urn:holdfast:node:3"), ("user", folder, "../ca")]:
            run(HOLDFAST, "cert", *words, status=2, says="invalid ")
        for says, settings in {"is not the certificate's private key": dict(tls_key_file=c.user + ".key"), "No such file": dict(tls_cert_file=folder + "/no"),
                               "expected no, accept": dict(peer_tls="yes"), "needs tls_ca_file": dict(peer_tls="send", tls_ca_file=None),
                               "needs tls_only": dict(tls_client_certs="yes"), "requires a secret: set peer_secret_file": dict(peer_secret_use="require"),
                               "was issued for node 2": dict(c.authority.settings(c.authority.node(2)), peer_tls="require")}.items():
            run(*node.arguments(**settings), status=1, says=says)
            run(*node.arguments(**settings), "--check", status=1, says=says)
        run(*node.arguments(tls_key_file=None), status=1, says="no key file is set")


LUA = """
local state, fork = require "state", require "fork"
local s = state.connect { timeout = 60, session_ttl = 30 }
assert(s.set("large", ("x"):rep(3 << 20)) and #s.get("large") == 3 << 20)
assert(s.lock("l", 60))
for _ = 1, 5 do
  local pid = fork.fork()
  assert(s.increment("n"))
  if pid == 0 then
    s.close()
    fork.leave(0)
  end
  assert(fork.wait(pid) == 0)
end
assert(not pcall(state.connect { ca = os.getenv("FOREIGN"), timeout = 0.2 }.increment, "n"))
print(s.get("n"))
io.flush()
io.read()
assert(s.set("large", ("y"):rep(3 << 20)))
print(s.increment("n"))
"""


def test_lua_renews_its_session_forks_and_outlives_a_node():
    with TlsCluster(1, **LOCKED) as c:
        node = c.nodes[0]
        run("cc", "-shared", "-fPIC", "-I/usr/include/lua5.4", "-o", c.dir + "/fork.so", TOP + "/tests/lua/fork.c")
        environment = dict(os.environ, **c.client_environment(), FOREIGN=Authority(c.dir + "/foreign").ca, LUA_PATH=BUILD + "/lua/?.lua",
                           LUA_CPATH="%s/lua/?.so;%s/?.so" % (BUILD, c.dir))
        with subprocess.Popen(["lua5.4", "-e", LUA], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as lua:
            expect(lua.stdout.readline() == "10\n", "parent and children count together")
            node.kill()
            node.start()
            with wait_for(node.wire, 20, "the node") as w:
                wait_for(lambda: b"cmd=session" in w.call("CLIENT", "LIST"), 30, "a renewal")
            expect(lua.communicate("\n", WAIT_S)[0] == "11\n" and lua.returncode == 0, "after the node's death")


def test_import_from_a_redis_with_tls():
    port, = free_ports(1)
    with TlsCluster(1, **LOCKED) as c:
        theirs = Authority(c.dir + "/redis")
        stem, url = theirs.node(1), "rediss://127.0.0.1:%d" % port
        with subprocess.Popen(["redis-server", "--bind", "127.0.0.1", "--port", "0", "--tls-port", str(port), "--tls-auth-clients", "no",
                               "--tls-cert-file", stem + ".crt", "--tls-key-file", stem + ".key"], cwd=c.dir, stdout=subprocess.DEVNULL,
                              preexec_fn=die_with_parent) as server, contextlib.ExitStack() as stack:
            stack.callback(server.kill)
            with wait_for(lambda: TlsWire(port, theirs.context()), 20, "Redis") as w:
                w.call("SET", "k", "v")
            c.holdfast("import", url, status=8, says="the remote certificate was rejected")
            c.holdfast("import", url, REDIS_CA=theirs.ca)
        expect(c.nodes[0].call("GET", "k") == b"v", "the key")
