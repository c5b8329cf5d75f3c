"""manual_shell.py - one bash process that runs the commands of a page, with its output on a terminal.

Variables and background jobs last from one command to the next. The terminal matters because redis-cli formats its replies
differently for a pipe."""
import os
import pty
import re
import select
import signal
import subprocess
import time
import tty

from cluster import BUSY, PATIENCE, die_with_parent, expect

COMMAND_S = 40 * BUSY * PATIENCE
END_MARK = re.compile(rb"\x1e(\d+)\x1e")

# Reads names of files, and sources each with $? as the previous one left it. The status after a file is that of the last
# command that failed in it outside a condition, or else that of its last command.
DRIVER = r"""
set -o pipefail
trap 'manual_failed=$?' ERR
manual_status=0
while read -r manual_file; do
    manual_failed=0
    (exit $manual_status) && :
    source "$manual_file" </dev/null
    manual_status=$?
    printf '\036%d\036' $((manual_status ? manual_status : manual_failed))
done
"""


class Shell:
    def __init__(self, directory: str, environment: dict[str, str]) -> None:
        self.command_file = os.path.join(directory, ".command")
        self.terminal, output = pty.openpty()
        tty.setraw(output)
        self.process = subprocess.Popen(["bash", "-c", DRIVER], cwd=directory, env=environment, stdin=subprocess.PIPE, stdout=output,
                                        stderr=output, start_new_session=True, preexec_fn=die_with_parent)
        os.close(output)

    def close(self) -> None:
        """Ends the shell and its background jobs."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()
        os.close(self.terminal)

    def read(self, deadline: float) -> bytes:
        """Returns nothing at the deadline, or when the shell has exited."""
        if not select.select([self.terminal], [], [], max(deadline - time.monotonic(), 0))[0]:
            return b""
        try:
            return os.read(self.terminal, 65536)
        except OSError:
            return b""

    def run(self, where: str, command: str) -> tuple[int, str]:
        """Returns the exit status, and standard output and standard error together."""
        with open(self.command_file, "w", encoding="utf-8") as f:
            f.write(command)
        self.process.stdin.write(self.command_file.encode() + b"\n")
        self.process.stdin.flush()
        deadline, output = time.monotonic() + COMMAND_S, b""
        while not (mark := END_MARK.search(output)):
            more = self.read(deadline)
            expect(more, "%s: the command hangs, or has ended the shell:\n%s\n%s", where, command, output.decode(errors="replace"))
            output += more
        return int(mark[1]), END_MARK.sub(b"", output).decode(errors="replace")
