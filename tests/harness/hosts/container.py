"""container.py - runs the programs of the build as a container engine would run the image of deploy/containers.

A container has a network namespace, a read-only root, the volumes that its manifest mounts, and the image's user and
variables. It has no PID namespace and no resource limits. The root shows this machine's /usr. Needs root.

container_kubernetes.py and container_compose.py build their stand-ins for kubectl and docker on this."""
import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

import manual_blocks
from cluster import BUILD, TOP, Failed, Node, die_with_parent, expect, wait_for
from faults.network import CLONE_NEWNET, PEER_PORT, PORT, SplitCluster, libc, run
from stock import read, write

MANIFESTS = os.path.join(TOP, "deploy", "containers")
PAGE = "docs/operating/containers.md"
DOCKERFILE = read(MANIFESTS + "/Dockerfile").decode()
RETRY_S = 0.2  # Each try starts processes.
CLONE_NEWNS, PR_SET_NO_NEW_PRIVS = 0x20000, 38
MS_RDONLY, MS_REMOUNT, MS_BIND, MS_REC, MS_PRIVATE = 1, 32, 1 << 12, 1 << 14, 1 << 18
# The stand-in passes its arguments and its standard files to the test, and exits with the status that it gets back.
STAND_IN = """#!/usr/bin/python3 -IS
import json, os, socket, sys
link = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
link.connect(os.path.dirname(sys.argv[0]) + "/socket")
socket.send_fds(link, [json.dumps(sys.argv[1:]).encode()], [0, 1, 2])
sys.exit(link.recv(1)[0])
"""


def instruction(name: str) -> str:
    return re.findall(r"^%s (.*)" % name, DOCKERFILE, re.MULTILINE)[-1]


UID, GID = map(int, instruction("USER").split(":"))
ENTRYPOINT = json.loads(instruction("ENTRYPOINT"))
IMAGE_VARIABLES = dict((word.split("=") for word in instruction("ENV").split()), PATH="/opt:/usr/bin:/bin")
USERS_DIRECTORIES = re.search(r"install -d -o holdfast -g holdfast -m 700 ([^\\]*)", DOCKERFILE)[1].split()


def checked(result: int, what: str) -> None:
    if result != 0:
        raise OSError("%s failed" % what)


def bind(source: str, target: str, is_read_only: bool) -> None:
    checked(libc.mount(source.encode(), target.encode(), None, MS_BIND, None), "mounting " + target)
    if is_read_only:
        checked(libc.mount(None, target.encode(), None, MS_REMOUNT | MS_BIND | MS_RDONLY, None), "remounting " + target)


@dataclass
class Mount:
    source: str
    target: str
    is_read_only: bool = False


@dataclass
class Container:
    host: "Host"
    command: list[str]
    variables: dict[str, str]
    mounts: list[Mount]
    has_read_only_root: bool

    def enter(self) -> None:
        """Runs in the child process, before the program."""
        engine = self.host.cluster
        with open("/proc/%d/ns/net" % engine.anchors[self.host.id - 1].pid) as network:
            checked(libc.setns(network.fileno(), CLONE_NEWNET), "setns")
        checked(libc.unshare(CLONE_NEWNS), "unshare")
        checked(libc.mount(None, b"/", None, MS_REC | MS_PRIVATE, None), "making the mounts private")
        bind(engine.root, engine.root, self.has_read_only_root)
        for mount in engine.system_mounts + self.mounts:
            bind(mount.source, engine.root + mount.target, mount.is_read_only)
        checked(libc.mount(b"proc", engine.root.encode() + b"/proc", b"proc", 0, None), "mounting /proc")
        os.chroot(engine.root)
        os.chdir("/")
        os.setgroups([])
        os.setgid(GID)
        os.setuid(UID)
        libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        die_with_parent()

    def spawn(self, command: Sequence[str], **files: object) -> subprocess.Popen:
        for mount in self.mounts:
            os.makedirs(self.host.cluster.root + mount.target, exist_ok=True)
        return subprocess.Popen(command, env=dict(IMAGE_VARIABLES, **self.variables), preexec_fn=self.enter, umask=0o22, **files)

    def execute(self, *command: str, given: str = "") -> subprocess.CompletedProcess:
        process = self.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        stdout, stderr = process.communicate(given, timeout=600)
        return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)

    def output(self, *command: str, given: str = "") -> str:
        done = self.execute(*command, given=given)
        expect(done.returncode == 0, "in %s: %s", self.host, done)
        return done.stdout


class Host(Node):
    """A network namespace with the name of a pod or service, and the container that runs in it."""
    container: Container

    def __repr__(self) -> str:
        return self.name

    def launch(self, container: Container) -> None:
        self.container = container
        with open(self.log, "ab") as log:
            self.process = container.spawn(container.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self) -> None:
        if self.process is not None:
            self.process.terminate()
            self.wait_exit(30)


@dataclass
class Call:
    """One run of the stand-in. An option that it does not implement fails the test."""
    words: list[str]
    files: list[int]

    def flag(self, name: str) -> bool:
        is_given = name in self.words
        if is_given:
            self.words.remove(name)
        return is_given

    def values(self, name: str) -> list[str]:
        found = []
        for word in [w for w in self.words if w.partition("=")[0] == name]:
            at = self.words.index(word)
            del self.words[at]
            found.append(word.partition("=")[2] if "=" in word else self.words.pop(at))
        return found

    def value(self, name: str) -> str | None:
        return next(iter(self.values(name)), None)

    def operands(self) -> list[str]:
        expect(not any(word.startswith("-") for word in self.words), "the stand-in lacks an option of %s", self.words)
        return self.words

    def say(self, line: str) -> None:
        os.write(self.files[1], line.encode() + b"\n")

    def fail(self, line: str) -> int:
        os.write(self.files[2], line.encode() + b"\n")
        return 1

    def run_in(self, container: Container, command: Sequence[str], has_input: bool) -> int:
        process = container.spawn(command, stdin=self.files[0] if has_input else subprocess.DEVNULL, stdout=self.files[1], stderr=self.files[2])
        try:
            return process.wait(180) & 0xff
        finally:
            process.kill()


class Engine(SplitCluster):
    program: str  # The name of the stand-in.
    names: list[str]  # Of the hosts.

    def __init__(self) -> None:
        super().__init__(len(self.names))
        self.root, self.work, self.bin = (self.new_directory(0o755) for _ in range(3))
        self.system_mounts: list[Mount] = []
        self.shell_variables: dict[str, str] = {}

    def make_nodes(self, n: int) -> list[Host]:
        return [Host(self, i, PORT, PEER_PORT, self.client_net % i, self.peer_net % i, name=name) for i, name in enumerate(self.names, 1)]

    def host(self, name: str) -> Host:
        return self.nodes[self.names.index(name)]

    def new_directory(self, mode: int, uid: int = 0, gid: int = 0) -> str:
        path = tempfile.mkdtemp(dir=self.dir)
        os.chown(path, uid, gid)
        os.chmod(path, mode)
        return path

    def start(self) -> "Engine":
        previous = os.umask(0o22)
        self.make_root()
        os.umask(previous)
        os.chmod(write("%s/%s" % (self.bin, self.program), STAND_IN.encode()), 0o755)
        for name in os.listdir(MANIFESTS):
            if not name.startswith("."):
                shutil.copy(os.path.join(MANIFESTS, name), self.work)
        return self

    def make_root(self) -> None:
        for name in ("dev", "etc", "opt", "proc", "tmp", "var/tmp"):
            os.makedirs("%s/%s" % (self.root, name))
        for name in ("tmp", "var/tmp"):
            os.chmod("%s/%s" % (self.root, name), 0o1777)
        for path in filter(os.path.exists, ("/usr", "/bin", "/lib", "/lib64", "/etc/alternatives")):
            os.mkdir(self.root + path)
            self.system_mounts.append(Mount(path, path, True))
        files = [Mount("/dev/" + name, "/dev/" + name) for name in ("null", "urandom")]
        files += [Mount(os.path.join(BUILD, name), "/opt/" + name, True) for name in ("holdfast", "holdfastd")]
        for mount in files:
            write(self.root + mount.target, b"")
        self.system_mounts += files
        write(self.root + "/etc/nsswitch.conf", b"hosts: files\n")
        write(self.root + "/etc/host.conf", b"multi on\n")
        self.publish({})

    def publish(self, names: dict[Host, str]) -> None:
        """Replaces the name service."""
        lines = ["127.0.0.1 localhost\n"] + ["%s %s\n" % (host.peer_host, text) for host, text in names.items()]
        os.chmod(write(self.root + "/etc/hosts.new", "".join(lines).encode()), 0o644)
        os.rename(self.root + "/etc/hosts.new", self.root + "/etc/hosts")

    def freeze_names(self, host: Host) -> None:
        """The running container keeps getting the present answers of the name service."""
        frozen = shutil.copytree(self.root + "/etc", self.new_directory(0o755) + "/etc")
        run("nsenter", "-t", str(host.process.pid), "--mount", "mount", "-n", "--bind", frozen, self.root + "/etc")

    def end_processes(self) -> list[str]:
        """Containers may have exited: that is part of a crash loop."""
        super().end_processes()
        return []

    def reconcile(self) -> None:
        """Starts and restarts the containers that should run."""
        raise NotImplementedError

    def handle(self, call: Call) -> int:
        """Returns the exit status of the stand-in."""
        raise NotImplementedError

    def until(self, condition: Callable[[], object], what: str) -> None:
        def holds() -> bool:
            self.reconcile()
            if condition():
                return True
            time.sleep(RETRY_S)
            return False

        wait_for(holds, 30, what)

    def calls(self, server: socket.socket, shell: subprocess.Popen) -> Iterator[tuple[socket.socket, Call]]:
        while shell.poll() is None:
            self.reconcile()
            with contextlib.suppress(TimeoutError):
                link = server.accept()[0]
                words, files, _, _ = socket.recv_fds(link, 1 << 16, 3)
                yield link, Call(json.loads(words), files)

    def shell(self, script: str) -> str:
        """Runs the script in a copy of deploy/containers, with the variables that earlier scripts have set. Returns its output."""
        variables = dict(self.shell_variables, PATH=":".join((self.bin, BUILD, "/usr/bin", "/bin")), HOLDFAST_PROFILE="none")
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server, tempfile.TemporaryFile("a+", dir=self.dir) as log:
            server.bind(self.bin + "/socket")
            server.listen()
            server.settimeout(0.02)
            shell = subprocess.Popen(["bash", "-aeuo", "pipefail", "-c", "%s\nenv -0 >%s/variables" % (script, self.bin)], env=variables, cwd=self.work,
                                     stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
            try:
                for link, call in self.calls(server, shell):
                    with link:
                        status = self.handle(call)
                        for file in call.files:
                            os.close(file)
                        link.send(bytes([status]))
                expect(shell.returncode == 0, "exit status %d", shell.returncode)
            except (Failed, subprocess.TimeoutExpired) as e:
                log.seek(0)
                raise Failed("%s\n%s\n%s" % (e, script, log.read()[-3000:])) from e
            finally:
                shell.kill()
                shell.wait()
                os.remove(self.bin + "/socket")
            self.shell_variables = dict(entry.split("=", 1) for entry in read(self.bin + "/variables").decode().split("\0") if entry)
            log.seek(0)
            return log.read()

    def blocks(self, heading: str) -> list[str]:
        section = re.search(r"^#+ %s\n(.*?)(?:^#|\Z)" % heading, read(os.path.join(TOP, PAGE)).decode(), re.MULTILINE | re.DOTALL)
        return [block.code for block in manual_blocks.parse(PAGE, section[1]) if block.language == "sh"]

    def follow(self, heading: str, *chosen: int, **variables: object) -> str:
        """Runs the chosen blocks of a section of the page (default: all), with the variables that its text asks for."""
        blocks = self.blocks(heading)
        self.shell_variables.update({name: str(value) for name, value in variables.items()})
        return self.shell("".join(blocks[i] for i in chosen or range(len(blocks))))
