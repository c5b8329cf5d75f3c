"""The manifests of deploy/containers, and the commands of docs/operating/containers.md as they are written there.
container.py describes what stands in for a container engine."""
import json
import os
import re
import socket
import ssl

import yaml

from certs import run
from cluster import HOLDFASTD, TOP, expect, wait_for
from hosts.container import MANIFESTS, UID, Container, Engine, Host, Mount
from hosts.container_compose import Compose
from hosts.container_kubernetes import JOB, NAMESPACE, TOOLS, Kubernetes, load
from releases import LAST, release_build
from stock import read, small_disk, write

OBJECTS = load(MANIFESTS + "/kubernetes.yaml")
NODES = ["holdfast-0", "holdfast-1", "holdfast-2"]
DATA = "/var/lib/holdfast/data"
RECOVERY = "Most or all volumes are lost"
CREATE_VOLUMES = "docker volume create holdfast_backups; docker volume create holdfast_secrets\n"
OPS_PASSWORD = "the-password-of-ops"
EXIT_DENIED, EXIT_OUTPUT = 5, 7


def cli(c: Engine, *words: str, at: str = NODES[0], given: str = "") -> str:
    return c.host(at).container.output("holdfast", "--timeout", "30", *words, given=given)


def wait_voters(c: Engine, ids: list[int]) -> None:
    def listed() -> list[tuple[str, str]]:
        return sorted(re.findall(r"^ *n(\d+) +(\w+)", c.host(NODES[0]).container.execute("holdfast", "member", "list").stdout, re.MULTILINE))

    c.until(lambda: listed() == sorted((str(i), "voter") for i in ids), "the voters %s" % ids)


def wait_healthy(c: Engine) -> None:
    c.host(NODES[0]).container.output("holdfast", "status", "--wait", "2m")


def disable_default_user(host: Host, password: str) -> None:
    with host.wire() as w:
        w.call("AUTH", password)
        w.call("ACL", "SETUSER", "ops", "on", ">" + OPS_PASSWORD, "~*", "&*", "+@all")
        w.call("ACL", "SETUSER", "default", "off")


def corrupt(volume: str) -> None:
    """The node exits at every startup with this volume."""
    os.mkdir(volume + "/data/recovering")


def backups_in(listing: str) -> list[str]:
    return sorted(set(re.findall(r"/backups/\S+\.db", listing)))


def wait_for_a_permit(c: Engine) -> None:
    """Each initial member has found all of them empty, and waits."""
    for host in c.nodes[:3]:
        c.until(lambda: "no initial member has data" in host.log_text().rpartition("joining the cluster")[2], "%s to wait" % host)
        expect(host.container.execute("test", "-e", DATA + "/meta").returncode == 1, "%s has bootstrapped", host)


def check_round_trip(c: Engine) -> None:
    """The commands that need a temporary directory, and those that must work without one."""
    cli(c, "set", "trip", "exported")
    lines = cli(c, "export", "--prefix", "trip")
    cli(c, "backup", "/tmp/trip.db")
    cli(c, "del", "trip")
    cli(c, "import", "-", given=lines)
    expect(cli(c, "get", "trip") == "exported\n", "the import lost the key")
    cli(c, "del", "trip")
    cli(c, "restore", "/tmp/trip.db", "--prefix", "trip")
    expect(cli(c, "get", "trip") == "exported\n", "the restore lost the key")


# ---- Kubernetes ----

def test_a_stateful_set_bootstraps_scales_and_drains_without_the_default_user() -> None:
    with Kubernetes() as c:
        c.resolves_names = False
        c.shell("printf '%s\\n' password=p join-token=t peer-secret=$(openssl rand -hex 32) | kubectl create secret generic holdfast --from-env-file=/dev/stdin\n"
                "kubectl apply -f kubernetes.yaml")
        for name in NODES:
            c.until(lambda: "the host name does not resolve yet" in c.host(name).log_text(), "the node to wait for its name")
            expect(c.pods[name].passes("livenessProbe") and not c.pods[name].is_ready(), "the probes of a node that waits")
        c.resolves_names = True
        c.publish_pods()
        wait_for_a_permit(c)
        c.shell("kubectl exec holdfast-0 -- " + re.search(r'run: (touch [^"]*)', c.nodes[0].log_text())[1])
        c.wait_ready(NODES)
        for host in c.nodes[:3]:
            expect("node %d of the initial members" % host.id in host.log_text(), "the ID of %s", host)
        first = c.host(NODES[0])
        expect(first.container.output("id", "-u") == "%d\n" % UID, "the user")
        expect("Read-only file system" in first.container.execute("touch", "/var/tmp/x").stderr, "the root is writable")
        check_round_trip(c)
        wait_healthy(c)

        cli(c, "user", "add", "ops", "--role", "admin", "--all-keys", "--into", "/tmp/ops")  # The working directory is read-only.
        expect(first.container.output("cat", "/tmp/ops/ops.password"), "the password file is empty")
        disable_default_user(first, "p")
        expect(first.container.execute("holdfast", "status").returncode == EXIT_DENIED, "the default user still works")
        c.follow("Disable the default user", password=OPS_PASSWORD)
        for host in c.nodes[:3]:
            # In a coverage build, gcov reports at each exit that it cannot write to the read-only root.
            messages = [json.loads(line)["message"] for line in host.log_text().splitlines() if not line.startswith("profiling:")]
            expect("drained: no requests are in flight" in messages and "shutdown complete" in messages, "%s was not drained", host)
        c.shell("kubectl scale statefulset holdfast --replicas 4")
        wait_voters(c, [1, 2, 3, 4])
        expect(cli(c, "get", "trip", at="holdfast-3") == "exported\n", "the new pod lacks the data")
        wait_healthy(c)


def start_pods(c: Kubernetes) -> None:
    c.follow("Start the pods")
    wait_healthy(c)


class KubernetesOnIpv6(Kubernetes):
    client_net, peer_net, prefix_length = "fd77::%d", "fd78::%d", "/64"


def test_a_rollout_on_ipv6_keeps_the_quorum_while_a_name_server_is_stale() -> None:
    with KubernetesOnIpv6() as c:
        start_pods(c)
        stale = c.host(NODES[0])
        c.freeze_names(stale)
        c.delete_pod(NODES[2])
        c.wait_ready(NODES)
        c.delete_pod(NODES[1])  # It is not replaced until the next reconcile().
        cli(c, "set", "k", "v")
        expect("and not by its name holdfast-2.holdfast-nodes:7501" in stale.log_text(), "the name was not stale")
        c.wait_ready(NODES)
        c.follow("Back up the pods")

        cli(c, "member", "demote", "3")
        c.until(lambda: not c.pods[NODES[2]].is_ready(), "the learner not to be ready")
        c.until(lambda: cli(c, "get", "k", at=NODES[2]) == "v\n", "the learner to serve")


def replace_a_crashing_pod(c: Kubernetes, name: str) -> None:
    pod = c.pods[name]
    corrupt(pod.volumes["data"])
    pod.host.process.kill()
    c.until(lambda: pod.restarts >= 2, "a crash loop")
    cli(c, "set", "k", "without " + name, at=next(other for other in NODES if other != name))
    c.follow("One volume is lost", pod=name)
    expect(cli(c, "get", "k", at=name) == "without %s\n" % name and cli(c, "member", "list").count("voter") == 3, "the pod was not replaced")


def recover_from_a_pod(c: Kubernetes, survivor: str, n_lost: int) -> None:
    """n_lost of the other pods lose their volumes. The rest keep theirs, but cannot start."""
    value = "kept by %s after the loss of %d" % (survivor, n_lost)
    cli(c, "set", "k", value, at=survivor)
    cli(c, "get", "k", at=survivor)  # The survivor has applied the write.
    others = [name for name in c.wanted("statefulset/holdfast") if name != survivor]
    for name in others[n_lost:]:
        corrupt(c.pods[name].volumes["data"])
        c.host(name).process.kill()
    c.lose_volumes(*others[:n_lost])
    c.until(lambda: not any(pod.is_ready() for pod in c.pods.values()), "the loss of the quorum")
    plans = c.follow(RECOVERY, 0, 1)
    expect("Best: " in plans.split("== pod/" + survivor)[1].split("==")[0], "no plan for the survivor: %s", plans)
    c.follow(RECOVERY, 3, 4, pod=survivor)
    for name in others:
        expect(cli(c, "get", "k", at=name) == value + "\n", "%s lacks the data", name)
    expect(cli(c, "member", "list").count("voter") == 1 + len(others), "not all pods are voters")
    expect(os.path.exists(c.pods[survivor].volumes["data"] + "/data.~1~/state.db"), "the old data is gone")


def recover_from_the_cron_job(c: Kubernetes, value: str) -> None:
    cli(c, "set", "k", value)
    c.follow("Back up the pods")
    wanted = "/backups/" + max(os.listdir(c.claims["holdfast-backups"]))
    c.shell("kubectl delete -f kubernetes.yaml; for i in 0 1 2; do kubectl delete pvc data-holdfast-$i --wait=false; done\n"
            "kubectl apply -f kubernetes.yaml")
    wait_for_a_permit(c)
    expect(wanted in backups_in(c.follow("Fetch a backup", 0)), "the backup is not listed")
    c.follow("Fetch a backup", 1, backup=wanted)
    expect(TOOLS not in c.pods, "the pod with the backups still runs")
    c.follow(RECOVERY, 0, 2, 3, 4)
    for name in NODES:
        expect(cli(c, "get", "k", at=name) == value + "\n", "%s lacks the data", name)


def expect_tls_only(c: Engine, ca: str) -> None:
    for host in c.nodes[:3]:
        with socket.create_connection((host.host, host.port), 60) as link:
            ssl.create_default_context(cafile=ca).wrap_socket(link, server_hostname="127.0.0.1").close()
        with socket.create_connection((host.host, host.port), 60) as link:
            link.sendall(b"PING\r\n")
            expect(b"TLS only" in link.recv(200), "%s accepts plaintext", host)


def recover_pods_twice(c: Kubernetes) -> None:
    for _ in range(2):
        replace_a_crashing_pod(c, NODES[0])
    for n_lost in (2, 1):
        recover_from_a_pod(c, NODES[1], n_lost)
    for value in ("first", "second"):
        recover_from_the_cron_job(c, value)
    replace_a_crashing_pod(c, NODES[0])
    c.shell("kubectl scale statefulset holdfast --replicas 4")
    c.until(lambda: cli(c, "member", "list").count("voter") == 4, "the fourth pod to vote")
    recover_from_a_pod(c, "holdfast-3", 2)  # The initial members are all empty then, and must not bootstrap.


def test_a_repeated_first_start_permits_no_second_cluster() -> None:
    with Kubernetes() as c:
        start_pods(c)
        c.lose_volumes(*NODES)
        c.shell("kubectl() { [[ $* == *--wait* ]] || command kubectl \"$@\"; }\n" + c.blocks("Start the pods")[0])
        wait_for_a_permit(c)


def test_pods_recover_twice_slow() -> None:
    with Kubernetes() as c:
        start_pods(c)
        recover_pods_twice(c)


def test_pods_recover_twice_with_tls_and_without_the_default_user_slow() -> None:
    with Kubernetes() as c:
        start_pods(c)
        disable_default_user(c.nodes[0], c.objects["secret/holdfast"]["password"])
        c.follow("Disable the default user", password=OPS_PASSWORD)
        c.follow("Enable TLS for clients", namespace=NAMESPACE)
        expect_tls_only(c, c.work + "/certs/ca.crt")
        check_round_trip(c)
        recover_pods_twice(c)
        expect_tls_only(c, c.work + "/certs/ca.crt")


def test_the_cron_job_keeps_48_backups_while_a_pod_is_down_slow() -> None:
    with Kubernetes() as c:
        start_pods(c)
        cli(c, "set", "k", "v")
        c.follow("Back up the pods")
        directory = c.claims["holdfast-backups"]
        first, = os.listdir(directory)
        for year in range(1950, 2000):
            os.link(directory + "/" + first, directory + "/" + re.sub(r"\d{4}", str(year), first, count=1))
        corrupt(c.pods[NODES[0]].volumes["data"])
        c.host(NODES[0]).process.kill()
        c.wait_ready(NODES[1:])
        c.follow("Back up the pods")
        expect(len(os.listdir(directory)) == 48, "the backups: %s", os.listdir(directory))
        c.follow("Fetch a backup", 0)
        cli(c, "del", "k", at=TOOLS)
        cli(c, "restore", "/backups/" + first, "--prefix", "k", at=TOOLS)
        expect(cli(c, "get", "k", at=NODES[1]) == "v\n", "the key was not restored")


def selects(selector: dict[str, str], template: dict[str, dict]) -> bool:
    return selector.items() <= template["metadata"]["labels"].items()


def test_only_the_nodes_are_selected_and_prometheus_and_backups_are_admitted() -> None:
    node = OBJECTS["statefulset/holdfast"]["spec"]["template"]
    others = [OBJECTS["cronjob/" + JOB]["spec"]["jobTemplate"]["spec"]["template"], OBJECTS["deployment/" + TOOLS]["spec"]["template"]]
    policy = OBJECTS["networkpolicy/holdfast"]["spec"]
    scrape, = yaml.safe_load(read(MANIFESTS + "/prometheus.yml"))["scrape_configs"]
    for selector in (OBJECTS["service/holdfast"]["spec"]["selector"], OBJECTS["service/holdfast-nodes"]["spec"]["selector"],
                     OBJECTS["poddisruptionbudget/holdfast"]["spec"]["selector"]["matchLabels"], policy["podSelector"]["matchLabels"],
                     dict([scrape["kubernetes_sd_configs"][0]["selectors"][0]["label"].split("=")])):
        expect(selects(selector, node) and not any(selects(selector, other) for other in others), "the selector %s", selector)
    http_port = int(node["metadata"]["annotations"]["prometheus.io/port"])
    expect("--metrics-listen=[::]:%d" % http_port in node["spec"]["containers"][0]["args"], "the annotated port")
    open_ports = {port["port"] for rule in policy["ingress"] if "from" not in rule for port in rule["ports"]}
    expect(open_ports == {7401, http_port}, "the ports that are open to all pods: %s", open_ports)
    job = next(rule["replacement"] for rule in scrape["relabel_configs"] if rule.get("target_label") == "job").replace("$1", NAMESPACE)
    patterns = re.findall(r'job=~"(.*?)"', read(TOP + "/deploy/monitoring/alerts.yml").decode())
    expect(patterns and all(re.fullmatch(pattern, job) for pattern in patterns), "the alerts do not match the job %s", job)


# ---- Compose ----

def password_of(c: Compose) -> str:
    return c.env_file(".env")["HOLDFAST_PASSWORD"]


def test_two_empty_services_wait_for_the_third_and_stay_healthy_without_the_default_user() -> None:
    with Compose() as c:
        write(c.work + "/.env", b"HOLDFAST_PASSWORD=p\nHOLDFAST_JOIN_TOKEN=t\n")
        c.shell(CREATE_VOLUMES + "docker compose run --rm --entrypoint sh holdfast-0 -ec "
                f"'holdfast protect /secrets peer-secret; mkdir {DATA}; touch {DATA}/bootstrap'\n"
                "docker compose up --detach holdfast-0 holdfast-1")
        for host in c.nodes[:2]:  # Each has heard from the other, or the message would name that node.
            wait_for(lambda: "holdfast-2:7501 has not confirmed" in host.log_text(), 20, "the node to wait for the third")
        expect(not c.is_healthy(c.nodes[0]), "healthy without a cluster")
        expect(not any(os.path.exists(path + "/data/meta") for path in c.volumes.values()), "a cluster was bootstrapped")
        c.shell("docker compose up --wait")
        check_round_trip(c)
        disable_default_user(c.nodes[0], "p")
        c.until(lambda: all(map(c.is_healthy, c.nodes)), "health without the default user")


def test_the_bare_image_starts_only_after_the_commands_that_it_names() -> None:
    with Compose() as c:
        bare = Container(c.nodes[0], [], {}, [c.mount("data-0:/var/lib/holdfast")], True)
        refused = bare.execute("holdfastd")
        expect(refused.returncode == 1 and "HOLDFAST_REQUIREPASS" in refused.stderr, "%s", refused)
        protect = re.search(r"(?m)^  (.*)", refused.stderr)[1]
        permit = bare.execute("sh", "-ec", protect + "; holdfastd --check").stderr.partition("run: ")[2]
        bare.output("sh", "-ec", f"{protect}; {permit} holdfastd --check")


def test_open_services_adopt_a_peer_secret_as_the_changelog_says_slow() -> None:
    steps, = re.findall(r"(?s)```sh\n(docker compose run [^`]*PROTECTED_MODE.*?)```", read(TOP + "/CHANGELOG.md").decode())
    with Compose() as c:
        write(c.work + "/.env", b"HOLDFAST_PASSWORD=p\nHOLDFAST_JOIN_TOKEN=t\n")
        c.shell(CREATE_VOLUMES)  # The last release's Compose file created them.
        c.publish({host: host.name for host in c.nodes})
        for host in c.nodes:  # As the last release ran them.
            old = c.container(host)
            del old.variables["HOLDFAST_PEER_SECRET_FILE"]
            old.mounts.append(Mount(release_build(LAST), "/old", True))
            old.command[0] = "/old/holdfastd"
            host.launch(old)
        cli(c, "set", "k", "v")
        c.shell(steps)
        wait_healthy(c)
        expect(all("peer_auth:secret" in cli(c, "call", "INFO", "holdfast", at=name) for name in NODES), "a peer port is open")
        expect(cli(c, "get", "k") == "v\n" and "PROTECTED" not in read(c.work + "/.env").decode(), "the steps did not finish")


def recover_services_twice(c: Compose) -> None:
    for value in ("first", "second"):
        cli(c, "set", "k", value)
        corrupt(c.volumes["data-2"])
        c.nodes[2].process.kill()
        c.follow("Replace one service", n=2)
        expect(cli(c, "get", "k", at=NODES[2]) == value + "\n", "the new service lacks the data")
    for value in ("third", "fourth"):
        cli(c, "set", "k", value, at=NODES[1])
        c.lose_volumes(NODES[0], NODES[2])
        expect("Best: " in c.follow("Recover the services", 0), "no plan for the survivor")
        c.follow("Recover the services", 1, 2, service=NODES[1], source=DATA)
        expect(cli(c, "get", "k") == value + "\n" and cli(c, "member", "list").count("voter") == 3, "the recovery from a service")
    for value in ("fifth", "sixth"):
        cli(c, "set", "k", value)
        c.follow("Back up the services")
        c.shell("docker compose down --volumes; docker compose up --detach")
        wait_for_a_permit(c)
        newest = backups_in(c.follow("Recover the services", 0))[-1]
        c.follow("Recover the services", 1, 2, service=NODES[0], source=newest)
        expect(cli(c, "get", "k", at=NODES[2]) == value + "\n" and cli(c, "member", "list").count("voter") == 3, "the recovery from a backup")


def test_services_recover_twice_slow() -> None:
    with Compose() as c:
        c.follow("Start the services")
        wait_healthy(c)
        recover_services_twice(c)


def test_services_recover_twice_with_tls_and_without_the_default_user_slow() -> None:
    with Compose() as c:
        c.follow("Start the services")
        disable_default_user(c.nodes[0], password_of(c))
        c.follow("Secure the services", password=OPS_PASSWORD)
        c.shell("echo HOLDFAST_METRICS_TLS=yes >>.env; docker compose up --wait")
        wait_healthy(c)
        recover_services_twice(c)
        expect_tls_only(c, c.volumes["secrets"] + "/ca.crt")


# ---- Without a temporary directory ----

def test_only_export_import_and_restore_need_a_temporary_directory() -> None:
    with Compose() as c:
        host = c.nodes[0]
        volume = c.mount("data-0:/var/lib/holdfast")
        host.launch(Container(host, ["holdfastd", "--advertise=127.0.0.1:7401", "--protected-mode=no", "--allow-bootstrap"], {}, [volume], True))
        cli(c, "set", "k", "v")
        with host.wire(60) as w:  # A sort of these rows for FLUSHDB would spill into a temporary file.
            w.call("RPUSH", "long", *[b"x" * 1000] * 100)
            w.call("EVAL", "for i = 1, 6000 do redis.call('HSET', string.rep('k', 500) .. i, 'f', 'v') end", 0)
            w.call("SELECT", 1)  # FLUSHDB reads no rows if only one database has keys.
            w.call("SET", "in another database", "v")
        backup = "/var/lib/holdfast/backup.db"
        cli(c, "backup", backup)
        cli(c, "backup", "verify", backup)
        cli(c, "check")
        cli(c, "export", "--backup", backup, "--prefix", "long")
        write(volume.source + "/dump.rdb", b"REDIS0009\xff" + bytes(8))
        for words in (["export"], ["import", "-"], ["import", "/var/lib/holdfast/dump.rdb"], ["restore", backup, "--replace"]):
            done = host.container.execute("holdfast", *words, given='{"key": "k", "value": "v"}\n')
            expect(done.returncode == EXIT_OUTPUT and "temporary file in /var/tmp: Read-only file system; set TMPDIR" in done.stderr, "%s", done)
        check_full_temporary_directory(c, host, backup)

        host.stop()
        check_flush(c, host, backup, "without", [volume])
        with small_disk(c.dir + "/full", 4) as full:
            check_flush(c, host, backup, "full", [volume, Mount(full, "/var/tmp")])


def check_flush(c: Compose, host: Host, backup: str, name: str, mounts: list[Mount]) -> None:
    data = "/var/lib/holdfast/" + name
    cli(c, "recover", "apply", backup, "--into", data, "--members", "1=127.0.0.1:7501")
    host.launch(Container(host, ["holdfastd", "--data-dir=" + data, "--cache-bytes=1m", "--protected-mode=no"], {}, mounts, True))
    cli(c, "set", "k", "v")
    host.call("FLUSHDB", timeout=60)
    expect(host.call("DBSIZE") == 0 and host.alive(), "the flush failed")
    host.stop()


def check_full_temporary_directory(c: Compose, host: Host, backup: str) -> None:
    with small_disk(c.dir + "/small", 4) as small:
        cramped = Container(host, [], {}, [*host.container.mounts, Mount(small, "/var/tmp")], True)
        # The key fits into the only page of the disk, and the queue does not.
        lines = '{"key": "new", "value": "v"}\n{"record": "queue", "name": "mail"}\n'
        for words in (["export"], ["import", "-"], ["restore", backup, "--replace"]):
            done = cramped.execute("holdfast", *words, given=lines)
            expect(done.returncode == EXIT_OUTPUT and "No space left on device; set TMPDIR" in done.stderr, "%s", done)
        expect(host.call("EXISTS", "new") == 0, "a failed import wrote a key")


def test_auto_join_names_what_it_lacks() -> None:
    joins = ["--join=a:1", "--join-token=t"]
    three = [*joins, "--members=1=a:2,2=b:2,3=c:2"]
    for words, says in (([], "join and join_token"), (joins, "at least 3 nodes in members"), (three, "peer_listen"),
                        ([*three, "--peer-tls=require", "--tls-cert-file=c", "--tls-ca-file=c"], "cannot be used with peer_tls"), ([*three, "--replace=1"], "remove the setting replace")):
        run(HOLDFASTD, "--check", "--auto-join", *words, status=1, says=says)
