"""container_compose.py - a stand-in for Docker Compose, with the features that compose.yaml and its page use."""
import os
import re
import shutil

import yaml

from cluster import expect
from hosts.container import ENTRYPOINT, GID, MANIFESTS, UID, USERS_DIRECTORIES, Call, Container, Engine, Host, Mount
from stock import read

PROJECT = yaml.safe_load(read(MANIFESTS + "/compose.yaml"))
SERVICES = PROJECT["services"]


def is_external(volume: str) -> bool:
    return (PROJECT["volumes"].get(volume) or {}).get("external", False)


class Compose(Engine):
    program = "docker"
    names = list(SERVICES)

    def __init__(self) -> None:
        super().__init__()
        self.volumes: dict[str, str] = {}  # Directories by name.
        self.created: set[str] = set()  # By `docker volume create`.

    def env_file(self, name: str) -> dict[str, str]:
        return dict(line.split("=", 1) for line in read(os.path.join(self.work, name)).decode().splitlines())

    def variables(self, host: Host) -> dict[str, str]:
        def substitute(found: re.Match) -> str:
            value = self.env_file(".env").get(found[1]) or found[2]
            expect(value, "%s is not set", found[1])
            return value

        service = SERVICES[host.name]
        from_files = {name: value for file in service["env_file"] for name, value in self.env_file(file["path"]).items()}
        return from_files | {name: re.sub(r"\$\{(\w+):[?-](.*?)\}", substitute, value) for name, value in service["environment"].items()}

    def mount(self, text: str) -> Mount:
        """A new volume gets the owner and mode that its mount point has in the image."""
        name, _, target = text.rpartition(":")
        expect(not name or name in PROJECT["volumes"], "the volume %s is not declared", name)
        expect(not is_external(name) or PROJECT["volumes"][name]["name"] in self.created, "the external volume %s does not exist", name)
        if not name or name not in self.volumes:
            is_users = target in USERS_DIRECTORIES
            self.volumes[name] = self.new_directory(0o700, UID, GID) if is_users else self.new_directory(0o1777 if target == "/tmp" else 0o755)
        return Mount(self.volumes[name], target)

    def container(self, host: Host) -> Container:
        service = SERVICES[host.name]
        return Container(host, ENTRYPOINT + service["command"], self.variables(host), [self.mount(text) for text in service["volumes"]], service["read_only"])

    def is_healthy(self, host: Host) -> bool:
        kind, *words = SERVICES[host.name]["healthcheck"]["test"]
        return host.alive() and host.container.execute(*{"CMD": [], "CMD-SHELL": ["sh", "-c"]}[kind], *words).returncode == 0

    def reconcile(self) -> None:
        for host in self.nodes:
            if host.process is not None and not host.alive():
                host.launch(host.container)

    def handle(self, call: Call) -> int:
        if call.words[0] == "compose":
            del call.words[0]
        return getattr(self, "do_" + call.words.pop(0))(call) or 0

    def do_up(self, call: Call) -> None:
        call.flag("--build")
        waits, _ = call.flag("--wait"), call.flag("--detach")
        hosts = [self.host(name) for name in call.operands() or self.names]
        self.publish({host: host.name for host in self.nodes})
        for host in hosts:
            if host.alive() and host.container.variables != self.variables(host):
                host.stop()
            if host.process is None:
                host.launch(self.container(host))
        if waits:
            self.until(lambda: all(map(self.is_healthy, hosts)), "the services to be healthy")

    def do_stop(self, call: Call) -> None:
        for name in call.operands() or self.names:
            self.host(name).stop()

    def do_rm(self, call: Call) -> None:
        expect(all([call.flag(name) for name in ("--stop", "--force", "--volumes")]), "the stand-in removes only running containers")
        self.do_stop(call)

    def do_down(self, call: Call) -> None:
        expect(call.flag("--volumes"), "the stand-in always removes the volumes")
        self.do_stop(call)
        for name in [name for name in self.volumes if not is_external(name)]:
            shutil.rmtree(self.volumes.pop(name))

    def do_volume(self, call: Call) -> None:
        if call.words[0] == "create":
            self.created.add(call.operands()[1])
            return
        expect(call.flag("--force") and call.operands()[0] == "rm" and call.words[1].startswith(PROJECT["name"] + "_"), "unknown volume command")
        path = self.volumes.pop(call.words[1].partition("_")[2])
        expect(not any(m.source == path for host in self.nodes if host.alive() for m in host.container.mounts), "the volume is in use")
        shutil.rmtree(path)

    def split_at_service(self, call: Call) -> tuple[Host, list[str]]:
        at = next(i for i, word in enumerate(call.words) if word in SERVICES)
        call.words, (name, *command) = call.words[:at], call.words[at:]
        return self.host(name), command

    def do_exec(self, call: Call) -> int:
        host, command = self.split_at_service(call)
        call.flag("-T")
        expect(not call.operands(), "unknown service")
        return call.run_in(host.container, command, True) if host.alive() else call.fail("the service %s is not running" % host)

    def do_run(self, call: Call) -> int:
        host, command = self.split_at_service(call)
        program = call.value("--entrypoint")
        call.flag("--build")
        expect(call.flag("--rm") and not call.operands(), "the container would be left behind")
        return call.run_in(self.container(host), [program, *command], True)

    def lose_volumes(self, *names: str) -> None:
        """The services crash at once, and restart with empty volumes."""
        for name in names:
            self.host(name).kill()
            shutil.rmtree(self.volumes.pop(SERVICES[name]["volumes"][0].partition(":")[0]))
        for name in names:
            self.host(name).launch(self.container(self.host(name)))
