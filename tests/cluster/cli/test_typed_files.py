"""A file means the same however an editor or a shell has saved it, and a secret the same from every source."""
import os
import subprocess
import tempfile

from certs import TlsCluster
from cluster import HOLDFAST, HOLDFASTD, Cluster, expect, wait_for
from logins import PASSWORD, says, stranger
from python_programs import holdfast, raises

ENCODINGS = (("utf-8", "\r"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-16-be", "\n"), ("utf-32", "\r\n"))


def save(path: str, text: str, encoding: str = "utf-8", line_end: str = "\n") -> str:
    with open(path, "w", encoding=encoding, newline=line_end) as file:
        file.write(text)
    return path


def run(*words: str, stdin: bytes = b"", status: int = 0, warns: str = "", **variables: str) -> bytes:
    done = subprocess.run(words, input=stdin, capture_output=True, env=os.environ | variables, check=False)
    expect(done.returncode == status and warns in done.stderr.decode() and bool(warns) == bool(done.stderr), "%s", done)
    return done.stdout


def test_lines_are_text_and_payloads_are_bytes(node) -> None:
    cli = (HOLDFAST, "--nodes", node.addresses())

    def put(data: bytes, status: int = 0, warns: str = "") -> list[bytes]:
        ids = run(*cli, "queue", "put", "q", "--lines", stdin=data, status=status, warns=warns).split()
        jobs = [node.call("QUEUE", "GET", "q", job) for job in ids]
        return [job[job.index(b"payload") + 1] for job in jobs]

    for encoding, end in ENCODINGS:
        payloads = put(f"één{end}{end}日本 😀".encode(encoding))
        expect(payloads == ["één".encode(), "日本 😀".encode()], "%s: %s", encoding, payloads)
    expect(put(b"a\ncaf\xe9\n", warns="line 2 is not UTF-8") == [b"a", b"caf\xe9"], "Latin-1 must be kept")
    expect(put(b"\xef\xbb\xbf\r\n", warns="no job was put") == [], "jobs were put")
    for data in (b"a\0b\nc\n", b"a\0b\0c\0", b"one\r\ntwo\0three\0"):
        expect(put(data, warns="contains NUL bytes") == data.splitlines(), "the bytes of %r must be kept", data)
    for encoding in ("utf-16", "utf-16-be"):
        expect(put("one\ntwo\n".encode(encoding) + b"three\n", 8, "end with UTF-8") == [], "jobs were put")
    expect(put("a\nb\n".encode("utf-16")[:-1], 8, "line 2 is not valid UTF-16") == [], "jobs were put")

    wide = "[1]\r\n".encode("utf-16")
    for options, data, stored, warning in (((), wide, wide, "byte order mark"), ((), b"\0\r\n", b"\0\r\n", ""),
                                           (("--json",), wide, b"[1]\n", ""),
                                           (("--json",), b"[1]\r\n", b"[1]\r\n", ""),
                                           (("--type", "int"), b"\xef\xbb\xbf5\r\n", b"5", "")):
        run(*cli, "set", "k", "-", *options, stdin=data, warns=warning)
        expect(node.call("GET", "k") == stored, "%s %r: %r", options, data, node.call("GET", "k"))


def test_profiles_passwords_and_certificates_in_every_encoding() -> None:
    with TlsCluster(1) as c:
        node = c.nodes[0]
        node.call("ACL", "SETUSER", "app", "on", ">pässword", "~*", "+@all")
        texts = {"password": "pässword\n", "client.conf": f"nodes = {node.address()}\nca = ca\ncert = cert\nkey = key\n"
                                                          "user = app\npassword_file = password"}
        for name, path in dict(ca=c.authority.ca, cert=node.stem + ".crt", key=node.stem + ".key").items():
            with open(path, encoding="ascii") as file:
                texts[name] = file.read()
        texts["node.conf"] = "".join(f"tls_{name}_file = {c.dir}/{name}\n" for name in ("ca", "cert", "key"))
        profile = c.dir + "/client.conf"
        for encoding, end in ENCODINGS:
            for name, text in texts.items():
                save(f"{c.dir}/{name}", text, encoding, end)
            run(HOLDFAST, "set", "k", "v", HOLDFAST_PROFILE=profile)
            run(*node.arguments(tls_ca_file=None, tls_cert_file=None, tls_key_file=None), "--check",
                "--config", c.dir + "/node.conf", "--requirepass-file", c.dir + "/password")
            with holdfast.Client(profile=profile, timeout=60) as client:
                expect(client.read("ACL", "WHOAMI") == "app", "Python did not log in with %s", encoding)

        for name in ("ca", "cert", "key"):
            save(f"{c.dir}/{name}", texts[name] + "\0")
        run(HOLDFAST, "set", "k", "v", HOLDFAST_PROFILE=profile)
        run(*node.arguments(tls_ca_file=None, tls_cert_file=None, tls_key_file=None), "--check",
            "--config", c.dir + "/node.conf", warns="only the ASCII blocks")
        for password, encoding in (("\ufeffmarked twice", "utf-8-sig"), ("a日本語", "utf-16-le")):
            node.call("ACL", "SETUSER", "app", "resetpass", ">" + password)
            save(c.dir + "/password", password, encoding)
            run(HOLDFAST, "set", "k", "v", HOLDFAST_PROFILE=profile)
            with holdfast.Client(profile=profile, timeout=60) as client:
                expect(client.read("ACL", "WHOAMI") == "app", "Python did not log in with %a", password)

        save(profile, "nodes = n1\nuser = \0\0\n")
        fault = "client.conf: line 2 contains a NUL byte"
        run(HOLDFAST, "get", "k", status=2, warns=fault, HOLDFAST_PROFILE=profile)
        run(HOLDFASTD, "--check", "--config", profile, status=1, warns=fault)
        with raises(ValueError, fault):
            holdfast.Client(profile=profile)


def test_invisible_characters_in_settings_are_named() -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        check = (*node.arguments(), "--check", "--config", c.dir + "/holdfast.conf")
        profile = c.dir + "/client.conf"
        for odd in "\xa0\u2007\u202f\u200b\ufeff\u3000\u200e":
            code = f"U+{ord(odd):04X}"
            for line in (f"NAME ={odd}x", f"NAME = x{odd} # why", f"NAME = x{odd}# why", f"NAME{odd}= x",
                         f'NAME = "x"{odd}', f'NAME = {odd}"x"'):
                save(check[-1], "\n" + line.replace("NAME", "data_dir"))
                run(*check, status=1, warns=code)
                save(profile, "nodes = n1\n" + line.replace("NAME", "user"))
                run(HOLDFAST, "get", "k", status=2, warns=code, HOLDFAST_PROFILE=profile)
                with raises(ValueError, code):
                    holdfast.Client(profile=profile)
        save(check[-1], "\ndata_dir =\xa0x")
        run(*check, status=1, warns="holdfast.conf:2: data_dir: the value begins or ends with an invisible character")
        with open(check[-1], "w", encoding="latin-1") as file:
            file.write("data_dir =\xa0x")
        run(*check, status=1, warns="U+00A0")
        save(check[-1], "data_dir = voil\xe0")  # In UTF-8, its last byte is that of a no-break space in Latin-1.
        run(*check)

        for user, written in (("\xa0a\xa0", '"\xa0a\xa0"'), ("a\xa0#b", "a\xa0#b # \xa0")):
            node.call("ACL", "SETUSER", user, "on", ">pw\xa0", "+@all", "~*")
            save(profile, f"nodes = {node.address()}\nuser = {written}\npassword_file = pw")
            save(c.dir + "/pw", "pw\xa0")
            run(HOLDFAST, "set", "k", "v", HOLDFAST_PROFILE=profile)
            holdfast.Client(profile=profile).close()
            save(check[-1], f"data_dir = {written}\nrequirepass = password\xa0")
            run(*check, warns="requirepass begins or ends with a no-break space (U+00A0)")


def test_odd_characters_that_cannot_be_rejected_cause_a_warning() -> None:
    with tempfile.TemporaryDirectory() as directory:
        check = (HOLDFASTD, "--check")
        warning = "data_dir begins or ends with "
        run(*check, "--data-dir", directory + "/d\u200b", warns=warning + "a zero-width character (U+200B)")
        run(*check, warns=warning + "a no-break space", HOLDFAST_DATA_DIR=directory + "/d\xa0")
        run(*check, "--config", save(directory + "/conf", "data_dir = \u201cd\u201d"),
            warns=warning + "a typographic quote")
        run(*check, "--data-dir", directory + "/a\xa0voil\xe0")


def test_edited_files_of_a_data_directory() -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        for encoding, end in ENCODINGS[1:3]:
            node.kill()
            save(node.dir + "/protection", "0 \n", encoding, end)
            save(node.dir + "/predecessors", "", encoding, end)
            node.start()
            c.wait_ready()


def test_a_line_break_after_a_secret_does_not_count() -> None:
    class Locked(Cluster):
        login = (PASSWORD + "\n",)

    variables = {"HOLDFAST_REQUIREPASS": PASSWORD + "\n", "HOLDFAST_JOIN_TOKEN": "standing\r\n"}
    with Locked(1, environment=variables) as c:
        node = c.nodes[0]
        expect("requirepass" not in node.log_text() and PASSWORD not in node.log_text(), "the log: %s", node.log_text())
        run(*node.arguments(), "--check", warns="includes the quotes", HOLDFAST_REQUIREPASS='"quoted"')
        for sent in (PASSWORD, PASSWORD + "\n", "\ufeff" + PASSWORD + "\r"):
            with stranger(node) as w:
                says(w, ("AUTH", sent), "OK")
                says(w, "SET k v", "OK")
        for sent in (PASSWORD + " ", PASSWORD + "\nx", "\n", ""):
            with stranger(node) as w:
                says(w, ("AUTH", sent), "WRONGPASS")
        cli = (HOLDFAST, "--nodes", c.addresses(), "get", "k")
        run(*cli, HOLDFAST_PASSWORD_FILE=save(c.dir + "/password", PASSWORD + "\n"))
        run(*cli, status=5, warns="password begins or ends with a space", HOLDFAST_PASSWORD=PASSWORD + " ")

        c.environment = {}
        joiner = c.newcomer(2).start(join=node.address(), join_token_file=save(c.dir + "/token", "standing\n"),
                                     requirepass_file=c.dir + "/password")
        wait_for(lambda: joiner.call("GET", "k") == b"v", 30, "a node that has the same secrets in files")


def test_nodes_link_with_differently_saved_peer_secrets() -> None:
    c = Cluster(2, environment={"HOLDFAST_REQUIREPASS": PASSWORD + "\n"})
    c.login = (PASSWORD + "\n",)
    secret = "a peer secret, long enough\n"
    c.settings["peer-secret-file"] = save(c.dir + "/secret", secret, "utf-8-sig", "\r\n")
    with c:
        with stranger(c.nodes[0]) as w:
            says(w, ("AUTH", PASSWORD), "OK")
            says(w, "SET k v", "OK")
        c.nodes[1].kill()
        c.nodes[1].start(peer_secret_file=save(c.dir + "/wide", secret, "utf-16", "\r\n"))
        wait_for(lambda: c.nodes[1].call("GET", "k") == b"v", 30, "a link between nodes with differently saved secrets")
