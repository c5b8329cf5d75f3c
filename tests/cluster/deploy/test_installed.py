"""What `cmake --install` and luarocks put in place, used away from the checkout. tests/package has the Debian packages."""
import glob
import os
import re
import shutil
import subprocess
import tempfile

from cluster import BUILD, HOLDFAST, TOP, Cluster, expect
from help_pages import command_pages, read_page
from matrix import sample
from stock import read, write
from symbols import check_exports

INTERPRETERS = {"5.1": ("lua5.1", "luajit"), "5.3": ("lua5.3",), "5.4": ("lua5.4",)}


def run(c: Cluster, *line: str, cwd: str = "", **variables: str) -> str:
    done = subprocess.run(line, cwd=cwd or c.dir, env=dict(os.environ, HOME=c.dir, HOLDFAST_NODES=c.addresses(), **variables),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600)
    expect(done.returncode == 0, "%s: %s", line, done.stdout)
    return done.stdout


def find(root: str, end: str) -> str:
    found = glob.glob(root + "/**/" + end, recursive=True)
    expect(len(found) == 1, "%s is at %s", end, found)
    return found[0]


def sources(directory: str, extension: str) -> set[str]:
    """The client's files in a directory, by their relative paths."""
    return {path for path in glob.glob("**/*" + extension, root_dir=directory, recursive=True) if not path.startswith("examples/")}


def check_client(c: Cluster, root: str, version: str) -> None:
    """The installation has every Lua file, and works in each interpreter of that Lua version with both transports."""
    shared = find(root, "share/lua/" + version)
    difference = sources(shared, ".lua") ^ sources(TOP + "/lua", ".lua")
    expect(not difference, "%s differs from lua/ in %s", shared, difference)
    check_exports(find(root, version + "/state/core.so"))
    program = """local s = require "holdfast"
        print(s._VERSION, s == require "state", require("state.transport").name, s.connect{timeout = 60}.set("k", {1}))"""
    for interpreter in INTERPRETERS[version]:
        for transport, cpath in (("native", find(root, version + "/state/core.so").replace("state/core", "?")), ("bridge", root + "/?.so")):
            said = run(c, interpreter, "-e", program, LUA_PATH=shared + "/?.lua", LUA_CPATH=cpath, HOLDFAST_PROGRAM=HOLDFAST, HOLDFAST_TRANSPORT="")
            expect(said.split() == [c.nodes[0].info()["holdfast_version"], "true", transport, "true"], "%s printed %s", interpreter, said)


def check_manual(c: Cluster, page: str, helps: str) -> None:
    shown = run(c, "groff", "-man", "-ww", "-Tascii", "-P-cbou", "-rLL=2000n", page)
    missing = set(re.findall(r"[\w\\-]+", helps.lower())) - set(re.findall(r"[\w\\-]+", shown.lower())) - {"usage"}
    expect("troff:" not in shown and not missing, "%s lacks %s: %s", page, missing, shown[:300])


def without_pointers(helps: str) -> str:
    """The man page holds all help pages, so it omits the lines that refer from one page to another."""
    return re.sub(r"^Run 'holdfast help.*", "", helps, flags=re.M)


def test_cmake_install() -> None:
    with Cluster(1) as c:
        root = c.dir + "/root"
        run(c, "cmake", "--install", BUILD, DESTDIR=root)
        for version in INTERPRETERS:
            check_client(c, root, version)
        daemon, settings = re.search(r"ExecStart=(\S+) --config (\S+)", read(find(root, "holdfast.service")).decode()).groups()
        run(c, root + daemon, "--config", root + settings, "--check")
        expect(b"holdfast-%i.conf" in read(find(root, "holdfast@.service")), "the settings of an instance")

        complete = '. "$0"; COMP_WORDS=(holdfast ""); COMP_CWORD=1; _holdfast; echo "${COMPREPLY[@]}"'
        commands = run(c, "bash", "-c", complete, find(root, "completions/holdfast")).split()
        expect("status" in commands, "completion offers %s", commands)
        check_manual(c, find(root, "man1/holdfast.1"), without_pointers(read_page().text + "".join(p.text for p in command_pages())))
        check_manual(c, find(root, "man8/holdfastd.8"), run(c, root + daemon, "--help"))

        write(root + settings, b"node_id = 7\n")
        run(c, "cmake", "--install", BUILD, DESTDIR=root)
        expect(read(root + settings) == b"node_id = 7\n", "the settings were overwritten")


def test_the_programs_and_the_module_are_hardened():
    marks = ("GNU_RELRO", "BIND_NOW", "Type: +DYN", "__stack_chk_fail", "__snprintf_chk", r"GNU_STACK .* RW ")
    for name in ("holdfastd", "holdfast", "client/holdfast", "lua/state/core.so"):
        elf = subprocess.check_output(["readelf", "--wide", "--all", f"{BUILD}/{name}"], text=True)
        missing = [mark for mark in marks if not re.search(mark, elf)]
        expect(not missing, "%s lacks %s", name, missing)


def test_the_rockspec_lists_every_file() -> None:
    rockspec = read(TOP + "/lua/holdfast-state-scm-1.rockspec").decode()
    expected = ['["%s"] = "lua/%s"' % (path[:-4].replace("/", "."), path) for path in sources(TOP + "/lua", ".lua")]
    missing = sorted(entry for entry in expected if entry not in rockspec)
    expect(not missing, "the rockspec lacks %s", ", ".join(missing))


def build_rock_module(compiler: str) -> subprocess.CompletedProcess[str]:
    """A shared object links with undefined symbols, so a missing source file would show only when Lua loads the rock."""
    command = read(TOP + "/lua/holdfast-state-scm-1.rockspec").decode().split("build_command = [[")[1].split("]]")[0]
    values = {"CC": compiler, "CFLAGS": "-fPIC", "LIBFLAG": "-shared", "LUA_INCDIR": "/usr/include/lua5.4"}
    command = re.sub(r"\$\((\w+)\)", lambda name: values.get(name[1], "/usr"), command).replace("mkdir -p state && ", "")
    with tempfile.TemporaryDirectory() as directory:
        command = command.replace("state/core.so", directory + "/core.so") + " -llua5.4 -Wl,--no-undefined"
        return subprocess.run(command, shell=True, cwd=TOP, capture_output=True, text=True, timeout=600)


def test_the_sources_of_the_rockspec_link() -> None:
    for compiler in sample(("cc", "clang-22")):
        done = build_rock_module(compiler)
        expect(done.returncode == 0, "the rock's C module does not link with %s: %s", compiler, done.stderr)


def test_the_rock_rejects_an_older_compiler() -> None:
    done = build_rock_module("cc -U__GNUC__ -D__GNUC__=15 -U__clang_major__")
    expect(done.returncode != 0 and done.stderr.count("error:") == 1 and "needs GCC 16 or Clang 22" in done.stderr,
           "the build printed: %s", done.stderr)


def copy_sources(c: Cluster) -> str:
    source = c.dir + "/source"
    for folder in ("lua", "node", "raft", "store"):
        shutil.copytree(os.path.join(TOP, folder), os.path.join(source, folder))
    return source


def test_luarocks_slow() -> None:
    with Cluster(1) as c:
        source = copy_sources(c)
        tag = "v" + run(c, HOLDFAST, "--version").split()[1]
        os.mkdir(source + "/deploy")
        rockspec = shutil.copy(TOP + "/deploy/rockspec", source + "/deploy")
        luarocks = ["luarocks", "--lua-version", "5.4", "--tree"]
        run(c, "sh", "-ec", "git init; git add .; git -c user.name=a -c user.email=a@example.org commit -m all", cwd=source)
        run(c, *luarocks, c.dir + "/untagged", "unpack", run(c, rockspec).split()[-1])
        run(c, "git", "tag", tag, cwd=source)
        expect(tag.encode() in read(c.dir + "/" + run(c, rockspec).split()[-1]), "the rockspec does not name the tag")
        run(c, "git", "tag", "-d", tag, cwd=source)
        spec = run(c, TOP + "/deploy/rockspec", "git+file://" + source).split()[-1]
        run(c, *luarocks, c.dir + "/installed", "install", spec, "CC=cc", "CFLAGS=-fPIC")
        shutil.rmtree(source)
        check_client(c, c.dir + "/installed", "5.4")


def test_luarocks_make_for_every_lua_slow() -> None:
    with Cluster(1) as c:
        source = copy_sources(c)
        for version in INTERPRETERS:
            run(c, "luarocks", "--lua-version", version, "--tree", c.dir + "/made", "make", "lua/holdfast-state-scm-1.rockspec", "CC=cc", "CFLAGS=-fPIC", cwd=source)
        shutil.rmtree(source)
        for version in INTERPRETERS:
            check_client(c, c.dir + "/made", version)
