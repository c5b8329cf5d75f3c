"""What a released version knows and stores, later ones know and open: released.py has kept it."""
import glob
import json
import os
import signal
import tarfile

from clocks import Clock
from cluster import expect, free_ports, wait_for
from levels import NEWEST_LEVEL, wait_level
from released import (DIGESTS, HERE, YEAR_MS, alone, check_rows, continue_levels, expect_digests, words_of, write_levels,
                      write_rows)
from releases import LEVELS
from replies import fields
from sessions import open_session
from stock import stock_trees, trees_of

WITH_JOBS = [version for version, level in LEVELS.items() if level >= 3]


def opened(version, name):
    """A cluster of one node that goes on from an archive."""
    c = alone()
    node = c.nodes[0]
    os.mkdir(node.dir)
    with tarfile.open(os.path.join(HERE, version, name + ".tar.xz")) as archive:
        archive.extractall(node.dir)
    return c


def check_data(node, version):
    if LEVELS[version] >= 3:
        with open(os.path.join(node.dir, DIGESTS), encoding="ascii") as f:
            expect_digests(node, LEVELS[version], json.load(f))
        job = fields(node.call("QUEUE", "TAKE", "mail", open_session(node)))
        expect(job["id"] == b"urgent", "the next job is %s", job["id"])
    continue_levels(node, LEVELS[version])
    check_rows(node)


def test_no_release_has_the_newest_level():
    """New behavior goes into the newest level, so it would change a level that is frozen."""
    expect(NEWEST_LEVEL > max(LEVELS.values()), "level %d is released: begin the next version", NEWEST_LEVEL)


def test_data_after_a_stop():
    for version in LEVELS:
        with opened(version, "stopped") as c:
            check_data(c.nodes[0], version)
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
            check_data(node, version)


def test_a_copy_of_the_state():
    for version in LEVELS:
        with opened(version, "copy") as c:
            check_data(c.nodes[0], version)


def test_the_log_replays():
    """Without the state file, every entry is decoded and applied again."""
    for version in WITH_JOBS:
        c = opened(version, "killed")
        for path in glob.glob(c.nodes[0].dir + "/state.db*"):
            os.remove(path)
        with c:
            check_data(c.nodes[0], version)


def test_the_data_opens_ten_years_later_slow():
    """This also shows that the tests above do not depend on the date."""
    for version in WITH_JOBS:
        c = opened(version, "stopped")
        Clock(c.nodes[0]).set(10 * YEAR_MS // 1000)
        with c:
            wait_for(lambda: fields(c.nodes[0].call("SCHEDULE", "GET", "plain"))["total-put"], 15, "the schedule to run")
            check_data(c.nodes[0], version)


def test_words():
    port, = free_ports(1)
    then = set()
    for version in LEVELS:
        with open(os.path.join(HERE, version, "words.txt"), encoding="utf-8") as f:
            then |= set(f.read().splitlines())
    with alone(metrics_listen="127.0.0.1:%d" % port) as c:
        write_levels(c.nodes[0], max(LEVELS.values()))
        write_rows(c.nodes[0])
        gone = sorted(then - words_of(c.nodes[0], port))
    expect(len(then) > 500 and not gone, "not known any more: %s", gone)
