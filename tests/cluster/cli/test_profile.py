"""The client profile, as the CLI and the Lua module read it."""
import contextlib
import os
import shutil
import subprocess

from certs import TlsCluster
from cluster import HOLDFAST, Cluster, expect
from lua_runtimes import GOPHER, REFERENCE, Runtime
from stock import read, write

PROGRAM = 'print(assert(require("holdfast").get("greeting")))'


def client(home, *words, status=0, says="", base=os.environ, **variables):
    """Runs a program whose only knowledge of the cluster is in `home` and `variables`."""
    unset = ("HOLDFAST_PROFILE", "HOLDFAST_NODES", "XDG_CONFIG_HOME")
    env = {**{name: value for name, value in base.items() if name not in unset}, "HOME": home, **variables}
    done = subprocess.run(words, env=env, cwd=home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
    said = done.stdout + done.stderr
    expect(done.returncode == status and says in said, "%s exited with %d: %s", words, done.returncode, said)
    return said


@contextlib.contextmanager
def secured(n):
    """A cluster that needs TLS, a client certificate and a login, and the path of a profile for it."""
    with TlsCluster(n, tls_only="yes", tls_client_certs="yes") as c:
        for command in ("SET greeting hello", "ACL SETUSER app on >secret ~* &* +@all", "ACL SETUSER default off"):
            c.nodes[0].call(*command.split())
        directory = c.dir + "/.config/holdfast"
        os.makedirs(directory)
        shutil.copy(c.authority.ca, directory + "/our ca.crt")
        write(directory + "/password", b"secret\r\n")
        lines = ["nodes = " + c.addresses(), "ca = our ca.crt", f"cert = {c.user}.crt", f"key = {c.user}.key", "User=app",
                 'password_file = "password"  # Saved on Windows.']
        write(directory + "/client.conf", "\r\n".join(lines).encode("utf-8-sig"))
        yield c, directory + "/client.conf"


def test_the_cli_and_lua_need_no_variables():
    with secured(3) as (c, profile):
        client(c.dir, HOLDFAST, "--timeout", "30", "get", "greeting", says="hello")
        # `status` also logs in to the members that it discovers, and that the profile does not list.
        write(profile, read(profile).replace(c.addresses().encode(), c.nodes[0].address().encode()))
        said = client(c.dir, HOLDFAST, "--timeout", "30", "status", "--nodes", c.nodes[0].address())
        expect(said.count("follower") == 2, "status: %s", said)
        client("/", HOLDFAST, "get", "greeting", says="hello", XDG_CONFIG_HOME=c.dir + "/.config")
        write(c.dir + "/get.lua", PROGRAM.encode())
        for runtime in (REFERENCE, Runtime("lua5.4", "bridge"), GOPHER):
            lua = dict(base=runtime.environment(""), says="hello", HOLDFAST_TIMEOUT="30")
            client(c.dir, runtime.interpreter(), "get.lua", **lua)
            client(c.dir, runtime.interpreter(), "get.lua", HOME="/nowhere", HOLDFAST_PROFILE=os.path.relpath(profile, c.dir), **lua)


def test_the_login_stays_with_its_cluster_and_user():
    with secured(1) as (c, profile), Cluster(1) as other:
        get = (HOLDFAST, "--timeout", "30", "get", "greeting")
        other.nodes[0].call("SET", "greeting", "from another cluster")
        client(c.dir, *get, says="from another cluster", HOLDFAST_NODES=other.addresses())
        alias = c.addresses().replace("127.0.0.1", "localhost")
        client(c.dir, *get, "--nodes", alias, status=5, says="was not used, because it lists other nodes")
        client(c.dir, REFERENCE.interpreter(), "-e", "print(require('holdfast').get('greeting'))", base=REFERENCE.environment(""),
               status=1, says="give a node as the profile lists it", HOLDFAST_NODES=alias, HOLDFAST_TIMEOUT="30")
        client(c.dir, HOLDFAST, "-t", "2", "ping", "--nodes", alias, status=3, says="certificate", HOLDFAST_PROFILE=profile)
        client(c.dir, *get, "--user", "app", says="hello")
        client(c.dir, *get, "--user", "other", status=5, says="--user needs a password")
        client(c.dir, *get, status=5, says="WRONGPASS", HOLDFAST_PASSWORD="wrong")
        client(c.dir, *get, "--nodes", c.addresses(), status=5, says="NOAUTH", HOLDFAST_PROFILE="none",
               HOLDFAST_CA=c.authority.ca, HOLDFAST_CERT=c.user + ".crt", HOLDFAST_KEY=c.user + ".key")


def test_mistakes_are_named(node):
    nodes, path = "nodes = %s\n" % node.addresses(), node.dir + "/profile"
    client(node.dir, HOLDFAST, "ping", status=2, says="cannot read the client profile " + path, HOLDFAST_PROFILE=path)
    for text, error in ((nodes + "password = hunter2", "line 2: unknown name 'password'"),
                        (nodes + "hunter2", "line 2: expected 'name = value'"),
                        (nodes + "ca =", "line 2: ca has no value"),
                        (nodes + nodes, "line 2: nodes is set twice"),
                        ("user = app", "nodes: the list is missing"),
                        ("nodes = a:b:c:", "nodes: "),
                        (nodes + "ca = lost.crt", "cannot read '%s/lost.crt'" % node.dir),
                        (nodes + "password_file = lost", "the client profile %s needs this password file" % path)):
        write(path, text.encode())
        said = client(node.dir, HOLDFAST, "ping", status=2, says=error, HOLDFAST_PROFILE=path)
        expect("hunter2" not in said, "a password is repeated: %s", said)
