"""fakes.py - nodes of which only what they say of themselves is there: INFO and SCRUB. For what real ones seldom say."""
import contextlib
import socketserver
import threading
import time

from wire import encode_reply

MIB = 1 << 20
FIELDS = {"role": "follower", "node_id": 1, "cluster_id": "c" * 32, "holdfast_version": "1.0.0", "leader_id": 1, "ready": 0,
          "term": 5, "commit_index": 100, "applied_index": 100, "last_index": 100, "first_index": 1, "checkpoint_index": 50,
          "state_hash": "0" * 16, "disk_reserve": 1, "disk_reserve_bytes": 64 * MIB, "disk_free_bytes": 10000 * MIB,
          "uptime_in_seconds": 30, "leaderless_ms": 0, "draining": 0, "installing": 0, "wants_vote": 0, "change_index": 0}


class Answer(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            args = []
            for _ in range(int(line[1:])):
                self.rfile.readline()
                args.append(self.rfile.readline().strip().decode())
            self.wfile.write(self.server.answer(args))


class Fake(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, others, number, **fields):
        super().__init__(("127.0.0.1", fields.pop("port", 0)), Answer)
        self.others, self.id = others, number
        self.ahead_s = fields.pop("ahead_s", 0)
        self.silent_s = fields.pop("silent_s", 0)
        self.cut = fields.pop("cut", ())  # The numbers of those it has no link with.
        self.voter, self.heard_ms = fields.pop("voter", 1), fields.pop("heard_ms", 10)
        self.peer, self.scrub = fields.pop("peer", "x:1"), fields.pop("scrub", {"state": "sound", "rows": 7})
        self.fields = dict(FIELDS, **dict({"node_id": number, "process_id": 1000 + number}, **fields))
        if number == 1 and "role" not in fields:
            self.fields.update(role="leader", ready=1)
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def address(self):
        return "127.0.0.1:%d" % self.server_address[1]

    def answer(self, args):
        time.sleep(self.silent_s)
        if args[0] == "SCRUB":
            return b"-ERR unknown command\r\n" if self.scrub is None else flat_map(self.scrub)
        return encode_reply(self.info().encode())

    def info(self):
        lines = ["%s:%s" % (name, value() if callable(value) else value) for name, value in self.fields.items()] + ["members:%d" % len(self.others)]
        lines.append("server_time_usec:%d" % ((time.time() + self.ahead_s) * 1e6))
        for n in self.others:
            lines.append("member_%d:address=%s,client=%s,voter=%d,linked=%d,match=100,last_heard_ms=%d"
                         % (n.fields["node_id"], self.peer, n.address(), n.voter, n.fields["node_id"] not in self.cut, n.heard_ms))
        return "# Holdfast\r\n" + "".join(line + "\r\n" for line in lines)


def flat_map(fields):
    return encode_reply([word.encode() if isinstance(word, str) else word for pair in fields.items() for word in pair])


@contextlib.contextmanager
def fakes(*given):
    """A node for each of given: what it says besides what a good one would, or None."""
    nodes = []
    for i, fields in enumerate(given):
        nodes.append(Fake(nodes, i + 1, **(fields or {})))
    try:
        yield nodes
    finally:
        for n in nodes:
            n.shutdown()
            n.server_close()
