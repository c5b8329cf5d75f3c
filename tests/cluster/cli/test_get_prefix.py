"""`holdfast get --prefix` prints keys with their values."""
from job_shell import USAGE, same


def test_every_type_in_order(node, sh):
    for words in (("SET", b"p?\xff", b"\x00\n\xff"), ("VSET", "p?b", 5, "TYPE", "int", "EX", 3600),
                  ("SET", "p?a", ""), ("SET", "px", "other"),
                  ("RPUSH", b"p?c\x00", "x", "y"), ("HSET", "p?d", "f", "v"), ("XADD", "p?e", "1-1", "f", "v"),
                  ("XADD", "p?f", "MAXLEN", 0, "1-1", "f", "v")):
        node.call(*words)
    sh("limit", "p?g", "--rate", 1, "--per", "1h")
    same(sh("get", "--prefix", "p?").splitlines(),
         ["p?a\t", "p?b\t5", "p?c\\x00\tx", "p?c\\x00\ty", "p?d\tf\tv", "p?e\t1-1\tf\tv", "p?f", "p?g",
          "p?\udcff\t\\x00\\x0a\udcff"])
    rows = sh.json("get", "--prefix", "p?")
    same([(row["key"], row["value"]) for row in rows if row["type"] != "stream"],
         [("p?a", ""), ("p?b", "5"), ("p?c\0", ["x", "y"]), ("p?d", {"f": "v"}), ("p?g", None),
          ({"hex": "703fff"}, {"hex": "000aff"})])
    same((rows[0]["ttl_ms"], rows[1]["type"], rows[1]["ttl_ms"]), (None, "int", 3600000))
    same(sh("get", "--prefix", "p?b", "--with-version"), "p?b\t%d\t5\n" % rows[1]["version"])
    same(sh("get", "--prefix", "p?", "--database", 1), "")
    for words in ("get k --prefix p", "get --prefix p --raw"):
        sh(*words.split(), status=USAGE)


def test_several_pages(node, sh):
    keys = ["k\0%04d" % i for i in range(2500)]
    node.call("MSET", *(word for key in keys for word in (key, "v")))
    same([row["key"] for row in sh.json("get", "--prefix", "")], keys)
