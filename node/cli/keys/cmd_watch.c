/* cmd_watch.c - every change of keys below a prefix, as it comes, for ever or as long as --timeout says.
 * A node that is cut off from the others hears of nothing: so one question lasts PIECE_MS_MAX at most, and after an
 * empty answer a read finds a node that hears. */
#include "node/client/channel.h"
#include "node/cli/base/outage.h"
#include "node/cli/base/json.h"
#include "node/cli/base/show.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define PIECE_MS_MAX 10000

enum { REVISION, EVENT, KEY, N_FIELDS };
enum { PAGE_KEYS, PAGE_NEXT, PAGE_REVISION, N_PAGE_FIELDS };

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

static void print_event(const struct ctl *ctl, int64_t revision, const char *event, const char *key, size_t key_len)
{
    if (ctl->options->json) {
        ctl_print_json(json_pack("{s:I, s:s, s:o}", "revision", (json_int_t)revision, "event", event, "key",
                                 ctl_json_bytes(key, key_len)));
        return;
    }
    printf("%" PRId64 " %s ", revision, event);
    show_key(key, key_len);
    putchar('\n');
}

static void print_changes(const struct ctl *ctl, const struct resp_value *changes)
{
    for (int64_t i = 0; i < changes->n; i++) {
        const struct resp_value *p = changes->parts[i].parts;
        print_event(ctl, p[REVISION].n, p[EVENT].bytes, p[KEY].bytes, p[KEY].len);
    }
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
static enum ctl_exit read_patiently(const struct ctl *ctl, struct outage *outage, const struct client_request *request,
                                    struct resp_value **ret)
{
    int rc;
    do
        rc = client_call(ctl->client, false, request->argc, request->argv, request->lens, ret);
    while (outage_should_retry(outage, ctl->client, rc));
    return rc == 0 ? ctl_reply(ret) : ctl_failed(ctl, rc);
}

/* Replaces *page, which is NULL at first, by the next page of VLIST. */
static enum ctl_exit next_page(const struct ctl *ctl, struct outage *outage, struct resp_value **page)
{
    enum { ARGC = 7 };
    const char *argv[ARGC] = {"VLIST", ctl->argv[0], "KEYSONLY", "COUNT", "10000", "FROM", ""};
    size_t lens[ARGC];
    for (size_t i = 0; i < ARGC; i++)
        lens[i] = strlen(argv[i]);
    if (*page != NULL) {
        argv[ARGC - 1] = (*page)->parts[PAGE_NEXT].bytes;
        lens[ARGC - 1] = (*page)->parts[PAGE_NEXT].len;
    }
    struct resp_value *next = NULL;
    enum ctl_exit status = read_patiently(ctl, outage, &(struct client_request){ARGC, argv, lens}, &next);
    resp_value_free(*page);
    *page = next;
    return status != CTL_OK || is_page(next) ? status : ctl_surprised();
}

/* Prints the existing keys. The watch continues after the revision of the first page. */
static enum ctl_exit list_keys(const struct ctl *ctl, struct outage *outage, int64_t *ret_from,
                               uint64_t *ret_replacements)
{
    struct resp_value *page = NULL;
    enum ctl_exit status = next_page(ctl, outage, &page);
    int64_t revision = status == CTL_OK ? page->parts[PAGE_REVISION].n : 0;
    *ret_from = revision + 1;
    *ret_replacements = client_replacements(ctl->client);
    for (; status == CTL_OK; status = next_page(ctl, outage, &page)) {
        const struct resp_value *keys = &page->parts[PAGE_KEYS];
        for (int64_t i = 0; i < keys->n; i++)
            print_event(ctl, revision, "existing", keys->parts[i].bytes, keys->parts[i].len);
        if (page->parts[PAGE_NEXT].type != RESP_BULK || ferror(stdout))
            break;
    }
    resp_value_free(page);
    if (status != CTL_OK)
        return status;
    print_event(ctl, revision, "listed", "", 0);
    return fflush(stdout) == 0 ? CTL_OK : CTL_OUTPUT;
}

/* One question; *from is moved on. ms 0: without waiting. CTL_NO: no change, or an outage.
 * *replacements: client_replacements() at the previous answer, or UINT64_MAX before the first. */
static enum ctl_exit ask(const struct ctl *ctl, struct outage *outage, unsigned ms, int64_t *from,
                         uint64_t *replacements)
{
    char revision[24], block[16];
    const char *const argv[] = {"HISTORY", ctl->argv[0], "FROM", revision, "BLOCK", block};
    struct resp_value *reply;
    snprintf(revision, sizeof revision, "%" PRId64, *from);
    snprintf(block, sizeof block, "%u", ms);
    int rc = client_call_wait(ctl->client, false, ms, ms > 0 ? 6 : 4, argv, NULL, &reply);
    if (outage_should_retry(outage, ctl->client, rc))
        return CTL_NO;
    if (rc != 0)
        return ctl_failed(ctl, rc);
    enum ctl_exit status = ctl_reply(&reply);
    if (status != CTL_OK)
        return status;
    uint64_t before = *replacements;
    *replacements = client_replacements(ctl->client);
    if (!is_answer(reply)) {
        status = ctl_surprised();
    } else if (before != UINT64_MAX && before != *replacements) {
        status = ctl_say(CTL_REFUSED,
                         "the cluster has been replaced: revision %" PRId64 " belongs to the previous cluster. "
                         "Read the keys again, and start a new watch",
                         *from - 1);
    } else {
        print_changes(ctl, &reply->parts[0]);
        *from = reply->parts[1].n;
        status = reply->parts[0].n == 0 ? CTL_NO : CTL_OK;
    }
    resp_value_free(reply);
    return fflush(stdout) == 0 ? status : CTL_OUTPUT;
}

/* Any linearizable read that its user may do: it is answered only while a majority is there. */
static enum ctl_exit look(const struct ctl *ctl, struct outage *outage)
{
    const char *const argv[] = {"EXISTS", ctl->argc > 0 ? ctl->argv[0] : ""};
    struct resp_value *reply = NULL;
    enum ctl_exit status = read_patiently(ctl, outage, &(struct client_request){2, argv, NULL}, &reply);
    if (status == CTL_OK)
        resp_value_free(reply);
    return status;
}

static enum ctl_exit cmd_watch(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    int64_t from = option_number(o, "from", 0);
    struct outage outage = {option_given(o, "timeout") ? channel_now_ms() + o->timeout_ms : INT64_MAX};
    int64_t left_ms;
    unsigned wait_ms = 0;
    uint64_t replacements = UINT64_MAX;
    bool lists = option_given(o, "initial");
    if (lists && from != 0)
        return ctl_say(CTL_USAGE, "--initial and --from cannot be combined");
    if (ctl->timeout_ms > CLIENT_TIMEOUT_MS_DEFAULT) /* --timeout limits the watch, not each request. */
        client_set_timeout(ctl->client, CLIENT_TIMEOUT_MS_DEFAULT);
    enum ctl_exit status = lists ? list_keys(ctl, &outage, &from, &replacements) : CTL_OK;
    if (status != CTL_OK)
        return status;
    do {
        status = ask(ctl, &outage, wait_ms, &from, &replacements);
        if (status == CTL_NO)
            status = look(ctl, &outage);
        left_ms = outage.deadline_ms - channel_now_ms();
        wait_ms = left_ms < PIECE_MS_MAX ? (unsigned)left_ms : PIECE_MS_MAX;
    } while (status == CTL_OK && left_ms > 0);
    return status;
}

// clang-format off
const struct ctl_command watch_command = {
    .name = "watch", .usage = "PREFIX", .group = GROUP_COORDINATION, .run = cmd_watch, .args_min = 1, .args_max = 1,
    .has_json = true,
    .options = OPTIONS(
        {"from", "REVISION", OPTION_INTEGER, 1, INT64_MAX, .expected = "a revision, which is a positive integer",
         .help = "Start at REVISION (default: the next change)."},
        {"initial", .help = "First print the existing keys, and then every change since that listing."},
        OPTION_DATABASE),
    .help = {
        .summary = "Print changes to the keys with a prefix as they happen",
        .details = "Prints one line for each change: the revision, the event and the key. An empty PREFIX selects "
                   "all keys. To resume an earlier watch, set --from to the last printed revision plus one. With "
                   "--initial, each key first appears with the event 'existing', in order. A line with the event "
                   "'listed' and an empty key ends that listing; resume only a watch that has printed it. The "
                   "command keeps waiting while the cluster is unavailable.",
        .timeout = "Exit after TIME (default: run until interrupted).",
        .examples = "holdfast watch config --timeout 1s\n"
                    "holdfast watch config --initial --timeout 1s",
        .exits = "0\tThe timeout expired.\n"
                 "5\tThe history no longer includes the revision, the cluster has not reached the revision, or the "
                 "cluster was replaced. Read the keys again and start a new watch."}};
// clang-format on
