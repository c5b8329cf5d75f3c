"""Generates the arguments that grammar.txt names as $name.

No argument makes a reply depend on timing: a TTL is either over at once or hours long. No argument makes Redis
allocate or return gigabytes.
"""
import random
from typing import Callable, Sequence

# Each type has keys of its own, such as list0 and list1, so that most commands find the type that they expect.
KEY_TYPES = ("string", "bitmap", "hll", "list", "hash", "set", "zset", "lexset", "stream")
SPARE_KEYS = ("spare0", "spare1")
# Every case begins by creating these keys. Commands use them as keys of the wrong type.
WRONG_KEYS = {
    "wrong:string": "SET wrong:string text",
    "wrong:list": "RPUSH wrong:list 1",
    "wrong:hash": "HSET wrong:hash a 1",
    "wrong:set": "SADD wrong:set 1",
    "wrong:zset": "ZADD wrong:zset 0 1",
    "wrong:stream": "XADD wrong:stream 1 a 1",
}
INT64_MAX = 2**63 - 1
UINT64_MAX = 2**64 - 1

# Iterates with a cursor, and returns the distinct members in order.
SCAN_SCRIPT = """local cursor, seen, all = '0', {}, {}
repeat
  local page = redis.call(ARGV[1], ARGV[2], cursor, 'COUNT', ARGV[3], 'MATCH', ARGV[4])
  cursor = page[1]
  for i = 1, #page[2], ARGV[1] == 'SSCAN' and 1 or 2 do
    local hash = redis.sha1hex(page[2][i])
    if not seen[hash] then seen[hash] = true; all[#all + 1] = hash end
  end
until cursor == '0'
table.sort(all)
return {#all, redis.sha1hex(table.concat(all))}"""
XADD_SCRIPT = "for ms = tonumber(ARGV[1]), tonumber(ARGV[2]) do redis.call('XADD', KEYS[1], ms, 'f', ARGV[3]) end"

BAD_INTEGERS = ("", "x", "1.5", " 1", "1 ", "+1", "01", "-0", "0x10", "1e2", INT64_MAX + 1, -INT64_MAX - 2)
BAD_FLOATS = ("", "x", "nan", "-nan", " 1", "1 ", "1e", "1e99999", "--1", "1,5", "(1")
BAD_IDS = ("", "x", "1-", "-1", "1-x", "1-2-3", "1.5", UINT64_MAX + 1, f"1-{UINT64_MAX + 1}", "(", "(-", "(+", "$", ">",
           "+", "-", "0-0", "*-1")
BAD_TTLS = BAD_INTEGERS + (0, -1, INT64_MAX, -INT64_MAX - 1)
BAD: dict[str, Sequence[object]] = {
    "bit": BAD_INTEGERS + (2, -1),
    "block": BAD_INTEGERS + (-1,),
    "count": BAD_INTEGERS + (-1, -INT64_MAX - 1),
    "db": ("x", "", -1, 16, 2**31),
    "draws": BAD_INTEGERS,
    "field_offset": ("", "x", "#", "#-1", -1, "#x", 2**32, f"#{2**32}"),
    "field_value": BAD_INTEGERS,
    "first_id": BAD_IDS + (f"({UINT64_MAX}-{UINT64_MAX}",),
    "float": BAD_FLOATS + ("inf", "-inf"),
    "group_id": BAD_IDS,
    "id": BAD_IDS,
    "idle": BAD_INTEGERS,
    "index": BAD_INTEGERS,
    "integer": BAD_INTEGERS,
    "last_id": BAD_IDS + ("(0-0",),
    "member_bound": ("", "a", "+a", "-a", "]a"),
    "milliseconds": BAD_TTLS,
    "min_idle": BAD_INTEGERS + (-1,),
    "next_id": BAD_IDS + ("0-*", 1, f"{UINT64_MAX}-{UINT64_MAX}"),
    "offset": BAD_INTEGERS + (-1, 2**32),
    "read_id": [text for text in BAD_IDS if text != "+"],  # Valkey accepts "+".
    "score": BAD_FLOATS,
    "score_bound": BAD_FLOATS + ("(", "((1", "[1", "(nan"),
    "seconds": BAD_TTLS,
    "timeout": ("", "x", -1, "nan", "1 "),
    "unix_milliseconds": BAD_INTEGERS + (0, -1),
    "unix_seconds": BAD_TTLS,
    "width": ("", "i0", "u0", "u64", "i65", "x8", "i", "8", "i-1"),
}
FIXED: dict[str, Sequence[object]] = {
    "bit": (0, 1),
    "block": (1,),
    "consumer": ("ann", "bob", "", "c" * 700),
    "db": (0, 1),
    "digit": range(10),
    "draws": (0, 1, 2, 5, 40, 5000, -1, -2, -40),
    # Redis's range check overflows for values near -2**63, so that SAT stores the maximum instead of the minimum.
    "field_value": (0, 1, -1, 7, 100, -128, 255, 2**31, -2**31, 2**62, -2**62, INT64_MAX),
    "float": (0, 1, -1, "0.5", "-2.25", "0.1", "1e3", "3.0e-2", "1e17", ".5", "5."),
    "group": ("g", "g", "g", "g", "g2", "g" * 700),
    "idle": (0, 5 * 10**6, 5 * 10**7),
    "integer": (0, 1, -1, 7, 100, -128, 255, 2**31, -2**31, 2**62, INT64_MAX, -INT64_MAX, -INT64_MAX - 1),
    "key_pattern": ("*", "s*", "set*", "list?", "*[01]", "[^s]*", "wrong:*", "z\\set0", "hash0", ""),
    "min_idle": (0, 0, 0, 10**6, 10**7),
    "object_key": [f"object:{i}" for i in range(10)],
    "past": (1, 10**12),
    "pattern": ("*", "*", "m1*", "?", "*[05]", "[^m]*", "a", "\\*"),
    "scan_count": (1, 10, 300),
    "scan_script": (SCAN_SCRIPT,),
    "sort_pattern": ("#", "weight:*", "object:*->field", "object:*->none", "object:*", "object:*->", "constant"),
    "spare": SPARE_KEYS,
    "timeout": ("0.002",),
    "weight_key": [f"weight:{i}" for i in range(10)],
    "width": ("u1", "i1", "u4", "i5", "u8", "i8", "u16", "i31", "u32", "u63", "i63", "i64"),
    "xadd_script": (XADD_SCRIPT,),
}
ODD_MEMBERS = (b"", b"\0", b"a\0", b"a\0b", b"\xff", b"\xff\xff", b"a b", b"\r\n", b"*", b"A", b"-1", b"01", b"1.0",
               b"%d" % INT64_MAX, b"%d" % (-INT64_MAX - 1))
ODD_SCORES = ("inf", "+inf", "-inf", "-0", "0.1", "-2.5", "1e-7", "1e21", "1e308", "-1e308", "3.0", "1798248000000000",
              "9007199254740993", "1e17", "0.30000000000000004", "123456789.125")
# These lengths lie around the sizes at which a member leaves a tree node, or fills one.
LONG_LENGTHS = (60, 130, 250, 260, 510, 520, 1020, 1030, 2050, 4090, 4100, 9000, 20000)


def as_bytes(value: object) -> bytes:
    return value if isinstance(value, bytes) else str(value).encode()


class Arguments:
    """The source of arguments for one case. Each public method without parameters is a $name."""

    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.size: int = rng.choice((6, 6, 6, 40, 40, 400, 2500))  # How many distinct members the case uses.
        self.long_share: float = rng.choice((0, 0, 0.05, 0.5 if self.size < 1000 else 0.02))
        self.prefix = rng.choice((b"m", b"m", b""))  # Without a prefix, members are integers.
        self.key_types: Sequence[str] = KEY_TYPES  # The types from which $key draws.
        self.last_ms = 1
        self.ttl_steps = rng.sample(range(1, 10000), 2000)

    def good(self, name: str) -> list[bytes]:
        if name in KEY_TYPES:
            return [self._key_of(name)]
        if name in FIXED:
            return [as_bytes(self.rng.choice(FIXED[name]))]
        value = getattr(self, name)()
        return [as_bytes(v) for v in value] if isinstance(value, list) else [as_bytes(value)]

    def bad(self, name: str) -> bytes:
        """Returns an invalid value, or a key of the wrong type. `name` must be in BAD or KEY_TYPES."""
        return as_bytes(self.rng.choice(BAD.get(name) or [key for key in WRONG_KEYS if key != "wrong:" + name]))

    def _key_of(self, key_type: str) -> bytes:
        return as_bytes(key_type + self.rng.choice("000112"))

    def _numbered_member(self, number: int) -> bytes:
        short = self.prefix + b"%d" % number
        if number * 37 % 100 >= self.long_share * 100:
            return short
        padding = b"p" * LONG_LENGTHS[number % len(LONG_LENGTHS)]
        return padding + short if number % 3 else short + padding  # Many long members differ only at their end.

    def _many(self, arguments_of: Callable[[bytes], list[object]]) -> list[object]:
        numbers = self.rng.sample(range(self.size), self.rng.randint(self.size // 3, self.size))
        if self.rng.random() < 0.3:
            numbers.sort()
        return [argument for number in numbers for argument in arguments_of(self._numbered_member(number))]

    def key(self) -> bytes:
        return self._key_of(self.rng.choice(self.key_types))

    def member(self) -> bytes:
        if self.rng.random() < 0.08:
            return self.rng.choice(ODD_MEMBERS)
        return self._numbered_member(self.rng.randrange(self.size))

    def value(self) -> object:
        return self.rng.choice((self.member(), self.member(), self.rng.randint(-9, 99), self.good("integer")[0], "1.5"))

    def many_members(self) -> list[object]:
        return self._many(lambda member: [member])

    def many_fields(self) -> list[object]:
        return self._many(lambda member: [member, self.rng.randrange(100)])

    def many_scores(self) -> list[object]:
        return self._many(lambda member: [self.rng.randrange(self.size), member])

    def many_zero_scores(self) -> list[object]:
        return self._many(lambda member: [0, member])

    def bits(self) -> bytes:
        n = self.rng.randrange(4 * self.size)
        return self.rng.choice((b"\0" * n, b"\xff" * n, b"")) + self.rng.randbytes(self.rng.randrange(12))

    def index(self) -> int:
        if self.rng.random() < 0.05:
            return self.rng.choice((INT64_MAX, -INT64_MAX, 2**31, -2**31, 2**32))
        return self.rng.choice((0, -1, self.rng.randint(-4, 4), self.rng.randint(-self.size, self.size)))

    def count(self) -> int:
        return self.rng.choice((0, 1, 1, 2, 3, 10, self.rng.randint(0, self.size), 100000))

    def offset(self) -> int:
        return self.rng.randrange(self.rng.choice((16, 30 * self.size)))

    def field_offset(self) -> object:
        return self.rng.choice((self.offset(), self.rng.randrange(16), f"#{self.rng.randrange(self.size)}"))

    def score(self) -> object:
        return self.rng.choice(ODD_SCORES) if self.rng.random() < 0.2 else self.rng.randint(-2, self.size)

    def score_bound(self) -> str:
        return self.rng.choice(("-inf", "+inf", f"({self.score()}", f"{self.score()}", f"{self.score()}"))

    def member_bound(self) -> bytes:
        return self.rng.choice((b"-", b"+", b"(" + self.member(), b"[" + self.member(), b"[" + self.member()))

    def seconds(self) -> int:
        """Returns a TTL that differs from all others by hours, so that GT and LT do not depend on timing."""
        return self.ttl_steps.pop() * 10000

    def milliseconds(self) -> int:
        return self.seconds() * 1000

    def unix_seconds(self) -> int:
        return 4 * 10**9 + self.seconds()

    def unix_milliseconds(self) -> int:
        return self.unix_seconds() * 1000

    def next_id(self) -> str:
        self.last_ms += self.rng.choice((0, 1, 1, 1))
        return f"{self.last_ms}{self.rng.choice(('', '', '-0', '-1', '-*', '-*', f'-{UINT64_MAX}'))}"

    def many_ids(self) -> list[object]:
        first = self.last_ms + 1
        self.last_ms += min(self.size, 600)
        return [first, self.last_ms]

    def id(self) -> str:
        ms = self.rng.choice((self.rng.randint(0, self.last_ms + 1), max(0, self.last_ms - self.rng.randrange(6))))
        return f"{ms}{self.rng.choice(('', '', '-0', '-1'))}"

    def first_id(self) -> str:
        return self.rng.choice(("-", "-", self.id(), "(" + self.id()))

    def last_id(self) -> str:
        return self.rng.choice(("+", "+", self.id(), "(" + self.id()))

    def read_id(self) -> str:
        return self.rng.choice(("$", "0", self.id(), self.id()))

    def group_id(self) -> str:
        return self.rng.choice((">", ">", ">", "0", self.id()))
