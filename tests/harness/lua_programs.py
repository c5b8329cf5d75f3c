"""lua_programs.py - runs Lua programs with the client library of a build."""
import os
import signal
import subprocess

from cluster import BUILD, PATIENCE, die_with_parent, expect

WAIT_S = 120


def environment(c, build=BUILD):
    return dict(os.environ, HOLDFAST_NODES=c.addresses(), LUA_PATH=build + "/lua/?.lua;;", LUA_CPATH=build + "/lua/?.so;;")


def prepare_process():
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    die_with_parent()


def start(c, program, build=BUILD, **variables):
    """The program finds the module in `state`. Its output is unbuffered, and includes stderr."""
    program = "io.stdout:setvbuf('no') state = require 'state' " + program
    return subprocess.Popen(["lua5.4", "-e", program], env=dict(environment(c, build), **variables), cwd=c.dir, text=True, errors="replace",
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=prepare_process)


def finish(process, status=0):
    """Closes the program's input, and returns the rest of its output."""
    process.stdin.close()
    process.wait(WAIT_S * PATIENCE)
    output = process.stdout.read()
    expect(process.returncode == status, "the program exited with %d, not %d: %s", process.returncode, status, output)
    return output


def run(c, program, **how):
    return finish(start(c, program, **how))


def expect_line(process, line):
    got = process.stdout.readline()
    expect(got == line + "\n", "the program printed %r, not %r", got, line)
