/* slow.c - SLOWLOG and LATENCY: what took long at this node, and why.
 *
 * SLOWLOG GET answers Redis's six fields and no more: go-redis reads just as many and takes a seventh for the next
 * entry, and newer Redises have a meaning of their own for it. The phases are told by SLOWLOG PHASES, which only those
 * ask who know it. */
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/login.h"
#include "node/server/conn/slow.h"
#include "node/server/member/node.h"
#include "store/base/clock.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SLOWLOG_GET_DEFAULT 10

/* ---- SLOWLOG ---- */

/* How many entries are asked for. False: the error is written. */
static bool wanted_entries(struct call *call, size_t *ret)
{
    const struct slow *s = server_slow(call->server);
    int64_t n = SLOWLOG_GET_DEFAULT;
    if (call->n > 3) {
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
        return false;
    }
    if (call->n == 3 && (!arg_int(&call->args[2], &n) || n < -1)) {
        resp_error(call->out, REPLY_SLOWLOG_COUNT);
        return false;
    }
    *ret = n < 0 || (uint64_t)n > s->n ? s->n : (size_t)n;
    return true;
}

/* The arguments are keys and values of any user. */
static void put_words(struct call *call, const struct slow_entry *e)
{
    struct buf *out = call->out;
    struct bytes words = slow_entry_args(e);
    if (words.base != NULL && login_reads_all_keys(call->conn)) {
        slow_args_write(out, words);
        return;
    }
    resp_array(out, 1); /* Clients expect one at least. */
    resp_text(out, e->row->name);
}

static void run_slowlog_get(struct call *call)
{
    size_t n;
    if (!wanted_entries(call, &n))
        return;
    resp_array(call->out, n);
    for (size_t i = 0; i < n; i++) {
        const struct slow_entry *e = slow_at(server_slow(call->server), i);
        resp_array(call->out, 6);
        resp_int(call->out, (int64_t)e->id);
        resp_int(call->out, e->wall_s);
        resp_int(call->out, (int64_t)e->us);
        put_words(call, e);
        resp_text(call->out, e->client);
        resp_bulk(call->out, e->bytes + e->args_len, e->name_len);
    }
}

static void put_number(struct buf *out, const char *name, uint64_t n)
{
    resp_text(out, name);
    resp_int(out, (int64_t)n);
}

static void put_entry(struct call *call, const struct slow_entry *e)
{
    resp_map(call->out, call->proto, 7 + PHASES_N);
    put_number(call->out, "id", e->id);
    put_number(call->out, "time", (uint64_t)e->wall_s);
    put_number(call->out, "us", e->us);
    resp_text(call->out, "phase");
    resp_text(call->out, phase_name(phases_longest(&e->phases)));
    for (unsigned i = 0; i < PHASES_N; i++)
        put_number(call->out, phase_name((enum phase)i), e->phases.us[i]);
    resp_text(call->out, "command");
    put_words(call, e);
    resp_text(call->out, "client");
    resp_text(call->out, e->client);
    resp_text(call->out, "name");
    resp_bulk(call->out, e->bytes + e->args_len, e->name_len);
}

static void run_slowlog_phases(struct call *call)
{
    size_t n;
    if (!wanted_entries(call, &n))
        return;
    resp_array(call->out, n);
    for (size_t i = 0; i < n; i++)
        put_entry(call, slow_at(server_slow(call->server), i));
}

static void run_slowlog_len(struct call *call)
{
    resp_int(call->out, (int64_t)server_slow(call->server)->n);
}

static void run_slowlog_reset(struct call *call)
{
    slow_reset(server_slow(call->server));
    resp_ok(call->out);
}

/* ---- LATENCY: spikes ---- */

static struct latency *latency_of(struct call *call)
{
    return &server_slow(call->server)->latency;
}

static void run_latency_latest(struct call *call)
{
    const struct latency *l = latency_of(call);
    size_t n = 0;
    for (unsigned i = 0; i < LATENCY_EVENTS; i++)
        n += l->events[i].n > 0;
    resp_array(call->out, n);
    for (unsigned i = 0; i < LATENCY_EVENTS; i++) {
        const struct latency_event *e = &l->events[i];
        size_t kept = latency_kept(e);
        if (kept == 0)
            continue;
        resp_array(call->out, 4);
        resp_text(call->out, latency_event_name(i));
        resp_int(call->out, latency_at(e, kept - 1)->wall_s);
        resp_int(call->out, latency_at(e, kept - 1)->ms);
        resp_int(call->out, e->max_ms);
    }
}

static unsigned event_named(const struct bytes *name)
{
    unsigned i = 0;
    while (i < LATENCY_EVENTS && !arg_is(name, latency_event_name(i)))
        i++;
    return i;
}

static void run_latency_history(struct call *call)
{
    unsigned event = event_named(&call->args[2]);
    const struct latency_event *e = event < LATENCY_EVENTS ? &latency_of(call)->events[event] : NULL;
    size_t n = e != NULL ? latency_kept(e) : 0;
    resp_array(call->out, n);
    for (size_t i = 0; i < n; i++) {
        resp_array(call->out, 2);
        resp_int(call->out, latency_at(e, i)->wall_s);
        resp_int(call->out, latency_at(e, i)->ms);
    }
}

static void run_latency_reset(struct call *call)
{
    int64_t n = 0;
    for (unsigned i = 0; i < LATENCY_EVENTS && call->n == 2; i++)
        n += latency_reset(latency_of(call), i);
    for (size_t i = 2; i < call->n; i++) {
        unsigned event = event_named(&call->args[i]);
        n += event < LATENCY_EVENTS && latency_reset(latency_of(call), event);
    }
    resp_int(call->out, n);
}

/* ---- LATENCY DOCTOR ---- */

static const char *const advice[LATENCY_EVENTS] = {
    [PHASE_QUEUE] = "Requests waited in this node behind earlier batches. Spread the clients over the nodes, or send "
                    "fewer requests at a time.",
    [PHASE_LEADER] = "The cluster had no leader for a while, or the leader changed. Search the nodes' logs for the "
                     "election and its cause.",
    [PHASE_FORWARD] = "The round trip to the leader was slow. Check the network between this node and the leader. "
                      "Clients that connect to the leader avoid this hop.",
    [PHASE_SYNC] = "The leader was slow to fsync its log. Check sync_us_p99 in INFO holdfast on the leader, and "
                   "whether other programs use the same disk.",
    [PHASE_REPLICATION] =
        "A quorum was slow to store the log entries. Check the network between the nodes and the followers' disks.",
    [PHASE_APPLY] = "Applying log entries was slow. The usual causes are scripts, transactions and commands on very "
                    "large values. SLOWLOG GET lists them, along with the requests that they delayed.",
    [PHASE_ROUND] = "The leader was slow to confirm its leadership with a quorum before a read. Check the network "
                    "between the nodes and their CPU load.",
    [PHASE_READ] = "Reading the data was slow. The usual causes are KEYS, large replies and rows that are not in the "
                   "cache. SLOWLOG GET lists the requests.",
};

static void say_event(struct buf *text, const struct latency_event *e, unsigned event)
{
    char line[512];
    size_t kept = latency_kept(e);
    const struct latency_sample *last = latency_at(e, kept - 1);
    uint64_t sum = 0;
    for (size_t i = 0; i < kept; i++)
        sum += latency_at(e, i)->ms;
    int len = snprintf(line, sizeof line,
                       "%s: %zu spike%s (average %" PRIu64 " ms, worst %" PRIu32 " ms, latest %" PRIu32 " ms, %" PRId64
                       " s ago).%s%s\n",
                       latency_event_name(event), kept, kept == 1 ? "" : "s", sum / kept, e->max_ms, last->ms,
                       clock_wall_ms() / 1000 - last->wall_s, advice[event] != NULL ? " " : "",
                       advice[event] != NULL ? advice[event] : "");
    buf_append(text, line, (size_t)len);
}

static void say(struct buf *text, const char *words)
{
    buf_append(text, words, strlen(words));
}

static void run_latency_doctor(struct call *call)
{
    const struct slow *s = server_slow(call->server);
    struct buf text = {0};
    size_t n = 0;
    for (unsigned i = 0; i < LATENCY_EVENTS; i++) {
        if (s->latency.events[i].n == 0)
            continue;
        say_event(&text, &s->latency.events[i], i);
        n++;
    }
    if (n == 0 && s->latency_us == UINT64_MAX)
        say(&text, "Latency monitoring is off. To record requests that take 100 ms or more, run CONFIG SET "
                   "latency-monitor-threshold 100.\n");
    else if (n == 0)
        say(&text, "No request on this node has reached latency_monitor_threshold.\n");
    if (text.failed)
        resp_error(call->out, REPLY_NO_MEMORY);
    else
        resp_verbatim(call->out, call->proto, text.text, text.len);
    buf_release(&text);
}

/* ---- LATENCY HISTOGRAM ---- */

#define POWER_FIRST 2 /* 4 us: below, nothing is answered that is timed. */

static void put_histogram(struct call *call, const char *name, const struct histogram *h)
{
    size_t buckets = 0;
    uint64_t before = 0;
    for (unsigned power = POWER_FIRST; power <= HISTOGRAM_DOUBLINGS; power++) {
        buckets += histogram_at_most(h, power) > before;
        before = histogram_at_most(h, power);
    }
    resp_text(call->out, name);
    resp_map(call->out, call->proto, 2);
    put_number(call->out, "calls", h->n);
    resp_text(call->out, "histogram_usec");
    resp_map(call->out, call->proto, buckets);
    before = 0;
    for (unsigned power = POWER_FIRST; power <= HISTOGRAM_DOUBLINGS; power++) {
        uint64_t n = histogram_at_most(h, power);
        if (n > before) {
            resp_int(call->out, (int64_t)(1ull << power));
            resp_int(call->out, (int64_t)n);
        }
        before = n;
    }
}

/* By its name or its container's. */
static bool asks_for(const struct bytes *arg, const struct command_row *row)
{
    bool of_container = strlen(row->name) > arg->len && row->name[arg->len] == '|';
    return arg_is(arg, row->name) || (of_container && strncasecmp(row->name, (const char *)arg->base, arg->len) == 0);
}

static bool is_wanted(const struct call *call, const struct command_row *row)
{
    bool wanted = call->n == 2;
    for (size_t i = 2; i < call->n && !wanted; i++)
        wanted = asks_for(&call->args[i], row);
    return wanted && commands_counts(row)->times.n > 0;
}

/* "@string": a family, of which this is the first row. Once, however often it is named. */
static bool names_family_of(const struct call *call, const struct command_row *row)
{
    size_t len = strlen(row->group);
    for (const struct command_row *r = commands_table(&(size_t){0}); r < row; r++)
        if (strcmp(r->group, row->group) == 0)
            return false;
    for (size_t i = 2; i < call->n; i++) {
        const struct bytes *arg = &call->args[i];
        if (arg->len == len + 1 && *arg->base == '@' && strncasecmp((const char *)arg->base + 1, row->group, len) == 0)
            return true;
    }
    return false;
}

/* The sum of it, as /metrics has it. */
static bool is_family_wanted(const struct call *call, const struct command_row *row, struct histogram *ret)
{
    struct bytes name = bytes_of_text(row->group);
    return names_family_of(call, row) && commands_family(&name, ret) != NULL && ret->n > 0;
}

static void run_latency_histogram(struct call *call)
{
    size_t n, found = 0;
    const struct command_row *rows = commands_table(&n);
    struct histogram sum;
    for (size_t i = 0; i < n; i++)
        found += is_wanted(call, &rows[i]) + is_family_wanted(call, &rows[i], &sum);
    resp_map(call->out, call->proto, found);
    for (size_t i = 0; i < n; i++)
        if (is_wanted(call, &rows[i]))
            put_histogram(call, rows[i].name, &commands_counts(&rows[i])->times);
    for (size_t i = 0; i < n; i++) {
        if (!is_family_wanted(call, &rows[i], &sum))
            continue;
        char label[64];
        snprintf(label, sizeof label, "@%s", rows[i].group);
        put_histogram(call, label, &sum);
    }
}

const struct command_row slow_commands[] = {
    {"latency", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "2.8.13", "depends on the subcommand",
     "Inspect the latency of this node's requests"},
    {"latency|doctor", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_latency_doctor), "server", "2.8.13", "O(1)",
     "Describe recent latency spikes and suggest what to check"},
    {"latency|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "2.8.13", "O(1)", "List the subcommands"},
    {"latency|histogram", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_latency_histogram), "server", "7.0.0",
     "O(N) in the number of commands", "Return latency histograms of commands or command groups", "[command...]"},
    {"latency|history", 3, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_latency_history), "server", "2.8.13", "O(1)",
     "Return the recorded latency spikes of an event", "event"},
    {"latency|latest", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_latency_latest), "server", "2.8.13", "O(1)",
     "Return the latest and the worst spike of each event"},
    {"latency|reset", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_latency_reset), "server", "2.8.13", "O(1)",
     "Delete the recorded latency spikes", "[event...]"},
    {"slowlog", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "2.2.12", "depends on the subcommand",
     "Inspect this node's log of slow requests"},
    {"slowlog|get", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_slowlog_get), "server", "2.2.12",
     "O(N) in the number of entries returned", "Return slow requests, newest first", "[count:int]"},
    {"slowlog|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "6.2.0", "O(1)", "List the subcommands"},
    {"slowlog|len", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_slowlog_len), "server", "2.2.12", "O(1)",
     "Count the entries in the slow log"},
    {"slowlog|phases", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_slowlog_phases), "server", "7.2.0",
     "O(N) in the number of entries returned", "Return slow requests with the time spent in each phase", "[count:int]"},
    {"slowlog|reset", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_slowlog_reset), "server", "2.2.12", "O(1)",
     "Delete all entries from the slow log"},
    {NULL},
};
