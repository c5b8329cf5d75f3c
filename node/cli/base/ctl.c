/* ctl.c - what all commands share: opening a client, reporting errors and printing usage. */
#include "node/cli/base/ctl.h"
#include "node/cli/base/operator.h"
#include "node/cli/fences/fenced_call.h"
#include "node/client/codes.h"
#include "node/client/leader_conn.h"
#include "node/settings/secret_text.h"
#include "store/base/escape.h"
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* The session holds nothing but the replies to writes, so it can be long enough to outlast any failover. */
constexpr unsigned WRITE_SESSION_TTL_MS = 60000;
constexpr int64_t SESSION_TTL_MS_DEFAULT = 10000;

enum ctl_exit ctl_check_prefix(const char *prefix)
{
    if (prefix == nullptr || prefix[0] == '\0' || prefix[strlen(prefix) - 1] != '*')
        return CTL_OK;
    return ctl_say(CTL_USAGE, "the prefix '%s' ends with '*', but is not a pattern; omit the '*'", prefix);
}

enum ctl_exit ctl_unknown_verb(const char *command, const char *word)
{
    return ctl_say(CTL_USAGE, "unknown subcommand '%s %s'; see 'holdfast help %s'", command, word, command);
}

bool ctl_accepts(const struct ctl_command *command, const struct ctl_verb *verb, const char *option)
{
    if (options_find(global_options, option) != NULL ||
        (command->has_json && options_find(output_options, option) != NULL))
        return true;
    if (verb != NULL)
        return options_find(verb->options, option) != NULL;
    for (size_t i = 0; (verb = verb_at(command, i)) != NULL; i++)
        if (options_find(verb->options, option) != NULL)
            return true;
    return options_find(command->options, option) != NULL;
}

enum ctl_exit ctl_run_verb(struct ctl *ctl)
{
    const char *command = ctl->command->name;
    const struct ctl_verb *v = find_verb(ctl->command, ctl->argv[0]);
    if (v == NULL)
        return ctl_unknown_verb(command, ctl->argv[0]);
    for (size_t i = 0; i < ctl->options->n_slots; i++) {
        const struct option_slot *slot = &ctl->options->slots[i];
        if (!slot->is_given || ctl_accepts(ctl->command, v, slot->name))
            continue;
        if (strcmp(slot->name, "json") == 0)
            return ctl_say(CTL_USAGE, "'%s %s' does not accept --json; for JSON output, use --output json", command,
                           v->name);
        return ctl_say(CTL_USAGE, "'%s %s' does not accept --%s; see 'holdfast help %s %s'", command, v->name,
                       slot->name, command, v->name);
    }
    ctl->verb = v;
    ctl->action = v->action;
    return ctl->argc - 1 >= v->args_min && ctl->argc - 1 <= v->args_max ? v->run(ctl) : ctl_usage(ctl->command, v);
}

[[gnu::format(printf, 1, 0)]] static void print_message(const char *format, va_list args)
{
    char *message;
    int len = vasprintf(&message, format, args);
    if (len >= 0)
        secret_hide_logins(message);
    fflush(stdout);
    /* Only the format can make several lines. A line break in a name must not pass for another message. */
    enum escape_style style = strchr(format, '\n') != NULL ? ESCAPE_LINES : ESCAPE_LINE;
    fputs("holdfast: ", stderr);
    escape_print(stderr, bytes_of_text(len >= 0 ? message : "out of memory"), style);
    fputc('\n', stderr);
    if (len >= 0)
        free(message);
}

enum ctl_exit ctl_say(enum ctl_exit status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    print_message(format, args);
    va_end(args);
    return status;
}

enum ctl_exit ctl_note(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    print_message(format, args);
    va_end(args);
    return CTL_OK;
}

enum ctl_exit ctl_failed(const struct ctl *ctl, int rc)
{
    if (rc == FENCED_CALL_ELOST)
        return ctl_say(CTL_LOCK_LOST, "%s", fenced_call_message());
    ctl_note("%s", rc == CLIENT_ENOMEM ? "out of memory" : client_message(ctl->client));
    if (rc == CLIENT_EDENIED && fenced_call_message()[0] != '\0')
        ctl_note("%s", fenced_call_message());
    if (rc != CLIENT_ENOMEM && rc != CLIENT_EINVAL && rc != CLIENT_EUNKNOWN && rc != CLIENT_EDENIED &&
        client_ignored_profile(ctl->client))
        ctl_note("the client profile %s " CLIENT_PROFILE_IGNORED, client_ignored_profile(ctl->client));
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
    ctl_say(status, "%s", message_from_error((*reply)->bytes));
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
    return ctl_say(CTL_PROTOCOL, "unexpected reply; check that --nodes lists Holdfast nodes of a compatible version");
}

static unsigned clamped_ms(int64_t ms)
{
    return ms < UINT_MAX ? (unsigned)ms : UINT_MAX;
}

unsigned default_timeout_ms(const struct command_line *o)
{
    return o->default_timeout_ms != 0 ? clamped_ms(o->default_timeout_ms) : CLIENT_TIMEOUT_MS_DEFAULT;
}

unsigned effective_timeout_ms(const struct command_line *o, unsigned timeout_ms)
{
    if (o->timeout_ms != 0)
        return clamped_ms(o->timeout_ms);
    return timeout_ms != 0 ? timeout_ms : default_timeout_ms(o);
}

unsigned extended_timeout_ms(const struct command_line *o)
{
    return effective_timeout_ms(o, o->default_timeout_ms != 0 ? 0 : UINT_MAX);
}

int64_t effective_ttl_ms(const struct command_line *o)
{
    return option_number(o, "ttl", o->default_ttl_ms != 0 ? o->default_ttl_ms : SESSION_TTL_MS_DEFAULT);
}

static int open_client(const struct command_line *o, unsigned timeout_ms, unsigned session_ttl_ms, struct client **ret)
{
    struct client_options client_options = {.nodes = o->nodes,
                                            .user = o->user,
                                            .database = o->database,
                                            .timeout_ms = effective_timeout_ms(o, timeout_ms),
                                            .extended_timeout_ms = extended_timeout_ms(o),
                                            .session_ttl_ms = session_ttl_ms,
                                            .session_name = o->session_name,
                                            .is_extra = true};
    int rc = client_open(&client_options, ret);
    if (rc == 0 && session_ttl_ms != 0)
        operator_sign(*ret);
    return rc;
}

/* A client without a password does not log in, and so acts as the default user. */
static bool ignores_user(const struct command_line *o, const struct client *client)
{
    return o->user != nullptr && strcmp(o->user, "default") != 0 && !client_has_password(client);
}

struct client *ctl_open(const struct ctl *ctl, unsigned session_ttl_ms, unsigned timeout_ms, enum ctl_exit *ret_status)
{
    struct ctl failing = *ctl;
    failing.client = NULL;
    int rc = open_client(ctl->options, timeout_ms, session_ttl_ms, &failing.client);
    if (rc == 0 && !ignores_user(ctl->options, failing.client))
        return failing.client;
    *ret_status =
        rc != 0 ? ctl_failed(&failing, rc)
                : ctl_say(CTL_REFUSED, "--user needs a password; set HOLDFAST_PASSWORD or HOLDFAST_PASSWORD_FILE");
    client_close(failing.client);
    return NULL;
}

/* The session is optional, so that a user who may not open one can write, and so that an administrator can clean up
 * while all sessions are in use or the disk is full. */
struct client *ctl_open_writer(const struct ctl *ctl, enum ctl_exit *ret_status)
{
    struct client *client = ctl_open(ctl, WRITE_SESSION_TTL_MS, ctl->command->timeout_ms, ret_status);
    if (client != nullptr)
        client_make_session_optional(client);
    return client;
}

const struct ctl_verb *verb_at(const struct ctl_command *command, size_t i)
{
    return command->verbs != NULL ? command->verbs[i] : NULL;
}

const struct ctl_verb *find_verb(const struct ctl_command *command, const char *name)
{
    const struct ctl_verb *v;
    for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
        if (name != NULL && strcmp(v->name, name) == 0)
            return v;
    return NULL;
}

const char *ctl_next_line(const char *line)
{
    const char *end = strchr(line, '\n');
    return end != NULL ? end + 1 : NULL;
}

static void print_form(FILE *to, bool is_first, const char *command, const char *verb, const char *arguments)
{
    int len = (int)strcspn(arguments, "\n");
    fprintf(to, "%s holdfast %s%s%s%s%.*s\n", is_first ? "Usage:" : "   or:", command, verb[0] != '\0' ? " " : "", verb,
            len > 0 ? " " : "", len, arguments);
}

/* `forms` has one form on each line, and may be NULL. */
static void print_forms(FILE *to, bool is_first, const char *command, const char *verb, const char *forms)
{
    for (const char *form = forms; form != NULL; form = ctl_next_line(form))
        print_form(to, is_first && form == forms, command, verb, form);
}

void print_usage(FILE *to, const struct ctl_command *command, const struct ctl_verb *verb)
{
    if (verb != NULL) {
        print_forms(to, true, command->name, verb->name, verb->usage);
        return;
    }
    print_forms(to, true, command->name, "", command->usage);
    const struct ctl_verb *v;
    for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
        print_forms(to, command->usage == NULL && i == 0, command->name, v->name, v->usage);
}

enum ctl_exit ctl_usage(const struct ctl_command *command, const struct ctl_verb *verb)
{
    print_usage(stderr, command, verb);
    fprintf(stderr, "Run 'holdfast help %s%s%s' for details.\n", command->name, verb != NULL ? " " : "",
            verb != NULL ? verb->name : "");
    return CTL_USAGE;
}
