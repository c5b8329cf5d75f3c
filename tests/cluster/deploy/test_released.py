"""What a released version knows and stores, later ones know and open: released.py has kept it."""
import os
import signal
import tarfile

from cluster import expect, free_ports
from levels import wait_level
from released import HERE, alone, check_rows, words_of, write_rows
from releases import LEVELS
from stock import stock_trees, trees_of


def opened(version, name):
    """A cluster of one node that goes on from an archive."""
    c = alone()
    node = c.nodes[0]
    os.mkdir(node.dir)
    with tarfile.open(os.path.join(HERE, version, name + ".tar.xz")) as archive:
        archive.extractall(node.dir)
    return c


def test_data_after_a_stop():
    for version in LEVELS:
        with opened(version, "stopped") as c:
            check_rows(c.nodes[0])
            wait_level(c)
            with c.nodes[0].wire(30) as w:
                stock_trees(w)
            trees = trees_of(c.nodes[0])
            expect(c.nodes[0].kill(signal.SIGTERM) == 0, "its end")
            c.nodes[0].start()
            c.wait_ready()
            expect(c.nodes[0].call("GET", "guarded") == b"1", "what was written since")
            expect(trees_of(c.nodes[0]) == trees, "sets, sorted sets and streams in the migrated data")


def test_data_after_a_kill():
    for version in LEVELS:
        with opened(version, "killed") as c:
            node = c.nodes[0]
            with open(os.path.join(node.dir, "acknowledged"), encoding="ascii") as f:
                acknowledged = int(f.read())
            expect(0 <= int(node.call("GET", "load")) - acknowledged <= 1, "%s of %d that were counted", node.call("GET", "load"), acknowledged)
            check_rows(node)


def test_a_copy_of_the_state():
    for version in LEVELS:
        with opened(version, "copy") as c:
            check_rows(c.nodes[0])


def test_words():
    port, = free_ports(1)
    then = set()
    for version in LEVELS:
        with open(os.path.join(HERE, version, "words.txt"), encoding="utf-8") as f:
            then |= set(f.read().splitlines())
    with alone(metrics_listen="127.0.0.1:%d" % port) as c:
        write_rows(c.nodes[0])
        gone = sorted(then - words_of(c.nodes[0], port))
    expect(len(then) > 500 and not gone, "not known any more: %s", gone)
