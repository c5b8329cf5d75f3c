"""churn.py - members that come and go while a campaign's other faults do: operators, each a thread with a list of changes to
see through, and what must be true of the list of members afterwards.

An operator insists: a change that was refused for the moment, or of which nobody could tell, is asked for again through
another node until it is acknowledged. Then the node that said so must list it, and in the end all nodes must."""
import os
import random
import shutil
import signal
import threading
import time
from collections import Counter

import cluster
from cluster import PATIENCE, Joiner, expect, free_ports, wait_for
from faults.disks import CONTROL
from members import members
from replies import fields

EXIT_USAGE, EXIT_EXPELLED = 1, 6
VOTERS = (3, 5)  # The fewest there are after a round, and the most.
INSIST_S = 150
WAITED_S = 3.5  # Less than a node waits for a change to arrive.
CLOUDED_S = 10  # More than twice as long as a node keeps a request.
# Answers that promise that nothing was done, and pass.
FOR_NOW = ("CLUSTERDOWN", "TRYAGAIN", "LOADING", "OVERLOADED", "INPROGRESS")
# Refusals that pass when the faults do.
WHY_NOT_NOW = ("is unreachable", "has not caught up", "would lose its quorum", "transfer timed out", "cannot transfer leadership",
               "a different node won the election", "of unknown outcome")
# Why a node that asks to be taken in may be told to come again.
JOIN_AGAIN = WHY_NOT_NOW + ("CLUSTERDOWN", "INPROGRESS", "UNKNOWN", "did not reply", "Connection refused", "Connection reset",
                            "TRYAGAIN", "LOADING", "the join token")
GONE = frozenset([None])


class Newcomer(Joiner):
    """A node of the campaign that is no founder. Its id comes with the cluster's answer; before, it is a name."""

    def __init__(self, c, number):
        ports = free_ports(3)
        super().__init__(c, None, ports[0], ports[1], name="new%d" % number)
        self.peer_listen = "127.0.0.1:%d" % ports[2]

    def given_id(self):
        """What its file says; None when it was not taken in yet."""
        try:
            with open(os.path.join(self.dir, "join"), encoding="ascii") as f:
                return next(int(line.split()[1]) for line in f if line.startswith("node "))
        except (OSError, StopIteration):
            return None


def listens_at(node):
    """The port that only the switch knows."""
    return int(node.peer_listen.rsplit(":", 1)[1])


class Roster:
    """By id, what a member may be as far as anyone was told: "voter", "learner", None for gone."""

    def __init__(self, ids):
        self.mutex = threading.Lock()
        self.may = {i: frozenset(["voter"]) for i in ids}
        self.clouded = {}  # Since when a request about it may still be on its way, and be done once more.
        self.addresses = set()  # Of learners that nobody was told the ids of.

    def tried(self, i, roles):
        with self.mutex:
            self.may[i] = self.may.get(i, frozenset()) | roles

    def done(self, i, roles):
        with self.mutex:
            self.may[i] = self.may[i] | roles if i in self.clouded and roles != GONE else roles

    def cloud(self, i):
        with self.mutex:
            self.clouded[i] = time.monotonic()

    def clear_up(self, listed):
        """What was on its way has arrived by now, when it was long ago."""
        with self.mutex:
            for i, since in list(self.clouded.items()):
                if time.monotonic() - since > CLOUDED_S * PATIENCE:
                    self.may[i] = frozenset([listed[i]["role"].decode() if i in listed else None])
                    del self.clouded[i]

    def voters(self):
        with self.mutex:
            return sorted(i for i, roles in self.may.items() if "voter" in roles)

    def check(self, listed, by):
        """Against what MEMBER LIST says at a node."""
        with self.mutex:
            for i, roles in self.may.items():
                there = listed[i]["role"].decode() if i in listed else None
                expect(there in roles, "%s lists node %d as %s, but what was acknowledged makes it %s", by, i, there, sorted(map(str, roles)))
            strange = [m for i, m in listed.items() if i not in self.may and m["peer_address"].decode() not in self.addresses]
            expect(not strange, "%s lists members that nobody asked for: %s", by, strange)


class Operator:
    """One list of changes, in a thread of its own."""

    def __init__(self, crowd, title, script, chance):
        self.crowd, self.c, self.roster, self.title, self.chance = crowd, crowd.c, crowd.roster, title, chance
        self.told = "nothing yet"
        self.error = None
        self.thread = threading.Thread(target=self.run, args=(script,), daemon=True)
        self.thread.start()

    def run(self, script):
        try:
            script(self)
        except BaseException as e:  # pylint: disable=broad-except
            self.error = e

    def finish(self):
        expect(not self.thread.is_alive(), "the operator of '%s' has not finished; the last it was told is: %s", self.title, self.told)
        if self.error is not None:
            raise self.error

    def anyone(self):
        """A member that runs, or is thought to."""
        return self.chance.choice([n for n in self.c.up() if n not in self.crowd.leaving] or self.c.nodes)

    def ask(self, *words, about, roles, unsure=False):
        """MEMBER words until it is acknowledged that `about` is one of roles; the answer, None when it turned out to be so.
        unsure: it may be so already."""
        end = time.monotonic() + INSIST_S * PATIENCE
        self.roster.tried(about, roles)
        while True:
            node = self.anyone()
            try:
                with node.wire() as w:
                    began = time.monotonic()
                    answer = fields(w.call("MEMBER", *words))
                    if answer["index"] != 0 and time.monotonic() - began < WAITED_S:
                        self.must_be_listed(w, node, about, roles)
                break
            except cluster.Lost as e:
                self.told, unsure = str(e), True
            except cluster.ReplyError as e:
                self.told = str(e)
                if unsure and "is not a member" in self.told and roles == GONE:
                    answer = None
                    break
                unsure |= e.code == "UNKNOWN"
                self.judge(e, words)
            if unsure:
                self.roster.cloud(about)
            expect(time.monotonic() < end, "MEMBER %s of '%s' was never done: %s", words, self.title, self.told)
            time.sleep(0.05 * self.chance.random())
        self.roster.done(about, roles)
        self.crowd.counts["%s acknowledged" % words[0].lower()] += 1
        return answer

    def judge(self, e, words):
        """Is this a refusal that passes?"""
        passes = e.code in FOR_NOW or e.code == "UNKNOWN" or (e.code == "REFUSED" and any(why in self.told for why in WHY_NOT_NOW))
        expect(passes, "MEMBER %s of '%s' was answered: %s", words, self.title, e)
        self.crowd.counts.update({"REFUSED": ["changes refused for now"], "INPROGRESS": ["changes told to wait"],
                                  "UNKNOWN": ["changes of unknown outcome"]}.get(e.code, []))

    def must_be_listed(self, wire, node, about, roles):
        """The node that acknowledged a change has applied it; unless nothing had to be written, or it waited for as long as
        it may."""
        listed = {m["id"]: m["role"].decode() for m in (fields(flat) for flat in wire.call("MEMBER", "LIST"))}
        if about not in self.roster.clouded:
            expect(listed.get(about) in roles, "%s acknowledged that node %d is %s, and lists it as %s", node, about, sorted(map(str, roles)),
                   listed.get(about))

    def seen(self, condition, what):
        """Until some node lists the members so."""

        def so():
            self.told = members(self.anyone())
            return condition(self.told)

        return wait_for(so, INSIST_S, "%s: %s" % (self.title, what))

    # What lists of changes are made of.

    def remove(self, node):
        self.crowd.leaving.add(node)
        self.ask("REMOVE", node.id, about=node.id, roles=GONE)

    def start_joining(self, node, **settings):
        """One try: start it with a token of some node; when it ends, because it was told so. True when it was taken in."""
        by = self.anyone()
        token = by.call("MEMBER", "TOKEN").decode()
        others = ",".join(n.address() for n in self.c.up() if n is not by)
        self.c.start_node(node, join=by.address() + ("," + others if others else ""), join_token=token, **settings)
        wait_for(lambda: node.given_id() or not node.alive(), 60, "%s to be taken in, or to give up" % node.name)
        if node.given_id():
            return True
        code, self.told = node.wait_exit(), node.log_text().splitlines()[-1]
        expect(code == EXIT_USAGE and any(why in self.told for why in JOIN_AGAIN), "%s ended with %s: %s", node.name, code, self.told)
        self.crowd.counts["joins told to come again"] += 1
        return False

    def take_in(self, replaces=None, learner=False):
        """A new node, until it is what it wants to be."""
        node = self.c.newcomer()
        settings = dict(learner="yes" if learner else None, replace=replaces.id if replaces is not None else None)
        if replaces is not None:
            self.crowd.leaving.add(replaces)
            self.roster.tried(replaces.id, GONE)
        wait_for(lambda: self.start_joining(node, **settings), INSIST_S, "%s: a node to be taken in" % self.title)
        node.id = node.given_id()
        self.roster.tried(node.id, frozenset(["learner"] if learner else ["learner", "voter"]))
        self.c.plug(node)
        self.address_of(node, node.peer_port)
        if not learner:
            self.seen(lambda m: node.id in m and m[node.id]["role"] == b"voter", "node %d to have its vote" % node.id)
            self.roster.done(node.id, frozenset(["voter"]))
        if replaces is not None:
            self.seen(lambda m: node.id in m and replaces.id not in m, "node %d to be replaced" % replaces.id)
            self.roster.done(replaces.id, GONE)
        self.crowd.counts["nodes taken in"] += 1
        return node

    def address_of(self, node, port):
        roles = self.roster.may[node.id]
        self.c.switch.take_in(node.id, port, listens_at(node)) if port != node.peer_port else None
        self.ask("UPDATE-ADDRESS", node.id, "127.0.0.1:%d" % port, about=node.id, roles=roles)


class Crowd:
    """Who belongs to the cluster, who is about to leave, and who is at work on it."""

    def __init__(self, c):
        self.c = c
        self.roster = Roster([n.id for n in c.nodes])
        self.operators = []
        self.leaving = set()  # They may end with EXIT_EXPELLED.
        self.busy = set()  # An operator has plans with them.
        self.planned = len(c.nodes)  # Voters, when all that is under way is done.
        self.is_one_lost = False
        self.counts = Counter()

    def operate(self, title, script, chance):
        self.operators.append(Operator(self, title, script, random.Random(chance.randrange(1 << 62))))

    def choose(self, nodes, chance, leader_first):
        """A voter that nobody has plans with."""
        voters = self.roster.voters()
        free = [n for n in nodes if n.id in voters and n not in self.busy | self.leaving]
        leader = next((n for n in free if is_leader(n)), None)
        if not free:
            return None
        node = leader if leader is not None and chance.random() < leader_first else chance.choice(free)
        self.busy.add(node)
        return node

    def at_work(self):
        return any(operator.thread.is_alive() for operator in self.operators)

    def finish(self):
        """All operators have seen their changes through."""
        for operator in self.operators:
            operator.finish()
        self.operators = []
        self.busy = set()
        self.is_one_lost = False

    def gone(self):
        """Members no more: they must end."""
        return [n for n in self.leaving if self.roster.may.get(n.id) == GONE]

    def retire(self, node):
        self.leaving.discard(node)
        self.c.unplug(node)
        self.counts["nodes that left"] += 1

    def check(self):
        for n in self.c.up():
            listed = members(n)
            self.roster.check(listed, n)
            self.roster.clear_up(listed)
        self.counts["member lists"] += len(self.c.up())


def is_leader(node):
    try:
        return node.alive() and not node.paused and node.info()["role"] == "leader"
    except (cluster.Lost, cluster.ReplyError):
        return False


# ---- Directories ----


def names(folder):
    return [name for name in os.listdir(folder) if name != CONTROL]


def empty(node):
    for name in names(node.dir):
        os.unlink(os.path.join(node.dir, name))


def copy(source, target):
    """All files, synced."""
    os.makedirs(target, exist_ok=True)
    for name in names(source):
        path = os.path.join(target, name)
        shutil.copyfile(os.path.join(source, name), path)
        sync(path)
    sync(target)


def sync(path):
    fd = os.open(path, os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)


# ---- Each kind of change is a generator like the faults: it begins, says who is concerned, and ends. The operator goes on
# as long as it takes. Without anybody whom it could concern, it does nothing. ----


def joins(stage):
    if stage.crowd.planned >= VOTERS[1]:
        return (yield [])
    stage.crowd.planned += 1
    stage.crowd.operate("join", lambda op: op.take_in(), stage.chance)
    yield stage.c.nodes[:1]


def learner_comes_and_goes(stage):
    def script(op):
        op.remove(op.take_in(learner=True))

    stage.crowd.operate("learner", script, stage.chance)
    yield stage.c.nodes[:1]


def removed(leader_first, stage):
    """With three voters another one comes afterwards."""
    crowd = stage.crowd
    node = crowd.choose(stage.c.nodes, stage.chance, leader_first)
    if node is None or crowd.is_one_lost or crowd.planned < VOTERS[0]:
        return (yield [])
    again = crowd.planned == VOTERS[0]
    crowd.planned -= not again

    def script(op):
        op.remove(node)
        if again:
            op.take_in()

    crowd.operate("remove", script, stage.chance)
    yield [node]


def demoted(stage):
    crowd = stage.crowd
    node = crowd.choose(stage.c.nodes, stage.chance, 0.3)
    if node is None or crowd.is_one_lost:
        return (yield [])

    def script(op):
        op.ask("DEMOTE", node.id, about=node.id, roles=frozenset(["learner"]))
        op.ask("PROMOTE", node.id, about=node.id, roles=frozenset(["voter"]))

    crowd.operate("demote", script, stage.chance)
    yield [node]


def replaced(stage):
    node = stage.crowd.choose(stage.c.nodes, stage.chance, 0.5)
    if node is None:
        return (yield [])
    stage.crowd.operate("replace", lambda op: op.take_in(replaces=node), stage.chance)
    yield [node]


def moved(stage):
    node = stage.crowd.choose(stage.c.nodes, stage.chance, 0.5)
    if node is None:
        return (yield [])
    port = free_ports(1)[0]
    stage.crowd.operate("address", lambda op: op.address_of(node, port), stage.chance)
    yield [node]


def three_five_three(stage):
    crowd = stage.crowd
    if crowd.planned != VOTERS[0] or crowd.is_one_lost:
        return (yield [])
    nodes = [crowd.choose(stage.c.nodes, stage.chance, 0.5) for _ in range(2)]
    if None in nodes:
        return (yield [])

    def script(op):
        op.take_in()
        op.take_in()
        for node in nodes:
            op.remove(node)

    crowd.operate("three, five, three", script, stage.chance)
    yield nodes


def two_operators(stage):
    """One takes in an address where nobody is, and removes it again; the other moves a node and the leadership."""
    crowd = stage.crowd
    node = crowd.choose(stage.c.nodes, stage.chance, 0.5)
    if node is None:
        return (yield [])
    port, nowhere = free_ports(1)[0], "127.0.0.1:%d" % free_ports(1)[0]
    crowd.roster.addresses.add(nowhere)

    def first(op):
        for _ in range(2):
            add_nobody(op, nowhere)

    def second(op):
        op.address_of(node, port)
        op.address_of(node, node.peer_port)

    crowd.operate("nobody", first, stage.chance)
    crowd.operate("address", second, stage.chance)
    yield [node]


def add_nobody(op, address):
    """Learners at this address, which may be there under more than one id if nobody could tell, come and go."""

    def asked():
        with op.anyone().wire() as w:
            try:
                return w.call("MEMBER", "ADD", address) and True
            except cluster.ReplyError as e:
                return "is in use by" in str(e)

    def left():
        there = [i for i, m in members(op.anyone()).items() if m["peer_address"].decode() == address]
        for i in there:
            op.ask("REMOVE", i, about=i, roles=GONE, unsure=True)  # Who listed it may be behind.
        return not there

    wait_for(asked, INSIST_S, "an address to be taken in")
    wait_for(left, INSIST_S, "an address to be removed")


def all_meet(stage):
    """Is nobody disturbed just now, so that every member has met every other one?"""
    return not stage.busy and not stage.disturbed and len(stage.c.up()) == len(stage.c.nodes)


def turned_away(node):
    """A directory that is not the one this node had: it ends, and says so."""
    wait_for(lambda: not node.alive(), INSIST_S, "%s to be turned away" % node)
    code, text = node.process.returncode, node.log_text()[-2000:]
    if isinstance(node, Newcomer) and code == EXIT_USAGE:
        return expect("is in use by node" in text, "%s ended with %s: %s", node, code, text)
    return expect(code == EXIT_EXPELLED and "disk was lost" in text, "%s ended with %s: %s", node, code, text)


def lost_disk(stage):
    """A founder comes back with an empty directory, is turned away, and then replaced."""
    crowd = stage.crowd
    founders = [n for n in stage.c.nodes if n in stage.c.founders]
    node = crowd.choose(founders, stage.chance, 0.5) if all_meet(stage) and not crowd.operators else None
    if node is None:
        return (yield [])
    crowd.is_one_lost = True
    crowd.leaving.add(node)
    stage.busy.add(node)
    node.kill()
    empty(node)
    node.start()

    def script(op):
        turned_away(node)
        op.take_in(replaces=node)

    crowd.operate("lost disk", script, stage.chance)
    yield [node]
    stage.busy.discard(node)


def older_copy(stage):
    """A copy of before its last start is put back: turned away. Then comes the right one, or another node in its place."""
    crowd = stage.crowd
    node = crowd.choose(stage.c.nodes, stage.chance, 0.5) if all_meet(stage) and not crowd.operators else None
    if node is None:
        return (yield [])
    crowd.is_one_lost = True
    crowd.leaving.add(node)
    stage.busy.add(node)
    old, right = node.dir + ".old", node.dir + ".right"
    node.kill(stage.chance.choice([signal.SIGTERM, signal.SIGKILL]))
    copy(node.dir, old)
    node.start()
    stage.c.wait_ready(60)
    node.kill()
    copy(node.dir, right)
    empty(node)
    copy(old, node.dir)
    node.start()
    comes_back = stage.chance.random() < 0.5

    def script(op):
        turned_away(node)
        if comes_back:
            node.wait_exit()
            empty(node)
            copy(right, node.dir)
            crowd.leaving.discard(node)
            stage.c.start_node(node)
        else:
            op.take_in(replaces=node)
        for folder in (old, right):
            shutil.rmtree(folder)

    crowd.operate("older copy", script, stage.chance)
    yield [node]
    stage.busy.discard(node)
