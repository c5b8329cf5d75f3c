"""symbols.py - what a build of the Lua client's C module shows to its host."""
import subprocess

from cluster import expect


def check_exports(module: str) -> None:
    """The dynamic linker can replace only the symbols that a module exports."""
    line = ["nm", "--dynamic", "--defined-only", "--format=just-symbols", module]
    names = subprocess.check_output(line, text=True).split()
    expect(names == ["luaopen_state_core"], "%s exports %d symbols, such as %s", module, len(names), names[:5])
