"""Offers installed packages to `npm install` and `go get`, so that install steps run without the Internet."""
import contextlib
import functools
import http.server
import json
import tarfile
import tempfile
import threading
import zipfile
from collections.abc import Iterator
from pathlib import Path

from npm_packages import NODE_MODULES

GO_SOURCES = Path("/usr/share/gocode/src")


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


def publish_npm_package(name: str, directory: str, url: str) -> None:
    """Publishes the installed version of a package and of its dependencies."""
    manifest = json.loads(Path(NODE_MODULES, name, "package.json").read_text(encoding="utf-8"))
    index, version = Path(directory, name), manifest["version"]
    index.parent.mkdir(exist_ok=True)
    with tarfile.open(f"{index}.tgz", "w:gz", compresslevel=1) as archive:
        archive.add(Path(NODE_MODULES, name), "package")
    manifest["dist"] = {"tarball": f"{url}/{name}.tgz"}
    index.write_text(json.dumps({"name": name, "dist-tags": {"latest": version}, "versions": {version: manifest}}))
    for dependency in manifest.get("dependencies", {}):
        publish_npm_package(dependency, directory, url)


@contextlib.contextmanager
def npm_registry(package: str) -> Iterator[str]:
    """Yields the URL of a registry on the loopback device."""
    with tempfile.TemporaryDirectory() as directory:
        handler = functools.partial(QuietHandler, directory=directory)
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
            url = f"http://127.0.0.1:{server.server_port}"
            publish_npm_package(package, directory, url)
            threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            try:
                yield url
            finally:
                server.shutdown()


@contextlib.contextmanager
def go_proxy(module: str) -> Iterator[str]:
    """Yields a GOPROXY that offers Debian's source of a module as v1.0.0, without the dependencies of its tests."""
    with tempfile.TemporaryDirectory() as directory:
        versions, go_mod = Path(directory, module, "@v"), f"module {module}\n"
        versions.mkdir(parents=True)
        (versions / "list").write_text("v1.0.0\n")
        (versions / "v1.0.0.info").write_text('{"Version": "v1.0.0"}')
        (versions / "v1.0.0.mod").write_text(go_mod)
        with zipfile.ZipFile(versions / "v1.0.0.zip", "w") as archive:
            archive.writestr(f"{module}@v1.0.0/go.mod", go_mod)
            for file in (GO_SOURCES / module).rglob("*.go"):
                archive.writestr(f"{module}@v1.0.0/{file.relative_to(GO_SOURCES / module)}", file.read_bytes())
        yield "file://" + directory
