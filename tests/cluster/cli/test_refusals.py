"""A command line that would succeed without doing what it says is rejected, and a failure is never an empty result."""
from job_shell import NO, REFUSED, USAGE, Shell, same
from shared_node import SharedNode


def test_a_user_needs_a_password(node: SharedNode, sh: Shell) -> None:
    sh("set", "k", "v", "--user", "app", status=REFUSED, error="--user needs a password")
    same(node.call("EXISTS", "k"), 0)
    sh("set", "k", "v", "--user", "default")


def test_a_prefix_of_versions_is_not_a_pattern(node: SharedNode, sh: Shell) -> None:
    for line in ("versions keep c:*", "versions list --prefix c:*", "revert --prefix c:* --to 1h"):
        sh(*line.split(), status=USAGE, error="omit the '*'")
    node.call("VERSIONS", "KEEP", "c:*")
    sh("versions", "list", "c:*")
    sh("versions", "stop", "c:*", "--yes")


def test_a_misspelled_user_has_no_empty_list_of_sessions(node: SharedNode, sh: Shell) -> None:
    for verb in ("list", "kill"):
        same(sh("session", verb, "nobody", status=NO, error="no user 'nobody'"), "")
        sh("session", verb, "default")


def test_a_failed_job_is_reported_and_has_no_result(node: SharedNode, sh: Shell) -> None:
    sh("queue", "put", "q", "x", "--attempts", 1)
    sh("queue", "work", "q", "--until-empty", "--", "false", error="job 'auto-1' of queue 'q', attempt 1: ")
    sh("workflow", "start", "w", 1)
    sh("workflow", "cancel", "w:1")
    for line in ("queue wait q auto-1", "workflow wait w:1"):
        same(sh(*line.split(), status=NO, error="is in state"), "")
    same(sh("workflow", "start", "w", 1, "--wait", "1m", status=REFUSED, error="which is final"), "")
