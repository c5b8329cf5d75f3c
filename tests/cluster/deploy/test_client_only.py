"""The client-only CLI, and how CMake finds libraries. tests/package/conda.sh runs a whole client-only build."""
import os
import re
import tempfile
from pathlib import Path

from certs import run
from cluster import BUILD, HOLDFAST, TOP, Cluster, expect

CLIENT = BUILD + "/client/holdfast"
ADVICE = "this is the client-only program; install the package 'holdfast', or build without HOLDFAST_CLIENT_ONLY"
SERVER_LIBRARIES = r"(?:lib_?|-l)(?:raft|uv|gnutls|microhttpd|lua)\b"


def test_the_client_only_cli_has_no_library_of_the_server() -> None:
    needed = re.findall(r"NEEDED +lib([a-z]+)", run("objdump", "--private-headers", CLIENT))
    expect("ssl" in needed and not {"raft", "uv", "gnutls", "microhttpd", "lua"} & set(needed), "it needs %s", needed)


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
    """The only directory in which CMake searches. Each library has a prefix that only pkg-config knows."""

    def __init__(self, root: str) -> None:
        self.root, self.build = root, root + "/build"

    def write(self, path: str, text: str = "") -> None:
        file = Path(self.root, path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def add(self, name: str, header: str, *libraries: str, **macros: object) -> None:
        text = "".join(f"#define {macro} {value}\n" for macro, value in macros.items())
        self.write(f"store/{name}/headers/{header}", text)
        for library in libraries:
            self.write(f"store/{name}/libraries/lib{library}.so")
        prefix = f"{self.root}/store/{name}"
        self.write(f"pc/{name}.pc", f"Name: {name}\nDescription:\nVersion: 1\n"
                                    f"Cflags: -I{prefix}/headers\nLibs: -L{prefix}/libraries\n")

    def configure(self, *options: str, status: int = 0) -> str:
        return run("cmake", "-S", TOP, "-B", self.build, "-G", "Ninja", "-DCMAKE_FIND_ROOT_PATH=" + self.root,
                   "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY", "-DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY", *options,
                   status=status, PKG_CONFIG_LIBDIR=self.root + "/pc", PKG_CONFIG_PATH="")


def missing_libraries(said: str) -> list[str]:
    return re.findall(r"^ +\* (?:GNU )?(\w+)", said, re.MULTILINE)


def test_configure_lists_all_that_is_missing_and_finds_what_is_added() -> None:
    with tempfile.TemporaryDirectory() as root:
        system = System(root)
        system.add("libssl", "openssl/opensslv.h", "ssl", "crypto", OPENSSL_VERSION_MAJOR=3)
        system.add("jansson", "jansson.h", "jansson", JANSSON_VERSION='"2.13.1"')
        system.add("raft", "raft.h", "raft", RAFT_VERSION_MAJOR=0, RAFT_VERSION_MINOR=22, RAFT_VERSION_RELEASE=0)
        system.add("lua", "lua.h", "lua", LUA_VERSION_NUM=503)
        said = system.configure(status=1)
        missing = ["Jansson", "SQLite", "xxHash", "libraft", "libuv", "GnuTLS", "libmicrohttpd", "Lua"]
        expect(missing_libraries(said) == missing, "%s", said)
        for words in ("Fedora: jansson-devel sqlite-devel", "another version is installed: %s/store/raft" % root,
                      "-DHOLDFAST_CLIENT_ONLY=ON"):
            expect(words in said, "%r is not in: %s", words, said)
        said = system.configure("-DHOLDFAST_CLIENT_ONLY=ON", status=1)
        expect(missing_libraries(said) == ["Jansson", "SQLite", "xxHash"] and "raft" not in said, "%s", said)

        system.add("jansson", "jansson.h", "jansson", JANSSON_VERSION='"2.14"')
        system.add("sqlite3", "sqlite3.h", "sqlite3")
        system.add("libxxhash", "xxhash.h", "xxhash", XXH_VERSION_MAJOR=0, XXH_VERSION_MINOR=8)
        system.add("luajit", "lua.h", LUA_VERSION_NUM=501)
        system.add("lua54", "lua.h", LUA_VERSION_NUM=504)
        said = system.configure()
        found = re.findall(r"Lua (5\.\d): building .*/store/(\w+)/", said)
        expect(found == [("5.1", "luajit"), ("5.3", "lua"), ("5.4", "lua54")], "%s", said)
        commands = run("ninja", "-C", system.build, "-t", "commands", "all")
        expect(commands.count("state/core.so ") == 3 and "-o holdfast " in commands, "a CLI and three modules")
        expect(not re.search(SERVER_LIBRARIES, commands), "the build links %s", re.findall(SERVER_LIBRARIES, commands))
