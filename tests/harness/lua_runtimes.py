"""lua_runtimes.py - the Lua runtimes and transports that the client supports, and how to start each."""
import dataclasses
import fcntl
import functools
import os
import shutil
import subprocess
import tempfile

from cluster import BUILD, TOP, Unavailable

GOPATH = "/usr/share/gocode"
LUA_5_5 = os.path.abspath(BUILD + "/lua5.5")


@functools.cache
def gopher_host() -> str:
    """Builds tests/lua/host, a Go program that embeds Debian's gopher-lua, and returns its path."""
    build = os.path.abspath(BUILD)
    path = os.path.join(build, "gopher_host")
    variables = dict(os.environ, GO111MODULE="off", GOPATH=GOPATH, GOFLAGS="", GOCACHE=build + "/manual/go-cache")
    with open(path + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Tests run in parallel.
        subprocess.run(["go", "build", "-o", path, "main.go"], cwd=TOP + "/tests/lua/host", env=variables, check=True)
    return path


def lua_5_5() -> str:
    """Installs Lua 5.5, which Debian 12 lacks, and its LuaRocks from conda-forge. Returns the interpreter's path."""
    with open(LUA_5_5 + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(LUA_5_5 + "/bin/luarocks"):
            if not shutil.which("micromamba"):
                raise Unavailable("micromamba, which installs Lua 5.5, is not installed")
            subprocess.run(["micromamba", "create", "-qy", "-p", LUA_5_5, "-c", "conda-forge", "lua=5.5", "luarocks"],
                           check=True)
    return LUA_5_5 + "/bin/lua"


def build_lua_5_5_module() -> None:
    """Installs the rock in Lua 5.5. LuaRocks builds among the sources, so it gets a copy."""
    lua_5_5()
    with tempfile.TemporaryDirectory() as source:
        for directory in ("lua", "node", "raft", "store"):
            shutil.copytree(f"{TOP}/{directory}", f"{source}/{directory}")
        subprocess.run([LUA_5_5 + "/bin/luarocks", "--tree", LUA_5_5 + "/rock", "make", "lua/holdfast-state-scm-1.rockspec"],
                       cwd=source, stdout=subprocess.DEVNULL, check=True)


@dataclasses.dataclass(frozen=True)
class Runtime:
    language: str  # The name of the interpreter, or "gopher-lua".
    transport: str

    @property
    def name(self) -> str:
        return f"{self.language}/{self.transport}"

    def interpreter(self) -> str:
        if self.language == "lua5.5":
            return lua_5_5()
        return gopher_host() if self.language == "gopher-lua" else self.language

    def environment(self, nodes: str, build: str = BUILD) -> dict[str, str]:
        """The environment in which the interpreter finds the module of a build, and these nodes."""
        build = os.path.abspath(build)
        directory = {"lua5.1": "5.1/", "luajit": "5.1/", "lua5.3": "5.3/"}.get(self.language, "")
        variables = {name: value for name, value in os.environ.items() if name != "HOLDFAST_TRANSPORT"}
        variables.update(HOLDFAST_NODES=nodes, HOLDFAST_PROGRAM=build + "/holdfast",
                         LUA_PATH=build + "/lua/?.lua;;", LUA_CPATH=f"{build}/lua/{directory}?.so;;")
        if self.language == "lua5.5":
            variables.update(LUA_CPATH=LUA_5_5 + "/rock/lib/lua/5.5/?.so;;", CPATH=LUA_5_5 + "/include")
        if self.transport == "bridge" and self.language != "gopher-lua":  # Otherwise the module must choose by itself.
            variables["HOLDFAST_TRANSPORT"] = "bridge"
        return variables


REFERENCE = Runtime("lua5.4", "native")
GOPHER = Runtime("gopher-lua", "bridge")
# Every language once, and the bridge in a language with integers too.
USUAL = (REFERENCE, GOPHER, Runtime("lua5.4", "bridge"), Runtime("lua5.3", "native"), Runtime("lua5.1", "native"), Runtime("luajit", "native"))
ALL = (*USUAL, Runtime("lua5.3", "bridge"), Runtime("lua5.1", "bridge"), Runtime("luajit", "bridge"),
       Runtime("lua5.5", "native"), Runtime("lua5.5", "bridge"))
