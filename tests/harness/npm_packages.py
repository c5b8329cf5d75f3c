"""Finds the packages that install_node_modules.sh installs."""
import os
import shutil

from cluster import BUILD, Unavailable

NODE_MODULES = os.path.abspath(os.environ.get("HOLDFAST_NODE_MODULES", os.path.join(BUILD, "npm", "node_modules")))


def need_npm_package(name: str) -> None:
    if shutil.which("node") is None:
        raise Unavailable("Node.js is not installed")
    if not os.path.isdir(os.path.join(NODE_MODULES, name)):
        raise Unavailable(f"{name} is not in {NODE_MODULES}: run tests/harness/install_node_modules.sh {BUILD}")
