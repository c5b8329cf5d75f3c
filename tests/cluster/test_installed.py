"""What `cmake --install` and luarocks put in place, used away from the checkout. tests/package has the Debian packages."""
import glob
import os
import re
import shutil
import subprocess

from cluster import BUILD, HOLDFAST, TOP, Cluster, expect
from help_pages import command_pages, read_page
from stock import read, write


def run(c: Cluster, *line: str, cwd: str = "", **variables: str) -> str:
    done = subprocess.run(line, cwd=cwd or c.dir, env=dict(os.environ, HOME=c.dir, HOLDFAST_NODES=c.addresses(), **variables),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600)
    expect(done.returncode == 0, "%s: %s", line, done.stdout)
    return done.stdout


def find(root: str, end: str) -> str:
    found = glob.glob(root + "/**/" + end, recursive=True)
    expect(len(found) == 1, "%s is at %s", end, found)
    return found[0]


def check_client(c: Cluster, root: str) -> None:
    said = run(c, "lua5.4", "-e", 'local s = require "state"; print(s._VERSION, s.connect{timeout = 60}.set("k", {1}))',
               LUA_PATH=find(root, "share/lua/5.4") + "/?.lua", LUA_CPATH=find(root, "5.4/state/core.so").replace("state/core", "?"))
    expect(said.split() == [c.nodes[0].info()["holdfast_version"], "true"], "the client said %s", said)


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
        check_client(c, root)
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


def test_luarocks() -> None:
    with Cluster(1) as c:
        source = c.dir + "/source"
        for folder in ("lua", "node", "raft", "store"):
            shutil.copytree(os.path.join(TOP, folder), os.path.join(source, folder))
        tag = "v" + run(c, HOLDFAST, "--version").split()[1]
        os.mkdir(source + "/deploy")
        rockspec = shutil.copy(TOP + "/deploy/rockspec", source + "/deploy")
        luarocks = ["luarocks", "--lua-version", "5.4", "--tree"]
        run(c, "sh", "-ec", "git init; git add .; git -c user.name=a -c user.email=a@example.org commit -m all", cwd=source)
        run(c, *luarocks, c.dir + "/untagged", "unpack", run(c, rockspec).split()[-1])
        run(c, "git", "tag", tag, cwd=source)
        spec = run(c, TOP + "/deploy/rockspec", "git+file://" + source).strip()
        run(c, *luarocks, c.dir + "/installed", "install", spec, "CFLAGS=-fPIC")
        run(c, *luarocks, c.dir + "/made", "make", "lua/holdfast-state-scm-1.rockspec", "CFLAGS=-fPIC", cwd=source)
        shutil.rmtree(source)
        check_client(c, c.dir + "/installed")
        check_client(c, c.dir + "/made")
