/* main.c - `holdfast`: dispatches a command line, and turns errors into exit statuses. */
#include "node/client/leader_conn.h"
#include "node/ctl/help.h"
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The session holds nothing but the replies to writes, so it can be long enough to outlast any failover. */
#define WRITE_SESSION_TTL_MS 60000

/* ---- What commands share ---- */

enum ctl_exit ctl_unknown_verb(const char *command, const char *word)
{
    return ctl_say(CTL_USAGE, "unknown subcommand '%s %s'; see 'holdfast help %s'", command, word, command);
}

enum ctl_exit ctl_run_verb(struct ctl *ctl, const char *command, const struct ctl_verb *verbs)
{
    const struct ctl_verb *v = find_verb(verbs, ctl->argv[0]);
    if (v == NULL)
        return ctl_unknown_verb(command, ctl->argv[0]);
    uint64_t foreign = ctl->options->given & ~(v->options | OPTION_OUTPUT | OPTION_EVERYWHERE);
    if (foreign == OPTION_JSON)
        return ctl_say(CTL_USAGE, "'%s %s' does not accept --json; for JSON output, use --output json", command,
                       v->name);
    if (foreign != 0)
        return ctl_say(CTL_USAGE, "'%s %s' does not accept --%s; see 'holdfast help %s %s'", command, v->name,
                       options_name(foreign), command, v->name);
    return ctl->argc - 1 >= v->args_min && ctl->argc - 1 <= v->args_max ? v->run(ctl) : ctl_usage(command, v);
}

enum ctl_exit ctl_say(enum ctl_exit status, const char *format, ...)
{
    va_list args;
    fflush(stdout);
    fputs("holdfast: ", stderr);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return status;
}

enum ctl_exit ctl_failed(const struct ctl *ctl, int rc)
{
    fprintf(stderr, "holdfast: %s\n", rc == CLIENT_ENOMEM ? "out of memory" : client_message(ctl->client));
    if (rc != CLIENT_ENOMEM && rc != CLIENT_EINVAL && rc != CLIENT_EUNKNOWN && rc != CLIENT_EDENIED &&
        client_ignored_profile(ctl->client))
        ctl_say(CTL_OK, "the client profile %s " CLIENT_PROFILE_IGNORED, client_ignored_profile(ctl->client));
    switch (rc) {
    case CLIENT_EINVAL:
        return CTL_USAGE;
    case CLIENT_EUNKNOWN:
        return CTL_UNKNOWN;
    case CLIENT_EDENIED:
        return CTL_REFUSED;
    case CLIENT_EPROTOCOL:
        return CTL_PROTOCOL;
    default:
        return CTL_UNAVAILABLE;
    }
}

enum ctl_exit ctl_error_status(const struct resp_value *error)
{
    if (leader_conn_reply_is(error, "UNKNOWN"))
        return CTL_UNKNOWN;
    if (leader_conn_reply_is(error, "CLUSTERDOWN"))
        return CTL_UNAVAILABLE;
    return cause_from_reply(error) == CAUSE_UNKNOWN_COMMAND ? CTL_PROTOCOL : CTL_REFUSED;
}

enum ctl_exit ctl_reply(struct resp_value **reply)
{
    if ((*reply)->type != RESP_ERROR)
        return CTL_OK;
    enum ctl_exit status = ctl_error_status(*reply);
    fprintf(stderr, "holdfast: %s\n", (*reply)->bytes);
    resp_value_free(*reply);
    *reply = NULL;
    return status;
}

enum ctl_exit ctl_ask(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                      struct resp_value **ret)
{
    enum ctl_exit status = ctl_call(ctl, is_write, argc, argv, lens, ret);
    return status == CTL_OK ? ctl_reply(ret) : status;
}

enum ctl_exit ctl_surprised(void)
{
    fputs("holdfast: unexpected reply; check that --nodes lists Holdfast nodes of a compatible version\n", stderr);
    return CTL_PROTOCOL;
}

/* ---- From a command line to an exit status ---- */

static bool check_usage(const struct command *command, const struct options *o)
{
    uint64_t foreign = o->given & ~(command_options(command) | OPTION_EVERYWHERE);
    int n = o->argc - 1;
    if (foreign != 0) {
        ctl_say(CTL_USAGE, "'%s' does not accept --%s; see 'holdfast help %s'", command->name, options_name(foreign),
                command->name);
        return false;
    }
    if (n < command->args_min || n > command->args_max) {
        ctl_usage(command->name, n > 0 ? find_verb(command->verbs, o->argv[1]) : NULL);
        return false;
    }
    return true;
}

/* timeout_ms: of the command, unless the command line has one; 0: the client's default. */
static unsigned effective_timeout_ms(const struct options *o, unsigned timeout_ms)
{
    if (o->timeout_ms != 0)
        return o->timeout_ms < UINT_MAX ? (unsigned)o->timeout_ms : UINT_MAX;
    return timeout_ms != 0 ? timeout_ms : CLIENT_TIMEOUT_MS_DEFAULT;
}

static int open_client(const struct options *o, unsigned timeout_ms, unsigned session_ttl_ms, struct client **ret)
{
    struct client_options client_options = {.nodes = o->nodes,
                                            .user = o->user,
                                            .database = o->database,
                                            .timeout_ms = effective_timeout_ms(o, timeout_ms),
                                            .session_ttl_ms = session_ttl_ms};
    int rc = client_open(&client_options, ret);
    if (rc == 0 && o->user != NULL && !client_has_password(*ret))
        ctl_say(CTL_OK, "--user has no effect without a password; set HOLDFAST_PASSWORD or HOLDFAST_PASSWORD_FILE");
    return rc;
}

struct client *ctl_open(const struct ctl *ctl, unsigned session_ttl_ms, unsigned timeout_ms, enum ctl_exit *ret_status)
{
    struct ctl failing = *ctl;
    failing.client = NULL;
    int rc = open_client(ctl->options, timeout_ms, session_ttl_ms, &failing.client);
    if (rc == 0)
        return failing.client;
    *ret_status = ctl_failed(&failing, rc);
    client_close(failing.client);
    return NULL;
}

static enum ctl_exit run_with_client(const struct command *command, struct ctl *ctl)
{
    unsigned session_ttl_ms = command->writes_once ? WRITE_SESSION_TTL_MS : 0;
    int rc = open_client(ctl->options, command->timeout_ms, session_ttl_ms, &ctl->client);
    enum ctl_exit status = rc == 0 ? command->run(ctl) : ctl_failed(ctl, rc);
    client_close(ctl->client);
    return status;
}

static enum ctl_exit run_command(const struct options *o)
{
    const struct command *command = find_command(o->argv[0]);
    if (command == NULL)
        return CTL_USAGE;
    if ((o->given & OPTION_HELP) != 0) {
        print_command_help(command, o->argv[1]);
        return CTL_OK;
    }
    if (!check_usage(command, o))
        return CTL_USAGE;
    struct ctl ctl = {.options = o,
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
    if (!options_parse(argc, argv, &options))
        return CTL_USAGE;
    enum ctl_exit status = run(&options);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fputs("holdfast: cannot write to standard output\n", stderr);
        return CTL_OUTPUT;
    }
    return status;
}
