"""Workers of a cluster made by `holdfast setup`, with TLS, a password and a profile, outlive all their machines."""
import re
from pathlib import Path

from cluster import wait_for
from hosts.machines import Machines

WORKERS = """
echo "require('state').queue(arg[1]).work(function() io.open(arg[1], 'w'):close() end)" >worker.lua
exec >workers.log 2>&1
lua5.4 worker.lua native &
HOLDFAST_TRANSPORT=bridge lua5.4 worker.lua bridge &
holdfast queue work shell -- touch shell &
sed s/:7401/:7701/g /etc/holdfast/client.conf >/etc/holdfast/tls_port.conf
HOLDFAST_PROFILE=/etc/holdfast/tls_port.conf holdfast queue work tls_port -- touch tls_port &
"""
QUEUES = "native bridge shell tls_port"


def install_node(m: Machines, host: str) -> None:
    m.on(host, "echo tls_listen = 0.0.0.0:7701 >>/etc/holdfast/holdfast.conf")
    m.on(host, f"holdfast setup install cluster/{host}.bundle")


def expect_work(m: Machines, host: str) -> None:
    m.on(host, f"for queue in {QUEUES}; do rm -f $queue; holdfast --timeout 30 queue put $queue payload; done")
    for queue in QUEUES.split():
        wait_for(Path(m.shared, queue).exists, 20, f"the {queue} worker")


def count_polls(m: Machines) -> int:
    stats = m.run("export REDISCLI_AUTH=$(cat cluster/password); for host in n3 n4 n5; do "
                  "redis-cli --tls --cacert cluster/ca.crt -h $host -p 7401 info commandstats; done")
    return sum(map(int, re.findall(r"discover:calls=(\d+)", stats)))


def test_workers_outlive_all_machines_in_their_profile_slow() -> None:
    with Machines("n1", "n2", "n3", "n4", "n5", "w1") as m:
        m.run("holdfast setup create cluster n1 n2 n3")
        for host in "n1", "n2", "n3":
            install_node(m, host)
        m.on("w1", "holdfast setup install cluster/client.bundle")
        m.on("w1", WORKERS)
        expect_work(m, "n3")
        for old, new in ("n1", "n4"), ("n2", "n5"):
            m.reinstall(old)
            m.run(f"holdfast setup replace cluster {old} {new}")
            install_node(m, new)
            m.on(new, "holdfast status --wait 1m")
        enough = count_polls(m) + 3 * len(QUEUES.split())
        wait_for(lambda: count_polls(m) >= enough, 20, "three polls per worker")
        m.reinstall("n3")
        expect_work(m, "n5")


def test_the_printed_steps_rotate_the_ca_under_running_workers() -> None:
    with Machines("n1", "w1", "w2") as m:
        m.run("holdfast setup create cluster n1; ssh n1 holdfast setup install - <cluster/n1.bundle")
        wait_for(lambda: "Created" in m.run("holdfast user add shop --all-keys || true"), 20, "a new user")
        hosts = {"cluster/users/shop.bundle": "w1", "cluster/client.bundle": "w2"}
        for bundle, host in hosts.items():
            m.on(host, f"holdfast setup install {bundle}; holdfast queue work {host} -- touch done-{host} &>log &")
        steps = re.findall(r"^  (.*)", m.run("holdfast cert authority next"), re.MULTILINE)
        for step in steps:
            for host, bundle in re.findall(r"ssh (\S+) sudo holdfast setup install - <(.*)", m.run(step)):
                m.run(f"ssh {hosts.get(bundle, host)} holdfast setup install - <{bundle}")
            m.on("n1", "rm -f done-*; holdfast setup restart; holdfast queue put w1 x; holdfast queue put w2 x")
            wait_for(lambda: len(list(Path(m.shared).glob("done-*"))) == 2, 60, "a job of each worker")
        for host in "n1", "w1", "w2":
            m.on(host, "cmp next/ca.crt /etc/holdfast/ca.crt")
