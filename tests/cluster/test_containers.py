"""The arguments and variables of deploy/containers, as they stand there. A container is a network namespace, its volume a
folder, and the name service a hosts file that learns late."""
import http.client
import json
import os
import re
import shutil
import subprocess
import time

import yaml

from cluster import BUILD, HOLDFASTD, TOP, Node, expect, wait_for
from network import CLIENT_NET, PEER_NET, PEER_PORT, PORT, SplitCluster
from stock import read, write

HERE = os.path.join(TOP, "deploy", "containers")
IMAGE = dict(word.split("=") for word in re.search(r"^ENV (.*)", read(HERE + "/Dockerfile").decode(), re.MULTILINE)[1].split())
SERVICES = yaml.safe_load(read(HERE + "/compose.yaml"))["services"]
SET = next(part["spec"] for part in yaml.safe_load_all(read(HERE + "/kubernetes.yaml")) if part["kind"] == "StatefulSet")
POD = SET["template"]["spec"]["containers"][0]
SECRETS = next(mount["mountPath"] for mount in POD["volumeMounts"] if mount["name"] == "secrets")
RETRY_S = 0.3  # Each try is half a dozen processes.
OWN_NAMES = 'mount --bind "$0/hosts" /etc/hosts; mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf; exec "$@"'


class Container(Node):
    def inside(self) -> list[str]:
        variables = dict(IMAGE, **self.variables(), PATH=BUILD, HOLDFAST_DATA_DIR=self.dir + "/data")
        return [*self.prefix, "unshare", "-m", "sh", "-ec", OWN_NAMES, self.cluster.dir, "env", *map("=".join, variables.items())]

    def arguments(self) -> list[str]:
        return [*self.inside(), "holdfastd", *self.words()]

    def execute(self, *line: str) -> str | None:
        done = subprocess.run([*self.inside(), *line], capture_output=True, text=True, timeout=120)
        if done.returncode == 0:
            return done.stdout
        time.sleep(RETRY_S)
        return None

    def wait_voters(self, ids: list[int]) -> None:
        def listed() -> list[tuple[str, str]]:
            return sorted(re.findall(r"^ *n(\d+) +(\w+)", self.execute("holdfast", "member", "list") or "", re.MULTILINE))

        wait_for(lambda: "serves clients" in self.log_text(), 30, "%s to start" % self.name)
        wait_for(lambda: listed() == [(str(i), "voter") for i in ids], 30, "the voters %s" % ids)

    def lose_volume(self) -> None:
        self.kill()
        shutil.rmtree(self.dir)
        os.remove(self.log)


class Service(Container):
    def variables(self) -> dict[str, str]:
        return {name: re.sub(r"\$\{(\w+):\?\}", r"the-secret-\1", value) for name, value in SERVICES[self.name]["environment"].items()}

    def words(self) -> list[str]:
        return SERVICES[self.name]["command"]

    def names(self) -> str:
        return self.name


class Pod(Container):
    def variables(self) -> dict[str, str]:
        fields = {"metadata.name": self.name, "metadata.namespace": "shop"}

        def value_from(source: dict[str, dict[str, str]]) -> str:
            return fields[source["fieldRef"]["fieldPath"]] if "fieldRef" in source else "the-secret-" + source["secretKeyRef"]["key"]

        return {v["name"]: value_from(v["valueFrom"]) for v in POD["env"]}

    def words(self) -> list[str]:
        return [re.sub(r"\$\((\w+)\)", lambda found: self.variables()[found[1]], word.replace(SECRETS, self.cluster.dir)) for word in POD["args"]]

    def names(self) -> str:
        return "{0}.{1} {0}.{1}.shop.svc {1}".format(self.name, SET["serviceName"])

    def passes(self, probe: str) -> bool:
        link = http.client.HTTPConnection(self.host, POD[probe]["httpGet"]["port"], timeout=60)
        try:
            link.request("GET", POD[probe]["httpGet"]["path"])
            return link.getresponse().status == 200
        except OSError:
            return False


class Engine(SplitCluster):
    def __init__(self, kind: type[Container], n: int) -> None:
        self.kind = kind
        super().__init__(n)

    def make_nodes(self, n: int) -> list[Container]:
        return [self.kind(self, i, PORT, PEER_PORT, CLIENT_NET % i, PEER_NET % i, name="holdfast-%d" % (i - 1)) for i in range(1, n + 1)]

    def start(self) -> "Engine":
        write(self.dir + "/nsswitch.conf", b"hosts: files\n")
        write(self.dir + "/peer-secret", os.urandom(32).hex().encode())
        self.publish([])
        return self

    def publish(self, nodes: list[Container]) -> None:
        """In one write of one length: no reader finds it empty."""
        with open(os.open(self.dir + "/hosts", os.O_WRONLY | os.O_CREAT), "w") as hosts:
            hosts.write("".join("%s %s\n" % (n.peer_host, n.names()) for n in nodes).ljust(1000, "\n"))


def test_a_stateful_set_is_founded_healed_scaled_and_drained() -> None:
    with Engine(Pod, 4) as c:
        first, second, third, fourth = c.nodes
        for pod in c.nodes[:3]:
            pod.start()
            wait_for(lambda: "the host name does not resolve yet" in pod.log_text(), 20, "it to wait for its name")
            expect(pod.passes("livenessProbe") and not pod.passes("readinessProbe"), "the probes of who waits")
        c.publish(c.nodes)
        for pod in c.nodes[:3]:
            wait_for(lambda: pod.passes("readinessProbe"), 30, "it to be ready")
            expect("node %d of the initial members" % pod.id in pod.log_text(), "the id of %s", pod.name)
        wait_for(lambda: first.execute("holdfast", "set", "k", "kept") is not None, 20, "a write")
        wait_for(lambda: first.execute("holdfast", "status"), 20, "all to have met")

        first.lose_volume()
        first.peer_host = first.host  # A new pod has another address.
        c.publish(c.nodes)
        first.start().wait_voters([2, 3, 4])
        fourth.start().wait_voters([2, 3, 4, 5])

        for pod in (first, second):
            pod.execute(*POD["lifecycle"]["preStop"]["exec"]["command"])
            expect(pod.wait_exit() == 0 and json.loads(pod.log_text().splitlines()[-1])["message"] == "shutdown complete", "it is drained")
            pod.start()
            wait_for(lambda: pod.passes("readinessProbe") and pod.execute("holdfast", "get", "k") == "kept\n", 30, "the data")
        third.wait_voters([2, 3, 4, 5])


def test_two_empty_services_found_nothing_while_the_third_is_away() -> None:
    with Engine(Service, 3) as c:
        c.publish(c.nodes)
        for n in c.nodes[:2]:
            n.start()
        for n in c.nodes[:2]:  # Each has heard the other, or would name that one.
            wait_for(lambda: "holdfast-2:7501 has not confirmed" in n.log_text(), 20, "it to wait for the third")
        check = SERVICES["holdfast-0"]["healthcheck"]["test"][1:]
        expect(c.nodes[0].execute(*check, "--timeout", "1s") is None, "healthy without a cluster")
        expect(not any(os.path.exists(n.dir + "/data/meta") for n in c.nodes), "a cluster was founded")
        c.nodes[2].start().wait_voters([1, 2, 3])
        wait_for(lambda: c.nodes[0].execute(*check) is not None, 20, "health")


def test_auto_join_names_what_it_lacks() -> None:
    joins = ["--join=a:1", "--join-token=t"]
    three = [*joins, "--members=1=a:2,2=b:2,3=c:2"]
    for words, says in (([], "join and join_token"), (joins, "at least 3 nodes in members"), (three, "peer_listen"),
                        ([*three, "--peer-tls=require", "--tls-cert-file=c", "--tls-ca-file=c"], "cannot be used with peer_tls"), ([*three, "--replace=1"], "remove the setting replace")):
        done = subprocess.run([HOLDFASTD, "--check", "--auto-join", *words], capture_output=True, text=True)
        expect(done.returncode == 1 and says in done.stderr, "%s: %s", words, done.stderr)
