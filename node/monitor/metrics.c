/* metrics.c - the same facts as INFO's (node_status, server_stats, commands_counts, node_times), so that the two agree.
 * Source: Prometheus's exposition format 0.0.4 and its advice on names: base units, _total for what only grows. */
#include "node/monitor/metrics.h"
#include "node/conn/server.h"
#include "node/conn/slow.h"
#include "node/dispatch/table.h"
#include "node/member/saver.h"
#include "node/monitor/info.h"
#include "node/trust/trust.h"
#include <dirent.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define POWER_FIRST 4         /* 16 us */
#define POWER_LAST 24         /* 16.8 s */
#define METRICS_LAG_MAX 10000 /* Entries behind, from which on a node that is ready says so. */

static void say(struct resp_buf *text, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void say(struct resp_buf *text, const char *format, ...)
{
    char line[512];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    resp_raw(text, line, len < (int)sizeof line ? (size_t)len : sizeof line - 1);
}

static void head(struct resp_buf *text, const char *name, const char *type, const char *help)
{
    say(text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void sample(struct resp_buf *text, const char *name, const char *type, const char *help, uint64_t n)
{
    head(text, name, type, help);
    say(text, "%s %" PRIu64 "\n", name, n);
}

/* ---- Histograms ---- */

void metrics_histogram(struct resp_buf *text, const char *name, const char *labels, const struct histogram *h)
{
    const char *comma = *labels != '\0' ? "," : "";
    const char *open = *labels != '\0' ? "{" : "", *close = *labels != '\0' ? "}" : "";
    for (unsigned power = POWER_FIRST; power <= POWER_LAST; power++) {
        uint64_t end_us = 1ull << power;
        say(text, "%s_bucket{%s%sle=\"%" PRIu64 ".%06" PRIu64 "\"} %" PRIu64 "\n", name, labels, comma,
            end_us / 1000000, end_us % 1000000, histogram_at_most(h, power));
    }
    say(text, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, comma, h->n);
    say(text, "%s_sum%s%s%s %" PRIu64 ".%06" PRIu64 "\n", name, open, labels, close, h->sum_us / 1000000,
        h->sum_us % 1000000);
    say(text, "%s_count%s%s%s %" PRIu64 "\n", name, open, labels, close, h->n);
}

static void put_times(struct resp_buf *text, const struct node *n)
{
    struct node_times t;
    node_times(n, &t);
    head(text, "holdfast_queue_seconds", "histogram",
         "Batches of requests taken in at this node, from their first request until they were sent.");
    metrics_histogram(text, "holdfast_queue_seconds", "", t.queue);
    head(text, "holdfast_replication_seconds", "histogram",
         "While this node led: entries proposed until a majority held them.");
    metrics_histogram(text, "holdfast_replication_seconds", "", t.replication);
    head(text, "holdfast_round_seconds", "histogram",
         "While this node led: batches of reads until its leadership was confirmed.");
    metrics_histogram(text, "holdfast_round_seconds", "", t.round);
    head(text, "holdfast_sync_seconds", "histogram", "Syncs of the log to the disk.");
    metrics_histogram(text, "holdfast_sync_seconds", "", t.sync);
    head(text, "holdfast_commit_seconds", "histogram",
         "Batches of writes taken in at this node, from being sent to the log until their answers were known.");
    metrics_histogram(text, "holdfast_commit_seconds", "", t.commit);
    head(text, "holdfast_apply_seconds", "histogram", "Log entries with commands being applied to the state.");
    metrics_histogram(text, "holdfast_apply_seconds", "", t.apply);
}

/* A row's group is its family. Each is summed at its first row. */
static bool is_first_of_family(const struct command_row *rows, size_t i)
{
    for (size_t j = 0; j < i; j++)
        if (strcmp(rows[j].group, rows[i].group) == 0)
            return false;
    return true;
}

static void put_family(struct resp_buf *text, const char *family)
{
    const struct bytes name = bytes_of_text(family);
    struct histogram sum;
    char label[64];
    commands_family(&name, &sum);
    snprintf(label, sizeof label, "family=\"%s\"", family);
    if (sum.n > 0)
        metrics_histogram(text, "holdfast_request_seconds", label, &sum);
}

static void put_requests(struct resp_buf *text)
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    head(text, "holdfast_request_seconds", "histogram",
         "Requests that the cluster answered, by family of commands, from being read until their answers.");
    for (size_t i = 0; i < n; i++)
        if (is_first_of_family(rows, i))
            put_family(text, rows[i].group);
    head(text, "holdfast_commands_total", "counter", "Commands run.");
    for (size_t i = 0; i < n; i++)
        if (commands_counts(&rows[i])->calls > 0)
            say(text, "holdfast_commands_total{command=\"%s\"} %" PRIu64 "\n", rows[i].name,
                commands_counts(&rows[i])->calls);
}

static void put_slow(struct resp_buf *text, const struct slow *s)
{
    head(text, "holdfast_slow_requests_total", "counter",
         "Requests that took slowlog_log_slower_than, by what took longest.");
    for (unsigned i = 0; i < PHASES_N; i++)
        say(text, "holdfast_slow_requests_total{phase=\"%s\"} %" PRIu64 "\n", phase_name((enum phase)i), s->total[i]);
}

/* Those that are 0 too: of a series that begins with its first error, a scraper misses that one. */
static void put_errors(struct resp_buf *text, const struct server_stats *s)
{
    head(text, "holdfast_errors_total", "counter", "Error replies, by their first word.");
    for (unsigned i = 0; i < ERROR_CODES_N; i++)
        say(text, "holdfast_errors_total{code=\"%s\"} %" PRIu64 "\n", error_code_name(i), s->errors_by_code[i]);
}

/* ---- Numbers ---- */

#define STATUS(field) offsetof(struct node_status, field)
#define STATS(field) offsetof(struct server_stats, field)
struct number {
    const char *name, *type, *help;
    size_t offset; /* Of a uint64_t. */
};

static const struct number of_node[] = {
    {"holdfast_term", "gauge", "Term of the log.", STATUS(term)},
    {"holdfast_leader_id", "gauge", "The node that leads, 0 when none is known.", STATUS(leader)},
    {"holdfast_leader_changes_total", "counter", "Times this node saw another leader take over.",
     STATUS(leader_changes)},
    {"holdfast_commit_index", "gauge", "Last log index known to be committed.", STATUS(commit_index)},
    {"holdfast_applied_index", "gauge", "Last log index applied to the state.", STATUS(applied_index)},
    {"holdfast_durable_index", "gauge", "Last log index on this node's disk.", STATUS(durable_index)},
    {"holdfast_checkpoint_index", "gauge", "Log index up to which the state file is synced.", STATUS(checkpoint_index)},
    {"holdfast_revision", "gauge", "Revision of the state.", STATUS(revision)},
    {"holdfast_keys", "gauge", "Keys in the state.", STATUS(keys)},
    {"holdfast_sessions", "gauge", "Open sessions.", STATUS(sessions)},
    {"holdfast_locks", "gauge", "Locks that are held or waited for.", STATUS(locks)},
    {"holdfast_cache_bytes", "gauge", "Memory of the row cache.", STATUS(cache_bytes)},
    {"holdfast_dirty_bytes", "gauge", "Changes that the state file has yet to take.", STATUS(dirty_bytes)},
    {"holdfast_state_file_bytes", "gauge", "Size of the state file.", STATUS(file_bytes)},
    {"holdfast_log_bytes", "gauge", "Log records held on disk.", STATUS(log_bytes)},
    {"holdfast_behind_entries", "gauge", "Committed entries that this node has yet to apply.", STATUS(behind)},
    {"holdfast_disk_free_bytes", "gauge", "Free space on the disk, as last looked up.", STATUS(disk_free_bytes)},
    {"holdfast_disk_reserve_bytes", "gauge", "With less free, writes are refused.", STATUS(disk_reserve_bytes)},
    {"holdfast_writes_waiting", "gauge", "Writes without an answer.", STATUS(writes_waiting)},
    {"holdfast_reads_waiting", "gauge", "Reads without an answer.", STATUS(reads_waiting)},
    {"holdfast_expired_keys_total", "counter", "Keys ended by their time to live.", STATUS(expired_total)},
    {"holdfast_syncs_total", "counter", "Syncs of the log.", STATUS(syncs)},
    {"holdfast_batches_proposed_total", "counter", "Batches put into the log by this node.", STATUS(batches_proposed)},
    {"holdfast_batches_forwarded_total", "counter", "Batches sent to a leader.", STATUS(batches_forwarded)},
    {"holdfast_batches_resent_total", "counter", "Batches sent again.", STATUS(batches_resent)},
    {"holdfast_read_rounds_total", "counter", "Rounds by which leadership was confirmed.", STATUS(reads_rounds)},
    {"holdfast_read_rounds_saved_total", "counter", "Rounds that read_lease made needless.", STATUS(read_rounds_saved)},
    {"holdfast_snapshots_sent_total", "counter", "Snapshots sent.", STATUS(snapshots_sent)},
    {"holdfast_snapshots_installed_total", "counter", "Snapshots installed.", STATUS(snapshots_installed)},
    {"holdfast_elections_total", "counter", "Elections this node has begun.", STATUS(elections)},
};

static const struct number of_server[] = {
    {"holdfast_connections_total", "counter", "Client connections taken.", STATS(connections)},
    {"holdfast_wrong_passwords_total", "counter", "Wrong passwords and join tokens.", STATS(denied[DENIED_AUTH])},
    {"holdfast_rejected_connections_total", "counter", "Client connections past max_clients.",
     STATS(rejected_connections)},
    {"holdfast_input_bytes_total", "counter", "Bytes read from clients.", STATS(input_bytes)},
    {"holdfast_output_bytes_total", "counter", "Bytes written to clients.", STATS(output_bytes)},
    {"holdfast_error_replies_total", "counter", "Error replies.", STATS(errors)},
    {"holdfast_output_cut_off_total", "counter", "Clients closed for reading too slowly.", STATS(output_cut_off)},
};

static void put_numbers(struct resp_buf *text, const struct number *numbers, size_t n, const void *from)
{
    for (size_t i = 0; i < n; i++) {
        uint64_t value;
        memcpy(&value, (const char *)from + numbers[i].offset, sizeof value);
        sample(text, numbers[i].name, numbers[i].type, numbers[i].help, value);
    }
}

static void put_members(struct resp_buf *text, const struct node_status *s)
{
    head(text, "holdfast_member_linked", "gauge", "1: this node has a link to the member.");
    for (size_t i = 0; i < s->n_members; i++)
        say(text, "holdfast_member_linked{member=\"%" PRIu64 "\",voter=\"%d\"} %d\n", s->members[i].id,
            s->members[i].voter, s->members[i].linked);
    head(text, "holdfast_member_last_heard_seconds", "gauge",
         "Since anything came from the member; of a leader, which hears from all many times a second.");
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].last_heard_ms != UINT64_MAX)
            say(text, "holdfast_member_last_heard_seconds{member=\"%" PRIu64 "\"} %" PRIu64 ".%03" PRIu64 "\n",
                s->members[i].id, s->members[i].last_heard_ms / 1000, s->members[i].last_heard_ms % 1000);
}

static void put_round_trips(struct resp_buf *text, const struct node_status *s)
{
    head(text, "holdfast_member_round_trip_seconds", "gauge", "The last frame to the member and back.");
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].round_trip_us != 0)
            say(text, "holdfast_member_round_trip_seconds{member=\"%" PRIu64 "\"} %" PRIu64 ".%06" PRIu64 "\n",
                s->members[i].id, s->members[i].round_trip_us / 1000000, s->members[i].round_trip_us % 1000000);
}

/* Since Linux 6.2 the folder's size is their number, which spares listing one for each client. 0: not known. */
static uint64_t open_files(void)
{
    struct stat st;
    uint64_t n = 0;
    if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0)
        return (uint64_t)st.st_size;
    DIR *dir = opendir("/proc/self/fd");
    if (dir == NULL)
        return 0;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        n += e->d_name[0] != '.';
    closedir(dir);
    return n > 0 ? n - 1 : 0; /* Without the folder's own. */
}

static void put_limits(struct resp_buf *text, struct server *s)
{
    struct rlimit limit;
    uint64_t n_open = open_files();
    sample(text, "holdfast_max_clients", "gauge", "Clients past so many are refused.", server_config(s)->max_clients);
    if (n_open > 0)
        sample(text, "process_open_fds", "gauge", "Open file descriptors.", n_open);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        sample(text, "process_max_fds", "gauge", "File descriptors that may be open.", limit.rlim_cur);
}

static void put_process(struct resp_buf *text, const struct server *s)
{
    struct rusage u;
    getrusage(RUSAGE_SELF, &u);
    uint64_t us = (uint64_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000 +
                  (uint64_t)(u.ru_utime.tv_usec + u.ru_stime.tv_usec);
    head(text, "process_cpu_seconds_total", "counter", "User and system time.");
    say(text, "process_cpu_seconds_total %" PRIu64 ".%06" PRIu64 "\n", us / 1000000, us % 1000000);
    sample(text, "process_resident_memory_bytes", "gauge", "Resident memory.", info_resident_bytes());
    sample(text, "process_start_time_seconds", "gauge", "Unix time at which this node began to serve.",
           (uint64_t)server_started_wall_s(s));
}

void metrics_write(struct server *s, struct resp_buf *text)
{
    struct node_status status;
    char why[METRICS_WHY_MAX];
    node_status(server_node(s), &status);
    head(text, "holdfast_info", "gauge", "What runs here.");
    say(text, "holdfast_info{version=\"" HOLDFAST_VERSION "\",node=\"%" PRIu64 "\",cluster=\"%s\"} 1\n", status.id,
        status.cluster_id);
    sample(text, "holdfast_leads", "gauge", "1: this node leads.", status.leader == status.id);
    sample(text, "holdfast_ready", "gauge", "1: /readyz says yes.",
           metrics_ready(&status, node_is_draining(server_node(s)), why));
    sample(text, "holdfast_leaderless_seconds", "gauge", "No leader has been known for so long; 0: one is.",
           status.leaderless_ms / 1000);
    sample(text, "holdfast_disk_reserve", "gauge", "0: short of disk space.", status.has_disk_reserve);
    sample(text, "holdfast_clients", "gauge", "Connected clients.", server_n_clients(s));
    sample(text, "holdfast_feature_level", "gauge", "Of the cluster, as applied here.", node_level(server_node(s)));
    sample(text, "holdfast_last_backup_timestamp_seconds", "gauge",
           "Of the last backup that this node knows of; 0: none.", (uint64_t)saver_last_s(node_saver(server_node(s))));
    sample(text, "holdfast_tls_expires_timestamp_seconds", "gauge",
           "The end of this node's certificate; 0: it has none.", (uint64_t)trust_expires_s());
    sample(text, "holdfast_tls_failures_total", "counter", "Clients closed because TLS failed or was not spoken.",
           server_stats(s)->tls_failures);
    sample(text, "holdfast_healing", "gauge", "1: without a state, or about to be.",
           status.awaits_state || status.damaged);
    sample(text, "holdfast_states_split", "gauge", "1: nodes have different states, and no majority agrees.",
           status.split);
    sample(text, "holdfast_healings_total", "counter", "States that were damaged or missing and have been replaced.",
           status.damage.healings);
    put_numbers(text, of_node, sizeof of_node / sizeof *of_node, &status);
    put_numbers(text, of_server, sizeof of_server / sizeof *of_server, server_stats(s));
    put_members(text, &status);
    put_round_trips(text, &status);
    put_requests(text);
    put_times(text, server_node(s));
    put_slow(text, server_slow(s));
    put_errors(text, server_stats(s));
    put_limits(text, s);
    put_process(text, s);
}

/* ---- Ready? ---- */

static bool is_linked(const struct node_status *s, uint64_t id)
{
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].id == id)
            return s->members[i].linked;
    return false;
}

/* What does not keep clients away, for all but old reads (READONLY) goes to the leader. Were a lag to do so, a load
 * that slows all followers down would leave the leader alone with it. */
static void say_ready(const struct node_status *s, char why[METRICS_WHY_MAX])
{
    char lag[80] = "";
    if (s->behind > METRICS_LAG_MAX)
        snprintf(lag, sizeof lag, ", but %" PRIu64 " entries behind: READONLY reads are stale", s->behind);
    snprintf(why, METRICS_WHY_MAX, "ready%s%s", lag,
             s->has_disk_reserve ? "" : ", but low on disk space: writes may be rejected");
}

bool metrics_ready(const struct node_status *s, bool draining, char why[METRICS_WHY_MAX])
{
    bool ready = false;
    if (s->damaged)
        snprintf(why, METRICS_WHY_MAX, "not ready: the state is corrupt and will be replaced (%.140s)", s->damage.why);
    else if (s->awaits_state && s->awaits_of != 0)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: resyncing, received %" PRIu64 " of %" PRIu64 " bytes of a snapshot from node %" PRIu64,
                 s->awaits_bytes, s->awaits_of, s->awaits_from);
    else if (s->awaits_state)
        snprintf(why, METRICS_WHY_MAX, "not ready: resyncing, waiting for a snapshot from another node: %s",
                 s->awaits_words[0] != '\0' ? s->awaits_words : "no node has replied yet");
    else if (s->disputed_by != 0)
        snprintf(why, METRICS_WHY_MAX, "not ready: node %" PRIu64 " reports this data directory as lost or rolled back",
                 s->disputed_by);
    else if (s->missing_setting != NULL)
        snprintf(why, METRICS_WHY_MAX, "not ready: the cluster requires %s, which is not set on this node",
                 s->missing_setting);
    else if (draining)
        snprintf(why, METRICS_WHY_MAX, "not ready: draining, the node is shutting down");
    else if (s->leader == 0)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: no leader is known (an election is in progress, or there is no quorum)");
    else if (s->leader == s->id && !s->ready)
        snprintf(why, METRICS_WHY_MAX, "not ready: this node won the election but cannot serve as leader yet");
    else if (s->leader != s->id && !is_linked(s, s->leader))
        snprintf(why, METRICS_WHY_MAX, "not ready: no connection to the leader, node %" PRIu64, s->leader);
    else if (!s->caught_up)
        snprintf(why, METRICS_WHY_MAX, "not ready: catching up after startup, %" PRIu64 " entries behind%s", s->behind,
                 s->installing ? ", installing a snapshot" : "");
    else {
        ready = true;
        say_ready(s, why);
    }
    return ready;
}
