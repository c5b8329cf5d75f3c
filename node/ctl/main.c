/* main.c - `holdfast`: dispatches a command line, and turns errors into exit statuses. */
#include "node/client/leader_conn.h"
#include "node/ctl/help.h"
#include "node/ctl/patience.h"
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- What commands share ---- */

enum ctl_exit ctl_run_verb(struct ctl *ctl, const char *command, const struct ctl_verb *verbs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct ctl_verb *v = &verbs[i];
        uint64_t foreign = ctl->options->given & ~(v->options | OPTION_OUTPUT | OPTION_EVERYWHERE);
        if (strcmp(v->name, ctl->argv[0]) != 0)
            continue;
        if (foreign != 0) {
            fprintf(stderr, "holdfast: '%s %s' takes no --%s\n", command, v->name, options_name(foreign));
            return CTL_USAGE;
        }
        if (ctl->argc - 1 >= v->args_min && ctl->argc - 1 <= v->args_max)
            return v->run(ctl);
        fprintf(stderr, "Usage: holdfast %s %s%s%s\n", command, v->name, v->usage[0] != '\0' ? " " : "", v->usage);
        return CTL_USAGE;
    }
    fprintf(stderr, "holdfast: there is no '%s %s'; 'holdfast help %s' lists them\n", command, ctl->argv[0], command);
    return CTL_USAGE;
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

static enum ctl_exit status_from_error(const struct resp_value *error)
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
    enum ctl_exit status = status_from_error(*reply);
    fprintf(stderr, "holdfast: %s\n", (*reply)->bytes);
    resp_value_free(*reply);
    *reply = NULL;
    return status;
}

enum ctl_exit ctl_ask(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                      struct resp_value **ret)
{
    struct resp_value *reply = NULL;
    struct patience patience;
    patience_begin(&patience, ctl, ctl->timeout_ms);
    int rc = client_call(ctl->client, is_write, argc, argv, lens, &reply);
    patience_end(&patience);
    if (rc != 0)
        return ctl_failed(ctl, rc);
    *ret = reply;
    return ctl_reply(ret);
}

int ctl_call_node(const struct ctl *ctl, int node, int argc, const char *const *argv, struct resp_value **ret)
{
    struct patience patience;
    patience_begin(&patience, ctl, ctl->timeout_ms);
    int rc = client_call_node(ctl->client, node, argc, argv, NULL, ret);
    patience_end(&patience);
    return rc;
}

enum ctl_exit ctl_surprised(void)
{
    fputs("holdfast: the node's answer makes no sense here\n", stderr);
    return CTL_PROTOCOL;
}

/* ---- From a command line to an exit status ---- */

static bool check_usage(const struct command *command, const struct options *o)
{
    uint64_t foreign = o->given & ~(command->options | OPTION_EVERYWHERE);
    int n = o->argc - 1;
    if (foreign != 0) {
        fprintf(stderr, "holdfast: '%s' takes no --%s\n", command->name, options_name(foreign));
        return false;
    }
    if (n < command->args_min || n > command->args_max) {
        fprintf(stderr, "Usage: holdfast %s%s%s\n", command->name, command->usage[0] != '\0' ? " " : "",
                command->usage);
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

/* Nobody is logged in by a name alone. */
static void check_user(const struct options *o)
{
    if ((o->given & OPTION_USER) != 0 && getenv("HOLDFAST_PASSWORD") == NULL &&
        getenv("HOLDFAST_PASSWORD_FILE") == NULL)
        fputs("holdfast: --user is of no use without a password in $HOLDFAST_PASSWORD\n", stderr);
}

static int open_client(const struct options *o, unsigned timeout_ms, unsigned session_ttl_ms, struct client **ret)
{
    struct client_options client_options = {.nodes = o->nodes,
                                            .user = o->user,
                                            .database = o->database,
                                            .timeout_ms = effective_timeout_ms(o, timeout_ms),
                                            .session_ttl_ms = session_ttl_ms};
    return client_open(&client_options, ret);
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
    int rc = open_client(ctl->options, command->timeout_ms, 0, &ctl->client);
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
        print_command_help(command);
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
    check_user(o);
    if (o->argc > 0)
        return run_command(o);
    if ((o->given & OPTION_HELP) == 0) {
        fputs("Usage: holdfast [OPTION...] COMMAND [ARGUMENT...]; 'holdfast help' says more\n", stderr);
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
        fputs("holdfast: the output could not be written\n", stderr);
        return CTL_OUTPUT;
    }
    return status;
}
