#!/usr/bin/python3 -SE
"""systemctl for the machines of packaged_site.py: runs the commands of the real unit file, as the unit's user.

Unlike systemd, it does not restart a node, and does not repair the ownership of an existing data directory."""
import os
import pwd
import select
import signal
import socket
import subprocess
import sys

UNIT, PID, LOG, DATA = "/etc/holdfast.service", "/run/node.pid", "/run/journal", "/var/lib/holdfast"
USER = pwd.getpwnam("holdfast")


def lines_of(path):
    try:
        with open(path, encoding="utf-8") as f:
            return f.read().splitlines()
    except (FileNotFoundError, ProcessLookupError):
        return []


def unit(key):
    return [line.split("=", 1)[1] for line in lines_of(UNIT) if line.startswith(key + "=")]


def spawn(command, output, **variables):
    for path in unit("EnvironmentFile"):
        variables.update(line.split("=", 1) for line in lines_of(path.lstrip("-")) if "=" in line and line[0] != "#")
    variables.update((name, value) for name, value in os.environ.items() if name.endswith("SAN_OPTIONS"))
    return subprocess.Popen(["sh", "-c", "exec " + command], env=dict(variables, STATE_DIRECTORY=DATA), cwd="/", umask=0o077,
                            user=USER.pw_uid, group=USER.pw_gid, extra_groups=[], start_new_session=True,
                            stdin=subprocess.DEVNULL, stdout=output, stderr=output)


def main_pid():
    return next((int(pid) for pid in lines_of(PID) if "holdfastd" in "".join(lines_of("/proc/%s/cmdline" % pid))), None)


def stop(how=signal.SIGTERM):
    if pid := main_pid():
        process = os.pidfd_open(pid)
        os.kill(pid, how)
        select.select([process], [], [])
    return 0


def start():
    if main_pid():
        return 0
    if not os.path.exists(DATA):
        os.mkdir(DATA, 0o700)
        os.chown(DATA, USER.pw_uid, USER.pw_gid)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices, open(LOG, "ab") as log:
        notices.bind("\0notify-%d" % os.getpid())
        node = spawn(unit("ExecStart")[0], log, NOTIFY_SOCKET="@notify-%d" % os.getpid())
        with open(PID, "w", encoding="utf-8") as f:
            f.write(str(node.pid))
        while "--no-block" not in sys.argv and node.poll() is None:
            if select.select([notices], [], [], 0.1)[0] and b"READY=1" in notices.recv(1000) or serves_without_notice():
                break
    return 0 if node.returncode is None else "the node exited with status %d" % node.returncode


def serves_without_notice():
    """Version 0.1 does not report that it is ready."""
    is_old = b" 0.1." in subprocess.check_output(["holdfastd", "--version"]) if os.path.exists("/run/installed") else False
    address = next((line.split()[-1] for line in lines_of("/etc/holdfast/holdfast.conf") if line.startswith("listen")), "")
    return is_old and subprocess.call(["holdfast", "--nodes", address, "keys"], stdout=subprocess.DEVNULL) == 0


def reload():
    return any(spawn(command, None, MAINPID=str(main_pid())).wait() != 0 for command in unit("ExecReload"))


def show():
    print({"LoadState": "loaded", "MainPID": main_pid() or 0, "ActiveState": "active" if main_pid() else "failed"}.get(sys.argv[-2], ""))


VERBS = {"start": start, "stop": stop, "restart": lambda: stop() or start(), "reload": reload, "kill": lambda: stop(signal.SIGKILL),
         "enable": lambda: start() if "--now" in sys.argv else 0, "show": show, "reset-failed": lambda: 0}
sys.exit(VERBS[next(word for word in sys.argv[1:] if word[0] != "-")]())
