"""Installs and finds the pinned npm packages. See install_node_modules.sh."""
import os
import subprocess
import sys

from cluster import BUILD, TOP, Unavailable

NODE_MODULES = os.path.abspath(os.environ.get("HOLDFAST_NODE_MODULES", os.path.join(BUILD, "npm", "node_modules")))


def install_npm_packages(pinned: str = TOP + "/tests/harness/npm") -> str:
    """Installs the packages that this directory pins, unless they are installed. Returns the value for NODE_PATH."""
    subprocess.run([TOP + "/tests/harness/install_node_modules.sh", BUILD, pinned], check=True, stdout=sys.stderr)
    return os.path.abspath(os.path.join(BUILD, os.path.basename(pinned), "node_modules"))


def need_npm_package(name: str) -> None:
    if not os.path.isdir(os.path.join(NODE_MODULES, name)):
        raise Unavailable(f"{name} is not in {NODE_MODULES}: run tests/harness/install_node_modules.sh {BUILD}")
