"""holdfast recover: whatever is left of a cluster becomes one again."""
import glob
import os
import shutil
import signal
import subprocess
import tarfile

from cli import answer, begin, holdfast
from cluster import Cluster, expect, wait_for
from load import Load
from members import wait_voters
from recovery import kill_all, recovered, restart
from released import HERE, ROWS, alike
from stock import holdings, read, small_disk, stock, write

EXIT_DATA_DIR, EXIT_REFUSED = 2, 5
SMALL = dict(segment_bytes="64k")
FORGETFUL = dict(SMALL, log_keep_entries=0)


def files_of(node):
    return {path: read(path) for path in glob.glob(node.dir + "/*") if not path.endswith("-shm")}


def test_two_logs_of_three_have_every_acknowledged_write():
    with Cluster(**SMALL) as c:
        with Load(c.nodes, per_node=2) as load:
            load.wait_done(50)
            left = c.followers()
            kill_all(c)
        before = [files_of(n) for n in left]
        expect(not answer(c, "recover", "plan", left[0].dir)["complete"], "one of three is not sure to have all")
        (first,), said = recovered(c, *(n.dir for n in left))
        expect(said["complete"] and [files_of(n) for n in left] == before, "%s", said)
        return "%d acknowledged, %d unknown" % load.check(int(first.call("GET", "counter")))


def test_a_survivor_of_replaced_machines():
    """With other ids and addresses; an old member that finds it stops."""
    with Cluster(**SMALL) as c:
        for old, new, voters in ((1, 4, (2, 3, 4)), (2, 5, (3, 4, 5))):
            c.nodes[old - 1].kill()
            c.newcomer(new).join(c.wait_ready(), replace=old)
            wait_voters(c, voters)
        survivor = c.nodes[4]
        with survivor.wire(30) as w:
            stock(w)
        before = holdings(survivor)
        wait_for(lambda i=int(c.wait_leader().info()["commit_index"]): int(survivor.info()["durable_index"]) >= i, 10, "its log")
        kill_all(c)
        nodes, _ = recovered(c, survivor.dir, ids=(12, 11, 13))
        nodes[1].peer_port = survivor.peer_port
        nodes[0].call("MEMBER", "UPDATE-ADDRESS", 11, survivor.peer_address())
        for n in nodes[1:]:
            n.join(nodes[0], node_id=n.id)
        wait_voters(c, (11, 12, 13))
        nodes[0].kill()
        expect(holdings(c.wait_ready()) == before, "it differs")
        old = c.nodes[2].start()
        expect(old.wait_exit() == 6 and "was superseded" in old.log_text(), "the old member did not stop")


def test_the_others_do_not_found_an_empty_cluster_beside_it():
    with Cluster(**SMALL) as c:
        c.nodes[0].call("SET", "k", "v")
        holdfast(c, "backup", "b.db")
        kill_all(c)
        for n in c.nodes:
            n.dir += ".new"
        holdfast(c, "recover", "apply", "b.db", "--into", c.nodes[0].dir, "--members", c.members())
        c.nodes[0].start()
        c.wait_ready()
        for n in c.nodes[1:]:
            expect(n.start().wait_exit() == 1 and "start with --join" in n.log_text(), "%s went on", n)


def test_a_rehearsal_beside_production():
    with Cluster(1) as c:
        node = c.nodes[0]
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        node.call("LOCK", "ACQUIRE", "deploy", session)
        node.call("LOCK", "REQUEST", "rollout", session, "OWNER", "run-1", "TTL", 600000)
        with node.wire() as waiter:
            waiter.send("BLPOP", "jobs", 0)
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1", 10, "a waiter")
            holdfast(c, "backup", "b.db")
        node.call("EVAL", "for i = 1, 500 do redis.call('INCR', 'later') end", 0)
        token = node.call("LOCK", "ACQUIRE", "other", session)
        (first,), said = recovered(c, "b.db", ends_waits=True)
        expect("after this copy" in said["missing"] and first.call("SESSION", "LIST") == [], "sessions end")
        expect(first.call("LOCK", "INFO", "rollout") == first.call("LOCK", "INFO", "unused"), "an old lock is held")
        expect(first.call("LOCK", "ACQUIRE", "deploy", first.call("SESSION", "OPEN")) > token, "fencing tokens went back")
        first.call("RPUSH", "jobs", "a")
        expect(first.call("LPOP", "jobs") == b"a" and node.call("INCR", "later") == 501, "both go on")
        holdfast(c, "backup", "c.db", status=5, says="different clusters")
        kill_all(c)
        holdfast(c, "recover", "plan", node.dir, first.dir, status=8, says="different clusters")


def count(node, n):
    with node.wire() as w:
        for _ in range(n):
            w.call("EVAL", "redis.call('INCR', 'counter') return ARGV[1]", 0, "x" * 4000)  # The reply fills the log.


def expect_loss(c, *copies, says):
    holdfast(c, "recover", "plan", *copies, status=EXIT_REFUSED, says=says)
    expect(answer(c, "recover", "plan", *copies, status=EXIT_REFUSED)["known_loss"], "the JSON shows no loss")
    holdfast(c, "recover", "plan", *copies, "--accept-loss", says=says)
    holdfast(c, "recover", "apply", *copies, "--into", "never", "--members", "1=127.0.0.1:1", status=EXIT_REFUSED, says=says)
    expect(not os.path.exists(c.dir + "/never"), "a stopped recovery created its directory")


def test_any_sign_of_later_writes_stops_a_recovery():
    with Cluster(1, **SMALL) as c:
        node = c.nodes[0]
        holdfast(c, "backup", "old.db")
        count(node, 5)
        node.call("SET", "later", "intact")
        holdfast(c, "backup", "new.db")
        node.kill()
        write(c.dir + "/new.db", read(c.dir + "/new.db").replace(b"intact", b"broken"))
        expect_loss(c, "old.db", "new.db", says="according to new.db")
        holdfast(c, "recover", "apply", "old.db", "new.db", "--into", "lossy", "--members", "1=127.0.0.1:1",
                 "--accept-loss", says="according to new.db")
        for path in glob.glob(node.dir + "/state.db*") + glob.glob(node.dir + "/log-*"):
            os.unlink(path)
        expect_loss(c, "old.db", node.dir, says="according to " + node.dir)


def test_a_backup_and_a_log_without_its_state():
    with Cluster(1, **FORGETFUL) as c:
        node = c.nodes[0]
        holdfast(c, "backup", "old.db")
        count(node, 100)
        holdfast(c, "backup", "b.db")
        wait_for(lambda: not os.path.exists(node.dir + "/log-%016x" % 1), 20, "the log to be cut")
        node.kill(signal.SIGTERM)
        node.start(log_keep_entries=None)
        count(c.wait_ready(), 20)
        node.kill(signal.SIGTERM)
        write(node.dir + "/state.db", b"lost" * 2000)
        os.unlink(node.dir + "/meta")
        holdfast(c, "recover", "plan", node.dir, status=8, says="add a backup to the copies")
        expect_loss(c, node.dir, "old.db", says="has later entries, but requires a state")
        (first,), _ = recovered(c, "old.db", node.dir, "b.db")
        expect(first.call("GET", "counter") == b"120", "counted %s", first.call("GET", "counter"))


def test_a_damaged_log_as_far_as_it_is_whole():
    with Cluster(1, **SMALL) as c:
        node = c.nodes[0]
        count(node, 100)
        node.kill()
        for path in glob.glob(node.dir + "/state.db*"):
            os.unlink(path)
        logs, counts = sorted(glob.glob(node.dir + "/log-*")), [100]
        for spoil in (lambda: write(logs[4], read(logs[4]).replace(b"xx", b"xy", 1)), lambda: os.unlink(logs[2])):
            spoil()
            expect_loss(c, node.dir, says="is corrupt after")
            (first,), said = recovered(c, node.dir, "--accept-loss", ids=(len(counts) + 1,))
            counts.append(int(first.call("GET", "counter")))
            expect(not said["complete"] and "is corrupt after" in said["missing"] and counts[-1] < counts[-2], "%s: %s", counts, said)
        os.unlink(node.dir + "/watermark")
        expect_loss(c, node.dir, says="is corrupt after")


def last_index(node):
    return int(node.info()["last_index"])


def counter_at(c, index, *copies):
    into = "%s/at-%d" % (c.dir, index)
    holdfast(c, "recover", "apply", *copies, "--until", index, "--into", into)
    return holdfast(c, "export", "--backup", into + "/state.db", "--prefix", "counter", stderr=subprocess.DEVNULL)


def expect_unreachable(c, index, *copies, says):
    holdfast(c, "recover", "plan", *copies, "--until", index, status=8, says=says)
    holdfast(c, "recover", "apply", *copies, "--until", index, "--into", "never", status=8, says=says)
    expect(not os.path.exists(c.dir + "/never"), "a refused recovery created its directory")


def test_until_reaches_its_index_or_fails():
    with Cluster(1, **FORGETFUL) as c:
        node = c.nodes[0]
        old = answer(c, "backup", "old.db")["index"]
        count(node, 100)
        wait_for(lambda: not any(os.path.exists(node.dir + "/log-%016x" % i) for i in (1, 2, 3)), 20, "the log to be compacted")
        restart(node, signal.SIGTERM, log_keep_entries=None)
        recent = answer(c, "backup", "b.db")["index"]
        count(node, 5)
        wanted = last_index(node)
        count(node, 60)
        node.kill(signal.SIGTERM)
        end = answer(c, "recover", "plan", node.dir)["index"]
        expect_unreachable(c, wanted, node.dir, "old.db", says="(reachable: %d, %d); a log has that entry, but" % (old, end))
        everything, ranges = (node.dir, "old.db", "b.db"), "(reachable: %d, %d to %d); " % (old, recent, end)
        expect_unreachable(c, end + 1, *everything, says=ranges + "the copies end before")
        expect_unreachable(c, old + 1, *everything, says=ranges + "no log reaches back")
        expect_unreachable(c, old - 1, *everything, says=ranges + "no log reaches back")
        expect_unreachable(c, wanted, "b.db", says="(reachable: %d)" % recent)
        expect('"105"' in counter_at(c, wanted, *everything) and '"100"' in counter_at(c, recent, *everything), "the values")
        segment = [path for path in sorted(glob.glob(node.dir + "/log-*")) if b"xx" in read(path)][-2]
        write(segment, read(segment).replace(b"xx", b"xy", 1))
        expect_unreachable(c, end - 1, *everything, says="a log is corrupt before that index")
        shutil.rmtree("%s/at-%d" % (c.dir, wanted))
        expect('"105"' in counter_at(c, wanted, *everything), "an index before the corruption")


def test_until_and_entries_that_were_never_committed():
    with Cluster(election_timeout_ms=2000) as c:
        old, others = c.wait_leader(), c.followers()
        holdfast(c, "backup", "b.db")
        c.wait_same_state()
        with old.wire() as w:
            for n in others:
                n.kill()
            before = last_index(old)
            w.send("SET", "counter", "never")
            wait_for(lambda: int(old.info()["durable_index"]) > before, 10, "an entry that cannot commit")
            old.kill()
        holdfast(c, "recover", "plan", old.dir, "b.db", "--until", before + 1, status=EXIT_REFUSED, says="do not show")
        for n in others:
            n.start()
        c.wait_ready().call("SET", "counter", "committed")
        c.wait_same_state()
        others[0].kill(signal.SIGTERM)
        expect("never" not in counter_at(c, before + 1, old.dir, others[0].dir, "b.db"), "the overwritten entry was used")


def test_a_rejected_directory_does_not_vouch_for_its_node():
    with Cluster() as c:
        c.nodes[2].kill()
        shutil.rmtree(c.nodes[2].dir)
        expect(c.nodes[2].start().wait_exit() == 6, "a node that lost its disk was accepted")
        kill_all(c)
        expect(not answer(c, "recover", "plan", c.nodes[0].dir, c.nodes[2].dir)["complete"], "an emptied log counts as complete")


def test_a_directory_of_the_released_version():
    with Cluster(1) as c, tarfile.open(os.path.join(HERE, "0.1", "killed.tar.xz")) as archive:
        archive.extractall(c.dir + "/old")
        (first,), _ = recovered(c, "old")
        expect(int(first.call("GET", "load")) >= int(read(c.dir + "/old/acknowledged")), "writes are lost")
        expect(all(alike(first.call(*ask), want) for _, ask, want in ROWS), "rows are lost")


def test_the_holds_cover_leases_and_running_jobs(node):
    def expect_holds(held_s, grace_s):
        backup = "backup-%d-%d.db" % (held_s, grace_s)
        holdfast(node, "backup", backup)
        made = answer(node, "recover", "apply", backup, "--members", "1=127.0.0.1:7501", "--into", backup + ".new")["made"]
        expect([round(made[field], -4) for field in ("held_ms", "grace_ms")] == [held_s * 1000, grace_s * 1000], "%s", made)

    def request(lock, owner, seconds):
        return ("LOCK", "REQUEST", lock, session, "OWNER", owner, "TTL", seconds * 1000)

    session, worker = (node.call("SESSION", "OPEN", "TTL", ms) for ms in (250_000, 400_000))
    node.call(*request("a", "o", 300))
    node.advance(200)  # The copy may lack a later extension.
    expect_holds(300, 10)
    node.call("QUEUE", "PUT", "q", "x")
    expect(node.call("QUEUE", "TAKE", "q", worker), "no job was taken")
    expect_holds(400, 400)
    node.call(*request("b", "o", 500))
    node.call("LOCK", "EXTEND", "b", "OWNER", "o", "TTL", 1000)  # It does not shorten the lease.
    expect_holds(500, 400)
    with begin(node, "lock", "acquire", "a", "--owner", "other", "--ttl", "3650d", "--wait", "1h") as waiter:
        try:
            wait_for(lambda: node.call("LOCK", "INFO", "a")[-1], 20, "the owner to wait")
            expect_holds(3650 * 86400, 400)
        finally:
            waiter.terminate()


def test_addresses_keep_their_ids_and_directories_their_owner():
    with Cluster() as c:
        kill_all(c)
        old, owner = c.nodes[0].dir, 961 if os.geteuid() == 0 else os.geteuid()
        os.chown(old, owner, -1)
        holdfast(c, "recover", "apply", old, "--into", "new", "--members", "127.0.0.1:1", status=2, says="no member at '127.0.0.1:1'")
        members = "%s,9=%s" % (c.nodes[2].peer_address(), c.nodes[0].peer_address())
        expect(answer(c, "recover", "apply", old, "--into", "new", "--members", members)["made"]["id"] == 3, "the ID was not kept")
        expect(b"member 9 " in read(c.dir + "/new/join"), "the explicit ID was not used")
        owners = {os.stat(path).st_uid for path in glob.glob(c.dir + "/new/*") + [c.dir + "/new"]}
        expect(owners == {owner}, "the new directory belongs to %s", owners)


def test_nothing_is_half_done():
    with Cluster(1) as c:
        node = c.nodes[0]
        node.call("SET", "k", "v")
        holdfast(c, "recover", "plan", node.dir, status=8, says="in use")
        node.kill()
        holdfast(c, "recover", "plan", node.dir + "/state.db", status=8, says="use its data directory")
        holdfast(c, "recover", "apply", node.dir, "--into", node.dir, status=7, says="not empty")
        holdfast(c, "recover", "apply", node.dir, "--into", "new", "--members", "1=a", status=2, says="--members")
        os.rename(node.dir, c.dir + "/old")
        os.makedirs(node.dir + "/recovering")  # As a kill leaves it.
        for name in ("state.db", "recovering/state.db"):
            write(os.path.join(node.dir, name), b"half")
        expect(node.start().wait_exit() == EXIT_DATA_DIR and "was interrupted" in node.log_text(), "a node started on it")
        holdfast(c, "recover", "apply", "old", "--into", node.dir)
        holdfast(c, "recover", "apply", "old", "--into", node.dir, status=7, says="not empty")
        node.start()
        expect(c.wait_ready().call("INCR", "n") == 1 and node.call("GET", "k") == b"v", "with the settings that it had")


def test_a_disk_that_is_too_small():
    with Cluster(1, **SMALL) as c:
        c.nodes[0].call("SET", "large", "x" * 400000)
        c.nodes[0].kill()
        for path in glob.glob(c.nodes[0].dir + "/state.db*"):
            os.unlink(path)
        for kib in (16, 400, 800):
            with small_disk(os.path.join(c.dir, "small%d" % kib), kib) as small:
                holdfast(c, "recover", "apply", c.nodes[0].dir, "--into", small, status=7, says="no cluster was created")
                expect(os.listdir(small) == ["lock"], "left: %s", os.listdir(small))
