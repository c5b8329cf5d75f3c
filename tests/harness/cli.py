"""cli.py - the command line, as tests call it."""
import json
import os
import re
import subprocess

from cluster import HOLDFAST, PATIENCE, Failed, expect, wait_for

WAIT_S = 180
# The CLI prints these lines to stderr if a command takes more than a second, which depends on the machine.
PROGRESS = re.compile(r"^(\d+ .* (read|written)|.* is loading .*|.* is copying and verifying its state|from .* MiB"
                      r"|(applying the log|comparing states|verifying the state files): .*)\n", re.MULTILINE)


def begin(c, *words, env=None, **how):
    """A process of `holdfast` that knows the nodes of c."""
    how = dict(dict(stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace"), **how)
    return subprocess.Popen([HOLDFAST, *map(str, words)], env=dict(os.environ, HOLDFAST_NODES=c.addresses(), **env or {}), cwd=c.dir, **how)


def holdfast(c, *words, status=0, says="", **how):
    """Its output, without the lines of progress. It must end with that status (None: any), and say those words."""
    process = begin(c, "--timeout", 30, *words, **how)
    said = process.communicate(timeout=WAIT_S * PATIENCE)[0]
    expect(status in (None, process.returncode) and says in said, "holdfast %s ended with %d: %s", words, process.returncode, said)
    return PROGRESS.sub("", said)


def answer(c, *words, status=0):
    """What it says to programs."""
    process = begin(c, "--timeout", 30, "-o", "json", *words, stderr=subprocess.PIPE)
    output, errors = process.communicate(timeout=WAIT_S * PATIENCE)
    expect(status in (None, process.returncode), "holdfast %s ended with %d: %s%s", words, process.returncode, output, errors)
    return json.loads(output)


def wait_says(run, status, *words):
    """Repeats run(), which returns an exit status and a text, until it has this status and these words. Returns the text."""
    def is_so():
        seen[:] = run()
        return seen[0] == status and all(word in seen[1] for word in words)

    seen = []
    try:
        wait_for(is_so, 30, "status %d and %s" % (status, words))
    except Failed as e:
        raise Failed("%s\n%s" % (e, "\n".join(map(str, seen)))) from e
    return seen[1]


def name(node):
    """How the CLI and the web UI refer to a node."""
    return "node %d (%s)" % (node.id, node.address())


def with_names(words, nodes):
    """Replaces {1} by the name of the first node, and so on."""
    return [word.format(None, *map(name, nodes)) for word in words]


def command_line(c, *args):
    return [HOLDFAST, "--nodes", c.addresses()] + [str(a) for a in args]


def tool(c, *args, text=True):
    """holdfast with these arguments: exit status, output, what it said on stderr."""
    done = subprocess.run(command_line(c, *args), capture_output=True, text=text, timeout=60 * PATIENCE, check=False)
    return done.returncode, done.stdout, done.stderr
