"""`holdfast rolling-restart`, and the script deploy/rolling-restart around it."""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import time

from admin import ROLLING_RESTART
from certs import WAIT_S, TlsCluster, run
from cli import name
from cluster import HOLDFAST, PATIENCE, Cluster, expect, wait_for
from load import Load


def test_no_node_is_drained_without_a_command_that_can_start_it(node):
    installed = shutil.copy(ROLLING_RESTART, node.dir)  # As in the package, which has no deploy/run to fall back on.
    for arguments, status, output in (([], 2, "Usage:"), (["--help"], 0, "Usage:"), (["no-such-command"], 2, "not found")):
        done = subprocess.run([installed, *arguments], capture_output=True, text=True, check=False, timeout=120 * PATIENCE,
                              env=dict(os.environ, HOLDFAST=HOLDFAST, HOLDFAST_NODES=node.addresses()))
        expect(done.returncode == status and output in done.stdout + done.stderr, "%s: %s", arguments, done)
    expect(node.call("SET", "k", "v") == "OK", "the node was drained")
    run(ROLLING_RESTART, status=2, says="Usage:", HOLDFAST=HOLDFAST, HOLDFAST_NODES=node.addresses())
    for arguments, status in (([], 2), (["--help"], 0), (["--bogus", "--", "true"], 2), (["true"], 2), (["--", "--help"], 2)):
        run(HOLDFAST, "rolling-restart", *arguments, status=status, HOLDFAST_NODES=node.addresses())
    expect(node.call("SET", "k", "v") == "OK", "the node was drained")


class Machines:
    """Stands for ssh: the test receives each run of the command, and decides what it does and how it exits."""

    def __init__(self, c, *options, through_script=False, **variables):
        self.nodes = c.nodes
        self.server = socket.create_server(("127.0.0.1", 0))
        self.server.settimeout(WAIT_S)
        command = 'exec 3<>/dev/tcp/$HOLDFAST_NODE_HOST/%d; echo $HOLDFAST_NODE_ID >&3; read -r s <&3; echo "ssh says $s"; exit "$s"'
        variables = dict(c.client_environment() if isinstance(c, TlsCluster) else dict(HOLDFAST_NODES=c.addresses()), **variables)
        program = [ROLLING_RESTART] if through_script else [HOLDFAST, "rolling-restart", *options, "--"]
        self.process = subprocess.Popen([*program, "bash", "-c", command % self.server.getsockname()[1]],
                                        env=dict(os.environ, **variables), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, start_new_session=True,
                                        preexec_fn=lambda: [signal.signal(s, signal.SIG_DFL) for s in (signal.SIGINT, signal.SIGHUP)])

    @contextlib.contextmanager
    def command(self, status=0):
        """Yields the node for which the command runs next."""
        with self.server.accept()[0] as peer:
            yield self.nodes[int(peer.makefile().readline()) - 1]
            with contextlib.suppress(OSError):
                peer.sendall(b"%d\n" % status)

    def press_ctrl_c(self):
        os.killpg(self.process.pid, signal.SIGINT)

    def finish(self, status, *says):
        output = self.process.communicate(timeout=WAIT_S)[0]
        self.server.close()
        expect(self.process.returncode == status and all(s in output for s in says), "status %d: %s", self.process.returncode, output)


def restart(node):
    node.kill(signal.SIGTERM)
    node.start()


def test_rolling_restart_under_load():
    """Each client stays with one node, and continues when that is back: no increment is lost or counted twice."""
    with Cluster() as c:
        with Load(c.nodes) as load:
            load.wait_done(10)
            machines = Machines(c, through_script=True, HOLDFAST=HOLDFAST)
            for _ in c.nodes:
                with machines.command() as node:
                    expect(node.wait_exit() == 0, "%s did not shut down cleanly", node)
                    node.start()
            machines.finish(0)
            load.wait_going_on(c.nodes, time.monotonic())
            load.stop()
        c.wait_ready()
        return "%d increments, %d of unknown outcome" % load.check(int(c.wait_leader().call("GET", "counter")))


def test_a_cluster_with_a_password_is_checked_and_restarted():
    check_and_restart(Cluster(requirepass="secret"))


def test_a_cluster_with_tls_is_checked_and_restarted_slow():
    check_and_restart(TlsCluster(3, peer_tls="require", tls_only="yes", requirepass="secret"))


def check_and_restart(c):
    with contextlib.closing(c):
        c.login = ("secret",)
        c.start()
        c.wait_leader().call("ACL", "SETUSER", "junior", "on", ">pw", "~*", "+@all", "-shutdown")
        first_processes = [n.process for n in c.nodes]
        Machines(c).finish(1, "NOAUTH")
        Machines(c, HOLDFAST_USER="junior", HOLDFAST_PASSWORD="pw").finish(1, "NOPERM")
        Machines(c, "--dry-run", HOLDFAST_PASSWORD="secret").finish(0, name(c.wait_leader()) + "\n")

        machines = Machines(c, HOLDFAST_PASSWORD="secret")
        for status in (0, 0, 255):
            with machines.command(status) as node:
                pass
        machines.finish(1, "running %s: the command exited with status 255: ssh says 255" % name(node))
        expect(all(p.poll() is None for p in first_processes), "a failed check has stopped a node")

        machines = Machines(c, HOLDFAST_PASSWORD="secret")
        for is_trial in (True, True, True, False, False, False):
            with machines.command() as node:
                if not is_trial:
                    expect(node.wait_exit() == 0 and len(c.up()) == 2, "%s was not drained alone", node)
                    node.start()
        machines.finish(0, "all nodes were restarted")
        expect(all(p.poll() == 0 for p in first_processes), "a node was left out")


def test_a_restart_command_must_restart():
    with Cluster() as c:
        machines = Machines(c)
        with machines.command() as node:
            restart(node)
        machines.finish(1, "use --restart", name(node) + " is up")

        machines = Machines(c, "--restart", "--wait", "200ms")
        with machines.command():
            pass
        machines.finish(1, "its old process is still running", "finished: none")

        machines, order = Machines(c, "--restart"), []
        for _ in c.nodes:
            with machines.command() as node:
                order.append((node.id, node is c.wait_leader()))
                restart(node)
        machines.finish(0, "all nodes were restarted")
        expect(len(dict(order)) == 3 and not order[0][1], "the order, and who led: %s", order)


def test_a_node_is_never_left_down_silently():
    with Cluster() as c:
        machines = Machines(c, "--quick")
        with machines.command() as node:
            machines.press_ctrl_c()
            node.wait_exit()
            node.start()
        machines.finish(-signal.SIGINT, "all nodes are up", "finished: %s;" % name(node))

        machines = Machines(c, "--quick")
        with machines.command() as node:  # A closed terminal: the shell sends SIGHUP, and then the kernel does.
            os.killpg(machines.process.pid, signal.SIGHUP)
            wait_for(lambda: "press Ctrl-C again" in os.read(machines.process.stdout.fileno(), 4096).decode(), 10, "the notice")
            os.killpg(machines.process.pid, signal.SIGHUP)
            node.wait_exit()
            node.start()
        machines.finish(-signal.SIGHUP, "all nodes are up", "finished: %s;" % name(node))

        machines = Machines(c, "--quick")
        with machines.command() as node:
            machines.press_ctrl_c()
            wait_for(lambda: "press Ctrl-C again" in os.read(machines.process.stdout.fileno(), 4096).decode(), 10, "the notice")
            machines.press_ctrl_c()
            machines.finish(-signal.SIGINT, name(node) + " is DOWN")
        node.wait_exit()
        node.start()
        c.wait_ready()

        machines = Machines(c, "--quick")
        with machines.command() as node:
            machines.process.terminate()
            machines.finish(-signal.SIGTERM, name(node) + " is DOWN")
        node.wait_exit()
        node.start()
        c.wait_ready()

        said = run(HOLDFAST, "rolling-restart", "--quick", "--timeout", "100ms", "--", "sleep", "600", status=1, says="did not exit within",
                   HOLDFAST_NODES=c.addresses())
        down = wait_for(lambda: [n for n in c.nodes if not n.alive()], 10, "the drained node's exit")
        expect(len(down) == 1 and down[0].wait_exit() == 0 and name(down[0]) + " is DOWN" in said, "%s", said)


def test_two_voters_need_force():
    with Cluster(2) as c:
        Machines(c).finish(1, "would lose its quorum")
        Machines(c, "--force", "--dry-run").finish(0)
