"""A bit that flips in a node's state file: it is noticed, wherever it is, nothing damaged is served, and the node gets
another state from the others, without an operator."""
import ctypes
import ctypes.util
import glob
import os
import random
import shutil
import sqlite3
import struct
import time

import cli
from cluster import SEED, Cluster, Unavailable, expect, wait_for
from levels import wait_level
from state_file import ROWS, SETTINGS, VALUE, damage_row, expect_all, fill, healed, scrubbed, state_of, stop
from stock import read, write
from wire import Lost, ReplyError


def test_damaged_row_of_a_follower():
    """Found when the row is read, which is not served; the node starts anew without the file, which is kept."""
    with Cluster(**SETTINGS) as c:
        fill(c)
        node = c.followers()[0]
        stop(node)
        damage_row(node)
        node.start(scrub_interval_s=0)
        c.wait_ready()
        pid = node.process.pid
        try:
            with node.wire(10) as w:
                w.call("READONLY")
                for i in range(ROWS):
                    expect(w.call("GET", "row:%d" % i) == VALUE, "a damaged row was served")
        except (ReplyError, Lost):
            pass
        info = healed(node)
        expect("corrupt" in info["damage_why"], "INFO does not say why: %s", info["damage_why"])
        kept = glob.glob(state_of(node) + ".damaged-*")
        expect(len(kept) >= 1 and os.path.basename(kept[0]).startswith(info["damage_kept"]), "the damaged file was not kept: %s", kept)
        expect(node.process.pid == pid and node.alive(), "the process is another one")
        with open("/proc/%d/comm" % pid, encoding="ascii") as f:
            expect(f.read() == "holdfastd\n", "the process has another name")
        expect_all(c, node)
        expect(scrubbed(node)["state"] == b"sound", "after healing")


def test_state_file_taken_away():
    """Deleted, cut short, overwritten, or an older one put back: each is a state that is missing."""
    with Cluster(**SETTINGS) as c:
        node = c.followers()[0]
        with c.wait_leader().wire() as w:
            w.pipeline([("SET", "early:%d" % i, "1") for i in range(50)])
        c.wait_same_state()
        stop(node)
        older = read(state_of(node))
        node.start()
        c.wait_ready()
        fill(c)
        for count, how in enumerate((b"", older, b"no database at all" * 400, None)):
            stop(node)
            if how is None:
                os.remove(state_of(node))
            else:
                write(state_of(node), how)
            node.start()
            healed(node, count)
            c.wait_ready()
            expect_all(c, node)
        return "kept: %s" % ", ".join(sorted(os.path.basename(p) for p in glob.glob(state_of(node) + ".damaged-*")))


def flip(path, chance, place):
    """Flip one bit; where."""
    size = os.path.getsize(path)
    at = chance.randrange(0, 100) if place == "header" else chance.randrange(100, size)
    if place == "header" and 60 <= at < 64:
        at = 68  # The version is not taken for damage: it may be that of a newer program.
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ (1 << chance.randrange(8))]))
    return at


def test_any_bit_slow():
    """Bits that chance picks, in the header and in pages of all kinds: each is found, or means nothing."""
    chance = random.Random(SEED)
    with Cluster(**SETTINGS) as c:
        fill(c)
        node, count, meant = c.followers()[0], 0, 0
        for place in ("header", "page", "page"):
            stop(node)
            at = flip(state_of(node), chance, place)
            node.start()

            def known(count=count):
                info = node.info()
                if int(info["healings"]) > count or info["healing"] != "0":
                    return "damage"
                return "nothing" if scrubbed(node)["state"] == b"sound" else None
            if wait_for(known, 30, "byte %d to be judged" % at) == "damage":
                healed(node, count)
                count += 1
            else:
                meant += 1
            c.wait_ready()
            expect_all(c, node)
        return "%d found, %d meant nothing" % (count, meant)


def test_killed_before_the_state_was_quarantined():
    """What was found wrong is not served by the next start, nor called healed."""
    with Cluster(scrub_interval_s=0, **SETTINGS) as c:
        fill(c)
        node = c.followers()[0]
        stop(node)
        with open(os.path.join(node.dir, "damage"), "w", encoding="ascii") as f:  # As a kill at that moment leaves it.
            f.write("found_ms 1\nhealed_ms 0\nhealings 0\ncondemned_at 7\nkept \nwhy for a test\n")
        node.start()
        info = healed(node)
        expect(info["damage_kept"] == "state.db.damaged-7" and os.path.exists(state_of(node) + ".damaged-7"), "not quarantined: %s", info)
        c.wait_ready()
        expect_all(c, node)
        stop(node)
        node.start()
        c.wait_ready()
        expect(node.info()["healings"] == "1" and not os.path.exists(state_of(node) + ".damaged-7-2"), "quarantined twice")


def test_a_disk_that_spoils_one_state_after_another():
    """After some healings in a row the others are left in peace for a while, unless an operator says otherwise."""
    with Cluster(**SETTINGS) as c:
        fill(c)
        leader, (node, other) = c.wait_leader(), c.followers()
        stop(node)
        note = os.path.join(node.dir, "damage")
        with open(note, "w", encoding="ascii") as f:
            f.write("found_ms %d\nhealed_ms %d\nhealings 4\nrelapses 3\n" % (2 * (time.time() * 1000,)))
        os.remove(state_of(node))
        node.start()
        wait_for(lambda: "the next attempt is in" in node.info()["healing_waits_for"], 15, "it to say that it rests")
        wait_for(lambda: leader.peers_linked() == 2, 15, "its links")
        cli.holdfast(c, "drain", "n%d" % other.id, status=5, says="lose its quorum")
        cli.holdfast(c, "--nodes", node.address(), "check", status=3, says="has a member list")
        expect(node.info()["healing"] == "1", "it did not rest")
        stop(node)
        os.remove(note)
        node.start()
        healed(node)
        c.wait_ready()
        expect_all(c, node)


def test_nobody_is_drained_while_another_heals():
    """It is up, but can acknowledge nothing before it has a state."""
    with Cluster(snapshot_bytes_per_s="1k", **SETTINGS) as c:
        fill(c)
        leader, (node, other) = c.wait_leader(), c.followers()
        node.kill()
        os.remove(state_of(node))
        node.start()
        # The node asks the first peer that it connects to, which need not be the leader.
        wait_for(lambda: "has lost its state: creating a snapshot" in leader.log_text() + other.log_text(), 20, "a snapshot to start")
        wait_for(lambda: leader.peers_linked() == 2, 15, "the leader to connect to both followers")
        cli.holdfast(c, "drain", "n%d" % other.id, status=5, says="lose its quorum")


META_NUMBERS = """applied applied_term clock_ms revision keys keys_with_ttl configuration_index sessions sessions_with_ttl
    sessions_hash locks locks_with_ttl locks_hash scripts scripts_hash parts parts_hash trash trash_with_ttl trash_hash waits
    waits_with_ttl waits_hash""".split()


def make_wrong(node):
    """Its state is whole, and another one: it says it has seen more changes than there were."""
    name = ctypes.util.find_library("xxhash")
    if name is None:
        raise Unavailable("there is no libxxhash")
    digest = ctypes.CDLL(name).XXH3_64bits
    digest.restype, digest.argtypes = ctypes.c_uint64, [ctypes.c_char_p, ctypes.c_size_t]
    db = sqlite3.connect(state_of(node))
    db.execute("UPDATE meta SET value = value + 1000 WHERE name = 'revision'")
    meta = dict(db.execute("SELECT name, value FROM meta"))
    numbers = [meta[n] & (1 << 64) - 1 for n in META_NUMBERS] + [int(meta["state_hash"], 16)]
    packed = struct.pack("<%dQ" % len(numbers), *numbers)
    if "feature_level" in meta:
        packed += meta["databases"] + struct.pack("<Q", meta["feature_level"])
    if "cluster_identity" in meta:
        packed += struct.pack("<QQ", int(meta["cluster_identity"], 16), meta["cluster_identity_index"])
    if meta.get("settings"):
        packed += struct.pack("<Qq", meta["settings"], meta["settings_hash"])
    db.execute("UPDATE meta SET value = ? WHERE name = 'meta_digest'", ("%016x" % digest(packed, len(packed)),))
    db.commit()
    db.close()


def test_other_state_than_most():
    """A state that is whole and wrong can only be found by comparing. One against one is no majority: both say so, and
    nobody does anything. With the third it is clear who heals."""
    with Cluster(**SETTINGS) as c:
        fill(c)
        node, third = c.followers()
        stop(third)
        stop(node)
        make_wrong(node)
        node.start()
        both = [n for n in c.nodes if n is not third]
        wait_for(lambda: all(n.info()["states_split"] == "1" for n in both), 30, "both to say that they differ")
        for n in both:
            with n.wire() as w:
                get, incr, _, stale = w.pipeline([("GET", "a"), ("INCR", "a"), ("READONLY",), ("GET", "a")])
                replies = [get, incr, stale, *w.pipeline([("HISTORY", "", "FROM", 0)])]
            expect(all(str(r).startswith("CLUSTERDOWN") for r in replies), "%s serves: %s", n, replies)
            expect(n.info()["readyz"].startswith("not ready"), "%s is ready", n)
        expect("resyncs automatically" not in cli.holdfast(c, "check", status=3), "check promises a repair")
        expect(all(n.info()["healings"] == "0" for n in both), "one of two was taken for the right one")
        expect(scrubbed(node)["state"] == b"sound", "a file that is whole was found damaged")
        third.start()
        info = healed(node)
        expect("most nodes" in info["damage_why"], "it healed for another reason: %s", info["damage_why"])
        expect(info["damage_kept"].endswith("-diverged") and info["healings"] == "1", "the wrong state was used again: %s", info)
        c.wait_ready()
        expect_all(c, node)


def test_recover_rejects_different_states() -> None:
    with Cluster(1) as c:
        node, copy = c.nodes[0], os.path.join(c.dir, "copy")
        wait_level(c)
        stop(node)
        shutil.copytree(node.dir, copy, ignore=shutil.ignore_patterns("spare*"))
        expect("differ" not in cli.holdfast(c, "recover", "plan", node.dir, copy), "a warning about equal states")
        for directory in (node.dir, copy):
            node.start(data_dir=directory)
            c.wait_ready().call("SET", "k", directory)
            stop(node)
        cli.holdfast(c, "recover", "plan", node.dir, copy, status=5, says="differ at index")
