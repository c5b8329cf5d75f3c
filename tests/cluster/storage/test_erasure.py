"""Deleted data is in no later backup, export or log.

tests/unit/node/test_node_clean_copy.c covers the rows that wait to be freed."""
import itertools
import os
import re
import signal

from cli import holdfast
from cluster import Cluster, expect, wait_for
from recovery import restart
from releases import LAST, on_release
from replies import fields
from sessions import open_session
from stock import read

# In these commands, KEY is a new name and VALUE a new canary. A write is repeated to make a large value.
WRITES = ["SET KEY VALUE", "APPEND KEY VALUE", "VSET KEY VALUE TYPE str", "MSET KEY VALUE", "RPUSH KEY VALUE",
          "HSET KEY VALUE VALUE", "SADD KEY VALUE", "ZADD KEY 0 VALUE", "XADD KEY * field VALUE",
          "EVAL redis.call('SET',KEYS[1],ARGV[1]) 1 KEY VALUE"]
REMOVALS = ["DEL KEY", "UNLINK KEY", "SET KEY other", "PEXPIRE KEY 1", "SET spare other; RENAME spare KEY",
            "MOVE KEY 3; SELECT 3; FLUSHDB; SELECT 0"]
# ONCE leaves the reply in the session.
OTHERS = [("SET KEY VALUE", "ONCE GETDEL KEY"),
          ("SET KEY VALUE", "ONCE SET KEY other GET"),
          ("RPUSH KEY VALUE", "RPUSH KEY other; ONCE LPOP KEY COUNT"),
          ("RPUSH KEY VALUE", "RPUSH KEY other; LTRIM KEY -1 -1"),
          ("SADD KEY VALUE", "ONCE SPOP KEY COUNT"),
          ("ZADD KEY 0 VALUE", "ZADD KEY 1 other; ONCE ZPOPMIN KEY COUNT"),
          ("XADD KEY * field VALUE", "XADD KEY * field other; XTRIM KEY MAXLEN 1"),
          ("SET versioned:KEY VALUE", "SET versioned:KEY other; VERSIONS ERASE versioned:KEY"),
          ("SET versioned:KEY VALUE", "DEL versioned:KEY; VERSIONS ERASE versioned:KEY"),
          ("SET versioned:KEY: VALUE", "DEL versioned:KEY:; VERSIONS KEEP versioned:KEY: LAST 0"),
          ("QUEUE PUT KEY VALUE", "ONCE QUEUE TAKE KEY SESSION; QUEUE DELETE KEY FORCE"),
          ("SCHEDULE SET KEY @daily q PAYLOAD VALUE", "SCHEDULE DELETE KEY"),
          ("WORKFLOW CREATE KEY ID run INPUT VALUE", "WORKFLOW DELETE KEY:run FORCE; QUEUE DELETE KEY FORCE")]
MANY = 100


class Canaries:
    def __init__(self, w):
        self.w, self.session, self.numbers, self.origins = w, open_session(w, "app"), itertools.count(1), {}

    def expand(self, command, key, count=1):
        number = next(self.numbers)
        self.origins[number] = command
        for word, text in [("ONCE", "ONCE SESSION %d" % number), ("SESSION", self.session), ("COUNT", count),
                           (r"KEY\b", key), ("VALUE", "CANARY%d." % number + "x" * 40)]:
            command = re.sub(word, str(text), command)
        return command.split()

    def run(self, commands, key, count=1, repeats=1):
        replies = self.w.pipeline([self.expand(command, key, count) for command in commands.split(";") * repeats])
        expect(not any(isinstance(reply, Exception) for reply in replies), "%s: %s", commands, replies[-3:])
        return replies[-1]

    def write_and_delete(self):
        self.run("VERSIONS KEEP versioned:; SET live SURVIVOR", "")
        self.run("SET versioned:live KEPT-ON-PURPOSE; DEL versioned:live", "")
        cases = [(write, removal, count, "key%d" % next(self.numbers))
                 for write, removal in [*itertools.product(WRITES, REMOVALS), *OTHERS] for count in (1, MANY)]
        for write, _, count, key in cases:
            self.run(write, key, repeats=count)
        self.run("QUEUE PUT KEY other; QUEUE PUT KEY VALUE ID failed PRIORITY 1 ATTEMPTS 1", "jobs")
        token = fields(self.run("ONCE QUEUE TAKE KEY SESSION", "jobs"))["token"]
        self.run("QUEUE FAIL KEY failed %d VALUE TRACE VALUE" % token, "jobs")
        self.w.call("SAVE")  # The state file now has the data.
        for _, removal, count, key in cases:
            self.run(removal, key, count)
        self.run("QUEUE REMOVE KEY failed", "jobs")
        expiring = [key for _, removal, _, key in cases if "PEXPIRE" in removal]
        wait_for(lambda: self.w.call("EXISTS", *expiring) == 0, 20, "the keys to expire")

    def leaks(self, outputs):
        found = {name: {self.origins[int(n)] for n in re.findall(rb"CANARY(\d+)\.", data)}
                 for name, data in outputs.items()}
        return {name: sorted(commands) for name, commands in found.items() if commands}


def read_directory(path):
    return b"".join(read(os.path.join(path, name)) for name in os.listdir(path))


def test_no_output_has_deleted_data():
    with Cluster(1) as c:
        node = c.nodes[0]
        restart(node, audit_file=c.dir + "/audit", log_level="debug", slowlog_log_slower_than=0, slowlog_max_len=10000)
        with c.wait_ready().wire(60) as w:
            canaries = Canaries(w)
            canaries.write_and_delete()
            w.call("ACL", "SETUSER", "later", "on", ">pw", "~*", "+@read", "+info")
            w.call("SAVE")
            logs = {"SLOWLOG": repr(w.call("SLOWLOG", "GET", -1)).encode()}
        holdfast(c, "backup", "backup.db")
        holdfast(c, "export", "export.jsonl")
        holdfast(c, "export", "limited.jsonl", env=dict(HOLDFAST_USER="later", HOLDFAST_PASSWORD="pw"))
        holdfast(c, "export", "--sqlite", "export.sqlite")
        node.kill(signal.SIGTERM)
        holdfast(c, "recover", "apply", node.dir, "--into", "recovered")
        copies = {name: read(os.path.join(c.dir, name))
                  for name in ("backup.db", "export.jsonl", "limited.jsonl", "export.sqlite")}
        copies.update(SAVE=read(node.dir + "/dump.db"), recover=read_directory(c.dir + "/recovered"))
        logs.update(audit=read(c.dir + "/audit"), log=node.log_text().encode(), history=read(node.dir + "/history"))
        leaks = canaries.leaks(copies | logs)
        expect(not leaks, "deleted data of these commands was found: %s", leaks)
        for name, data in copies.items():
            expect(b"SURVIVOR" in data and b"KEPT-ON-PURPOSE" in data, "%s lacks live data", name)


def test_a_backup_of_the_last_release_has_no_deleted_data_slow():
    with on_release(LAST, Cluster(1)) as c, c.nodes[0].wire(60) as w:
        canaries = Canaries(w)
        canaries.write_and_delete()
        holdfast(c, "backup", "backup.db")
        leaks = canaries.leaks({"backup": read(c.dir + "/backup.db")})
        expect(not leaks, "deleted data of these commands was found: %s", leaks)
        expect(not any(name.endswith(".part") for name in os.listdir(c.dir)), "a draft was left")
        holdfast(c, "backup", "verify", "backup.db", says="is intact")
