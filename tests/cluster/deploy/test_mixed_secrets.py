"""A peer secret that the last release accepts links its nodes with today's, or is rejected before the upgrade."""
import subprocess
from contextlib import closing
from pathlib import Path

from cluster import Cluster, expect
from releases import LAST, on_release

MARK, FIRST, SECOND = b"\xef\xbb\xbf", b"text" * 8, b"more" * 8


def with_secret(c, secret):
    path = Path(c.dir, "secret")
    path.write_bytes(secret)
    c.settings["peer-secret-file"] = path
    return c


def test_text_files_link_both_versions():
    for secret in (MARK + FIRST + b"\r\n", MARK + b"# the peer secret\n" + FIRST, FIRST.decode().encode("utf-16"),
                   b"# old Mac\r" + FIRST + b"\r", b"\x80\x81" + FIRST):
        with on_release(LAST, with_secret(Cluster(2), secret), 1) as c:
            expect(all(node.peers_linked() == 1 for node in c.nodes), "no link with %a", secret)


def test_a_password_file_opens_both_versions():
    for saved, password in ((MARK + MARK + FIRST + b"\r\n", MARK + FIRST), (FIRST.decode().encode("utf-16"), FIRST),
                            (b"caf\xe9" + FIRST + b"\n", b"caf\xe9" + FIRST)):
        c = Cluster(2)
        c.login = (password,)
        c.settings["requirepass-file"] = Path(c.dir, "password")
        c.settings["requirepass-file"].write_bytes(saved)
        with on_release(LAST, c, 1):
            expect(all(node.call("SET", "k", "v") == "OK" for node in c.nodes), "no login with %a", saved)


def test_check_rejects_a_file_that_the_last_release_reads_differently():
    for secret in (b"\xff\xfe" + FIRST, FIRST + b"\rx", FIRST + b"\r" + SECOND, MARK + b" " + FIRST):
        with closing(with_secret(Cluster(2), secret)) as c:
            done = subprocess.run([*c.nodes[0].arguments(), "--check"], capture_output=True, text=True, check=False)
            expect(done.returncode == 1 and c.dir + "/secret" in done.stderr, "%a: %s", secret, done)
