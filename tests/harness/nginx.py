"""nginx.py - runs Debian's nginx with its Lua module and the Lua client of a build.

On Debian 12, the module's LuaJIT conflicts with the package luajit. The packages are therefore not installed, but
downloaded and unpacked in the build directory."""
import contextlib
import fcntl
import glob
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

from cluster import BUILD, Unavailable, die_with_parent, expect, free_ports, wait_for

ROOT = os.path.abspath(os.path.join(BUILD, "nginx"))
PACKAGES = ["nginx", "libnginx-mod-http-lua", "libnginx-mod-http-ndk", "lua-resty-core", "lua-resty-lrucache",
            "lua-nginx-redis"]
DEBIAN_12_PACKAGES = ["libluajit2-5.1-2", "libpcre3"]

CONFIGURATION = """
load_module {root}/usr/lib/nginx/modules/ndk_http_module.so;
load_module {root}/usr/lib/nginx/modules/ngx_http_lua_module.so;
{user}
daemon off;
pid nginx.pid;
error_log error.log warn;
env HOLDFAST_NODES;
env HOLDFAST_PROGRAM={build}/holdfast;
events {{ worker_connections 4096; }}
worker_rlimit_nofile 8192;
http {{
  access_log off;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
  lua_package_path "{build}/lua/?.lua;{root}/usr/share/lua/5.1/?.lua;;";
  lua_package_cpath "{build}/lua/5.1/?.so;;";
  {http}
  server {{
    listen 127.0.0.1:{port} backlog=4096;
    {server}
  }}
}}
"""


def unpack() -> None:
    with open(ROOT + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(ROOT):
            return
        if not shutil.which("apt-get"):
            raise Unavailable("nginx comes from Debian's packages")
        with open("/etc/debian_version") as version:
            packages = PACKAGES + (DEBIAN_12_PACKAGES if version.read().startswith("12") else [])
        with tempfile.TemporaryDirectory(dir=BUILD) as work:
            download = ["apt-get", "-qq", "-o", "APT::Sandbox::User=root", "download", *packages]
            subprocess.run(download, cwd=work, check=True)
            for package in glob.glob(work + "/*.deb"):
                subprocess.run(["dpkg", "-x", package, work + "/root"], check=True)
            os.rename(work + "/root", ROOT)


class Nginx:
    def __init__(self, directory: str, port: int, process: subprocess.Popen[bytes]) -> None:
        self.dir, self.port, self.process = directory, port, process

    def log(self) -> str:
        with open(self.dir + "/error.log", errors="replace") as log:
            return log.read()

    def workers(self) -> list[int]:
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as children:
            return [int(pid) for pid in children.read().split()]


@contextlib.contextmanager
def running(parent: str, nodes: str, server: str, http: str = "") -> Iterator[Nginx]:
    """`server` and `http` are the contents of those blocks. nginx has one worker."""
    unpack()
    directory = tempfile.mkdtemp(dir=parent)
    port, = free_ports(1)
    with open(directory + "/nginx.conf", "w") as conf:
        conf.write(CONFIGURATION.format(root=ROOT, build=os.path.abspath(BUILD), port=port, server=server, http=http,
                                        user="user root;" if os.geteuid() == 0 else ""))
    libraries = ":".join(glob.glob(ROOT + "/usr/lib/*-linux-gnu") + glob.glob(ROOT + "/lib/*-linux-gnu"))
    process = subprocess.Popen([ROOT + "/usr/sbin/nginx", "-p", directory, "-c", "nginx.conf", "-e", "error.log"],
                               env=dict(os.environ, HOLDFAST_NODES=nodes, LD_LIBRARY_PATH=libraries),
                               preexec_fn=lambda: die_with_parent(signal.SIGTERM))
    nginx = Nginx(directory, port, process)
    try:
        wait_for(lambda: process.poll() is not None or nginx.workers(), 20, "nginx")
        expect(process.poll() is None, "nginx has exited: %s", nginx.log())
        yield nginx
    except Exception:
        print("    --- last lines of nginx\n" + nginx.log()[-2000:])
        raise
    finally:
        process.terminate()
        process.wait()
