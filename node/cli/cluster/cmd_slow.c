/* cmd_slow.c - the slow requests of all nodes together, newest first, with what took the time. */
#include "node/cli/cluster/ask.h"
#include "node/cli/base/json.h"
#include "node/cli/base/moment.h"
#include "node/cli/base/show.h"
#include "store/base/buf.h"
#include "node/cli/base/view.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SLOW_DEFAULT "10"
#define SLOW_MAX 1000
#define WORDS_SHOWN 60 /* Bytes of a request on a line for people. */

struct entry {
    const char *node;
    const struct resp_value *map; /* As SLOWLOG PHASES tells it. */
    int64_t time_s, id;
};

struct entries {
    struct ask asks[CLIENT_NODES_MAX]; /* Their replies hold the maps. */
    size_t n_asks;
    int n_replies;
    struct entry *list;
    size_t n, cap;
};

/* ---- Gathering ---- */

static enum ctl_exit add_entries(const struct ctl *ctl, const struct ask *ask, struct entries *all)
{
    const struct resp_value *reply = ask->reply;
    if (reply == NULL || ask_got_error(ask))
        return ctl_say(cause_is_denial(ask->cause) ? CTL_REFUSED : CTL_UNAVAILABLE, "%s: %s", ask->address,
                       reply != NULL ? reply->bytes : ask->why);
    all->n_replies++;
    if (reply->type != RESP_ARRAY)
        return ctl_surprised();
    if (!vec_reserve(&all->list, &all->cap, all->n + (size_t)reply->n))
        return ctl_failed(ctl, CLIENT_ENOMEM);
    for (int64_t i = 0; i < reply->n; i++) {
        const struct resp_value *map = &reply->parts[i];
        if (view_pairs(map) < 0)
            return ctl_surprised();
        all->list[all->n++] = (struct entry){ask->address, map, view_int(map, "time"), view_int(map, "id")};
    }
    return CTL_OK;
}

static int newest_first(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (x->time_s != y->time_s)
        return x->time_s < y->time_s ? 1 : -1;
    return x->id < y->id ? 1 : x->id > y->id ? -1 : 0;
}

static void release(struct entries *all)
{
    ask_release(all->asks, all->n_asks);
    free(all->list);
}

/* ---- For programs ---- */

static enum ctl_exit print_json(const struct entry *e)
{
    json_t *json = json_pack("{s:s}", "node", e->node);
    for (int64_t i = 0; i < view_pairs(e->map); i++)
        json_object_set_new(json, e->map->parts[2 * i].bytes, view_json_as(VIEW_RAW, &e->map->parts[2 * i + 1]));
    return ctl_print_json(json);
}

/* ---- For people ---- */

static void print_words(const struct resp_value *words)
{
    size_t shown = 0;
    for (int64_t i = 0; i < words->n && words->type == RESP_ARRAY; i++) {
        const struct resp_value *word = &words->parts[i];
        size_t room = WORDS_SHOWN - shown, len = word->len < room ? word->len : room;
        printf("%s", i > 0 ? " " : "");
        show_key(word->bytes != NULL ? word->bytes : "", word->bytes != NULL ? len : 0);
        shown += len;
        if (len < word->len || shown == WORDS_SHOWN) {
            printf("...");
            return;
        }
    }
}

/* "12:30:05     152.3 ms  sync         150.1 ms  127.0.0.1:7401  SET k v" */
static void print_line(const struct entry *e)
{
    const struct resp_value *phase = resp_value_field(e->map, "phase"), *words = resp_value_field(e->map, "command");
    const char *name = phase != NULL && phase->bytes != NULL ? phase->bytes : "?";
    printf("%s  %9.1f ms  %-11s %9.1f ms  %s  ", moment_show(e->time_s * 1000).text,
           (double)view_int(e->map, "us") / 1e3, name, (double)view_int(e->map, name) / 1e3, e->node);
    if (words != NULL)
        print_words(words);
    putchar('\n');
}

static enum ctl_exit print_entries(const struct ctl *ctl, struct entries *all)
{
    enum ctl_exit status = CTL_OK;
    if (all->n > 1)
        qsort(all->list, all->n, sizeof *all->list, newest_first);
    if (all->n == 0 && all->n_replies > 0 && !ctl->options->json)
        fputs("no slow requests\n", stderr);
    for (size_t i = 0; i < all->n && status == CTL_OK; i++) {
        if (ctl->options->json)
            status = print_json(&all->list[i]);
        else
            print_line(&all->list[i]);
    }
    return status;
}

static bool is_count(const char *text)
{
    char *end;
    errno = 0;
    long n = strtol(text, &end, 10);
    return errno == 0 && *text >= '0' && *text <= '9' && *end == '\0' && n >= 1 && n <= SLOW_MAX;
}

static enum ctl_exit cmd_slow(struct ctl *ctl)
{
    const char *count = ctl->argc > 0 ? ctl->argv[0] : SLOW_DEFAULT;
    struct entries all = {.n = 0};
    const char *const argv[] = {"SLOWLOG", "PHASES", count};
    if (!is_count(count))
        return ctl_say(CTL_USAGE, "invalid count '%s': expected an integer from 1 to %d", count, SLOW_MAX);
    int rc = ask_listed(ctl, 3, argv, all.asks, &all.n_asks);
    enum ctl_exit worst = rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
    for (size_t i = 0; rc == 0 && i < all.n_asks; i++) {
        enum ctl_exit status = add_entries(ctl, &all.asks[i], &all);
        worst = status != CTL_OK ? status : worst;
    }
    enum ctl_exit status = print_entries(ctl, &all);
    release(&all);
    return status != CTL_OK ? status : worst;
}

// clang-format off
const struct ctl_command slow_command = {
    .name = "slow", .usage = "[COUNT]", .group = GROUP_MONITORING, .run = cmd_slow, .args_max = 1,
    .timeout_ms = QUICK_TIMEOUT_MS, .has_json = true,
    .help = {
        .summary = "Show recent slow requests and their slowest phase",
        .details = "Fetches the last COUNT slow requests from each node in --nodes (default: 10, at most 1000), and "
                   "prints them newest first. Each node records the requests of its own clients that take longer "
                   "than the setting slowlog_log_slower_than.\n"
                   "A line shows the time, the total duration, the slowest phase and its duration, the node, and "
                   "the start of the request. JSON output has every phase, in microseconds. The phases are:\n"
                   "queue\tWaiting in the node that received the request.\n"
                   "leader\tWaiting for a leader during an election or a failover.\n"
                   "forward\tForwarding the request to the leader.\n"
                   "sync\tWaiting for the leader's fsync.\n"
                   "replication\tWaiting for a majority to store the entry.\n"
                   "apply\tApplying the entry.\n"
                   "round\tConfirming leadership for a read.\n"
                   "read\tExecuting the read.",
        .timeout = NODE_TIMEOUT_NOTE,
        .examples = "holdfast slow 20",
        .exits = "0\tEvery node responded.\n"
                 "3\tA node did not respond."}};
// clang-format on
