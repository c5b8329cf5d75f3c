"""Find cycles of calls between the C files of one module. layers.sh runs this script at the top of the tree.

Each line of the input is "MODULE SOURCE SYMBOL TYPE", where TYPE is the letter that nm prints. The script compares the
cycles with known_cycles.txt, and exits with 1 if they differ. With --list, it prints a new version of that file.
"""
import re
import sys
import textwrap
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from pathlib import Path

KNOWN = Path("tests/lint/known_cycles.txt")
HEADING = """\
# The files of each entry call each other in a cycle, which layers.sh tolerates. Do not add to this list.
# To see the calls of a cycle, delete its entry and run `tests/lint/layers.sh build-test`.
"""
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)
CALL = re.compile(r"(?<![\w.])(?<!->)(\w+)\(")
STATIC_FUNCTION = re.compile(r"^static\b[^=;(]*\b(\w+)\(", re.MULTILINE)

Uses = dict[str, dict[str, list[str]]]  # uses[a][b] has the symbols of the file b that the file a uses, in order.
Group = frozenset[str]  # Files that all reach each other.


def written_calls(source: str) -> set[str]:
    """An object file lacks the calls that the optimizer or an #if has removed. The source has them in every build."""
    code = COMMENT_OR_LITERAL.sub(" ", Path(source).read_text(encoding="utf-8"))
    return set(CALL.findall(code)) - set(STATIC_FUNCTION.findall(code))


def read_uses(lines: Iterable[str]) -> tuple[Uses, dict[str, str]]:
    """Return the uses within modules, and the module of each file."""
    modules: dict[str, str] = {}
    owners: dict[tuple[str, str], str] = {}
    undefined: dict[str, set[str]] = defaultdict(set)
    for line in lines:
        module, source, symbol, kind = line.split()[:4]
        modules[source] = module
        if kind == "U":
            undefined[source].add(symbol)
        else:
            owners[module, symbol] = source
    uses: Uses = {source: {} for source in sorted(modules)}
    for source in uses:
        for symbol in sorted(undefined[source] | written_calls(source)):
            if (owner := owners.get((modules[source], symbol), source)) != source:
                uses[source].setdefault(owner, []).append(symbol)
    return uses, modules


def shortest_paths(uses: Uses, start: str) -> dict[str, list[str]]:
    """Return a path to each file that `start` reaches. A path includes both of its ends."""
    paths = {start: [start]}
    queue = deque([start])
    while queue:
        source = queue.popleft()
        for used in sorted(uses[source].keys() - paths.keys()):
            paths[used] = paths[source] + [used]
            queue.append(used)
    return paths


def find_groups(uses: Uses) -> list[Group]:
    reached = {source: shortest_paths(uses, source) for source in uses}
    groups = {frozenset(other for other in reached[source] if source in reached[other]) for source in uses}
    return sorted((group for group in groups if len(group) > 1), key=min)


def read_known() -> list[Group]:
    """An entry is "MODULE: FILE...", and may continue on further lines."""
    text = re.sub("#.*", "", KNOWN.read_text(encoding="utf-8")) if KNOWN.exists() else ""
    parts = re.split(r"(\S+):", text)
    return [frozenset(f"{module}/{name}" for name in names.split()) for module, names in zip(parts[1::2], parts[2::2])]


def format_entry(group: Group, module: str) -> str:
    names = " ".join(sorted(source.removeprefix(module + "/") for source in group))
    return textwrap.fill(f"{module}: {names}", width=120, subsequent_indent="    ", break_on_hyphens=False)


def shortest_new_cycle(uses: Uses, group: Group, known: list[Group]) -> list[str]:
    """Return a cycle that lies within no known entry, with its first file repeated at the end; or an empty list."""
    cycles = [[source] + shortest_paths(uses, used)[source]
              for source in sorted(group) for used in sorted(group & uses[source].keys())
              if not any({source, used} <= entry for entry in known)]
    return min(cycles, key=len, default=[])


def report_new_cycles(uses: Uses, groups: list[Group], known: list[Group]) -> Iterator[str]:
    for group in groups:
        if cycle := shortest_new_cycle(uses, group, known):
            yield f"{cycle[0]}: these files call each other in a cycle; move a function to remove one of the calls:"
        for source, used in zip(cycle, cycle[1:]):
            first, *others = uses[source][used]
            yield f"    {source} uses {first}{f' and {len(others)} more' if others else ''} of {used}"


def report_stale_entries(uses: Uses, groups: list[Group], known: list[Group]) -> Iterator[str]:
    for entry in known:
        is_built = all(source in uses or not Path(source).exists() for source in entry)
        if is_built and not any(entry <= group for group in groups):
            freed = " ".join(sorted(entry.difference(*groups)))
            change = f"no cycle includes {freed}" if freed else f"the cycle of {min(entry)} has split"
            yield f"{KNOWN}: {change}; replace the list with the output of 'layers.sh --list-cycles BUILD_DIR'"


def main() -> int:
    uses, modules = read_uses(sys.stdin)
    groups = find_groups(uses)
    if sys.argv[1:] == ["--list"]:
        print(HEADING, *(format_entry(group, modules[min(group)]) for group in groups), sep="\n")
        return 0
    known = read_known()
    problems = [*report_new_cycles(uses, groups, known), *report_stale_entries(uses, groups, known)]
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
