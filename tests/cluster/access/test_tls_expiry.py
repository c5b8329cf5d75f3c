"""INFO and `holdfast status` name the first certificate to expire among those that connections depend on."""
import contextlib
import os
import pathlib
import time

from certs import Ca, TlsCluster, TlsWire, run
from cluster import HOLDFAST, expect, wait_for

DAY_S = 86400


def reissued(ca, signer, days):
    """The path of another certificate for the same CA and key."""
    path = "%s/%d-days.crt" % (ca.dir, days)
    signing = () if signer is ca else ("-CA", signer.ca, "-CAkey", signer.dir + "/ca.key")
    run("openssl", "req", "-x509", "-new", "-key", ca.dir + "/ca.key", "-subj", "/CN=" + os.path.basename(ca.dir),
        "-addext", "keyUsage=critical,keyCertSign", *signing, "-days", days, "-out", path)
    return path


def text_of(*paths):
    return "".join(pathlib.Path(path).read_text() for path in paths)


def expiry(node):
    info = node.info()
    return info["tls_expiring"], round((int(info["tls_expires"]) - time.time()) / DAY_S), info["tls_expiring_subject"]


def test_the_chain_and_the_ca_count_but_an_unrelated_ca_does_not():
    with contextlib.closing(TlsCluster(1)) as c:
        node, root, old = c.nodes[0], Ca(c.dir + "/root"), Ca(c.dir + "/old")
        c.authority = ours = Ca(c.dir + "/ours", root)
        node.stem, c.user, c.context = ours.node(1), ours.user("app"), ours.context()
        leaf = c.dir + "/leaf.crt"
        run("openssl", "x509", "-in", node.stem + ".crt", "-out", leaf)
        short_root, short_ours, short_old = reissued(root, root, 4), reissued(ours, root, 5), reissued(old, old, 1)
        for chain, cas, peer_tls, wanted, finding in [
            ([short_ours], [], "no", ("intermediate", 5, "/CN=ours"), "the intermediate CA certificate of node 1 ("),
            ([short_ours], [ours.ca], "require", ("intermediate", 5, "/CN=ours"), None),
            ([ours.ca], [short_root], "no", ("ca", 4, "/CN=root"), "the CA certificate of node 1 ("),
            ([], [short_old, short_ours], "require", ("ca", 5, "/CN=ours"), None),
            ([ours.ca], [short_old, short_root, root.ca], "require", ("node", 100, "/CN=node-1"), None),
        ]:
            pathlib.Path(node.stem + ".crt").write_text(text_of(leaf, *chain))
            pathlib.Path(c.dir, "cas").write_text(text_of(*cas))
            node.start(tls_ca_file=c.dir + "/cas" if cas else None, peer_tls=peer_tls)
            found = wait_for(lambda: expiry(node), 20, "the node")
            expect(found == wanted, "%s instead of %s", found, wanted)
            if finding:
                c.wait_ready()
                c.holdfast("status", status=1, says=finding)
            node.kill()


def test_the_ca_of_clients_counts_while_they_use_it():
    with contextlib.closing(TlsCluster(1, tls_only="yes", tls_client_certs="yes")) as c:
        node, old, cas = c.nodes[0], Ca(c.dir + "/old"), pathlib.Path(c.dir, "cas")
        short_old, straggler = reissued(old, old, 3), c.authority.context(old.user("straggler"))
        cas.write_text(text_of(short_old, c.authority.ca))
        node.start(tls_ca_file=cas)
        expect(wait_for(lambda: expiry(node), 20, "the node")[0] == "node", "an unused CA counts")
        with TlsWire(node.port, straggler) as w:
            w.call("PING")
        expect(expiry(node) == ("client_ca", 3, "/CN=old"), "a CA in use does not count: %s", expiry(node))
        os.replace(c.authority.ca, cas)
        wait_for(lambda: expiry(node)[0] == "node", 20, "the old CA to be forgotten")


def test_status_notes_the_certificate_of_its_own_client():
    with TlsCluster(1) as c:
        stem = c.authority.dir + "/user-brief"
        own = dict(c.client_environment(), HOLDFAST_NODES=c.addresses(), HOLDFAST_CERT=stem + ".crt", HOLDFAST_KEY=stem + ".key")
        for days in (2, 40):
            run(HOLDFAST, "cert", "user", c.authority.dir, "brief", "--days", days)
            said = run(HOLDFAST, "status", "--wait", "1m", **own)
            expect(("- this client's certificate %s.crt expires on" % stem in said) == (days == 2), "with %d days: %s", days, said)
