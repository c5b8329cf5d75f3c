"""`holdfast cert` with an existing CA, and what the CLI keeps of the files that it replaces."""
import contextlib
import os
import pathlib
import shutil
import ssl
import stat
import subprocess
import tempfile
import urllib.request

from certs import WAIT_S, Authority, Ca, TlsCluster, run
from cluster import HOLDFAST, Unavailable, expect, free_ports

SERVICE_USER, SERVICE_GROUP = 4321, 4322
KEYS = {"ed25519": ("ed25519",), "ed448": ("ed448",), "rsa": ("rsa:2048",), "p384": ("ec", "-pkeyopt", "ec_paramgen_curve:P-384")}


def access_of(path):
    status = os.stat(path)
    return status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)


def hand_to_service(path):
    if os.geteuid() != 0:
        raise Unavailable("only root can give a file away")
    os.chown(path, SERVICE_USER, SERVICE_GROUP)
    os.chmod(path, 0o640)


def test_every_kind_of_ca_key_serves_peers_clients_and_https_slow():
    with contextlib.closing(TlsCluster(1, peer_tls="require", tls_only="yes", tls_client_certs="yes", metrics_tls="yes")) as c:
        node, root = c.nodes[0], Ca(c.dir + "/root")
        for name, key in KEYS.items():
            c.authority = Ca("%s/%s" % (c.dir, name), root, key)
            node.stem, c.user = c.authority.node(1), c.authority.user("app")
            c.context = c.authority.context(c.user)
            port = free_ports(1)[0]
            node.start(metrics_listen="127.0.0.1:%d" % port)
            c.holdfast("set", "ca", name)
            with urllib.request.urlopen("https://127.0.0.1:%d/metrics" % port, context=c.context, timeout=WAIT_S) as page:
                expect(b"holdfast_" in page.read(), "no metrics with a CA of kind %s", name)
            node.kill()


def test_an_unsuitable_ca_is_named_and_nothing_is_written():
    with tempfile.TemporaryDirectory() as top:
        def refused(ca, says):
            run(HOLDFAST, "cert", "node", ca.dir, 1, "n1.example.org", status=8, says=says)
            expect(sorted(os.listdir(ca.dir)) == ["ca.crt", "ca.key"], "files were left: %s", os.listdir(ca.dir))

        refused(Ca(top + "/weak", key=("rsa:1024",)), "key too weak")
        for name, extension, says in [("names", "nameConstraints=permitted;DNS:example.com", "permitted subtree violation"),
                                      ("servers", "extendedKeyUsage=serverAuth", "purpose"),
                                      ("leaf", "basicConstraints=CA:FALSE", "is not a CA certificate")]:
            refused(Ca(top + "/" + name, key=("ed25519", "-addext", extension)), says)
        mixed = Ca(top + "/mixed")
        shutil.copy(top + "/weak/ca.key", mixed.dir)
        refused(mixed, "ca.key is not the private key of")


def test_an_encrypted_key_needs_its_passphrase():
    with tempfile.TemporaryDirectory() as top:
        ca = Ca(top + "/ca")
        run("openssl", "pkey", "-in", ca.dir + "/ca.key", "-aes256", "-passout", "pass:sesame", "-out", top + "/locked")
        os.replace(top + "/locked", ca.dir + "/ca.key")
        for typed, status in [("", 8), ("wrong\n", 8), ("sesame\n", 0)]:
            done = subprocess.run([HOLDFAST, "cert", "user", ca.dir, "app"], input=typed, capture_output=True, text=True,
                                  start_new_session=True, timeout=WAIT_S)
            expect(done.returncode == status and ("passphrase is missing or wrong" in done.stderr) == (status != 0), "%s", done)


def test_the_key_picks_its_ca_from_a_file_of_several():
    with tempfile.TemporaryDirectory() as top:
        root = Ca(top + "/root")
        middle = Ca(top + "/middle", root)
        ours = Ca(top + "/ours", middle)
        texts = [pathlib.Path(ca.ca).read_text() for ca in (root, middle, ours)]
        pathlib.Path(ours.ca).write_text("".join(texts))
        issued = ours.node(1) + ".crt"
        run("openssl", "verify", "-CAfile", root.ca, "-untrusted", issued, issued)
        expect(pathlib.Path(issued).read_text().endswith(texts[2] + texts[1]), "the chain is not in order, or has the root")


def test_renewal_keeps_owner_mode_and_links():
    with tempfile.TemporaryDirectory() as top:
        authority = Authority(top + "/certs")
        stem = authority.node(1)
        os.rename(stem + ".key", top + "/installed.key")
        os.symlink("../installed.key", stem + ".key")
        for path in (stem + ".crt", stem + ".key"):
            hand_to_service(path)
        authority.node(1)
        for path in (stem + ".crt", stem + ".key"):
            expect(access_of(path) == (SERVICE_USER, SERVICE_GROUP, 0o640), "%s: %s", path, access_of(path))
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(stem + ".crt", top + "/installed.key")

        before = pathlib.Path(stem + ".crt").read_text()
        os.lchown(stem + ".key", SERVICE_USER + 1, SERVICE_GROUP)
        run(HOLDFAST, "cert", "node", authority.dir, 1, "a", status=7, says="another user's symbolic link")
        os.remove(top + "/installed.key")
        run(HOLDFAST, "cert", "node", authority.dir, 1, "a", status=7, says="leads to no file")
        expect(pathlib.Path(stem + ".crt").read_text() == before, "a failed renewal replaced the certificate")


def test_backups_and_exports_keep_owner_mode_and_links(node):
    for command in ("backup", "export"):
        path, link = "%s/%s" % (node.dir, command), "%s/%s.link" % (node.dir, command)
        pathlib.Path(path).touch()
        os.chmod(path, 0o604)
        node.call("SET", command, 1)
        run(HOLDFAST, command, path, HOLDFAST_NODES=node.addresses())
        expect(access_of(path)[2] == 0o600, "a placeholder made the %s readable by all", command)
        hand_to_service(path)
        os.symlink(path, link)
        inode = os.stat(path).st_ino
        run(HOLDFAST, command, link, HOLDFAST_NODES=node.addresses())
        expect(os.path.islink(link) and os.stat(path).st_ino != inode, "the %s did not replace the link's target", command)
        expect(access_of(path) == (SERVICE_USER, SERVICE_GROUP, 0o640), "%s: %s", command, access_of(path))
