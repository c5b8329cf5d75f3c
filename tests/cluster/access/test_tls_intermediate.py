"""An intermediate CA as the trust anchor: its certificates are accepted, and those of a sibling CA are rejected."""
import os
import shutil
import signal
import subprocess
import urllib.request

from certs import Ca, TlsCluster, TlsNode, is_served, run
from cluster import BUILD, TOP, expect, free_ports, wait_for


class IntermediateCluster(TlsCluster):
    def make_nodes(self, n):
        self.root = Ca(self.dir + "/root")
        self.authority = Ca(self.dir + "/ours", self.root)
        self.sibling = Ca(self.dir + "/sibling", self.root, key=("ed25519",))
        self.user = self.authority.user("app")
        self.context = self.authority.context(self.user)
        return [TlsNode(self, i + 1) for i in range(n)]


def lua_set(c, timeout_s, **environment):
    script = 'local client = require("state").connect{timeout = %d}; assert(client.set("k", "v"))' % timeout_s
    paths = dict(LUA_PATH="%s/lua/?.lua;;" % TOP, LUA_CPATH="%s/lua/?.so;;" % BUILD)
    return subprocess.run(["lua5.4", "-e", script], env={**os.environ, **paths, **c.client_environment(), **environment},
                          capture_output=True, text=True)


def test_clients():
    port, unused_port = free_ports(2)
    with IntermediateCluster(1, tls_only="yes", tls_client_certs="yes", metrics_tls="yes", metrics_listen="127.0.0.1:%d" % port) as c:
        node, outsider = c.nodes[0], c.sibling.user("app")
        expect(not is_served(node.port, c.root.context(outsider)), "a client of the sibling CA was served")
        expect(is_served(node.port, c.root.context(c.user)), "a client that trusts only the root was not served")
        c.holdfast("set", "k", "v")
        c.holdfast("ping", status=3, says="unable to get local issuer", HOLDFAST_CA=c.sibling.ca)
        done = lua_set(c, 30)
        expect(done.returncode == 0, "Lua: %s", done.stderr)
        # The address that refuses connections is tried last, and must not hide the certificate error.
        wrong_ca = dict(HOLDFAST_CA=c.sibling.ca, HOLDFAST_NODES="127.0.0.1:%d,127.0.0.1:%d" % (node.port, unused_port))
        done = lua_set(c, 2, **wrong_ca)
        expect("unable to get local issuer" in done.stderr, "Lua did not report the node's certificate: %s", done.stderr)
        c.holdfast("--timeout", "2s", "get", "k", status=3, says="unable to get local issuer", **wrong_ca)
        for context in c.context, c.root.context():
            expect(urllib.request.urlopen("https://127.0.0.1:%d/livez" % port, context=context).status == 200, "HTTPS")


def test_peers_check_and_reload():
    with IntermediateCluster(peer_tls="require") as c:
        first, third = c.nodes[0], c.nodes[2]
        outsider = c.sibling.node(3)
        run(*third.arguments(), "--check")
        files = dict(tls_cert_file=outsider + ".crt", tls_key_file=outsider + ".key")
        run(*third.arguments(**files), "--check", status=1, says="would be rejected by peers")

        third.kill()
        third.start(tls_ca_file=c.root.ca, **files)
        wait_for(lambda: "certificate was rejected" in first.log_text(), 20, "the peer of the sibling CA to be rejected")
        expect(first.peers_linked() == 1, "the peer of the sibling CA is linked")

        both = c.dir + "/both.crt"
        with open(both, "w") as out:
            for ca in c.authority, c.sibling:
                with open(ca.ca) as f:
                    shutil.copyfileobj(f, out)
        os.replace(both, c.authority.ca)
        first.process.send_signal(signal.SIGHUP)
        wait_for(lambda: first.peers_linked() == 2, 20, "the peer to be accepted once its CA is in the file")
