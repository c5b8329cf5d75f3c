"""Turns a seed into a case: a sequence of commands from the templates in grammar.txt."""
import os
import random
import re
from typing import Iterator, NamedTuple, Union

from arguments import BAD, KEY_TYPES, WRONG_KEYS, Arguments

GRAMMAR = os.path.join(os.path.dirname(os.path.abspath(__file__)), "grammar.txt")
STEPS_PER_CASE = 80
MISTAKE_SHARE = 0.2
BRACKETS = {"(": ")", "[": "]", "{": "}", "<": ">"}
SCRIPTS = (b"return redis.call(unpack(ARGV))", b"return redis.pcall(unpack(ARGV))",
           b"redis.setresp(3) return redis.pcall(unpack(ARGV))")


class Choice(NamedTuple):
    bracket: str
    alternatives: list[list["Term"]]


Term = Union[str, Choice]


class Template(NamedTuple):
    terms: list[Term]
    view: str


class Call(NamedTuple):
    """One command. `view` names a function in views.py. If `script` is not empty, that script runs the command."""
    arguments: list[bytes]
    view: str = "exact"
    script: bytes = b""

    def name(self) -> str:
        return self.arguments[0].decode(errors="replace").upper()

    def command(self) -> list[bytes]:
        return [b"EVAL", self.script, b"0"] + self.arguments if self.script else self.arguments


class Step(NamedTuple):
    """Commands whose keyspace events are compared together."""
    calls: list[Call]
    in_transaction: bool = False


class Case(NamedTuple):
    protocol: int
    steps: list[Step]


# SORT fails in Redis and Valkey if an earlier command has left ERANGE in errno. Parsing a score clears it.
CLEAR_ERRNO = Call(b"ZADD scratch XX 0 member".split())


def parse_alternatives(tokens: Iterator[str], closing: str) -> list[list[Term]]:
    alternatives: list[list[Term]] = [[]]
    for token in tokens:
        if token == closing:
            break
        if token == "|":
            alternatives.append([])
        elif token in BRACKETS:
            alternatives[-1].append(Choice(token, parse_alternatives(tokens, BRACKETS[token])))
        else:
            alternatives[-1].append(token)
    return alternatives


def parse_template(text: str) -> Template:
    command, _, view = text.partition(" => ")
    tokens = re.findall(r"[][(){}<>|]|(?:->|[^][(){}<>|\s])+", command)
    return Template(parse_alternatives(iter(tokens), "")[0], view or "exact")


def read_grammar() -> dict[str, list[list[Template]]]:
    """Returns the lines of each command group. A line with a weight appears that many times."""
    groups: dict[str, list[list[Template]]] = {}
    with open(GRAMMAR, encoding="utf-8") as file:
        for line in map(str.strip, file):
            if line.startswith("== "):
                lines = groups[line[3:]] = []
            elif line and not line.startswith("#"):
                weight, text = line.split(": ", 1) if line[0].isdigit() else ("1", line)
                lines += [[parse_template(part) for part in text.split(" ; ")]] * int(weight)
    return groups


GROUPS = read_grammar()


def expand(terms: list[Term], rng: random.Random) -> list[str]:
    """Makes all choices of a template. Words of the form $name remain."""
    words = []
    for term in terms:
        if isinstance(term, str):
            words.append(term)
            continue
        n = {"(": 1, "[": rng.choice((0, 0, 0, 1, 1))}.get(term.bracket, rng.choice((1, 1, 2, 2, 3, 4)))
        if term.bracket == "<":
            words.append(str(n))
        for _ in range(n):
            words += expand(rng.choice(term.alternatives), rng)
    return words


def fill_in(words: list[str], source: Arguments) -> list[list[bytes]]:
    """Returns the arguments for each word. Keywords are sometimes in lowercase."""
    lowercase = source.rng.random() < 0.2 and words[0] != "EVAL"
    return [source.good(word[1:]) if word.startswith("$") else [(word.lower() if lowercase else word).encode()]
            for word in words]


def make_mistake(words: list[str], arguments: list[list[bytes]], source: Arguments) -> None:
    """Makes one mistake. No argument changes its position, where it could become a short TTL or a long timeout."""
    rng = source.rng
    typed = [i for i, word in enumerate(words) if word[0] == "$" and (word[1:] in BAD or word[1:] in KEY_TYPES)]
    keywords = [i for i, word in enumerate(words) if i > 0 and (word.isupper() or word.isdigit())]
    kind = rng.random()
    if kind < 0.7 and typed:
        i = rng.choice(typed)
        arguments[i] = [source.bad(words[i][1:])]
    elif kind < 0.8 and keywords:
        arguments[rng.choice(keywords)] = [b"bogus"]
    elif kind < 0.9 and len(words) > 1 and not words[0].endswith("SCAN"):  # Without COUNT, a page is undefined.
        del arguments[rng.randrange(1, len(words)):]
    else:
        arguments.append([b"bogus"])


def make_calls(line: list[Template], source: Arguments) -> list[Call]:
    rng = source.rng
    script = rng.choice(SCRIPTS) if rng.random() < 0.15 else b""
    calls = []
    for template in line:
        words = expand(template.terms, rng)
        arguments = fill_in(words, source)
        # In a line of several commands, the others prepare and clean up for the one with a random reply.
        if words[0] != "EVAL" and (len(line) == 1 or "drawn" in template.view) and rng.random() < MISTAKE_SHARE:
            make_mistake(words, arguments, source)
        if words[0].startswith("SORT"):
            calls.append(CLEAR_ERRNO)
        flat = [argument for some in arguments for argument in some]
        is_for_scripts = words[0] != "EVAL" and not words[0].startswith(("BL", "BR"))  # Not BLPOP and the like.
        calls.append(Call(flat, template.view, script if is_for_scripts else b""))
    return calls


def make_case(seed: int, group_names: list[str]) -> Case:
    """Returns a case that concentrates on one of the groups, with some commands of another and some on keys."""
    rng = random.Random(seed)
    source = Arguments(rng)
    main, other = GROUPS[group_names[seed % len(group_names)]], GROUPS[rng.choice(group_names)]
    source.key_types = [name for name in KEY_TYPES if f"'${name}'" in repr(main + other)] or KEY_TYPES
    steps = [Step([Call(command.encode().split())]) for command in WRONG_KEYS.values()]
    for _ in range(STEPS_PER_CASE):
        in_transaction = rng.random() < 0.1
        groups = rng.choices((main, other, GROUPS["keys"]), (16, 3, 1), k=rng.randint(1, 4) if in_transaction else 1)
        steps.append(Step([call for group in groups for call in make_calls(rng.choice(group), source)], in_transaction))
    return Case(rng.choice((2, 3)), steps)
