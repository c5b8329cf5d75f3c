"""What a node says about its settings: --help, the sample config file, and CONFIG REWRITE."""
import os
import re
import subprocess
import tempfile

from certs import run
from cluster import HOLDFASTD, TOP, Cluster, expect
from replies import refusal
from stock import read, write


def help_text(flag: str = "--help") -> str:
    return subprocess.run([HOLDFASTD, flag], capture_output=True, text=True, check=True).stdout


def test_help_fits_a_terminal() -> None:
    text = help_text()
    expect(help_text("-h") == text, "-h differs from --help")
    too_wide = [line for line in text.splitlines() if len(line) > 80]
    expect(not too_wide, "these lines exceed 80 columns: %s", too_wide)


def test_sample_file_shows_the_defaults() -> None:
    defaults = dict(re.findall(r"^  --([a-z-]+) \S+\n(?: {8}.*\n)*? {8}\(default: ([^;)]+)", help_text(), re.M))
    paragraphs = read(os.path.join(TOP, "deploy", "holdfast.conf")).decode().split("\n\n")
    shown = [line for p in paragraphs if "Example" not in p for line in re.findall(r"^#(\w+) = (.*)", p, re.M)]
    wrong = [(name, value) for name, value in shown if defaults[name.replace("_", "-")] != value]
    expect(len(shown) > 40 and not wrong, "of %d settings, these do not show the default: %s", len(shown), wrong)


def test_data_dir_is_created_with_its_parents() -> None:
    with Cluster(1) as c:
        node, directory = c.nodes[0], c.dir + "/a b/c//data/"
        node.kill()
        run(*node.arguments(data_dir=directory), "--check")
        expect(not os.path.exists(c.dir + "/a b"), "--check has created the directory")
        node.start(data_dir=directory)
        expect(c.wait_ready().call("SET", "k", 1) == "OK" and os.stat(directory).st_mode & 0o777 == 0o700, "the data directory")


def test_config_rewrite_names_the_file() -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        error = refusal(node, "CONFIG", "REWRITE")
        expect(error == "ERR The server is running without a config file", "without a file: %s", error)
        path, text = os.path.realpath(node.dir + ".conf"), b"max_args = 100\n"
        write(path, text)
        node.kill()
        node.start(config=path)
        c.wait_ready().call("CONFIG", "SET", "max_args", 200)
        error = refusal(node, "CONFIG", "REWRITE")
        expect(error.startswith("ERR Holdfast does not rewrite %s: edit the file" % path), "with a file: %s", error)
        expect(read(path) == text, "the file has changed")


def test_a_misspelled_setting_gets_a_suggestion() -> None:
    with tempfile.NamedTemporaryFile("w") as file:
        print("maxclients = 5", file=file, flush=True)
        for arguments, says in [(["--max-client", "5"], "unknown flag --max-client: did you mean max_clients?"),
                                (["--config", file.name], "unknown setting 'maxclients': did you mean max_clients?"),
                                ([file.name], "put --config before a config file")]:
            run(HOLDFASTD, "--check", *arguments, status=1, says=says)
