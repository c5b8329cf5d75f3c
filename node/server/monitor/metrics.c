/* metrics.c - the same facts as INFO's (node_status, server_stats, commands_counts), so that the two agree.
 * Source: Prometheus's exposition format 0.0.4 and its advice on names: base units, _total for what only grows.
 *
 * docs/reference/metrics.md is generated from this file by tests/docs/metrics_page.py. A metric is documented by its
 * HELP text. A comment that opens with two stars gives a heading if it precedes a function, and describes a label, as
 * "name: text", if it precedes the declaration of a metric. */
#include "node/server/monitor/metrics.h"
#include "node/server/logging/log.h"
#include "node/server/cluster/compare.h"
#include "node/server/conn/server.h"
#include "node/server/conn/slow.h"
#include "node/server/dispatch/table.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/backup/saver.h"
#include "node/server/monitor/info.h"
#include "node/server/monitor/cluster_limits.h"
#include "node/server/monitor/job_census.h"
#include "node/server/tls/trust.h"
#include "node/settings/memory.h"
#include "store/base/escape.h"
#include <dirent.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define POWER_FIRST 4         /* 16 us */
#define POWER_LAST 24         /* 16.8 s */
#define METRICS_LAG_MAX 10000 /* Entries behind, from which on a node that is ready says so. */

[[gnu::format(printf, 2, 3)]] static void say(struct buf *text, const char *format, ...);
static void say(struct buf *text, const char *format, ...)
{
    char line[1024];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    buf_append(text, line, len < (int)sizeof line ? (size_t)len : sizeof line - 1);
}

static void head(struct buf *text, const char *name, const char *type, const char *help)
{
    say(text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void gauge(struct buf *text, const char *name, const char *help, uint64_t n)
{
    head(text, name, "gauge", help);
    say(text, "%s %" PRIu64 "\n", name, n);
}

static void counter(struct buf *text, const char *name, const char *help, uint64_t n)
{
    head(text, name, "counter", help);
    say(text, "%s %" PRIu64 "\n", name, n);
}

void metrics_histogram(struct buf *text, const char *name, const char *labels, const struct histogram *h)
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

static void histogram(struct buf *text, const char *name, const char *help, const struct histogram *h)
{
    head(text, name, "histogram", help);
    metrics_histogram(text, name, "", h);
}

/* ---- The metrics ---- */

/** Node and leadership */
static void put_node(struct buf *text, const struct node *n, const struct node_status *s)
{
    char why[METRICS_WHY_MAX];
    /** version: The Holdfast version. */
    /** node: The node ID. */
    /** cluster: The cluster ID. */
    head(text, "holdfast_info", "gauge", "Always 1. The labels identify this node.");
    say(text, "holdfast_info{version=\"" HOLDFAST_VERSION "\",node=\"%" PRIu64 "\",cluster=\"%s\"} 1\n", s->id,
        s->cluster_id);
    gauge(text, "holdfast_ready", "1 if /readyz returns 200, otherwise 0.", metrics_ready(s, why));
    gauge(text, "holdfast_feature_level", "The cluster's feature level, as applied on this node.", node_level(n));
    gauge(text, "holdfast_leads", "1 if this node is the leader, otherwise 0.", s->leader == s->id);
    gauge(text, "holdfast_leader_id", "The node ID of the leader, or 0 if no leader is known.", s->leader);
    gauge(text, "holdfast_leaderless_seconds", "Time since this node last knew a leader, or 0 if it knows one.",
          s->leaderless_ms / 1000);
    gauge(text, "holdfast_term", "The current Raft term.", s->raft.term);
    counter(text, "holdfast_leader_changes_total", "Times that this node saw leadership move to a different node.",
            s->leader_changes);
    counter(text, "holdfast_elections_total", "Elections that this node has won.", s->raft.elections);
}

/** Members */
static void put_members(struct buf *text, const struct node_status *s)
{
    const struct node_member *end = s->members + s->n_members;
    /** member: The node ID of a member. */
    /** voter: 1 for a voter, 0 for a learner. */
    head(text, "holdfast_member_linked", "gauge",
         "1 if the member is this node or is connected in both directions, otherwise 0.");
    for (const struct node_member *m = s->members; m < end; m++)
        say(text, "holdfast_member_linked{member=\"%" PRIu64 "\",voter=\"%d\"} %d\n", m->id, m->voter, m->linked);
    /** member: The node ID of a member. */
    head(text, "holdfast_member_last_heard_seconds", "gauge",
         "Time since this node last received a message from the member.");
    for (const struct node_member *m = s->members; m < end; m++)
        if (m->last_heard_ms != UINT64_MAX)
            say(text, "holdfast_member_last_heard_seconds{member=\"%" PRIu64 "\"} %" PRIu64 ".%03" PRIu64 "\n", m->id,
                m->last_heard_ms / 1000, m->last_heard_ms % 1000);
    /** member: The node ID of a member. */
    head(text, "holdfast_member_round_trip_seconds", "gauge",
         "The latest round-trip time to the member, measured once a second.");
    for (const struct node_member *m = s->members; m < end; m++)
        if (m->round_trip_us != 0)
            say(text, "holdfast_member_round_trip_seconds{member=\"%" PRIu64 "\"} %" PRIu64 ".%06" PRIu64 "\n", m->id,
                m->round_trip_us / 1000000, m->round_trip_us % 1000000);
}

/** Replication */
static void put_replication(struct buf *text, const struct node_status *s)
{
    gauge(text, "holdfast_commit_index", "The last log index that this node knows to be committed.", s->raft.commit);
    gauge(text, "holdfast_applied_index", "The last log index that this node has applied.", s->applied_index);
    gauge(text, "holdfast_durable_index", "The last log index that this node has fsynced.", s->raft.durable);
    gauge(text, "holdfast_checkpoint_index", "The last log index that is durable in the state file.",
          s->checkpoint_index);
    gauge(text, "holdfast_behind_entries", "Committed entries that this node has not applied yet.", s->behind);
    counter(text, "holdfast_batches_proposed_total",
            "Write batches from this node's clients that it proposed as leader.", s->requests->proposed);
    counter(text, "holdfast_batches_forwarded_total", "Write batches that this node forwarded to the leader.",
            s->requests->forwarded);
    counter(text, "holdfast_batches_resent_total", "Write batches that this node sent again, such as after a failover.",
            s->requests->resent);
    counter(text, "holdfast_read_rounds_total", "Quorum round trips that this node started, as leader, to serve reads.",
            s->raft.read_rounds);
    counter(text, "holdfast_read_rounds_saved_total", "Quorum round trips that read_lease avoided.",
            s->raft.read_rounds_saved);
    counter(text, "holdfast_follower_reads_total", "Linearizable reads that this node ran itself, as a follower.",
            s->requests->reads_by_index);
    counter(text, "holdfast_forwarded_reads_total", "Reads that this node forwarded for the leader to run.",
            s->requests->reads_forwarded);
    counter(text, "holdfast_snapshots_sent_total", "Snapshots that this node has sent.", s->raft.snapshots_sent);
    counter(text, "holdfast_snapshots_installed_total", "Snapshots that this node has installed.",
            s->raft.snapshots_installed);
}

/** Data */
static void put_data(struct buf *text, const struct node_status *s)
{
    gauge(text, "holdfast_revision", "The revision of the data, which grows by one with each change.", s->revision);
    gauge(text, "holdfast_keys", "Keys in all databases.", s->keys);
    gauge(text, "holdfast_sessions", "Open sessions in the cluster.", s->sessions);
    gauge(text, "holdfast_locks", "Locks that have a holder or a waiter.", s->locks);
    counter(text, "holdfast_expired_keys_total",
            "Keys that were removed because their TTL expired or their session ended.", s->expired_total);
    gauge(text, "holdfast_states_split", "1 if the nodes' states differ and no majority agrees, otherwise 0.",
          compare_is_split(s->compare));
    gauge(text, "holdfast_log_incomplete",
          "1 while the Raft log lacks entries that this node had fsynced, otherwise 0.", s->log_incomplete);
    gauge(text, "holdfast_log_damaged", "1 if this process has found its Raft log corrupt, otherwise 0.",
          s->log_damage != NULL);
    gauge(text, "holdfast_files_restored", "1 for a day after this node has restored files that were deleted under it.",
          s->files_restored != NULL);
    gauge(text, "holdfast_healing", "1 while this node's state is corrupt or is being resynced, otherwise 0.",
          s->raft.awaits_state || s->damaged);
    counter(text, "holdfast_healings_total",
            "Repairs of a corrupt or missing state, over the life of the data directory.", s->damage.healings);
}

/* One value for each listed queue, and one for all others. */
static void say_queues(struct buf *text, const char *name, const struct job_summary *jobs, size_t offset)
{
    for (size_t i = 0; i <= jobs->n_listed; i++) {
        uint64_t n;
        memcpy(&n, (const char *)job_summary_sum(jobs, i) + offset, sizeof n);
        say(text, "%s{queue=\"%s\"} %" PRIu64 "\n", name, job_summary_label(jobs, i), n);
    }
}
#define OF_QUEUES(field) offsetof(struct queue_sum, field)

/** Job queues */
static void put_queues(struct buf *text, const struct job_summary *jobs, uint64_t clock_ms)
{
    /** queue: The [name of a queue](#queues-by-name), or empty for the sum of all other queues. */
    head(text, "holdfast_job_queues", "gauge", "Queues that the series covers.");
    say_queues(text, "holdfast_job_queues", jobs, OF_QUEUES(n_queues));
    /** queue: As above. */
    head(text, "holdfast_job_queues_paused", "gauge", "Queues that are paused.");
    say_queues(text, "holdfast_job_queues_paused", jobs, OF_QUEUES(n_paused));
    /** queue: As above. */
    head(text, "holdfast_job_queues_without_worker", "gauge",
         "Queues in which a job could be taken, but none is active and no attempt has ended lately.");
    say_queues(text, "holdfast_job_queues_without_worker", jobs, OF_QUEUES(n_without_worker));
    /** queue: As above. */
    /** state: `waiting`, `delayed`, `active`, `done`, `dead` or `canceled`. */
    head(text, "holdfast_jobs", "gauge", "Jobs in each state, including the finished jobs that are retained.");
    for (size_t i = 0; i <= jobs->n_listed; i++)
        for (enum job_state state = 0; state < JOB_STATES; state++)
            say(text, "holdfast_jobs{queue=\"%s\",state=\"%s\"} %" PRIu64 "\n", job_summary_label(jobs, i),
                job_state_name(state), job_summary_sum(jobs, i)->jobs[state]);
    /** queue: As above. */
    head(text, "holdfast_job_backlog", "gauge", "Waiting jobs in queues that are not paused.");
    say_queues(text, "holdfast_job_backlog", jobs, OF_QUEUES(backlog));
    /** queue: As above. */
    head(text, "holdfast_job_backlog_age_seconds", "gauge",
         "How long the oldest job of the backlog has been waiting, or 0.");
    for (size_t i = 0; i <= jobs->n_listed; i++) {
        uint64_t ms = queue_sum_age_ms(job_summary_sum(jobs, i), clock_ms);
        say(text, "holdfast_job_backlog_age_seconds{queue=\"%s\"} %" PRIu64 ".%03" PRIu64 "\n",
            job_summary_label(jobs, i), ms / 1000, ms % 1000);
    }
    /** queue: As above. */
    head(text, "holdfast_jobs_put_total", "counter", "Jobs that were put, through any node.");
    say_queues(text, "holdfast_jobs_put_total", jobs, OF_QUEUES(counted[JOB_TOTAL_PUT]));
    /** queue: As above. */
    head(text, "holdfast_jobs_done_total", "counter", "Jobs that were completed.");
    say_queues(text, "holdfast_jobs_done_total", jobs, OF_QUEUES(counted[JOB_TOTAL_DONE]));
    /** queue: As above. */
    head(text, "holdfast_jobs_failed_total", "counter", "Attempts that failed, timed out or lost their worker.");
    say_queues(text, "holdfast_jobs_failed_total", jobs, OF_QUEUES(counted[JOB_TOTAL_FAILED]));
    /** queue: As above. */
    head(text, "holdfast_jobs_dead_total", "counter", "Jobs that became dead.");
    say_queues(text, "holdfast_jobs_dead_total", jobs, OF_QUEUES(counted[JOB_TOTAL_DEAD]));
}

/** Workflows and schedules */
static void put_workflows_and_schedules(struct buf *text, const struct job_summary *jobs)
{
    /** state: `pending`, `running`, `idle`, `stopped` (waits for a person), `done`, `failed` or `canceled`. */
    head(text, "holdfast_workflows", "gauge",
         "Runs of workflows in each state, including the finished runs that are retained.");
    for (enum workflow_state state = 0; state < WORKFLOW_STATES; state++)
        say(text, "holdfast_workflows{state=\"%s\"} %" PRIu64 "\n", workflow_state_name(state), jobs->workflows[state]);
    gauge(text, "holdfast_schedules", "Schedules, including those that are paused.", jobs->n_schedules);
    gauge(text, "holdfast_schedules_paused", "Schedules that are paused.", jobs->n_paused_schedules);
    gauge(text, "holdfast_paused_by_recovery", "Queues and schedules that a recovery, restore or import has paused.",
          jobs->n_awaiting_resume);
    gauge(text, "holdfast_schedules_blocked", "Schedules that cannot put their job, such as into a full queue.",
          jobs->n_blocked_schedules);
    /** schedule: The [name of a schedule](#queues-by-name), or empty for the sum of all other schedules. */
    head(text, "holdfast_schedules_overdue", "gauge", "Schedules that have had no successful job for a whole period.");
    uint64_t n_unlisted = jobs->n_overdue_schedules;
    for (size_t i = 0; i < jobs->n_listed_schedules; i++) {
        const struct census_schedule *s = &jobs->listed_schedules[i];
        say(text, "holdfast_schedules_overdue{schedule=\"%s\"} %d\n", s->label, s->is_overdue);
        n_unlisted -= s->is_overdue;
    }
    say(text, "holdfast_schedules_overdue{schedule=\"\"} %" PRIu64 "\n", n_unlisted);
    /** schedule: The name of a schedule. Only the schedules that are reported by name have this metric. */
    head(text, "holdfast_schedule_last_success_timestamp_seconds", "gauge",
         "Unix time at which a job of the schedule was last completed, or 0.");
    for (size_t i = 0; i < jobs->n_listed_schedules; i++)
        say(text, "holdfast_schedule_last_success_timestamp_seconds{schedule=\"%s\"} %" PRId64 "\n",
            jobs->listed_schedules[i].label, jobs->listed_schedules[i].succeeded_ms / 1000);
    counter(text, "holdfast_schedule_jobs_total", "Slots that got a job.", jobs->slots[SLOT_TOTAL_PUT]);
    /** reason: `missed` if the slot was too late, or `overlap` if the previous job had not finished. */
    head(text, "holdfast_schedule_skipped_total", "counter", "Slots that got no job.");
    say(text, "holdfast_schedule_skipped_total{reason=\"missed\"} %" PRIu64 "\n", jobs->slots[SLOT_TOTAL_MISSED]);
    say(text, "holdfast_schedule_skipped_total{reason=\"overlap\"} %" PRIu64 "\n", jobs->slots[SLOT_TOTAL_OVERLAPPED]);
}

/** Memory and disk */
static void put_storage(struct buf *text, struct node *n, const struct node_status *s)
{
    gauge(text, "holdfast_cache_bytes", "Memory that the cache of the state file uses.", s->cache_bytes);
    gauge(text, "holdfast_cache_limit_bytes", "The size to which that cache may grow.", s->cache_limit_bytes);
    gauge(text, "holdfast_key_index_bytes", "Memory that the key index uses, in addition to the cache.",
          s->key_index.bytes);
    gauge(text, "holdfast_key_index_ready", "1 if listings by prefix use the key index, 0 if they read every key.",
          s->key_index.state == KEY_INDEX_READY);
    gauge(text, "holdfast_dirty_bytes", "Size of the applied changes that are not in the state file yet.",
          s->dirty_bytes);
    gauge(text, "holdfast_state_file_bytes", "Size of the state file and its write-ahead log, as of the last flush.",
          s->file_bytes);
    gauge(text, "holdfast_log_bytes", "Size of the Raft log entries on disk.", s->raft.log_bytes);
    counter(text, "holdfast_syncs_total", "Fsyncs of the Raft log.", s->raft.syncs);
    gauge(text, "holdfast_disk_free_bytes", "Free space on the disk of the data directory, as of the last check.",
          s->raft.free_bytes);
    gauge(text, "holdfast_data_bytes", "The size of the data, as the quota counts it. 0 until a quota is set.",
          s->data_bytes);
    gauge(text, "holdfast_data_quota_bytes", "The setting data_quota_bytes.", s->data_quota_bytes);
    gauge(text, "holdfast_disk_reserve_bytes", "The setting disk_reserve_bytes.", s->disk_reserve_bytes);
    gauge(text, "holdfast_disk_reserve", "1 if the disk has enough free space for writes, otherwise 0.",
          s->raft.has_reserve);
    gauge(text, "holdfast_last_backup_timestamp_seconds", "Unix time of the last backup that this node knows of, or 0.",
          (uint64_t)saver_last_s(node_saver(n)));
}

/** Connections */
static void put_connections(struct buf *text, struct server *server)
{
    const struct server_stats *s = server_stats(server);
    gauge(text, "holdfast_clients", "Open client connections.", server_n_clients(server));
    gauge(text, "holdfast_max_clients", "The limit on client connections that is in effect.",
          server_config(server)->max_clients);
    counter(text, "holdfast_connections_total", "Client connections that this node has accepted.", s->connections);
    counter(text, "holdfast_rejected_connections_total",
            "Client connections that were rejected or evicted at max_clients.", s->rejected_connections);
    counter(text, "holdfast_output_cut_off_total", "Clients that were disconnected for exceeding max_output_bytes.",
            s->output_cut_off);
    counter(text, "holdfast_input_bytes_total", "Bytes received from clients.", s->input_bytes);
    counter(text, "holdfast_output_bytes_total", "Bytes sent to clients.", s->output_bytes);
    counter(text, "holdfast_wrong_passwords_total", "Wrong passwords and join tokens that this node has rejected.",
            s->denied[DENIED_AUTH]);
    counter(text, "holdfast_tls_failures_total", "Clients that were disconnected because TLS failed or was not used.",
            s->tls_failures);
    gauge(text, "holdfast_tls_expires_timestamp_seconds",
          "Unix time at which this node's certificate or a CA that it depends on expires, or 0 without TLS.",
          (uint64_t)trust_expiry()->at_s);
}

/** Requests */
static void put_requests(struct buf *text, struct server *server, const struct node_status *s)
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    const struct server_stats *stats = server_stats(server);
    /** command: The command name in lowercase. A subcommand is written like `lock|acquire`. */
    head(text, "holdfast_commands_total", "counter", "Commands that this node has accepted from its clients.");
    for (size_t i = 0; i < n; i++)
        if (commands_counts(&rows[i])->calls > 0)
            say(text, "holdfast_commands_total{command=\"%s\"} %" PRIu64 "\n", rows[i].name,
                commands_counts(&rows[i])->calls);
    gauge(text, "holdfast_writes_waiting", "Writes from this node's clients that are queued or in flight.",
          s->requests->pending_writes);
    gauge(text, "holdfast_reads_waiting", "Reads from this node's clients that are queued or in flight.",
          s->requests->pending_reads);
    counter(text, "holdfast_error_replies_total", "Error replies that this node has sent.", stats->errors);
    /* Zero counts are included. Otherwise a scraper would miss the error that starts a series. */
    /** code: The first word of the error reply. Codes that scripts invent count as `other`. */
    head(text, "holdfast_errors_total", "counter", "Error replies that this node has sent, by error code.");
    for (unsigned i = 0; i < ERROR_CODES_N; i++)
        say(text, "holdfast_errors_total{code=\"%s\"} %" PRIu64 "\n", error_code_name(i), stats->errors_by_code[i]);
    /** phase: The longest phase: `queue`, `leader`, `forward`, `sync`, `replication`, `apply`, `round` or `read`. */
    head(text, "holdfast_slow_requests_total", "counter", "Requests that took at least slowlog_log_slower_than.");
    for (unsigned i = 0; i < PHASES_N; i++)
        say(text, "holdfast_slow_requests_total{phase=\"%s\"} %" PRIu64 "\n", phase_name((enum phase)i),
            server_slow(server)->total[i]);
}

/* A row's group is its family. Each is summed at its first row. */
static bool is_first_of_family(const struct command_row *rows, size_t i)
{
    for (size_t j = 0; j < i; j++)
        if (strcmp(rows[j].group, rows[i].group) == 0)
            return false;
    return true;
}

static void put_family(struct buf *text, const char *family)
{
    const struct bytes name = bytes_of_text(family);
    struct histogram sum;
    char label[64];
    commands_family(&name, &sum);
    snprintf(label, sizeof label, "family=\"%s\"", family);
    if (sum.n > 0)
        metrics_histogram(text, "holdfast_request_seconds", label, &sum);
}

/** Latency */
static void put_latency(struct buf *text, const struct node_status *s)
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    /** family: The command group, as in `COMMAND DOCS`. */
    head(text, "holdfast_request_seconds", "histogram", "Time from reading a request until its reply is known.");
    for (size_t i = 0; i < n; i++)
        if (is_first_of_family(rows, i))
            put_family(text, rows[i].group);
    histogram(text, "holdfast_queue_seconds", "Time from a batch's first request until this node sends the batch.",
              &s->requests->queue_times);
    histogram(text, "holdfast_commit_seconds", "Time from sending a write batch until this node knows its replies.",
              &s->requests->commit_times);
    histogram(text, "holdfast_sync_seconds", "Time to fsync the Raft log.", s->sync_times);
    histogram(text, "holdfast_replication_seconds",
              "On the leader, time from proposing an entry until a quorum has it.", &s->requests->replication_times);
    histogram(text, "holdfast_apply_seconds", "Time to apply a log entry that contains commands.",
              &s->requests->apply_times);
    histogram(text, "holdfast_round_seconds",
              "On the leader, time for a quorum to confirm leadership for a read batch.", &s->requests->round_times);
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

/** Process */
static void put_process(struct buf *text, const struct server *s)
{
    struct rusage u;
    struct rlimit limit;
    uint64_t n_open = open_files();
    getrusage(RUSAGE_SELF, &u);
    uint64_t us = (uint64_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000 +
                  (uint64_t)(u.ru_utime.tv_usec + u.ru_stime.tv_usec);
    head(text, "process_cpu_seconds_total", "counter", "User and system CPU time.");
    say(text, "process_cpu_seconds_total %" PRIu64 ".%06" PRIu64 "\n", us / 1000000, us % 1000000);
    gauge(text, "process_resident_memory_bytes", "Resident memory.", memory_resident_bytes());
    gauge(text, "process_start_time_seconds", "Unix time at which this node began to accept clients.",
          (uint64_t)server_started_wall_s(s));
    if (n_open > 0)
        gauge(text, "process_open_fds", "Open file descriptors.", n_open);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        gauge(text, "process_max_fds", "The limit on open file descriptors.", limit.rlim_cur);
    counter(text, "holdfast_log_lines_dropped_total",
            "Log lines that were dropped because the output was blocked or failed.", log_lines_dropped());
}

/* A byte that is not printable UTF-8 becomes \xNN. So does a backslash before an x, which keeps names distinct. */
static void say_label_value(struct buf *text, struct bytes value)
{
    for (size_t at = 0, len; at < value.len; at += len > 0 ? len : 1) {
        struct bytes rest = bytes_at(value.base + at, value.len - at);
        len = bytes_begin(rest, "\\x") ? 0 : escape_plain_len(rest, ESCAPE_LINE);
        if (len == 0)
            say(text, "\\\\x%02x", rest.base[0]);
        else
            say(text, "%s%.*s", rest.base[0] == '"' || rest.base[0] == '\\' ? "\\" : "", (int)len, rest.base);
    }
}

/** Limits */
static void put_limits(struct buf *text, struct server *s, const struct node_status *status, bool names_users)
{
    struct cluster_limits limits;
    cluster_limits_read(s, status, &limits);
    /** limit: The name of a [cluster-wide limit](../operating/runbook.md#a-limit-is-nearly-reached). */
    head(text, "holdfast_limit_used", "gauge", "How much of a cluster-wide limit is in use.");
    for (size_t i = 0; i < limits.n; i++)
        say(text, "holdfast_limit_used{limit=\"%s\"} %" PRIu64 "\n", limits.all[i].name, limits.all[i].used);
    /** limit: The name of the limit. */
    head(text, "holdfast_limit_max", "gauge", "The value of a cluster-wide limit.");
    for (size_t i = 0; i < limits.n; i++)
        say(text, "holdfast_limit_max{limit=\"%s\"} %" PRIu64 "\n", limits.all[i].name, limits.all[i].max);
    cluster_limits_add_holders(s, NULL, &limits);
    /** limit: The name of the limit, or `connections` for this node's `max_clients`. */
    /** user: The user's name, with `\xNN` for an unprintable byte. Without the token, `(hidden 1)` and so on. */
    head(text, "holdfast_limit_held", "gauge", "How much of a limit a user holds, for the five largest holders.");
    for (const struct cluster_limit *l = limits.all; l < limits.all + limits.n; l++) {
        for (size_t i = 0; i < l->n_holders; i++) {
            say(text, "holdfast_limit_held{limit=\"%s\",user=\"", l->name);
            if (names_users)
                say_label_value(text, bytes_of_text(l->holders[i].user));
            else
                say(text, "(hidden %zu)", i + 1); /* No user's name has a space. */
            say(text, "\"} %" PRIu64 "\n", l->holders[i].held);
        }
    }
}

void metrics_write(struct server *s, bool names_users, struct buf *text)
{
    struct node *node = server_node(s);
    struct node_status status;
    node_status(node, &status);
    put_node(text, node, &status);
    put_members(text, &status);
    put_replication(text, &status);
    put_data(text, &status);
    const struct job_summary *jobs = job_census_read(server_census(s));
    if (jobs != NULL) {
        put_queues(text, jobs, status.clock_ms);
        put_workflows_and_schedules(text, jobs);
    }
    put_storage(text, node, &status);
    put_connections(text, s);
    put_requests(text, s, &status);
    put_latency(text, &status);
    put_process(text, s);
    put_limits(text, s, &status, names_users);
}

/* ---- Ready? ---- */

static bool is_linked(const struct node_status *s, uint64_t id)
{
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].id == id)
            return s->members[i].linked && !s->members[i].is_stalled;
    return false;
}

/* What does not keep clients away, for all but old reads (READONLY) goes to the leader. Were a lag to do so, a load
 * that slows all followers down would leave the leader alone with it. */
static void say_ready(const struct node_status *s, char why[METRICS_WHY_MAX])
{
    char lag[80] = "";
    if (s->behind > METRICS_LAG_MAX)
        snprintf(lag, sizeof lag, ", but %" PRIu64 " entries behind: READONLY reads are stale", s->behind);
    snprintf(why, METRICS_WHY_MAX, "ready%s%s%s", lag,
             s->files_restored != NULL ? ", but has restored files that were deleted under it" : "",
             s->raft.has_reserve ? "" : ", but low on disk space: writes may be rejected");
}

bool metrics_ready(const struct node_status *s, char why[METRICS_WHY_MAX])
{
    bool ready = false;
    if (s->damaged)
        snprintf(why, METRICS_WHY_MAX, "not ready: the state is corrupt and will be replaced");
    else if (s->raft.awaits_state && s->resync.total != 0)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: resyncing, received %" PRIu64 " of %" PRIu64 " bytes of a snapshot from node %" PRIu64,
                 s->resync.bytes, s->resync.total, s->resync.peer);
    else if (s->raft.awaits_state)
        snprintf(why, METRICS_WHY_MAX, "not ready: resyncing, waiting for a snapshot from another node");
    else if (s->diverged)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: the states of the nodes differ, and no majority has confirmed this node's state");
    else if (apply_failure_blames_entry(&s->apply_failure))
        snprintf(why, METRICS_WHY_MAX, "not ready: this node has failed to apply log entry %" PRIu64,
                 atomic_load(&s->apply_failure.mark.index));
    else if (s->log_incomplete)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: the Raft log has lost fsynced entries, which a leader must send again");
    else if (s->disputed_by != 0)
        snprintf(why, METRICS_WHY_MAX, "not ready: node %" PRIu64 " reports this data directory as lost or rolled back",
                 s->disputed_by);
    else if (s->missing_setting != NULL)
        snprintf(why, METRICS_WHY_MAX, "not ready: the cluster requires %s, which is not set on this node",
                 s->missing_setting);
    else if (s->draining)
        snprintf(why, METRICS_WHY_MAX, "not ready: draining, the node is shutting down");
    else if (s->leader == 0)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: no leader is known (an election is in progress, or there is no quorum)");
    else if (s->leader == s->id && !s->raft.ready)
        snprintf(why, METRICS_WHY_MAX, "not ready: this node won the election but cannot serve as leader yet");
    else if (s->leader != s->id && !is_linked(s, s->leader))
        snprintf(why, METRICS_WHY_MAX, "not ready: no connection to the leader, node %" PRIu64, s->leader);
    else if (s->isolated && s->leader != s->id && s->behind > 0)
        snprintf(why, METRICS_WHY_MAX, "not ready: %s",
                 s->raft.has_reserve ? "it has stopped applying log entries; check its disk and its network"
                                     : "its disk is too full to apply new log entries");
    else if (!s->caught_up && s->feature_level < LEVEL_SERVED && s->behind == 0 && !s->raft.installing)
        snprintf(why, METRICS_WHY_MAX,
                 "not ready: the feature level is %u, and this version needs %d; start and upgrade all members",
                 s->feature_level, LEVEL_SERVED);
    else if (!s->caught_up)
        snprintf(why, METRICS_WHY_MAX, "not ready: catching up after startup, %" PRIu64 " entries behind%s", s->behind,
                 s->raft.installing ? ", installing a snapshot" : "");
    else {
        ready = true;
        say_ready(s, why);
    }
    return ready;
}

static bool is_voter(const struct node_status *s)
{
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].id == s->id)
            return s->members[i].voter;
    return false;
}

bool metrics_ready_for_rollout(const struct node_status *s, char why[METRICS_WHY_MAX])
{
    if (!is_voter(s))
        snprintf(why, METRICS_WHY_MAX, "not ready: this node is a learner, and does not count for the quorum");
    else if (s->awaited_voter != 0)
        snprintf(why, METRICS_WHY_MAX, "not ready: not yet connected to node %" PRIu64 " in both directions",
                 s->awaited_voter);
    return is_voter(s) && s->awaited_voter == 0;
}
