"""The client-only CLI, and how CMake finds libraries. tests/package/conda.sh runs a whole client-only build."""
import os
import re
import tempfile
from pathlib import Path

from certs import run
from cluster import BUILD, HOLDFAST, TOP, Cluster, expect

CLIENT = BUILD + "/client/holdfast"
ADVICE = "this is the client-only program; install the package 'holdfast', or build without HOLDFAST_CLIENT_ONLY"
SERVER_LIBRARIES = r"(?:lib_?|-l)(?:raft|uv|isal|gnutls|microhttpd|lua)\b"


def test_the_client_only_cli_has_no_library_of_the_server() -> None:
    needed = re.findall(r"NEEDED +lib([a-z]+)", run("objdump", "--private-headers", CLIENT))
    of_the_server = {"raft", "uv", "isal", "gnutls", "microhttpd", "lua"}
    expect("ssl" in needed and not of_the_server & set(needed), "it needs %s", needed)


def test_the_client_only_cli_works_with_a_cluster() -> None:
    with Cluster(1) as c:
        def client(*words: str, says: str = "") -> None:
            run(CLIENT, "--nodes", c.addresses(), "--timeout", 60, *words, says=says)

        client("lock", "deploy", "--", CLIENT, "--nodes", c.addresses(), "set", "k", "kept")
        client("status")
        client("backup", c.dir + "/backup.db")
        client("export", c.dir + "/keys.jsonl")
        for command in (("restore", c.dir + "/backup.db"), ("import", c.dir + "/keys.jsonl")):
            client("del", "k")
            client(*command)
            client("get", "k", says="kept")


def test_work_on_a_data_directory_needs_the_full_cli() -> None:
    with Cluster(1) as c:
        def rejects(status: int, *words: str) -> None:
            run(CLIENT, *words, status=status, says=ADVICE)

        data, into = c.nodes[0].dir, c.dir + "/into"
        c.nodes[0].kill()
        run(CLIENT, "setup", "create", c.dir + "/cluster", "localhost")
        rejects(2, "recover", "plan", data)
        rejects(2, "recover", "apply", data, "--into", into)
        for verb in ("start", "stop", "restart"):
            rejects(2, "setup", verb, "--into", into)
        rejects(8, "setup", "install", c.dir + "/cluster/localhost.bundle", "--into", into)
        rejects(8, "backup", "verify", data + "/state.db")
        rejects(8, "export", "--backup", data + "/state.db")
        expect(not os.path.exists(into), "a rejected command has written files")
        run(HOLDFAST, "recover", "plan", data)
        run(CLIENT, "setup", "install", c.dir + "/cluster/client.bundle", "--into", into, says=into + "/client.conf")


class System:
    """Libraries that only pkg-config knows, each under a prefix of its own."""

    def __init__(self, root: str) -> None:
        self.root, self.build = root, root + "/build"

    def add(self, name: str, version: str) -> None:
        prefix = Path(self.root, "store", name)
        prefix.mkdir(parents=True, exist_ok=True)
        Path(self.root, name + ".pc").write_text(f"Name: {name}\nDescription:\nVersion: {version}\n"
                                                 f"Cflags: -I{prefix}\nLibs: -L{prefix} -l{name}\n")

    def configure(self, preset: str, status: int = 0) -> str:
        return run("cmake", "-S", TOP, "--preset", preset, "-B", self.build, status=status, PKG_CONFIG_LIBDIR=self.root,
                   PKG_CONFIG_PATH="")


def missing_libraries(said: str) -> list[str]:
    return re.findall(r"another version:\s+(.*)", said)[0].split()


def test_configure_lists_all_that_is_missing_and_finds_what_is_added() -> None:
    with tempfile.TemporaryDirectory() as root:
        system = System(root)
        for name, version in dict(openssl="3.0.2", jansson="2.13.1", raft="0.22.0", lua="5.3.6").items():
            system.add(name, version)
        for_client = ["jansson>=2.14", "sqlite3", "libxxhash>=0.8"]
        for_server = ["raft=0.22.1", "libuv", "libisal", "gnutls", "libmicrohttpd", "lua5.4"]
        for preset, missing in (("release", for_client + for_server), ("client", for_client)):
            said = system.configure(preset, status=1)
            expect(missing_libraries(said) == missing, "%s", said)

        added = dict(jansson="2.14", sqlite3="3.40", libxxhash="0.8.1", luajit="2.1", lua54="5.4.4")
        for name, version in added.items():
            system.add(name, version)
        said = system.configure("client")
        found = re.findall(r"Lua (5\.\d): building .* of (\w+)", said)
        expect(found == [("5.1", "luajit"), ("5.3", "lua"), ("5.4", "lua54")], "%s", said)
        commands = run("ninja", "-C", system.build, "-t", "commands", "all")
        expect(commands.count("state/core.so ") == 3 and "-o holdfast " in commands, "a CLI and three modules")
        expect(not re.search(SERVER_LIBRARIES, commands), "the build links %s", re.findall(SERVER_LIBRARIES, commands))
        expect("-flto" in commands, "the default build has no link-time optimization")
