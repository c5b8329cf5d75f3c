"""A quarantined state file that is intact is used again, unless it differed from the majority's state."""
import json
import os
import shutil

from cli import tool
from cluster import Cluster, expect
from faults.disks import DiskCluster
from recordings import recorded_cluster
from state_file import ROWS, SETTINGS, expect_all, fill, healed, quarantine_every_state, quarantined, state_of, stop

EXIT_DATA_DIR, EXIT_INPUT = 2, 8


def expect_comeback(c):
    code, out, err = tool(c, "-o", "json", "recover", "apply", c.nodes[0].dir, "--into", os.path.join(c.dir, "new"))
    expect(code == 0 and json.loads(out)["made"]["keys"] == ROWS, "recover does not use the file: %s %s", out, err)
    c.start()
    for n in c.nodes:
        healed(n)
        expect_all(c, n)
        expect(not quarantined(n), "%s left %s", n, quarantined(n))
    out = tool(c, "status")[1]
    expect(out.count("and is using it again") == len(c.nodes) and "resynced" not in out, "the reuse is not reported: %s", out)


def test_a_cluster_that_quarantined_every_state_comes_back():
    with Cluster(**SETTINGS) as c:
        fill(c)
        quarantine_every_state(c)
        expect_comeback(c)


def test_a_cluster_that_0_2_quarantined_comes_back_from_a_recording():
    with recorded_cluster("0.2", "quarantined", **SETTINGS) as c:
        expect_comeback(c)


def test_diverged_file_of_0_2_is_not_used():
    with Cluster(**SETTINGS) as c:
        fill(c)
        node = c.followers()[0]
        stop(node)
        kept = state_of(node) + ".damaged-7"
        os.rename(state_of(node), kept)
        with open(os.path.join(node.dir, "damage"), "w", encoding="ascii") as f:
            f.write("found_ms 1\nhealed_ms 0\nhealings 0\nrelapses 0\ncondemned_at 0\nkept state.db.damaged-7\n"
                    "why at index 7 most nodes had another state than this one (0000000000000001, here 0000000000000002)\n")
        expect(tool(c, "recover", "plan", node.dir)[0] == EXIT_INPUT, "recover plan offers the diverged state")
        node.start()
        healed(node)
        expect(os.path.exists(kept), "the diverged state was used again")


def test_file_of_an_earlier_cluster_is_not_used():
    """The same settings give the same cluster id, but not the same identity."""
    with Cluster(1, **SETTINGS) as c:
        node, kept = c.nodes[0], os.path.join(c.dir, "kept")
        fill(c)
        fill(c)
        stop(node)
        os.rename(state_of(node), kept)
        shutil.rmtree(node.dir)
        node.start()
        c.wait_ready()
        fill(c)
        stop(node)
        os.rename(kept, state_of(node) + ".damaged-0")
        expect(tool(c, "recover", "plan", node.dir)[0] == 0, "the file gets in the way of recover")
        os.remove(state_of(node))
        expect(node.start().wait_exit() == EXIT_DATA_DIR and len(quarantined(node)) == 1, "the file was taken back")


def test_recover_and_verify_report_a_failed_read():
    """An unreadable file is not reported as corrupt, and no plan is made without it."""
    with DiskCluster(1) as c:
        node = c.nodes[0]
        node.call("SET", "k", "v")
        node.call("SAVE")
        stop(node)
        for name, args in (("state.db", ("recover", "plan", node.dir)), ("log-", ("recover", "plan", node.dir)),
                           ("dump.db", ("backup", "verify", os.path.join(node.dir, "dump.db")))):
            c.disk(node).fail("EIO", "read", name)
            code, out, err = tool(c, *args)
            expect(code == EXIT_INPUT and ("nput/output error" in err or "I/O error" in err) and not any(word in out + err for word in ("damaged", "corrupt")),
                   "%s with an unreadable %s: status %d: %s%s", args[:2], name, code, out, err)
            c.disk(node).heal()
            expect(tool(c, *args)[0] == 0, "%s fails on a healthy disk", args[:2])
