/* main.c - `holdfast`: dispatches a command line, and turns errors into exit statuses. */
#include "node/cli/help.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The session holds nothing but the replies to writes, so it can be long enough to outlast any failover. */
#define WRITE_SESSION_TTL_MS 60000

static bool check_usage(const struct ctl_command *command, const struct options *o)
{
    uint64_t foreign = o->given & ~(command_options(command) | OPTION_EVERYWHERE);
    int n = o->argc - 1;
    if (foreign != 0) {
        ctl_say(CTL_USAGE, "'%s' does not accept --%s; see 'holdfast help %s'", command->name, options_name(foreign),
                command->name);
        return false;
    }
    if (n < command->args_min || n > command->args_max) {
        ctl_usage(command, n > 0 ? find_verb(command->verbs, o->argv[1]) : NULL);
        return false;
    }
    return true;
}

static enum ctl_exit run_with_client(const struct ctl_command *command, struct ctl *ctl)
{
    unsigned session_ttl_ms = command->writes_once ? WRITE_SESSION_TTL_MS : 0;
    int rc = open_client(ctl->options, command->timeout_ms, session_ttl_ms, &ctl->client);
    enum ctl_exit status = rc == 0 ? command->run(ctl) : ctl_failed(ctl, rc);
    client_close(ctl->client);
    return status;
}

static enum ctl_exit run_command(const struct options *o)
{
    const struct ctl_command *command = find_command(o->argv[0]);
    if (command == NULL)
        return CTL_USAGE;
    if ((o->given & OPTION_HELP) != 0) {
        print_command_help(command, o->argv[1]);
        return CTL_OK;
    }
    if (!check_usage(command, o))
        return CTL_USAGE;
    struct ctl ctl = {.command = command,
                      .options = o,
                      .timeout_ms = effective_timeout_ms(o, command->timeout_ms),
                      .argc = o->argc - 1,
                      .argv = o->argv + 1};
    return command->is_local ? command->run(&ctl) : run_with_client(command, &ctl);
}

static enum ctl_exit run(const struct options *o)
{
    if ((o->given & OPTION_VERSION) != 0) {
        puts("holdfast " HOLDFAST_VERSION);
        return CTL_OK;
    }
    if (o->argc > 0)
        return run_command(o);
    if ((o->given & OPTION_HELP) == 0) {
        fputs("Usage: holdfast [OPTION...] COMMAND [ARGUMENT...]\nRun 'holdfast help' for a list of commands.\n",
              stderr);
        return CTL_USAGE;
    }
    print_help();
    return CTL_OK;
}

int main(int argc, char **argv)
{
    struct options options;
    if (!options_parse(argc, argv, cmd_lock_has_begun, &options))
        return CTL_USAGE;
    enum ctl_exit status = run(&options);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fputs("holdfast: cannot write to standard output\n", stderr);
        return CTL_OUTPUT;
    }
    return status;
}
