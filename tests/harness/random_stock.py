"""random_stock.py - fills a node with seeded random keys, jobs, runs and schedules, with a preference for extremes.

Many commands are rejected, because they are chosen without regard for the state. The node decides what it can hold."""
import random
from typing import Any

from replies import fields
from wire import ReplyError, Wire

CENTURY = 100 * 365 * 86400 * 1000
U64, I64 = 2 ** 64 - 1, 2 ** 63 - 1
ODD = [b"a", b"b", b"hex", b"\0", b"a\0b", b"\xff\xfe", b"\r\n", b'"\\', b" \t }", b"\xed\xa0\x80", b"\xc0\x80",
       "\ufeff\u2028\U0001f600".encode(), b"0", b"-0"]
TYPED = [("raw", b""), ("raw", b"\xff\0"), ("str", b"\xff"), ("str", b""), ("int", -I64 - 1), ("float", "-nan"),
         ("float", "1e308"), ("bool", "false"), ("json", "null"), ("json", '{"hex":"00"}'), ("json", "1" * 30),
         ("json", "[" * 120 + "]" * 120), ("json", '"\\u0000"'), ("int", "x"), ("json", "")]
SCORES = ["inf", "-inf", "-0", "5e-324", "1.7976931348623157e308", "0.1", 2 ** 53 + 1, "1e22", "-1e-7"]
STREAM_IDS = ["0-1", "1-0", "2-%d" % U64, "5-5", "%d-0" % I64, "%d-0" % (I64 + 1), "%d-1" % U64, "%d-%d" % (U64, U64)]
CRONS = ["@yearly", "@every 3660d", "0 0 29 2 *", "0 0 0 1 1 *", "CRON_TZ=Asia/Kathmandu 30 2 1 7 *", "0 0 L 2 *"]
ZONES = ["UTC", "Etc/UTC", "utc", "Europe/Dublin", "Africa/Casablanca", "Australia/Lord_Howe", "America/Nuuk",
         "Asia/Gaza",
         "Antarctica/Troll", "Pacific/Kiritimati", "Etc/GMT+12", "America/Santiago"]


class RandomStock:
    def __init__(self, wire: Wire, seed: int) -> None:
        self.wire, self.rng = wire, random.Random(seed)
        self.session = wire.call("SESSION", "OPEN", "TTL", 600000)
        self.queues = [b"q", b"\xff\0", b"n" * 400, b"n" * 512]
        self.jobs: list[Any] = []  # Taken jobs. Most of their tokens are still valid.
        self.runs: list[Any] = []  # Started runs, likewise.

    def call(self, *words: Any) -> Any:
        try:
            return self.wire.call(*words)
        except ReplyError:
            return None

    def one(self, *choices: Any) -> Any:
        return self.rng.choice(choices)

    def text(self, longest: int) -> Any:
        return self.one(*ODD, b"", self.one(b"x", b"\xff", b"\1") * longest)

    def id(self) -> Any:
        return self.one(b"a", b"b", self.text(255), "auto-%d" % self.one(7, 2 ** 53 - 1, 2 ** 53, I64))

    def ms(self) -> Any:
        """A timer either has fired, or never does."""
        return self.one(0, 86400000, CENTURY)

    def options(self, **values: Any) -> list[Any]:
        """Some of the options. A tuple is several words."""
        chosen = [(name, value) for name, value in values.items() if self.rng.random() < 0.3]
        return [word for name, value in chosen for word in (name, *(value if isinstance(value, tuple) else (value,)))]

    def typed(self, longest: int) -> tuple[Any, str, str]:
        """A value and its option TYPE."""
        kind, value = self.one(*TYPED) if self.rng.random() < 0.98 else ("raw", b"\xfe" * longest)
        return value, "TYPE", kind

    def job_options(self) -> dict[str, Any]:
        return dict(DELAY=self.ms(), PRIORITY=self.one(-1000000, 1000000), GROUP=self.id(), BATCH=self.id(),
                    ATTEMPTS=self.one(1, 2, 1000000), TIMEOUT=self.ms())

    def change_key(self) -> Any:
        kind = self.one("string", "list", "hash", "set", "zset", "stream", "stream", "stream", "stream")
        key = kind.encode() + self.text(65536 - len(kind)) if kind != "stream" else self.one(b"", b"s\xff")
        if kind == "stream":
            return self.change_stream(key)
        command: Any = dict(string=("VSET", key, *self.typed(300000)), list=("RPUSH", key, self.text(70000)),
                            hash=("HSET", key, self.text(70000), self.text(9)), set=("SADD", key, self.text(70000)),
                            zset=("ZADD", key, self.one(*SCORES), self.text(70000)))[kind]
        self.call("SELECT", self.one(0, 0, 3, 15))
        self.call(*command)
        if self.rng.random() < 0.2:
            self.call("PEXPIRE", key, self.one(10 ** 9 + 500000, 2 ** 53, I64 - 10 ** 13))
        return self.call("SELECT", 0)

    def change_stream(self, key: bytes) -> Any:
        group, consumer, at = self.one(b"", b"g\xff", b"g" * 1024), self.text(1024), self.one(*STREAM_IDS)
        count = self.one(0, 1, 5, I64)
        return self.call(*self.one(
            ("XADD", key, at, self.text(9), self.text(9)), ("XADD", key, at, *[self.text(9)] * self.one(2, 4000, 9000)),
            ("XGROUP", "CREATE", key, group, self.one(0, 0, "$", at), "MKSTREAM", *self.options(ENTRIESREAD=count)),
            ("XREADGROUP", "GROUP", group, consumer, "COUNT", 2, "STREAMS", key, self.one(">", ">", 0)),
            ("XCLAIM", key, group, consumer, 0, at, "FORCE",
             *self.options(IDLE=self.one(5500000, I64), TIME=0, RETRYCOUNT=count)),
            ("XSETID", key, self.one(at, "0-0"), *self.options(ENTRIESADDED=count, MAXDELETEDID=self.one(*STREAM_IDS))),
            ("XGROUP", "SETID", key, group, at), ("XDEL", key, at), ("XTRIM", key, "MAXLEN", self.one(0, 1))))

    def change_queue(self) -> None:
        queue = self.one(*self.queues)
        self.call("QUEUE", *self.one(
            *[("PUT", queue, *self.typed(512 << 10),
               *self.options(ID=self.id(), UNIQUE=self.id(), **self.job_options()))] * 5,
            ("CONFIG", queue, "BACKOFF", CENTURY, "MAXBACKOFF", CENTURY, *self.options(
                ATTEMPTS=self.one(1, 1000000), PERGROUP=self.one(1, 20000), MAXJOBS=self.one(9, 10 ** 8), KEEP=CENTURY,
                KEEPCOUNT=self.one(0, 1, 10 ** 8), KEEPDEADCOUNT=self.one(0, 10 ** 8),
                RATE=(1000000, "PER", self.one(1, CENTURY)),
                FAIR=self.one(0, 1), ORDERED=self.one(0, 1), JITTER=self.one(0, 100))),
            (self.one("CANCEL", "RETRY", "RETRY", "REMOVE"), queue, self.one(*self.jobs)[1] if self.jobs else "a"),
            (self.one("PAUSE", "RESUME", "RESUME", "RESUME"), queue)))

    def work_on_job(self) -> None:
        queue = self.one(*self.queues)
        job = self.call("QUEUE", "TAKE", queue, self.session)
        if job:
            self.jobs = self.jobs[-5:] + [(queue, fields(job)["id"], fields(job)["token"])]
            self.begin_run(self.call("WORKFLOW", "RESUME", *self.jobs[-1]))
        elif self.jobs:
            job = self.one(*self.jobs)
            self.call("QUEUE", *self.one(
                ("COMPLETE", *job, *self.options(RESULT=self.typed(256 << 10))), ("PROGRESS", *job, self.text(256)),
                ("FAIL", *job, self.text(5000), *self.options(DELAY=self.ms(), DEAD=(), TRACE=self.text(5000))),
                ("RELEASE", *job, "DELAY", self.ms())))

    def begin_run(self, reply: Any) -> None:
        if reply and fields(reply).get("token"):
            self.runs = self.runs[-2:] + [(fields(reply)["name"], fields(reply)["token"])]

    def change_run(self) -> Any:
        name = self.one(b"w", b"\0\xff", b"w" * 512, *(run[0] for run in self.runs))
        if self.rng.random() < 0.3:
            queue, job, token = self.jobs[-1] if self.jobs else (b"q", b"a", 1)
            tie = dict(QUEUE=(queue, "ID", job, "TOKEN", token))
            reply = self.call("WORKFLOW", "START", name, self.session, *self.options(KEEP=CENTURY, **tie))
            self.begin_run(reply and reply + [b"name", name])
            return None
        return self.call("WORKFLOW", *self.one(
            *[("CREATE", self.one(*self.queues),
               *self.options(ID=self.id(), INPUT=self.typed(512 << 10), GROUP=self.id(), DELAY=self.ms()))] * 3,
            ("SIGNAL", name, self.id(), *self.options(PAYLOAD=self.typed(256 << 10), ID=self.id(), KEEP=CENTURY)),
            ("CANCEL", name, *self.options(FORCE=())), ("RETRY", name, *self.options(POSITION=self.one(1, 2))),
            ("SKIP", name, *self.options(RESULT=self.typed(256 << 10))), ("DELETE", name)))

    def work_on_run(self) -> None:
        if not self.runs:
            return
        run, position, key = self.one(*self.runs), self.one(1, 1, 2, 3), self.options(KEY=self.id())
        step = (*run, self.one(position, "*"), self.id())
        items = [w for _ in range(2) for kind,
                 value in [self.one(*TYPED)] for w in (kind, self.one(b"", self.id()), value)]
        self.call("WORKFLOW", *self.one(
            *[("STEP", *step, "BACKOFF", CENTURY,
               *self.options(ATTEMPTS=self.one(1, 1000000), IFINTERRUPTED="STOP", TIMEOUT=CENTURY), *key)] * 3,
            *[("COMPLETE", *run, position, *self.options(RESULT=self.typed(256 << 10)))] * 3,
            ("CHECKPOINT", *run, position, *self.typed(256 << 10)),
            ("SLEEP", *step, self.ms(), *self.options(SUSPEND=())),
            ("FAIL", *run, position, self.text(5000), *self.options(DELAY=self.ms(), FINAL=(), TRACE=self.text(5000))),
            ("AWAIT", *step, *self.options(TIMEOUT=self.ms(), SUSPEND=())), ("ONUNDO", *run, self.id(), *key),
            ("PATCH", *run, self.id()),
            ("MAP", *run, self.id(), self.one(*self.queues), self.one(2, 2, 3, 1000000),
             *self.options(PARALLEL=self.one(1, 1000), MAXFAILURES=self.one(1, 1000000), CHILDREN=(), ATTEMPTS=1,
                           SUSPEND=()), "ITEMS", *items),
            ("FINISH", *run, position - 1, *self.options(RESULT=self.typed(256 << 10))),
            ("ABORT", *run, self.text(5000), *self.options(UNDO=())),
            ("RELEASE", *run, *self.options(REASON=self.text(5000), SUSPEND=()))))

    def change_schedule(self) -> None:
        name = self.text(200)
        self.call("SCHEDULE", *self.one(
            *[("SET", name, self.one(*CRONS), self.one(*self.queues), *self.options(
                PAYLOAD=self.typed(512 << 10), ZONE=self.one(*ZONES), MISSED=self.one("ALL", "SKIP"), NOOVERLAP=(),
                **self.job_options()))] * 3,
            (self.one("RUN", "RUN", "PAUSE", "RESUME"), name), ("DUE", self.text(512), self.one(86400000, CENTURY))))

    def run(self, n: int) -> None:
        steps = [self.change_key] * 4 + [self.change_queue, self.change_run, self.work_on_job] * 2
        steps += [self.work_on_run] * 6
        for _ in range(n):
            self.one(*steps, self.change_schedule)()
