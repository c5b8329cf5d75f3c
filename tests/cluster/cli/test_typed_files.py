"""A file means the same however an editor or a shell has saved it, and a secret the same from every source."""
import codecs
import contextlib
import hashlib
import os
import random
import subprocess
import tempfile
from pathlib import Path

from certs import TlsCluster
from cluster import HOLDFAST, HOLDFASTD, Cluster, expect, wait_for
from faults.network import Namespaces
from logins import PASSWORD, says, stranger
from python_programs import holdfast, raises

ENCODINGS = (("utf-8", "\r"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-32", "\n"))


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
    expect(put(b"\xef\xbb\xbf\r\n", warns="no job was put") == [], "jobs were put")
    line = b"a\tb\x01c\x1fd\x1b[m\x0f\x1b]8;;\ae\be"
    expect(put(line + b"\n") == [line], "separators, colors and links must be kept")
    for data, fault in ((b"a\n" * 2000 + b"caf\xe9\n", "line 2001 is not valid UTF-8"),
                        ("привет\nмир\n".encode("utf-16-le"), "line 2 has the control byte 0x00"),
                        ("привет".encode("utf-16-le"), "line 1 has the control byte 0x04"),
                        (b"one\r\n\x1a", "line 2 has the control byte 0x1a"),
                        (b"one\r\ntwo\0three\0", "line 2 has the control byte 0x00")):
        put(data, 8, "standard input: " + fault)
    for encoding in ("utf-16-le", "utf-16-be"):
        put("\ufeffone\ntwo\n".encode(encoding) + b"three\n", 8, "end with UTF-8")
    put("a\nb\n".encode("utf-16")[:-1], 8, "line 2 is not valid UTF-16")
    expect(put(b"last") == [b"last"] and node.call("QUEUE", "GET", "q", f"auto-{2 * len(ENCODINGS) + 3}") is None,
           "rejected input has added jobs")

    wide = "[1]\r\n".encode("utf-16")
    run(*cli, "set", "k", "-", stdin=wide, status=8, warns="byte order mark")
    for options, data, stored in ((("--type", "raw"), wide, wide), ((), b"\0\r\n", b"\0\r\n"),
                                  ((), b"\xff\xfe\0", b"\xff\xfe\0"), (("--json",), wide, b"[1]\n"),
                                  (("--json",), b"[1]\r\n", b"[1]\r\n"),
                                  (("--type", "int"), b"\xef\xbb\xbf5\r\n", b"5")):
        run(*cli, "set", "k", "-", *options, stdin=data)
        expect(node.call("GET", "k") == stored, "%s %r: %r", options, data, node.call("GET", "k"))
    run(*cli, "set", "k", "-", "--json", stdin=b'"caf\xe9"', status=8, warns="line 1 is not valid UTF-8")


def test_c_and_python_read_a_damaged_profile_alike() -> None:
    rng = random.Random(1)
    with tempfile.TemporaryDirectory() as directory:
        profile = Path(directory, "client.conf")
        for _ in range(150):
            mark, encoding = rng.choice([(mark, encoding) for mark in ("", "\ufeff")
                                         for encoding in ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")])
            data = bytearray((mark + "# é\r\n# мир 😀\r\nlast = 1\r\n").encode(encoding))
            if rng.random() < 0.7:
                data.insert(rng.randrange(len(data)), rng.choice(b"\0\4\7\x1a\xd8\xe9\xff"))
            profile.write_bytes(data)
            done = subprocess.run([HOLDFAST, "get", "k"], capture_output=True, text=True, check=False,
                                  env=os.environ | {"HOLDFAST_PROFILE": str(profile)})
            is_rejected = "save it as UTF-8 text" in done.stderr
            expect(done.returncode == 2 and (is_rejected or mark != "" or encoding == "utf-8"), "%a: %s", data, done)
            with raises(ValueError, "save it as UTF-8 text" if is_rejected else f"{profile}, line"):
                holdfast.Client(profile=str(profile))


def test_a_c_library_without_conversion_modules_is_named() -> None:
    modules = Path("/usr/lib", os.uname().machine + "-linux-gnu", "gconv")
    with tempfile.TemporaryDirectory() as directory, \
            contextlib.closing(Namespaces("--mount", boot=f"mount -t tmpfs none {modules}")) as bare:
        check, text = (*bare.prefix, "--mount", HOLDFASTD, "--check", "--config"), f"data_dir = {directory}/é\n"
        run(*check, save(directory + "/conf", text, "utf-8-sig"))
        run(*check, save(directory + "/conf", text, "utf-16"), status=1, warns="no gconv module for UTF-16")


def test_profiles_and_passwords_in_every_encoding() -> None:
    with TlsCluster(1) as c:
        node = c.nodes[0]
        node.call("ACL", "SETUSER", "app", "on", ">pässword", "~*", "+@all")
        texts = {"password": "pässword\n", "client.conf": f"nodes = {node.address()}\nca = ca\ncert = cert\nkey = key\n"
                                                          "user = app\npassword_file = password"}
        for name, path in dict(ca=c.authority.ca, cert=node.stem + ".crt", key=node.stem + ".key").items():
            save(f"{c.dir}/{name}", Path(path).read_text("ascii"), "utf-8-sig", "\r\n")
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

        for password in codecs.BOM_UTF8 + b"marked twice", b"Latin-1: caf\xe9":
            node.call("ACL", "SETUSER", "app", "resetpass", b">" + password)
            Path(c.dir, "password").write_bytes(codecs.BOM_UTF8 + password)
            run(HOLDFAST, "set", "k", "v", HOLDFAST_PROFILE=profile)
            with holdfast.Client(profile=profile, timeout=60) as client:
                expect(client.read("ACL", "WHOAMI") == "app", "Python did not log in with %a", password)
        Path(c.dir, "password").write_bytes("pässword".encode("latin-1"))
        run(HOLDFAST, "get", "k", status=5, warns="password is not UTF-8", HOLDFAST_PROFILE=profile)
        with raises(holdfast.Denied, "password is not UTF-8"), holdfast.Client(profile=profile) as client:
            client.get("k")

        Path(c.dir, "password").write_bytes(b"binary\0secret")
        said = subprocess.run([HOLDFAST, "get", "k"], capture_output=True, text=True, check=False,
                              env=os.environ | {"HOLDFAST_PROFILE": profile}).stderr
        expect("never convert a binary secret" in said and "sudo" not in said, "%s", said)
        run(*node.arguments(), "--check", "--peer-secret-file", c.dir + "/password", status=1,
            warns="never convert a binary secret")
        Path(profile).write_bytes(b"requirepass = caf\xe9\n")
        run(HOLDFASTD, "--check", "--config", profile, status=1, warns="a conversion would change a password")

        save(profile, "nodes = n1\nuser = \0\0\n")
        fault = "client.conf: line 2 has the control byte 0x00"
        run(HOLDFAST, "get", "k", status=2, warns=fault, HOLDFAST_PROFILE=profile)
        run(HOLDFASTD, "--check", "--config", profile, status=1, warns=fault)
        with raises(ValueError, fault):
            holdfast.Client(profile=profile)


def test_a_pem_file_is_used_whole_or_rejected() -> None:
    with TlsCluster(1) as c:
        node, path = c.nodes[0], Path(c.dir, "edited.pem")
        files = dict(ca=c.authority.ca, cert=node.stem + ".crt", key=node.stem + ".key")
        ca, cert, key = (Path(name).read_bytes() for name in files.values())

        def use(name: str, data: bytes, fault: str = "") -> None:
            path.write_bytes(data)
            given = files | {name: str(path)}
            run(*node.arguments(**{f"tls_{name}_file": str(path)}), "--check", status=1 if fault else 0, warns=fault)
            run(HOLDFAST, "--nodes", node.address(), "set", "k", "v", status=2 if fault else 0, warns=fault,
                **{f"HOLDFAST_{part.upper()}": file for part, file in given.items()})
            with raises(ValueError, fault) if fault else contextlib.nullcontext():
                with holdfast.Client(node.address(), **given) as client:
                    client.set("k", "v")

        use("ca", codecs.BOM_UTF8 + cert + codecs.BOM_UTF8 + ca)
        use("ca", b"friendlyName: caf\xe9\n" + ca)
        for name, data in dict(ca=ca, cert=cert, key=key).items():
            use(name, data.decode().encode("utf-16"), "edited.pem: line 1 has a NUL byte, as in UTF-16")
        # OpenSSL would skip the second certificate without an error.
        line = ca.count(b"\n") + 1
        use("ca", ca + cert.decode().encode("utf-16"), f"line {line} has a NUL byte")
        use("ca", ca + cert.replace(b"\n", b"\r"), f"line {line} ends with a CR alone")
        use("ca", ca + b"\n" + codecs.BOM_UTF8 + cert, f"line {line + 1} has a byte order mark")
        run(HOLDFAST, "cert", "authority", c.dir + "/other")
        save(c.dir + "/other/ca.key", key.decode(), "utf-16")
        run(HOLDFAST, "cert", "user", c.dir + "/other", "app", status=8, warns="ca.key: line 1 has a NUL byte")


def test_invisible_characters_around_settings_are_rejected() -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        check = (*node.arguments(), "--check", "--config", c.dir + "/holdfast.conf")
        profile = c.dir + "/client.conf"
        for odd in "\xa0\u2007\u202f\u200b\ufeff\u3000\u200e\u201c":
            code = f"U+{ord(odd):04X}"
            for line in (f"NAME ={odd}x", f"NAME = x{odd} # why", f"NAME = x{odd}# why", f"NAME{odd}= x",
                         f'NAME = "x"{odd}', f'NAME = {odd}"x"', f" {odd}"):
                for name in "data_dir", "requirepass":
                    save(check[-1], "\n" + line.replace("NAME", name))
                    run(*check, status=1, warns="holdfast.conf:2: the invisible or typographic character " + code)
                save(profile, "nodes = n1\n" + line.replace("NAME", "user"))
                run(HOLDFAST, "get", "k", status=2, warns=code, HOLDFAST_PROFILE=profile)
                with raises(ValueError, code):
                    holdfast.Client(profile=profile)
            run(HOLDFASTD, "--check", "--data-dir", f"{c.dir}/d{odd}", status=1, warns=code)
            run(HOLDFASTD, "--check", status=1, warns=code, HOLDFAST_REQUIREPASS=PASSWORD + odd)

        for user, written in (("\xa0a\xa0", '"\xa0a\xa0"'), ("a\xa0#b", "a\xa0#b # \xa0"), ("voilà", "voilà")):
            node.call("ACL", "SETUSER", user, "on", ">pw\xa0", "+@all", "~*")
            save(profile, f"nodes = {node.address()}\nuser = {written}\npassword_file = pw")
            save(c.dir + "/pw", "pw\xa0")
            run(HOLDFAST, "set", "k", "v", HOLDFAST_PROFILE=profile)
            holdfast.Client(profile=profile).close()
            save(check[-1], f"data_dir = {written}\nrequirepass = {written}")
            run(*check)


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


def test_a_stored_hash_matches_whichever_line_break_it_includes(node) -> None:
    forms = [mark + PASSWORD + end for mark in ("", "\ufeff") for end in ("", "\n", "\r\n", "\r")]
    for stored in *forms, PASSWORD + "\n\n":
        node.call("ACL", "SETUSER", "app", "on", "resetpass", "#" + hashlib.sha256(stored.encode()).hexdigest())
        for sent in forms if stored in forms else [stored]:
            with stranger(node) as w:
                says(w, ("AUTH", "app", sent), "OK")
        with stranger(node) as w:
            says(w, ("AUTH", "app", stored + "x"), "WRONGPASS")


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
