"""A port that other machines can reach needs a credential. The tests run in a private network, where a connection to
OTHER comes from OTHER, as if from another machine."""
import contextlib
import hashlib
import os
import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

from certs import Authority, run
from cli import holdfast
from cluster import BUILD, HOLDFAST, HOLDFASTD, TOP, Cluster, expect, wait_for
from faults.network import own_network
from hosts.machines import Machines
from wire import ReplyError, Wire

OTHER = "192.0.2.1"
PORT, PEER_PORT, TLS_PORT = 7401, 7501, 7701
PATH = BUILD + ":" + os.environ["PATH"]


@contextlib.contextmanager
def stopped_cluster() -> Iterator[Cluster]:
    with own_network(), contextlib.closing(Cluster(1)) as c:
        run("ip", "address", "add", OTHER + "/32", "dev", "lo")
        yield c


def reply(wire: Wire, *words: str) -> object:
    try:
        return wire.call(*words)
    except ReplyError as error:
        return str(error)


def test_startup_and_the_check_name_the_same_open_ports() -> None:
    with stopped_cluster() as c:
        node, authority = c.nodes[0], Authority(c.dir + "/certs")
        run(HOLDFAST, "protect", c.dir, "peer-secret")
        tls, secret = authority.settings(authority.node(1)), dict(peer_secret_file=c.dir + "/peer-secret")
        client, peer, second = (f"{OTHER}:{port}" for port in (PORT, PEER_PORT, TLS_PORT))
        local_hosts = ("localhost", "127.0.0.2", "[::1]", "[::ffff:127.0.0.1]")
        cases = [(dict(listen=f"{host}:{PORT}"), []) for host in local_hosts]
        for host in (OTHER, "0.0.0.0", "[::]", "", "0", "unknown.invalid"):
            cases.append((dict(listen=f"{host}:{PORT}", peer_listen=f"{host}:{PEER_PORT}"), ["listen", "peer_listen"]))
        for step in ("no", "accept", "send", "require"):
            still_open = [] if step == "require" else ["peer_listen"]
            cases.append((dict(secret, peer_listen=peer, peer_secret_use=step), still_open))
            cases.append((dict(tls, peer_listen=peer, peer_tls=step), still_open))
        cases += [
            (dict(listen=client, peer_listen=peer, requirepass="p"), ["peer_listen"]),
            (dict(peer_listen=None, members="1=" + peer), ["peer_listen"]),
            (dict(peer_listen=peer, members=None, join="127.0.0.1:1", join_token="t"), ["peer_listen"]),
            (dict(tls, listen=client, tls_only="yes"), ["listen"]),
            (dict(tls, tls_listen=second), ["tls_listen"]),
            (dict(tls, listen=client, tls_listen=second, tls_client_certs="yes"), ["listen"]),
            (dict(tls, listen=client, tls_listen=second, tls_client_certs="yes", tls_only="yes"), []),
            (dict(secret, listen=client, peer_listen=peer, requirepass="p"), []),
            (dict(listen=client, peer_listen=peer, protected_mode="no"), []),
        ]
        for settings, open_ports in cases:
            for more in (["--check"], []) if open_ports else (["--check"],):
                said = run(*node.arguments(**settings, allow_bootstrap="yes"), *more, status=1 if open_ports else 0)
                expect(re.findall(r"can reach (\w+)", said) == open_ports, "%s %s: %s", settings, more, said)
        expect(not os.path.exists(node.dir), "a node that was refused has created its data directory")


def test_the_command_in_the_refusal_works_as_printed() -> None:
    with stopped_cluster() as c:
        directory = Path(c.dir, "it's here")
        directory.mkdir()
        (directory / "peer-secret").write_text("copied from the first node, and long enough\n")
        settings = directory / "node.conf"
        settings.write_text(f"listen = {OTHER}:{PORT}\npeer_listen = {OTHER}:{PEER_PORT}")
        by_variables = dict(HOLDFAST_LISTEN=f"{OTHER}:{PORT}", HOLDFAST_PEER_LISTEN=f"{OTHER}:{PEER_PORT}",
                            HOLDFAST_DATA_DIR=f"{directory}/not yet/data", HOLDFAST_ALLOW_BOOTSTRAP="yes")
        for variables in (dict(HOLDFAST_CONFIG=str(settings)), by_variables):
            command, = re.findall(r"(?m)^  (.*)", run(HOLDFASTD, status=1, **variables))
            run("sh", "-ec", f"{command}; {command}; holdfastd --check", says="valid", PATH=PATH, **variables)
        expect((directory / "peer-secret").read_text().startswith("copied"), "the secret was replaced")
        modes = {(directory / name).stat().st_mode & 0o777 for name in ("password", "peer-secret")}
        expect(modes == {0o600}, "the modes are %s", modes)
        settings.write_text("requirepass = mine\n")
        run(HOLDFAST, "protect", settings, "password", status=8, says="already sets requirepass")
        (directory / "peer-secret").write_text("")
        run(HOLDFAST, "protect", directory, "password", "peer-secret", status=8, says="peer-secret is empty")


def test_the_check_sees_the_credentials_of_the_running_unit() -> None:
    with Machines() as m:
        for name, unit in (("holdfast", "holdfast"), ("holdfast-2", "holdfast@2")):
            check = f"holdfastd --config /etc/holdfast/{name}.conf --check"
            m.run(f"printf '%s\\n' listen=:7401 peer_listen=:7501 allow_bootstrap=yes >/etc/holdfast/{name}.conf")
            m.run(f"chmod 644 /etc/holdfast/{name}.conf; {check}", 1, "systemd credentials")
            m.run(f"""mkdir -p /run/credentials/{unit}.service; cd /run/credentials/{unit}.service
                openssl rand -hex 32 | tee requirepass >peer_secret; {check}""")


def test_a_package_upgrade_warns_of_a_node_that_would_not_start() -> None:
    with Machines() as m:
        shutil.copy(TOP + "/deploy/debian/holdfast.postinst", m.shared)
        upgrade = "chmod 644 /etc/holdfast/*.conf; sh holdfast.postinst configure 0.6.0"
        expect("NOT START" not in m.run(upgrade), "a warning for the packaged settings")
        m.run("install -d -o holdfast /var/lib/holdfast; touch /var/lib/holdfast/bootstrap")
        said = m.run(f"echo listen=:7401 >>/etc/holdfast/holdfast.conf; {upgrade}", says="NOT START")
        m.run(re.search(r"(?m)^  (.*)", said)[1])
        expect("NOT START" not in m.run(upgrade), "a warning after the command that it names")


def test_a_peer_address_from_the_data_directory_is_checked() -> None:
    with stopped_cluster() as c:
        c.start()
        holdfast(c, "backup", "backup.db")
        holdfast(c, "recover", "apply", "backup.db", "--into", "new", "--members", f"2={OTHER}:{PEER_PORT}")
        for more in [], ["--check"]:
            run(HOLDFASTD, "--data-dir", c.dir + "/new", *more, status=1, says=f"peer_listen ({OTHER}:{PEER_PORT})")


def test_the_hash_of_an_unset_variable_is_no_credential() -> None:
    for setting in "--requirepass-hash", "--metrics-token-hash":
        run(HOLDFASTD, setting, hashlib.sha256().hexdigest(), "--check", status=1, says="hash of an empty text")


def test_nobody_logs_in_from_another_machine_without_a_credential() -> None:
    with stopped_cluster() as c:
        node, authority = c.nodes[0], Authority(c.dir + "/certs")
        c.login = ("p",)
        run(HOLDFAST, "cert", "node", authority.dir, 1, OTHER)
        settings = dict(authority.settings(authority.dir + "/node-1"), listen=f"[::]:{node.port}",
                        advertise=node.address(), requirepass="p", tls_listen=f"{OTHER}:{TLS_PORT}")

        def logins() -> list[object]:
            """From this machine, from another, and from another with TLS."""
            with Wire(node.port) as local, Wire(node.port, host=OTHER) as remote, Wire(TLS_PORT, host=OTHER) as secure:
                secure.sock = authority.context(authority.user("app")).wrap_socket(secure.sock, server_hostname=OTHER)
                secure.file = secure.sock.makefile("rb")
                expect(reply(remote, "RESET") == "RESET" and "NOAUTH" in reply(remote, "GET", "k"), "RESET logs in")
                return [reply(wire, "AUTH", "guest", "any").split()[0] for wire in (local, remote, secure)]

        def restart(**changes: str) -> None:
            node.kill(signal.SIGTERM)
            node.start(**settings, **changes)
            c.wait_ready()

        node.start(**settings)
        c.wait_ready()
        node.call("ACL", "SETUSER", "guest", "on", ">secret", "~*", "+@all")
        with Wire(node.port, host=OTHER) as remote, node.wire() as admin:
            remote.call("AUTH", "guest", "secret")
            admin.call("ACL", "SETUSER", "guest", "nopass")
            wait_for(lambda: "NOAUTH" in str(reply(remote, "GET", "k")), 10, "the logout")
            expect("protected_mode" in reply(remote, "HELLO", "3", "AUTH", "guest", ""), "the error names no reason")
            expect("immutable" in reply(admin, "CONFIG", "SET", "protected-mode", "no"), "a client has opened the node")
            expect(admin.call("CONFIG", "GET", "protected-mode")[1] == b"yes", "CONFIG GET")
        expect(logins() == ["OK", "WRONGPASS", "WRONGPASS"], "in protected mode: %s", logins())
        restart(tls_client_certs="yes")
        expect(logins() == ["OK", "WRONGPASS", "OK"], "with client certificates: %s", logins())
        restart(protected_mode="no", tls_client_certs="no")
        expect(logins() == ["OK"] * 3, "without protected mode: %s", logins())


def test_status_notes_an_open_peer_port() -> None:
    with stopped_cluster() as c:
        c.nodes[0].start(peer_listen=f"0.0.0.0:{c.nodes[0].peer_port}", protected_mode="no")
        c.wait_ready()
        holdfast(c, "status", says="open to other machines")


def test_info_follows_a_change_of_the_required_credentials() -> None:
    with stopped_cluster() as c:
        node, authority = c.nodes[0], Authority(c.dir + "/certs")
        node.start(**authority.settings(authority.node(1)), tls_listen=f"{OTHER}:{TLS_PORT}", tls_client_certs="yes",
                   protected_mode="no")
        c.wait_ready()
        expect(b"unprotected:0" in node.call("INFO", "holdfast"), "the port needs a certificate")
        node.call("CONFIG", "SET", "tls_client_certs", "no")
        expect(b"unprotected:1" in node.call("INFO", "holdfast"), "the port is open")
