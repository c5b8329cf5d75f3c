"""browser.crt of `holdfast setup`: Chromium, OpenSSL and GnuTLS accept the cluster with it, and no other site."""
import contextlib
import http.server
import os
import shutil
import ssl
import tempfile
import threading

from browser import Browser
from certs import Ca, run
from cluster import HOLDFAST, Unavailable, expect, wait_for
from faults.network import own_network

# Every name leads to this machine, in a network of the test's own.
RESOLVER = "--host-resolver-rules=MAP * 127.0.0.1"
WEB_PORT = 7601


@contextlib.contextmanager
def node(top, host, *options):
    """Yields the cluster's directory."""
    for program in ("certutil", "gnutls-cli", "curl"):
        if shutil.which(program) is None:
            raise Unavailable("there is no " + program)
    cluster, into = top + "/cluster", ("--into", top + "/node")
    os.mkdir(top + "/node", 0o700)
    with open(top + "/node/holdfast.env", "w", encoding="utf-8") as f:
        f.write("HOLDFAST_SEGMENT_BYTES=1m\n")
    run(HOLDFAST, "setup", "create", cluster, host, *options)
    try:
        run(HOLDFAST, "setup", "install", "%s/%s.bundle" % (cluster, host), *into)
        yield cluster
    finally:
        run(HOLDFAST, "setup", "stop", *into, status=None)


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<p>another site")
        self.wfile.flush()

    def log_message(self, *unused):
        pass


@contextlib.contextmanager
def other_site(cluster, host):
    """Yields the port of a server whose certificate for `host` comes from the cluster's CA."""
    run(HOLDFAST, "cert", "node", cluster, 99, host)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cluster + "/node-99.crt", cluster + "/node-99.key")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage) as server:
        server.handle_error = lambda *unused: None
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def chromium_with(anchor):
    """Imports the file with the command of the manual."""
    home = tempfile.mkdtemp(prefix="holdfast-browser-")
    os.makedirs(home + "/.pki/nssdb")
    run("certutil", "-d", "sql:%s/.pki/nssdb" % home, "-A", "-t", "C,,", "-n", "holdfast", "-i", anchor)
    return Browser(RESOLVER, home=home)


def expect_verdicts(browser, anchor, host, port, is_accepted):
    url = "https://%s:%d/" % ("[%s]" % host if ":" in host else host, port)
    error = browser.load_error(url + "readyz")
    expect(error == "" if is_accepted else "ERR_CERT" in error, "Chromium reports %r for %s", error, url)
    said = run("curl", "-sS", "--noproxy", "*", "--cacert", anchor, "--connect-to", "::127.0.0.1:", "-o", os.devnull,
               "-w", "status %{http_code}", url + "readyz", status=None)
    expect("status 200" in said if is_accepted else "subtree violation" in said, "curl reports %s for %s", said, url)
    if is_accepted and host == "127.0.0.1":
        return  # Without a host name in the certificate, GnuTLS applies the constraints to its common name.
    said = run("gnutls-cli", "--x509cafile", anchor, "--verify-hostname", host, "-p", port, "127.0.0.1", status=None)
    expect(("is trusted" if is_accepted else "constraints") in said, "GnuTLS reports %s for %s", said, url)


def check(cluster, own_names, other_names):
    anchor = cluster + "/browser.crt"
    with chromium_with(anchor) as browser:
        browser.open("https://%s:%d/" % (own_names[0], WEB_PORT))
        wait_for(lambda: "leader" in browser.value("document.body?.innerText || ''"), 30, "the web UI")
        for host in own_names:
            expect_verdicts(browser, anchor, host, WEB_PORT, True)
        for host in other_names:
            with other_site(cluster, host) as port:
                expect_verdicts(browser, anchor, host, port, False)
        with other_site(cluster, own_names[0]) as port:  # The name alone made the others fail.
            expect_verdicts(browser, anchor, own_names[0], port, True)


def test_the_browser_trusts_only_the_cluster():
    with own_network(), tempfile.TemporaryDirectory() as top:
        with node(top, "localhost", "--names", "n1,lb.example.test") as cluster:
            check(cluster, ["n1", "lb.example.test"], ["bank.test", "www.lb.example.test", "192.0.2.1", "fd00::1"])


def test_addresses_and_an_intermediate_ca_slow():
    with own_network(), tempfile.TemporaryDirectory() as top:
        Ca(top + "/cluster", Ca(top + "/root"), key=("rsa:2048",))
        with node(top, "127.0.0.1") as cluster:
            check(cluster, ["127.0.0.1"], ["bank.test", "127.0.0.2", "fd00::1"])
