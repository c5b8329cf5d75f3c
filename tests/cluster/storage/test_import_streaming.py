"""`import` parses its input as it arrives: junk is rejected at once, and no value depends on where a read ends."""
import contextlib
import json
import os
import subprocess

from cli import begin, holdfast
from cluster import expect
from stock import write

MIB = 1 << 20


def test_junk_is_rejected_before_the_rest_is_read(node):
    line = b'{"key":"a","value":1}\n'
    for head, junk in ((b"", b"junk\n"), (b"", b"x"), (b"", b"\0"), (line, b"junk\n"), (line, b"\0"), (b"{", b"x"),
                       (b'{"', b"x"), (b'{"key":', b"x"), (b'{"key":"a","value":', b"1"), (b"", b"["), (b"", b"*"),
                       (b"", b"REDIS "), (b"", b"file "), (b"\xff\xfe", b"x\0"), (b"", b'{"time":1}\n'),
                       (b"[", b'{"id":1},'), (b'{"users":[', b'{"id":1},')):
        process = begin(node, "import", "-", stdin=subprocess.PIPE)
        chunk, sent = junk * (65536 // len(junk)), 0
        with contextlib.suppress(BrokenPipeError):
            os.write(process.stdin.fileno(), head)
            while sent < 16 * MIB:
                sent += os.write(process.stdin.fileno(), chunk)
        said = process.communicate(timeout=60)[0]
        expect(process.returncode == 8 and sent < 8 * MIB, "%r, %r: it read %d bytes: %s", head, junk, sent, said)
    holdfast(node, "import", "/dev/zero", status=8, says="line 1 has the control byte 0x00")
    expect(node.call("DBSIZE") == 0, "something was written")


def test_values_that_span_reads(node):
    values = {"text%d" % i: "\u00e9\U0001f600\ufeff\\" * (9000 * i + 1) for i in range(6)}
    lists = {"list%d" % i: [True, 123456789, 0.5, "\U0001f600"] * (3000 + i) for i in range(8)}
    rows = [dict(key=key, value=value) for key, value in (values | lists).items()]
    text = "".join(json.dumps(row, ensure_ascii=i % 2 == 0) + "\r\n" for i, row in enumerate(rows))
    for content in (text.encode(), text.encode("utf-16"), json.dumps(rows, indent=1).encode("utf-32")):
        node.call("FLUSHALL")
        holdfast(node, "import", write(os.path.join(node.dir, "in"), content), says="written: 14")
        expect([value.decode() for value in node.call("MGET", *values)] == list(values.values()), "the strings differ")
        expect(node.call("LRANGE", "list7", 0, -1) == [b"true", b"123456789", b"0.5", b"\xf0\x9f\x98\x80"] * 3007,
               "the list differs")
    holdfast(node, "import", write(os.path.join(node.dir, "in"), text.encode() + b'{"key":\n tru}'), status=8,
             says="line 16: invalid token")
