"""Users on a cluster that `holdfast setup` made: docs/operating/users.md as written, and bundles on shared hosts."""
import json
import re
from pathlib import Path

from cluster import TOP, Failed, expect, wait_for
from hosts.machines import Machines

REFUSED, INPUT = 5, 8
SNAPSHOT = "cd /etc/holdfast; find . -type f -exec cksum {} + | sort"
# Each holds a lock until the file `stop` exists, and then writes under it. A lost lock or session leaves no file.
WORKERS = """
cat >worker.lua <<'END'
local s = require("state").connect({ namespace = "billing" })
s.with_lock(arg[1], function()
  io.open(arg[1] .. ".began", "w"):close()
  while not io.open("stop") do s.increment("ticks"); os.execute("sleep 0.2") end
end)
io.open(arg[1] .. ".ended", "w"):close()
END
cat >worker.py <<'END'
import holdfast, os, time
client = holdfast.Client(namespace="billing")
with client.lock("python") as lock:
    open("python.began", "w").close()
    while not os.path.exists("stop"):
        client.set("tick", 1, lock=lock)
        time.sleep(0.2)
open("python.ended", "w").close()
END
HOLD='touch $0.began; until [ -e stop ]; do sleep 0.2; done'
holdfast queue put billing:q x
exec >workers.log 2>&1
lua5.4 worker.lua native &
HOLDFAST_TRANSPORT=bridge lua5.4 worker.lua bridge &
PYTHONPATH=python /usr/bin/python3 worker.py &
(holdfast lock billing:lock -- sh -c "$HOLD" lock && touch lock.ended) &
(holdfast queue work billing:q --until-empty -- sh -c "$HOLD" queue && touch queue.ended) &
holdfast queue work billing:idle-shell -- touch idle-shell.ended &
lua5.4 -e 'require("state").queue("billing:idle-lua").work(function() io.open("idle-lua.ended", "w"):close() end)' &
PYTHONPATH=python /usr/bin/python3 -c '
import holdfast
holdfast.Client().queue("billing:idle-python").work(lambda job: open("idle-python.ended", "w").close())' &
"""
KINDS = "native", "bridge", "python", "lock", "queue"
IDLE = "idle-shell", "idle-lua", "idle-python"  # Blocked in the server while their password ends.


def page_blocks() -> dict[str, list[str]]:
    sections = Path(TOP, "docs/operating/users.md").read_text(encoding="utf-8").split("\n## ")[1:]
    return {text.split("\n")[0]: re.findall(r"```sh\n(.*?)```", text, re.S) for text in sections}


def install(m: Machines, host: str, bundle: str, options: str = "", status: int = 0, says: str = "") -> str:
    return m.on(host, f"holdfast setup install cluster/{bundle}.bundle {options}", status, says)


def expect_refusal(m: Machines, host: str, bundle: str, status: int, says: str) -> None:
    before = m.on(host, SNAPSHOT)
    install(m, host, bundle, status=status, says=says)
    expect(m.on(host, SNAPSHOT) == before, "a refused installation changed files on %s", host)


def start_cluster(m: Machines, *hosts: str) -> None:
    m.run("holdfast setup create cluster " + " ".join(hosts))
    for host in hosts:
        install(m, host, host)
    wait_for(lambda: "Created" in m.run("holdfast user add probe --prefix probe: || true"), 20, "feature level 4")


def old_clients(m: Machines, user: str) -> set[str]:
    clients = json.loads(m.run(f"holdfast user show {user} --json"))["old_password_clients"]
    return {client["address"] for client in clients if client["connections"] > 0}


def expect_login(m: Machines, user: str, password_file: str, hosts: str, is_accepted: bool) -> None:
    for host in hosts.split():
        m.run(f"HOLDFAST_PROFILE=cluster/client.conf HOLDFAST_PASSWORD_FILE={password_file} "
              f"holdfast --user {user} --nodes {host} keys", 0 if is_accepted else REFUSED)


def wait_for_workers(m: Machines, event: str, kinds: tuple[str, ...] = KINDS) -> None:
    try:
        for kind in kinds:
            wait_for(Path(m.shared, f"{kind}.{event}").exists, 60, f"{kind}.{event}")
    except Failed as error:
        raise Failed(f"{error}: {m.run('cat workers.log')}") from error


def test_page_slow() -> None:
    page = page_blocks()
    with Machines("n1", "n2", "n3", "n4", "w1", "w2", "w3") as m:
        start_cluster(m, "n1", "n2", "n3")
        m.run("\n".join(page["Create a user"]))
        m.run(f"cp -r {TOP}/deploy/python python")
        m.run("cp cluster/users/billing.password old; cp cluster/password old-default")
        m.on("w1", "tar -C /etc -cf image.tar holdfast")
        m.on("w3", "tar -C /etc -xf image.tar")  # The cluster has no record of this host.
        m.on("w3", WORKERS)
        wait_for_workers(m, "began")

        rotate, finish, leaked = page["Rotate a password"]
        m.run(rotate)
        expect(old_clients(m, "billing") == {"10.79.0.7"}, "the rotation awaits %s", old_clients(m, "billing"))
        m.run("holdfast user rotate billing", REFUSED, "still waiting")
        m.on("n1", "holdfast setup restart")
        expect_login(m, "billing", "old", "n1 n2 n3", True)
        install(m, "w3", "users/billing")
        m.run(finish)
        expect_login(m, "billing", "old", "n1 n2 n3", False)
        m.on("n2", "holdfast setup restart")
        m.run("touch stop")
        m.on("w1", "; ".join(f"holdfast queue put billing:{kind} x" for kind in IDLE))
        wait_for_workers(m, "ended", KINDS + IDLE)
        m.on("w1", "holdfast queue list --output json", says='"done":1')

        m.run("holdfast user rotate default")
        for host in "n1", "n2", "n3":
            expect_login(m, "default", "old-default", host, True)
            install(m, host, host)
        m.run("holdfast setup add cluster n4")
        install(m, "n4", "n4")
        m.on("n3", "holdfast setup restart")
        m.run("holdfast user rotate default --finish")
        expect_login(m, "default", "old-default", "n1 n2 n3 n4", False)
        m.run("grep -q n4:7401 cluster/users/billing.bundle; cp cluster/users/billing.bundle cluster/stale.bundle")
        m.run(leaked)
        expect_refusal(m, "w1", "stale", REFUSED, "WRONGPASS")

        m.run("""holdfast user list
            holdfast user change ann --role reader
            holdfast user change ann --prefix billing:,mail:
            holdfast user disable ann
            holdfast user enable ann
            holdfast user remove ann
            holdfast user add producer --rules '%W~mail:* +@jobs +@connection +session +once +info'""")
        m.run(*page["Disable the user default"])
        m.run("holdfast user list; holdfast setup renew cluster", says="disabled")
        install(m, "n1", "n1")
        m.on("n1", "holdfast status --wait 1m")


def test_no_bundle_replaces_another_login() -> None:
    with Machines("n1", "w1", "w2") as m:
        start_cluster(m, "n1")
        m.run("holdfast user add a --prefix a:; holdfast user add b --prefix b:; holdfast setup renew cluster")
        m.run("grep -q '\"holdfast_setup\": 2' cluster/users/a.bundle")
        m.run("grep -q '\"holdfast_setup\": 1' cluster/client.bundle")
        install(m, "w1", "users/a")
        for host, bundle in ("w1", "users/b"), ("w1", "client"), ("n1", "users/a"):
            expect_refusal(m, host, bundle, INPUT, "logs in as the user")
        install(m, "w1", "users/b", "--into /etc/holdfast/b")
        m.on("w1", "holdfast set a:k 1; HOLDFAST_PROFILE=/etc/holdfast/b/client.conf holdfast set b:k 1")

        install(m, "n1", "users/a", "--force", says="now logs in as a")
        install(m, "n1", "n1", says="Kept your settings")
        m.on("n1", "holdfast set b:k 1", REFUSED, "NOPERM")

        m.on("n1", "holdfast setup install cluster/client.bundle; ! grep -rf cluster/password /etc/holdfast")

        # The only way to give a host its own user in release 0.3.
        install(m, "w2", "client")
        m.on("w2", "echo user = a >>/etc/holdfast/client.conf; cp cluster/users/a.password /etc/holdfast/password")
        m.run("holdfast user rotate default --now")
        install(m, "w2", "client", says="was not installed")
        m.on("w2", "holdfast set a:k 2; ! grep -rf cluster/password /etc/holdfast")
        m.on("w2", "echo colour = red >>/etc/holdfast/client.conf")
        install(m, "w2", "client", status=INPUT, says="unknown name 'colour'")

        m.run("echo cert = mine.crt >>cluster/client.conf; holdfast setup renew cluster", says="(cert)")
        m.run("sed -i /mine.crt/d cluster/client.conf; holdfast setup create other n1")
        m.run("cp other/ca.crt other/ca.key cluster/; holdfast setup renew cluster")
        expect_refusal(m, "w1", "users/a", REFUSED, "TLS fails")
        m.on("n1", "holdfast setup stop")
        install(m, "w1", "users/a", says="not verified")
        m.on("w1", "test -e /etc/holdfast/ca.crt.old")


def test_no_rotation_locks_out_silently_slow() -> None:
    with Machines("n1", "w1") as m:
        start_cluster(m, "n1")
        m.on("w1", "cd /root; holdfast user list --timeout 0.1 || true", says="found neither a cluster's directory")
        m.run("holdfast user add ops --role admin --all-keys; holdfast user remove ops --user ops", REFUSED,
              "--user default")
        m.run("holdfast user add t --prefix t:; cp cluster/users/t.password old")
        m.run("cp cluster/users/t.bundle cluster/stale.bundle")
        m.on("n1", "HOLDFAST_USER=t HOLDFAST_PASSWORD_FILE=old holdfast lock t:l -- sh -c 'touch began; sleep 600' "
                   ">/dev/null 2>&1 &")
        wait_for(Path(m.shared, "began").exists, 20, "the worker that connects over loopback")
        m.run("holdfast user rotate t; holdfast user show t", says="in use by")
        for valid in "old", "cluster/users/t.password":
            m.run(f"holdfast user rotate t --now --password-file {valid}", REFUSED, "already has the password")
        install(m, "w1", "stale", status=REFUSED, says="at the latest; install the new t.bundle")
        install(m, "w1", "users/t")
        m.run("holdfast user rotate t --finish", REFUSED, "still waiting")
        install(m, "n1", "users/t", "--into /etc/holdfast/t")
        m.run("holdfast user rotate t --finish")
        expect_login(m, "t", "old", "n1", False)

        m.on("n1", "cd /root; holdfast user rotate default", REFUSED, "its directory was not found")
        m.run("cp -r cluster copy; holdfast user rotate default")
        m.run("holdfast user show default --dir copy", says="copy/client.bundle (outdated: this password ends")
        expect("outdated" not in m.run("holdfast user show default"), "the current files are marked")
        install(m, "n1", "n1")
        m.run("holdfast user rotate default --finish")
        m.run("holdfast user list --dir copy", REFUSED, "into copy/password, and run: holdfast setup renew copy")
        m.run("cp cluster/password copy/; holdfast setup renew copy")
        expect("outdated" not in m.run("holdfast user show default --dir copy"), "the advice does not work")

        # The state after an interruption between the cluster's change and the writing of the files.
        m.run("holdfast user rotate default --now --dir copy; cp copy/password cluster/password.new")
        m.run("HOLDFAST_PROFILE=cluster/client.conf holdfast status || true", says="cluster/password.new")
        m.run("holdfast user list", says="to complete it, run: holdfast user rotate default")
        m.run("holdfast user rotate default --now --password-file old", REFUSED, "was interrupted")
        m.run("holdfast user rotate default; cmp copy/password cluster/password", says="now rejects the old password")

        m.run("HOLDFAST_PROFILE=cluster/client.conf holdfast backup b.db; mv cluster lost")
        m.reinstall("n1")
        start_cluster(m, "n1")
        m.run("HOLDFAST_PROFILE=cluster/client.conf holdfast restore b.db --only-users", says="setup renew DIR")
        m.run("cp -r lost/users cluster/; holdfast setup renew cluster; holdfast user enable t")
        install(m, "w1", "users/t", "--force", says="accepts the login")


def test_a_rotation_does_not_await_a_connection_that_has_not_logged_in() -> None:
    with Machines("n1", "w1") as m:
        start_cluster(m, "n1")
        m.on("w1", "bash -c 'exec 3<>/dev/tcp/n1/7401; touch connected; sleep 600' >/dev/null 2>&1 &")
        wait_for(Path(m.shared, "connected").exists, 20, "the silent connection")
        m.run("cp cluster/password old; holdfast user rotate default; holdfast user rotate default --finish")
        expect_login(m, "default", "old", "n1", False)


def test_advice_without_the_user_default_slow() -> None:
    into, cli = "--into /root/node", "HOLDFAST_PROFILE=/root/node/client.conf holdfast"
    with Machines("n1", "n4") as m:
        m.run("holdfast setup create cluster n1")
        install(m, "n1", "n1", into)
        wait_for(lambda: "Created" in m.run("holdfast user add shop --prefix shop: || true"), 20, "feature level 4")
        m.run("holdfast user add ops --role admin --all-keys; holdfast user disable default --user ops")
        install(m, "n1", "users/ops", "--into /root/ops")

        expect("has changed" not in m.run("holdfast user rotate ops --now"), "a rotation counts as an edit")
        as_ops = "HOLDFAST_PROFILE=/root/ops/client.conf holdfast"
        for command in "get k", "status", "ping":
            said = m.on("n1", f"{as_ops} {command}", REFUSED, "install the current bundle of the user ops")
            expect("recovered" not in said and "HOLDFAST_PASSWORD_FILE" not in said, "%s: %s", command, said)
        expect("bundle" not in m.on("n1", f"HOLDFAST_PASSWORD=wrong {as_ops} status", REFUSED), "advice on a bundle")

        m.on("n1", f"{cli} backup b.db; holdfast setup stop {into}")
        m.reinstall("n1")
        m.on("n1", "mkdir -p /root/node/data; holdfast recover apply b.db --into /root/node/data --members n1:7501")
        install(m, "n1", "n1", into, says="is serving clients")
        m.run("holdfast setup add cluster n4")
        install(m, "n4", "n4", into, says="as a voter")
        for host in "n1", "n4":
            m.on(host, f"{cli} status --wait 1m")
