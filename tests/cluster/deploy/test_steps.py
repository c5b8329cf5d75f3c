"""deploy/steps.sh, which runs the steps of deploy/test: every step ends, and no failure or skip goes uncounted."""
import os
import re
import subprocess
import tempfile

from cluster import TOP, expect
from process_tree import wait_ended


def run_steps(script):
    variables = {name: value for name, value in os.environ.items() if name != "HOLDFAST_STEP_LIMIT"}
    with tempfile.TemporaryDirectory() as logs:
        program = f'set -uo pipefail; logs=$1; . "$2/deploy/steps.sh"; : >"$logs/failures"\n{script}\nfinish'
        return subprocess.run(["bash", "-c", program, "test", logs, TOP], env=variables, text=True,
                              capture_output=True, timeout=120)


def test_a_hanging_step_is_named_and_stopped_with_its_descendants():
    done = run_steps("""
        hang() { trap '' TERM; echo '[3/7] Linking'; setsid tail -f /dev/null & echo "child $!"; wait; }
        PROGRESS_EVERY_S=1 limit_s=5 step 'build: stuck' hang
        step next true""")
    expect(done.returncode == 1 and done.stdout.endswith("1 passed, 1 failed, 0 skipped\n"), "%s", done)
    expect("the step 'build: stuck' exceeded its time limit of 5 s" in done.stdout, "%s", done.stdout)
    expect("3 of 7 done" in done.stdout and "tail -f /dev/null" in done.stdout, "%s", done.stdout)
    wait_ended([int(re.search(r"child (\d+)", done.stdout)[1])])


def test_a_step_waits_for_its_head_start_and_only_the_second_run_counts():
    done = run_steps("""
        mkfifo "$logs/fifo"
        build() { [ -e "$logs/first" ] || { cat "$logs/fifo"; touch "$logs/first"; false; }; }
        head_start build
        echo 'the first run' >"$logs/fifo"
        step build after_head_start build
        cat "$logs/build.log" """)
    expect(done.returncode == 0 and "the first run" in done.stdout, "%s", done)


def test_a_head_start_ends_with_the_script():
    done = run_steps("""
        mkfifo "$logs/fifo"
        build() { tail -f /dev/null & echo "child $!" >"$logs/fifo"; wait; }
        head_start build
        cat "$logs/fifo" """)
    wait_ended([int(re.search(r"child (\d+)", done.stdout)[1])])


def test_results_are_counted():
    done = run_steps("""
        step runner echo '5 passed, 0 failed, 3 skipped'
        step ctest echo '80% tests passed, 2 tests failed out of 10'
        step ctest echo '100% tests passed out of 20'
        step crash sh -c 'echo 1 passed, 0 failed; exit 3'
        CI=true step skip echo 'skip tool: it is missing'""")
    expect(done.returncode == 1 and done.stdout.endswith("34 passed, 4 failed, 4 skipped\n"), "%s", done)
