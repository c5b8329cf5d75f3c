"""container_kubernetes.py - a stand-in for Kubernetes and kubectl, with the features that kubernetes.yaml and its page use.

It enforces no NetworkPolicy, and runs no liveness probe and no schedule."""
import http.client
import json
import os
import re
import shutil
from dataclasses import dataclass, field
from typing import Any

import yaml

from cluster import expect
from hosts.container import ENTRYPOINT, Call, Container, Engine, Host, Mount
from stock import read, write

NAMESPACE = "shop"
TOOLS, JOB = "holdfast-tools", "holdfast-backup"
IN_INIT_CONTAINER = "jsonpath={.status.initContainerStatuses[0].state.running}"
Yaml = dict[str, Any]


def load(path: str) -> dict[str, Yaml]:
    """Returns the objects by KIND/NAME."""
    return {"%s/%s" % (part["kind"].lower(), part["metadata"]["name"]): part for part in yaml.safe_load_all(read(path))}


@dataclass
class Pod:
    host: Host
    template: Yaml
    volumes: dict[str, str]  # Directories by name.
    stages: list[Yaml] = field(default_factory=list)  # The current container, and those that follow it.
    restarts: int = 0

    def is_initializing(self) -> bool:
        return len(self.stages) > 1

    def passes(self, probe: str) -> bool:
        if not self.host.alive() or self.is_initializing():
            return False
        if probe not in self.stages[0]:
            return True
        target = self.stages[0][probe]["httpGet"]
        link = http.client.HTTPConnection(self.host.host, target["port"], timeout=60)
        try:
            link.request("GET", target["path"])
            return link.getresponse().status == 200
        except OSError:
            return False
        finally:
            link.close()

    def is_ready(self) -> bool:
        return self.passes("readinessProbe")


class Kubernetes(Engine):
    program = "kubectl"
    names = ["holdfast-%d" % i for i in range(4)] + [TOOLS, JOB]

    def __init__(self) -> None:
        super().__init__()
        self.objects: dict[str, Any] = {}  # A Secret or ConfigMap is only its data.
        self.claims: dict[str, str] = {}
        self.pods: dict[str, Pod] = {}
        self.resolves_names = True

    # ---- The kubelet ----

    def source(self, kind: str, name: str, reference: Yaml) -> dict[str, str]:
        expect(kind + "/" + name in self.objects or reference.get("optional"), "there is no %s %s", kind, name)
        return self.objects.get(kind + "/" + name, {})

    def variables(self, pod: Pod) -> dict[str, str]:
        found = {}
        for entry in pod.stages[0].get("envFrom", []):
            (kind, reference), = entry.items()
            found.update(self.source(kind.removesuffix("Ref").lower(), reference["name"], reference))
        for entry in pod.stages[0].get("env", []):
            (kind, reference), = entry.get("valueFrom", {"": {}}).items()
            if not kind:
                found[entry["name"]] = entry["value"]
            elif kind == "fieldRef":
                found[entry["name"]] = {"metadata.name": pod.host.name, "metadata.namespace": NAMESPACE}[reference["fieldPath"]]
            elif data := self.source(kind.removesuffix("KeyRef").lower(), reference["name"], reference):
                found[entry["name"]] = data[reference["key"]]
        return found

    def claim(self, name: str, group: int) -> str:
        if name not in self.claims:
            self.claims[name] = self.new_directory(0o2775, gid=group)
        return self.claims[name]

    def volume(self, spec: Yaml, group: int) -> str:
        if "persistentVolumeClaim" in spec:
            name = spec["persistentVolumeClaim"]["claimName"]
            expect("persistentvolumeclaim/" + name in self.objects, "there is no claim %s", name)
            return self.claim(name, group)
        if "emptyDir" in spec:
            return self.new_directory(0o2777, gid=group)
        secret, path = spec["secret"], self.new_directory(0o755)
        data = self.source("secret", secret["secretName"], secret)
        for item in secret.get("items", [{"key": key, "path": key} for key in data]):
            file = write(path + "/" + item["path"], data[item["key"]].encode())
            os.chown(file, 0, group)
            os.chmod(file, secret["defaultMode"])
        return path

    def launch(self, pod: Pod) -> None:
        spec, variables = pod.stages[0], self.variables(pod)
        command = [re.sub(r"\$\((\w+)\)", lambda m: variables.get(m[1], m[0]), word) for word in spec.get("command", ENTRYPOINT) + spec.get("args", [])]
        mounts = [Mount(pod.volumes[m["name"]], m["mountPath"], m.get("readOnly", False)) for m in spec["volumeMounts"]]
        pod.host.launch(Container(pod.host, command, variables, mounts, spec["securityContext"]["readOnlyRootFilesystem"]))

    def create_pod(self, name: str, owner: Yaml) -> Pod:
        spec = owner["template"]["spec"]
        group = spec["securityContext"]["fsGroup"]
        volumes = {volume["name"]: self.volume(volume, group) for volume in spec["volumes"]}
        for claim in owner.get("volumeClaimTemplates", []):
            volumes[claim["metadata"]["name"]] = self.claim("%s-%s" % (claim["metadata"]["name"], name), group)
        pod = self.pods[name] = Pod(self.host(name), owner["template"], volumes, spec.get("initContainers", []) + spec["containers"])
        # A new pod has another address.
        pod.host.peer_host = self.peer_net % pod.host.id if pod.host.peer_host == pod.host.host else pod.host.host
        self.publish_pods()
        self.launch(pod)
        return pod

    def delete_pod(self, name: str) -> None:
        expect("lifecycle" not in self.pods[name].stages[0], "the stand-in runs no hooks")
        self.pods.pop(name).host.stop()

    def publish_pods(self) -> None:
        service = self.objects["statefulset/holdfast"]["spec"]["serviceName"]
        pods = self.selected(self.objects["service/" + service]["spec"]["selector"]) if self.resolves_names else []
        self.publish({self.host(name): "{0}.{1} {0}.{1}.{2}.svc {1}".format(name, service, NAMESPACE) for name in pods})

    # ---- The controllers ----

    def selected(self, labels: dict[str, str]) -> list[str]:
        return sorted(name for name, pod in self.pods.items() if labels.items() <= pod.template["metadata"]["labels"].items())

    def wanted(self, owner: str) -> list[str]:
        replicas = self.objects[owner]["spec"]["replicas"]
        return ["holdfast-%d" % i for i in range(replicas)] if owner.startswith("statefulset/") else [TOOLS] * replicas

    def reconcile(self) -> None:
        for owner in [name for name in self.objects if name.startswith(("statefulset/", "deployment/"))]:
            spec = self.objects[owner]["spec"]
            for name in set(self.selected(spec["selector"]["matchLabels"])) - set(self.wanted(owner)):
                self.delete_pod(name)
            for name in self.wanted(owner):
                self.keep_running(self.pods.get(name) or self.create_pod(name, spec))

    def keep_running(self, pod: Pod) -> None:
        if pod.host.alive():
            return
        if pod.is_initializing() and pod.host.process.returncode == 0:
            del pod.stages[0]
        else:
            pod.restarts += 1
        self.launch(pod)

    def wait_ready(self, names: list[str]) -> None:
        self.until(lambda: all(self.pods[name].is_ready() for name in names), "%s to be ready" % names)

    # ---- kubectl ----

    def handle(self, call: Call) -> int:
        return getattr(self, "do_" + call.words.pop(0))(call) or 0

    def named_pods(self, call: Call) -> list[str]:
        label = call.value("-l")
        names = [word.removeprefix("pod/") for word in call.operands() if word != "pod"]
        return self.selected(dict([label.split("=")])) if label else names

    def do_apply(self, call: Call) -> None:
        for file in call.values("-f"):
            self.objects.update(load(os.path.join(self.work, file)))

    def do_create(self, call: Call) -> int:
        if call.words[0] == "job":
            self.create_pod(JOB, self.objects[call.value("--from")]["spec"]["jobTemplate"]["spec"])
            return 0
        data = dict(pair.split("=", 1) for pair in call.values("--from-literal"))
        for key, _, path in (pair.rpartition("=") for pair in call.values("--from-file")):
            data[key or os.path.basename(path)] = read(os.path.join(self.work, path)).decode()
        if call.flag("--from-env-file=/dev/stdin"):
            data.update(line.rstrip("\n").split("=", 1) for line in open(call.files[0], closefd=False))
        name = "%s/%s" % (call.words[0], call.operands()[-1])
        if name in self.objects:
            return call.fail("%s already exists" % name)
        self.objects[name] = data
        return 0

    def do_patch(self, call: Call) -> None:
        data = json.loads(call.value("-p"))["data"]
        self.objects["/".join(call.operands())].update(data)

    def delete_objects(self, objects: dict[str, Yaml]) -> None:
        """The claims of a StatefulSet outlive it."""
        for name, spec in objects.items():
            del self.objects[name]
            if name.startswith("persistentvolumeclaim/"):
                self.claims.pop(spec["metadata"]["name"], None)
            elif name.startswith(("statefulset/", "deployment/")):
                for pod in self.selected(spec["spec"]["selector"]["matchLabels"]):
                    self.delete_pod(pod)

    def do_delete(self, call: Call) -> None:
        if file := call.value("-f"):
            self.delete_objects(load(os.path.join(self.work, file)))
        elif call.words[0] == "pod":
            for name in self.named_pods(call):
                self.delete_pod(name)
        elif call.words[0] == "pvc":
            expect(call.flag("--wait=false"), "kubectl would wait until the pod is deleted")
            del self.claims[call.operands()[1]]  # The current pod keeps the volume.
        else:
            del self.objects["/".join(call.operands())]

    def do_get(self, call: Call) -> None:
        expect(call.value("-o") == "name", "the stand-in prints only names")
        for name in self.named_pods(call):
            call.say("pod/" + name)

    def do_scale(self, call: Call) -> None:
        replicas = int(call.value("--replicas"))
        self.objects["/".join(call.operands())]["spec"]["replicas"] = replicas

    def do_rollout(self, call: Call) -> None:
        call.value("--timeout")
        verb, *owner = call.operands()
        names = self.wanted("/".join(owner))
        for name in reversed({"restart": names, "status": []}[verb]):
            self.delete_pod(name)
            self.wait_ready(names)
        self.wait_ready(names)

    def do_wait(self, call: Call) -> None:
        call.value("--timeout")
        condition = call.value("--for")
        if condition == "condition=Complete":
            expect(self.pods.pop(JOB).host.wait_exit(60) == 0, "the job failed")
            return
        pods = [self.pods[name] for name in self.named_pods(call)]
        test = {"create": bool, "condition=Ready": Pod.is_ready, IN_INIT_CONTAINER: Pod.is_initializing}[condition]
        self.until(lambda: all(map(test, pods)), condition)

    def do_exec(self, call: Call) -> int:
        at = call.words.index("--")
        call.words, command = call.words[:at], call.words[at + 1:]
        has_input, container = call.flag("-i"), call.value("-c")
        pod = self.pods[self.named_pods(call)[0].removeprefix("deploy/")]
        container = container or pod.template["spec"]["containers"][0]["name"]
        if pod.stages[0]["name"] != container or not pod.host.alive():
            return call.fail("the container %s of %s is not running" % (container, pod.host))
        return call.run_in(pod.host.container, command, has_input)

    # ---- Faults ----

    def lose_volumes(self, *names: str) -> None:
        """The pods crash at once, and restart with empty volumes."""
        for name in names:
            self.host(name).kill()
            shutil.rmtree(self.pods.pop(name).volumes["data"])
            del self.claims["data-" + name]
        self.reconcile()
