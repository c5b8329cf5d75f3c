/* test_cli_processes.c - a process whose state cannot be read has not exited. */
#include "node/cli/process/offspring.h"
#include "node/cli/process/survivors.h"
#include "node/cli/spawn/proc_stat.h"
#include "node/cli/spawn/spawn.h"
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static pid_t start_child(void)
{
    pid_t pid = spawn_start(&(struct spawn){(char *[]){"sleep", "600", NULL}, .dies_with_parent = true});
    assert_true(pid > 0);
    return pid;
}

static void each_state_is_reported(void **state)
{
    (void)state;
    siginfo_t info;
    pid_t pid = start_child();
    assert_int_equal(proc_stat_of(pid).state, PROCESS_RUNNING);
    assert_int_equal(proc_stat_of(pid).parent, getpid());
    assert_true(proc_stat_of(pid).start_ticks >= proc_stat_of(getpid()).start_ticks);
    kill(pid, SIGSTOP);
    waitid(P_PID, (id_t)pid, &info, WSTOPPED);
    assert_int_equal(proc_stat_of(pid).state, PROCESS_STOPPED);
    kill(pid, SIGKILL);
    waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT);
    assert_int_equal(proc_stat_of(pid).state, PROCESS_EXITED);
    assert_int_equal(offspring_signal(0), 0);
    spawn_wait(pid);
    assert_int_equal(proc_stat_of(pid).state, PROCESS_EXITED);
}

/* With one free descriptor, /proc can be listed, but none of its files can be opened meanwhile. */
static void a_lack_of_descriptors_is_no_exit(void **state)
{
    (void)state;
    struct rlimit usual;
    pid_t pid = start_child();
    int first_free = proc_stat_open(pid);
    close(first_free);
    getrlimit(RLIMIT_NOFILE, &usual);
    for (int n_free = 0; n_free <= 1; n_free++) {
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)(first_free + n_free), usual.rlim_max});
        enum process_state seen = proc_stat_of(pid).state;
        size_t n_alive = offspring_signal(0);
        setrlimit(RLIMIT_NOFILE, &usual);
        assert_int_equal(seen, PROCESS_RUNNING);
        assert_true(n_alive > 0);
    }
    survivors_kill_or_report();
    assert_int_equal(proc_stat_of(pid).state, PROCESS_EXITED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_state_is_reported),
                                       cmocka_unit_test(a_lack_of_descriptors_is_no_exit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
