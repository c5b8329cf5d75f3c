/* main.c - holdfastd: prepares the process, reads the settings, and runs the node (daemon.h). */
#include "node/server/check.h"
#include "node/server/daemon.h"
#include "node/server/logging/exit.h"
#include "node/server/logging/log.h"
#include "node/server/tls/exposure.h"
#include "node/server/tls/trust.h"
#include "node/settings/installed.h"
#include "node/settings/memory.h"
#include "node/settings/secrets.h"
#include "store/base/terminal.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

extern char **environ;

/* Who was started without them would get a file of its own as standard error, and log into it. */
static void fill_standard_files(void)
{
    int fd;
    do
        fd = open("/dev/null", O_RDWR);
    while (fd >= 0 && fd <= STDERR_FILENO);
    close(fd);
}

/* A check must see the secrets that systemd gives to the node. Only the settings say which unit that is. */
static int load(int argc, char **argv, struct config *ret, enum config_action *ret_action, char error[CONFIG_ERROR_MAX])
{
    int rc = config_load(argc, argv, environ, ret, ret_action, error);
    if (rc == 0 && *ret_action == CONFIG_CHECK && installed_adopt_credentials(ret))
        rc = config_load(argc, argv, environ, ret, ret_action, error);
    return rc;
}

int main(int argc, char **argv)
{
    static struct config config;
    char error[CONFIG_ERROR_MAX];
    enum config_action action;
    int status;
    secrets_hide(argc, argv);
    fill_standard_files();
    terminal_guard();
    memory_tune_allocator();
    daemon_take_early_signals();
    if (!daemon_restore_files(&status))
        return status;
    if (load(argc, argv, &config, &action, error) != 0 ||
        (action == CONFIG_RUN && (secrets_within_reach(error) != 0 || trust_begin(&config, error) != 0))) {
        log_take_stderr();
        fprintf(stderr, "holdfastd: %s\n", error);
        return NODE_EXIT_USAGE;
    }
    prctl(PR_SET_NAME,
          program_invocation_short_name); /* One that started itself again is called "exe" by the system. */
    switch (action) {
    case CONFIG_HELP:
        config_print_help();
        return 0;
    case CONFIG_VERSION:
        printf("holdfastd " HOLDFAST_VERSION "\n");
        return 0;
    case CONFIG_CHECK:
        return check_run(&config);
    case CONFIG_RUN:
        break;
    }
    log_take_stderr();
    return exposure_check(&config, config.peer_listen) ? daemon_run(&config, argv) : NODE_EXIT_USAGE;
}
