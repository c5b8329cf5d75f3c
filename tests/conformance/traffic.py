"""Observes what the clients of one case send to the node."""
import re

from cluster import Failed, Node, wait_for

WAIT_S = 30
PERIOD_COMMANDS, PERIODS_MAX = 3, 4
# A line of MONITOR. The watch of a holder has a further argument, END.
WATCH_OF_WAITER = re.compile(r'\[\d+ (\S+)\] "LOCK" "WATCH" "([^"]*)" "\d+"$', re.IGNORECASE)


class Traffic:
    def __init__(self, node: Node) -> None:
        self.node, self.monitor = node, node.wire()
        self.monitor.call("MONITOR")
        self.watches: set[tuple[str, ...]] = set()  # The address and the lock of each waiter's watch.

    def close(self) -> None:
        self.monitor.close()

    def connections(self) -> dict[str, dict[str, str]]:
        """The fields of CLIENT LIST, by address."""
        lines = self.node.call("CLIENT", "LIST").decode().splitlines()
        return {each["addr"]: each for each in (dict(field.split("=", 1) for field in line.split()) for line in lines)}

    def waiting_for(self, lock: str) -> set[str]:
        """The addresses of the connections that are blocked, or have watched a request for this lock."""
        self.node.call("ECHO", "monitored")
        while not (line := self.monitor.reply()).endswith('"ECHO" "monitored"'):
            if match := WATCH_OF_WAITER.search(line):
                self.watches.add(match.groups())
        return {address for address, each in self.connections().items()
                if "b" in each["flags"] or (address, lock) in self.watches}

    def count_period(self, user: str, other: str) -> tuple[int, int]:
        """The commands of both users, during the time in which `other` sends a few."""
        def counts() -> tuple[int, int] | None:
            sent = dict.fromkeys((user, other), 0)
            for address, each in self.connections().items():
                if each["user"] in sent:
                    sent[each["user"]] += int(each["tot-cmds"]) - int(before.get(address, {}).get("tot-cmds", 0))
            return (sent[user], sent[other]) if sent[other] >= PERIOD_COMMANDS else None

        before = self.connections()
        n_of_user, n_of_other = wait_for(counts, WAIT_S, f"the renewals of {other}")
        return n_of_user, n_of_other

    def check_sends_no_more(self, user: str, other: str) -> None:
        """One period is enough, because another may include a holder's only watch, or one renewal more."""
        periods = []
        for _ in range(PERIODS_MAX):
            periods.append(self.count_period(user, other))
            if periods[-1][0] <= periods[-1][1]:
                return
        raise Failed(f"the commands of {user} and {other} in each period: {periods}")
