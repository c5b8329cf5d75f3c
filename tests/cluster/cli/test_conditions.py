"""Compare-and-set and fenced writes from the shell."""
import lua_programs
from cluster import HOLDFAST
from job_shell import NO, REFUSED, USAGE, losing_reply, same

CONFLICT, LOST = 10, 122


def test_conditions(node, sh):
    sh("set", "k", "a", "--if-present", status=CONFLICT)
    first = int(sh("set", "k", "a", "--if-absent", "--with-version", "--ttl", "1h"))
    same(sh("get", "k", "--with-version"), "%d\ta\n" % first)
    sh("set", "k", "b", "--nx", status=NO)
    for condition in (["--if-absent"], ["--if-version", 0], ["--if-version", first + 1], ["--if-value", ""]):
        same(sh("set", "k", "b", *condition, status=CONFLICT, error="not changed"), "")
    (written,) = sh.json("set", "k", "b", "--if-version", first, "--keep-ttl")
    (read,) = sh.json("get", "k", "--with-version")
    same((read["value"], read["version"], read["ttl_ms"]), ("b", written["version"], 3600000))
    same(sh("set", "k", "", "--if-value", "b"), "OK\n")
    for condition in (["--if-version", written["version"]], ["--if-value", "b"]):
        sh("del", "k", *condition, status=CONFLICT)
        sh("del", "missing", *condition, status=CONFLICT)
    same(sh("del", "k", "--if-value", ""), "1\n")
    same(sh.json("del", "k", "--if-version", int(sh("set", "k", "c", "--with-version"))), [{"deleted": 1}])
    sh("get", "k", "--with-version", status=NO)
    node.call("RPUSH", "list", "x")
    for words in ("set list v --if-value x", "del list --if-value x", "del list --if-version 1",
                  "get list --with-version"):
        sh(*words.split(), status=REFUSED, error="WRONGTYPE")
    for words in ("set k v --nx --if-value a", "set k v --if-absent --if-version 1", "set k v --if-version -1",
                  "set k v --if-type int", "set k {} --json --if-value a", "set k v --if-value a --if-type list",
                  "set k v --ttl 1 --keep-ttl", "del a b --if-value a", "del --prefix a --if-version 1"):
        sh(*words.split(), status=USAGE)


def test_typed_values_compare_as_in_lua(node, sh):
    """Each case has the stored value in Lua, and the expected value in Lua and in the shell."""
    cases = [("5", "5", "int", "5"), ("'5'", "5", "int", "5"), ("5", "'5'", "str", "5"), ("5", "6", "int", "6"),
             ("2.5", "2.50", "float", "2.50"), ("5", "5.0", "float", "5"), ("true", "true", "bool", "true"),
             ("'true'", "true", "bool", "true"), ("{a=1,b={2}}", "{b={2},a=1}", "json", '{"b": [2], "a": 1}'),
             ("{a=1}", "{a=2}", "json", '{"a":2}')]
    program = "".join("for _, k in ipairs{'lua', 'set%d', 'del%d', 'text%d'} do state.set(k, %s) end "
                      "print(state.compare_swap('lua', %s, 0)) " % (i, i, i, *case[:2])
                      for i, case in enumerate(cases))
    for i, swapped in enumerate(lua_programs.run(node, program).split()):
        kind, old = cases[i][2:]
        status = 0 if swapped == "true" else CONFLICT
        sh("set", "set%d" % i, old, "--type", kind, "--if-value", old, status=status)
        sh("del", "del%d" % i, "--if-type", kind, "--if-value", old, status=status)
        sh("set", "text%d" % i, "new", "--if-value", sh("get", "text%d" % i, "--raw"))
    sh("set", "untyped", "true")
    sh("set", "untyped", "7", "--type", "int", "--if-value", "true", "--if-type", "bool")
    same(lua_programs.run(node, "print(state.compare_swap('untyped', 7, 8))"), "true\n")


def test_a_lost_reply_does_not_repeat_a_fenced_write(node, sh):
    with losing_reply(node, b"INCRBY") as lossy:
        same(sh("lock", "l", "--", HOLDFAST, "--nodes", lossy.nodes, "incr", "k", "--fenced"), "1\n")


def test_fenced_writes(node, sh):
    writes = ["set k 1", "incr k", "set k 3 --if-value 2", "set k 4 --if-value 3 --type int",
              "del k --if-value 4 --if-type int", "set k 5 --if-absent", "del k", "del --prefix p"]

    def fenced(words, **expected):
        return sh(*words.split(), "--fenced", "--database", 3, "--namespace", "app", **expected)

    def fill():
        sh("set", "app:p1", "v", "--database", 3)

    for words in writes:
        fenced(words, status=USAGE, error="HOLDFAST_LOCK")
    token = node.call("LOCK", "ACQUIRE", "app:deploy", node.call("SESSION", "OPEN", "TTL", 600000))
    sh.env.update(HOLDFAST_LOCK="app:deploy", HOLDFAST_TOKEN=str(token))
    fill()
    for words in writes:
        fenced(words)
    fenced("set k 1 --if-present", status=CONFLICT)
    same(sh("keys", "--database", 3), "")
    fill()
    sh("lock", "break", "app:deploy")
    for words in writes:
        fenced(words, status=LOST, error="no longer held")
    same(sh("keys", "--database", 3), "app:p1\n")
    sh.env.update(HOLDFAST_TOKEN="x")
    fenced("incr k", status=USAGE, error="HOLDFAST_TOKEN")
