"""A source that has lost its end is rejected before anything is written, and an export whose output fails says so."""
import gzip
import json
import os
import sqlite3
import subprocess

from cli import answer, begin, holdfast
from cluster import expect
from stock import read, write


def stocked_export(node):
    """Its lines: 2 keys, a queue and 100 jobs. The cluster is empty afterward."""
    node.call("MSET", "a", 1, "b", "caf\u00e9")
    node.call("QUEUE", "PUTMANY", "mail", "JOBS", *(word for i in range(100) for word in ("int", i)))
    holdfast(node, "export", "all.jsonl", says="exported 2 keys, 1 queue and 100 jobs to all.jsonl")
    node.call("FLUSHALL")
    node.call("QUEUE", "DELETE", "mail", "FORCE")
    return read(os.path.join(node.dir, "all.jsonl")).splitlines(keepends=True)


def load(node, content, *options, **how):
    with open(write(os.path.join(node.dir, "in"), content), "rb") as stdin:
        return holdfast(node, "import", "-", *options, stdin=stdin, **how)


def test_an_export_that_is_cut_anywhere_is_rejected(node):
    lines = stocked_export(node)
    whole = b"".join(lines)
    for n in (1, 2, 3, 41, len(lines) - 1):
        cut = b"".join(lines[:n])
        for content in (cut, cut[:-1], cut.replace(b"\n", b"\r\n").decode().encode("utf-16"), cut + whole,
                        whole + cut):
            load(node, content, status=8, says="is truncated")
    for end in [*range(len(lines[0]) - 8, len(lines[0]) + 2), *range(len(whole) - 14, len(whole) - 1)]:
        load(node, whole[:end], status=8)
    load(node, whole.decode().encode("utf-16")[:2001], status=8)
    load(node, whole.decode().encode("utf-16-le"), status=8, says="line 1 has the control byte 0x00")
    load(node, whole.decode().encode("latin-1"), status=8, says="is not valid UTF-8")
    load(node, gzip.compress(whole)[:-30], status=8)
    load(node, b"", status=1, says="either the export selected nothing")
    expect(node.call("DBSIZE") == 0 and node.call("QUEUE", "INFO", "mail") is None,
           "something was written")
    load(node, b"".join(lines[:43]), "--partial", says="jobs read: 40, written: 40")
    load(node, whole, says="jobs read: 100, written: 60")


def test_an_export_that_is_saved_again_or_filtered_is_imported(node):
    lines = stocked_export(node)
    whole = b"".join(lines)
    rewritten = [json.dumps(json.loads(line)).encode() + b"\n" for line in lines]
    for content in (whole[:-1], whole + b'\n{"key": "c", "value": 1}',
                    whole.replace(b"\n", b"\r\n").decode().encode("utf-16"),
                    whole.decode().encode("utf-8-sig"), whole.expandtabs(),
                    b"".join(rewritten)):
        node.call("QUEUE", "DELETE", "mail", "FORCE")
        said = load(node, content, "--replace", says="jobs read: 100, written: 100")
        expect("warning" not in said and node.call("GET", "b").decode() == "caf\u00e9", "%s", said)
    node.call("FLUSHALL")
    for kept in (lines[1:], lines[:1] + lines[2:], lines[:50] + lines[51:]):
        for options in ([], ["--dry-run"], ["--replace", "--skip", "--accept-loss"]):
            load(node, b"".join(kept), *options, status=8, says="has only 102 of the 103 lines")
    expect(node.call("DBSIZE") == 0, "an incomplete export was written")
    result = answer(node, "import", write(os.path.join(node.dir, "in"), b"".join(lines[1:])), "--partial")
    expect(result["lines_missing"] and result["written"] == 1, "%s", result)


def test_other_sources_that_are_cut_are_rejected(node):
    node.call("MSET", *(word for i in range(300) for word in (i, "x" * 100)))
    holdfast(node, "backup", "b.db")
    node.call("FLUSHALL")
    sloth = sqlite3.connect(os.path.join(node.dir, "sloth.db"))
    sloth.execute("CREATE TABLE state (key TEXT PRIMARY KEY, value TEXT)")
    sloth.executemany("INSERT INTO state VALUES (?, ?)",
                      [(str(i), "x" * 100) for i in range(300)] + [("large", "x" * 20000)])
    sloth.commit()
    sloth.close()
    consul = json.dumps([dict(key=key, flags=0, value="eA==") for key in "abc"], indent="\t").encode()
    for command, whole in (("restore", read(os.path.join(node.dir, "b.db"))),
                           ("import", read(os.path.join(node.dir, "sloth.db"))), ("import", consul)):
        for end in {10, 100, len(whole) // 2, len(whole) - 1, len(whole) - 100, max(len(whole) - 4096, 1)}:
            holdfast(node, command, write(os.path.join(node.dir, "cut"), whole[:end]), status=8)
    expect(node.call("DBSIZE") == 0, "something was written")


def test_an_export_whose_output_fails(node):
    node.call("MSET", "a", 1, "b", 2)
    reader, writer = os.pipe()
    os.close(reader)
    with open("/dev/full", "wb") as full, open(writer, "wb") as closed:
        for output in (full, closed):
            process = begin(node, "export", stdout=output, stderr=subprocess.PIPE)
            said = process.communicate(timeout=60)[1]
            expect(process.returncode != 0 and said, "exit status %d: %s", process.returncode, said)
