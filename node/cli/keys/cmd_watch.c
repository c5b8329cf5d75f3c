/* cmd_watch.c - prints each change to the keys with a prefix, or runs a command for it.
 * A node that is cut off from the others hears of nothing: so one question lasts PIECE_MS_MAX at most, and after an
 * empty answer a read finds a node that hears. */
#include "node/client/channel.h"
#include "node/cli/base/outage.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/show.h"
#include "node/cli/process/child.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/hook.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PIECE_MS_MAX 10000

enum { REVISION, EVENT, KEY, N_FIELDS };
enum { PAGE_KEYS, PAGE_NEXT, PAGE_REVISION, N_PAGE_FIELDS };

struct watch {
    const struct ctl *ctl;
    const char *prefix;
    char **command; /* NULL: the changes are printed. */
    struct outage outage;
    int64_t from;          /* The next revision to ask for. */
    uint64_t replacements; /* client_replacements() at the previous reply, or UINT64_MAX before the first. */
    bool is_idle;          /* The last request has brought no change. */
};

static bool is_change(const struct resp_value *v)
{
    return v->type == RESP_ARRAY && v->n == N_FIELDS && v->parts[REVISION].type == RESP_INT &&
           v->parts[EVENT].type == RESP_BULK && v->parts[KEY].type == RESP_BULK;
}

static bool is_answer(const struct resp_value *v)
{
    if (v->type != RESP_ARRAY || v->n != 2 || v->parts[0].type != RESP_ARRAY || v->parts[1].type != RESP_INT)
        return false;
    for (int64_t i = 0; i < v->parts[0].n; i++)
        if (!is_change(&v->parts[0].parts[i]))
            return false;
    return true;
}

static enum ctl_exit print_event(const struct ctl *ctl, int64_t revision, const char *event, struct bytes key)
{
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I, s:s, s:o}", "revision", (json_int_t)revision, "event", event, "key",
                                        ctl_json_bytes((const char *)key.base, key.len)));
    printf("%" PRId64 " %s ", revision, event);
    show_key((const char *)key.base, key.len);
    putchar('\n');
    return ferror(stdout) ? CTL_OUTPUT : CTL_OK;
}

/* A variable cannot hold a NUL byte. It is then removed, because a shortened key would name another key. */
static enum ctl_exit run_command(const struct watch *w, int64_t revision, const char *event, struct bytes key)
{
    char revision_variable[64], event_variable[96], *key_variable, resume[48] = "--initial";
    snprintf(revision_variable, sizeof revision_variable, "HOLDFAST_WATCH_REVISION=%" PRId64, revision);
    snprintf(event_variable, sizeof event_variable, "HOLDFAST_WATCH_EVENT=%s", event);
    if (asprintf(&key_variable, "HOLDFAST_WATCH_KEY=%.*s", (int)key.len, (const char *)key.base) < 0)
        return ctl_failed(w->ctl, CLIENT_ENOMEM);
    if (memchr(key.base, '\0', key.len) != NULL)
        key_variable[strcspn(key_variable, "=")] = '\0';
    char *const variables[] = {revision_variable, event_variable, key_variable, NULL};
    int status = hook_run(&(struct spawn){.argv = w->command, .variables = variables});
    free(key_variable);
    if (status == 0)
        return CTL_OK;
    if (revision >= w->from) /* The listing comes before `from`. */
        snprintf(resume, sizeof resume, "--from %" PRId64, revision);
    return ctl_say((enum ctl_exit)status,
                   "the command failed with status %d for the event '%s' of key '%.*s'; to retry, watch again with %s",
                   status, event, (int)key.len, (const char *)key.base, resume);
}

static enum ctl_exit deliver(const struct watch *w, int64_t revision, const char *event, const char *key, size_t len)
{
    struct bytes name = namespace_strip(bytes_at(key, len));
    return w->command != NULL ? run_command(w, revision, event, name) : print_event(w->ctl, revision, event, name);
}

static bool is_page(const struct resp_value *v)
{
    if (v->type != RESP_ARRAY || v->n != N_PAGE_FIELDS || v->parts[PAGE_KEYS].type != RESP_ARRAY ||
        v->parts[PAGE_REVISION].type != RESP_INT)
        return false;
    for (int64_t i = 0; i < v->parts[PAGE_KEYS].n; i++)
        if (v->parts[PAGE_KEYS].parts[i].type != RESP_BULK)
            return false;
    return true;
}

/* A read that outlasts an outage. Any failure has been reported. */
static enum ctl_exit read_patiently(struct watch *w, const struct client_request *request, struct resp_value **ret)
{
    int rc;
    do
        rc = client_call(w->ctl->client, false, request->argc, request->argv, request->lens, ret);
    while (outage_should_retry(&w->outage, w->ctl->client, rc));
    return rc == 0 ? ctl_reply(ret) : ctl_failed(w->ctl, rc);
}

/* Replaces *page, which is NULL at first, by the next page of VLIST. */
static enum ctl_exit next_page(struct watch *w, struct resp_value **page)
{
    enum { ARGC = 7 };
    const char *argv[ARGC] = {"VLIST", w->prefix, "KEYSONLY", "COUNT", "10000", "FROM", ""};
    size_t lens[ARGC];
    for (size_t i = 0; i < ARGC; i++)
        lens[i] = strlen(argv[i]);
    if (*page != NULL) {
        argv[ARGC - 1] = (*page)->parts[PAGE_NEXT].bytes;
        lens[ARGC - 1] = (*page)->parts[PAGE_NEXT].len;
    }
    struct resp_value *next = NULL;
    enum ctl_exit status = read_patiently(w, &(struct client_request){ARGC, argv, lens}, &next);
    resp_value_free(*page);
    *page = next;
    return status != CTL_OK || is_page(next) ? status : ctl_surprised();
}

/* Delivers the existing keys. The watch continues after the revision of the first page. */
static enum ctl_exit list_keys(struct watch *w)
{
    struct resp_value *page = NULL;
    enum ctl_exit status = next_page(w, &page);
    int64_t revision = status == CTL_OK ? page->parts[PAGE_REVISION].n : 0;
    w->from = revision + 1;
    w->replacements = client_replacements(w->ctl->client);
    for (; status == CTL_OK; status = next_page(w, &page)) {
        const struct resp_value *keys = &page->parts[PAGE_KEYS];
        for (int64_t i = 0; status == CTL_OK && i < keys->n; i++)
            status = deliver(w, revision, "existing", keys->parts[i].bytes, keys->parts[i].len);
        if (status != CTL_OK || page->parts[PAGE_NEXT].type != RESP_BULK)
            break;
    }
    resp_value_free(page);
    if (status == CTL_OK)
        status = deliver(w, revision, "listed", "", 0);
    return fflush(stdout) == 0 ? status : CTL_OUTPUT;
}

/* Asks once for changes, waits up to `ms` for the first, and delivers them. */
static enum ctl_exit ask(struct watch *w, unsigned ms)
{
    char revision[24], block[16];
    const char *const argv[] = {"HISTORY", w->prefix, "FROM", revision, "BLOCK", block};
    struct client *client = w->ctl->client;
    struct resp_value *reply;
    snprintf(revision, sizeof revision, "%" PRId64, w->from);
    snprintf(block, sizeof block, "%u", ms);
    int rc = client_call_wait(client, false, ms, ms > 0 ? 6 : 4, argv, NULL, &reply);
    w->is_idle = true;
    if (outage_should_retry(&w->outage, client, rc))
        return CTL_OK;
    if (rc != 0)
        return ctl_failed(w->ctl, rc);
    enum ctl_exit status = ctl_reply(&reply);
    if (status != CTL_OK)
        return status;
    uint64_t before = w->replacements;
    w->replacements = client_replacements(client);
    if (!is_answer(reply)) {
        status = ctl_surprised();
    } else if (before != UINT64_MAX && before != w->replacements) {
        status = ctl_say(CTL_REFUSED,
                         "the cluster has been replaced: revision %" PRId64 " belongs to the previous cluster. "
                         "Read the keys again, and start a new watch",
                         w->from - 1);
    } else {
        const struct resp_value *changes = &reply->parts[0];
        for (int64_t i = 0; status == CTL_OK && i < changes->n; i++) {
            const struct resp_value *p = changes->parts[i].parts;
            status = deliver(w, p[REVISION].n, p[EVENT].bytes, p[KEY].bytes, p[KEY].len);
        }
        w->from = reply->parts[1].n;
        w->is_idle = changes->n == 0;
    }
    resp_value_free(reply);
    return fflush(stdout) == 0 ? status : CTL_OUTPUT;
}

/* Any linearizable read that its user may do: it is answered only while a majority is there. */
static enum ctl_exit look(struct watch *w)
{
    const char *const argv[] = {"EXISTS", w->prefix};
    struct resp_value *reply = NULL;
    enum ctl_exit status = read_patiently(w, &(struct client_request){2, argv, NULL}, &reply);
    if (status == CTL_OK)
        resp_value_free(reply);
    return status;
}

static enum ctl_exit follow(struct watch *w)
{
    enum ctl_exit status;
    int64_t left_ms = 0;
    do {
        status = ask(w, left_ms < PIECE_MS_MAX ? (unsigned)left_ms : PIECE_MS_MAX);
        if (status == CTL_OK && w->is_idle)
            status = look(w);
        left_ms = w->outage.deadline_ms - channel_now_ms();
    } while (status == CTL_OK && left_ms > 0);
    if (status == CTL_OK && w->command != NULL && !w->is_idle) /* The timeout has passed while the command ran. */
        status = ask(w, 0);
    return status;
}

/* A missing program is reported now, and not at the first change. */
static enum ctl_exit prepare_command(const struct watch *w)
{
    if (w->ctl->options->n_before != 2)
        return ctl_usage(w->ctl->command, NULL);
    if (w->ctl->options->json)
        return ctl_say(CTL_USAGE, "--output json cannot be used with a command, which replaces the printed changes");
    int error = child_find_program(w->command[0]);
    if (error != 0)
        return ctl_say(error == ENOENT ? CTL_NOT_FOUND : CTL_NOT_RUN, "%s: %s", w->command[0], strerror(error));
    return guard_begin() ? CTL_OK : ctl_say(CTL_NOT_RUN, "cannot create a process: %s", strerror(errno));
}

static enum ctl_exit cmd_watch(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    struct watch w = {.ctl = ctl,
                      .prefix = namespace_key(ctl->argv[0]),
                      .command = ctl->argc > 1 ? ctl->argv + 1 : NULL,
                      .outage = {option_given(o, "timeout") ? channel_now_ms() + o->timeout_ms : INT64_MAX},
                      .from = option_number(o, "from", 0),
                      .replacements = UINT64_MAX};
    bool lists = option_given(o, "initial");
    if (ctl_check_prefix(ctl->argv[0]) != CTL_OK)
        return CTL_USAGE;
    if (lists && w.from != 0)
        return ctl_say(CTL_USAGE, "--initial and --from cannot be combined");
    enum ctl_exit status = w.command != NULL ? prepare_command(&w) : CTL_OK;
    if (status != CTL_OK || (ctl->client = ctl_open(ctl, 0, 0, &status)) == NULL)
        return status;
    if (ctl->timeout_ms > default_timeout_ms(o)) /* --timeout limits the watch, not each request. */
        client_set_timeout(ctl->client, default_timeout_ms(o));
    if (lists)
        status = list_keys(&w);
    if (status == CTL_OK)
        status = follow(&w);
    client_close(ctl->client);
    return status;
}

/* In `watch PREFIX COMMAND -x`, the "--" is missing, and -x is not an option of ours. */
static bool has_command_begun(int argc, char **argv)
{
    (void)argv;
    return argc == 3;
}

// clang-format off
const struct ctl_command watch_command = {
    .name = "watch", .usage = "PREFIX\nPREFIX [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_COORDINATION,
    .run = cmd_watch, .args_min = 1, .args_max = INT_MAX, .is_local = true, .has_json = true,
    .ends_options = has_command_begun,
    .options = OPTIONS(
        {"from", "REVISION", OPTION_INTEGER, 1, INT64_MAX, .expected = "a revision, which is a positive integer",
         .help = "Start at REVISION (default: the next change)."},
        {"initial", .help = "First report the existing keys, and then every change since that listing."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Print each change to the keys with a prefix, or run a command",
        .details = "Prints one line for each change: the revision, the event and the key. An empty PREFIX selects "
                   "all keys. To resume an earlier watch, set --from to the last printed revision plus one. With "
                   "--initial, each key first appears with the event 'existing', in order. A line with the event "
                   "'listed' and an empty key ends that listing; resume only a watch that has printed it. The "
                   "watch keeps waiting while the cluster is unavailable.\n"
                   "With COMMAND, nothing is printed. COMMAND runs once for each line instead, in order and one run "
                   "at a time, so a change waits for the previous run. COMMAND receives the line's fields in "
                   "HOLDFAST_WATCH_REVISION, HOLDFAST_WATCH_EVENT and HOLDFAST_WATCH_KEY. The key has no namespace, "
                   "and its variable is unset if the key contains a NUL byte.\n"
                   "If COMMAND fails, the watch exits with the same status, and reports how to resume at that "
                   "change. SIGTERM, SIGINT, SIGHUP and SIGQUIT are forwarded to COMMAND, and end the watch when "
                   "COMMAND has exited. When holdfast is terminated or killed, all descendants of COMMAND are "
                   "stopped too.",
        .timeout = "Exit after TIME (default: run until interrupted). COMMAND is not interrupted, and first runs for "
                   "the changes that are waiting.",
        .examples = "holdfast watch config --timeout 1s\n"
                    "holdfast watch config --initial --timeout 1s\n"
                    "holdfast watch config --initial --timeout 1s -- printenv HOLDFAST_WATCH_KEY",
        .exits = "0\tThe timeout expired.\n"
                 "5\tThe history no longer includes the revision, the cluster has not reached the revision, or the "
                 "cluster was replaced. Read the keys again and start a new watch.\n"
                 "N\tCOMMAND exited with status N, which is not 0.\n"
                 "126\tCOMMAND could not be executed.\n"
                 "127\tCOMMAND was not found."}};
// clang-format on
