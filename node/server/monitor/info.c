/* info.c - each section is one function over the same snapshot of facts. Redis's names are used where a tool may look
 * for them; what has no meaning here has the value that a quiet Redis would show.
 *
 * docs/reference/metrics.md is generated from this file by tests/docs/metrics_page.py, which reads the comments that
 * open with two stars. Such a comment describes the next field. It starts with "name: " if the name is computed. Before
 * a function, it describes a section or gives a subheading. A field without such a comment fails the generator. */
#include "node/server/monitor/info.h"
#include "node/server/cluster/cluster.h"
#include "node/server/conn/login.h"
#include "node/server/conn/server.h"
#include "node/server/conn/slow.h"
#include "node/server/dispatch/table.h"
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/node.h"
#include "node/server/member/peers/refused_peers.h"
#include "node/server/member/backup/saver.h"
#include "node/server/member/status/status.h"
#include "node/server/monitor/cluster_limits.h"
#include "node/server/monitor/job_census.h"
#include "node/server/monitor/metrics.h"
#include "node/server/tls/trust.h"
#include "node/settings/memory.h"
#include "store/base/clock.h"
#include "store/base/file.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

struct facts {
    struct server *server;
    struct server_stats *stats;
    const struct config *config;
    struct node_status node;
    uint64_t uptime_s;
    struct buf *text;
    bool as_sentinel;
    bool has_server, has_replication; /* These sections are told, too. */
};

[[gnu::format(printf, 2, 3)]] static void say(struct facts *f, const char *format, ...);
static void say(struct facts *f, const char *format, ...)
{
    char line[1024];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(line, sizeof line - 2, format, args);
    va_end(args);
    len = len < (int)sizeof line - 3 ? len : (int)sizeof line - 3;
    line[len] = '\r';
    line[len + 1] = '\n';
    buf_append(f->text, line, (size_t)len + 2);
}

/* A field that exists only because Redis tools expect it. It needs no description. */
static void constant(struct facts *f, const char *line)
{
    say(f, "%s", line);
}

static const struct node_member *leader_of(const struct facts *f)
{
    for (size_t i = 0; i < f->node.n_members; i++)
        if (f->node.members[i].id == f->node.leader)
            return &f->node.members[i];
    return NULL;
}

static bool is_leader(const struct facts *f)
{
    return f->node.leader == f->node.id && f->node.leader != 0;
}

/** General information about the process. */
static void put_server(struct facts *f)
{
    struct utsname os;
    uname(&os);
    say(f, "# Server");
    /** The Redis version that clients can assume: `7.2.0`. */
    say(f, "redis_version:" INFO_REDIS_VERSION);
    constant(f, "redis_git_sha1:00000000");
    constant(f, "redis_git_dirty:0");
    constant(f, "redis_build_id:0000000000000000");
    /** `cluster` with `cluster_facade`, otherwise `standalone`; `sentinel` after an opening `SENTINEL MASTERS`. */
    say(f, "redis_mode:%s", f->as_sentinel ? "sentinel" : f->config->cluster_facade ? "cluster" : "standalone");
    /** The Holdfast version. */
    say(f, "holdfast_version:" HOLDFAST_VERSION);
    /** The kernel name, the kernel release and the CPU architecture. */
    say(f, "os:%s %s %s", os.sysname, os.release, os.machine);
    /** The pointer size in bits. */
    say(f, "arch_bits:%zu", 8 * sizeof(void *));
    constant(f, "multiplexing_api:epoll");
    /** The process ID. */
    say(f, "process_id:%ld", (long)getpid());
    constant(f, "process_supervised:no");
    /** An identifier that changes with each startup. */
    say(f, "run_id:%.24s%08x%08x", f->node.cluster_id, (unsigned)f->node.id, (unsigned)f->node.raft.start);
    /** The port of `listen`. */
    say(f, "tcp_port:%u", server_port(f->server));
    /** This node's wall clock, as Unix time in microseconds. */
    say(f, "server_time_usec:%" PRId64, clock_wall_ms() * 1000);
    /** Seconds since this node began to accept clients. */
    say(f, "uptime_in_seconds:%" PRIu64, f->uptime_s);
    /** The uptime in whole days. */
    say(f, "uptime_in_days:%" PRIu64, f->uptime_s / 86400);
    constant(f, "hz:10");
    constant(f, "executable:holdfastd");
    /** The absolute path of the config file; empty if there is none. */
    say(f, "config_file:%s", f->config->file);
}

/** The client connections of this node. */
static void put_clients(struct facts *f)
{
    say(f, "# Clients");
    /** Open client connections. */
    say(f, "connected_clients:%zu", server_n_clients(f->server));
    constant(f, "cluster_connections:0");
    /** The limit on client connections that is in effect. */
    say(f, "maxclients:%u", f->config->max_clients);
    /** The largest input buffer that any connection has had, in bytes. */
    say(f, "client_recent_max_input_buffer:%zu", f->stats->max_input);
    /** The largest output buffer that any connection has had, in bytes. */
    say(f, "client_recent_max_output_buffer:%zu", f->stats->max_output);
    /** Clients that are blocked, such as on a lock, a list or a key. */
    say(f, "blocked_clients:%zu",
        server_n_blocked(f->server) + requests_n_waiting(node_requests(server_node(f->server))));
    /** Connections with `CLIENT TRACKING` on. */
    say(f, "tracking_clients:%zu", node_listeners(server_node(f->server))->tracking.n_clients);
    constant(f, "clients_in_timeout_table:0");
}

static void put_human(struct facts *f, const char *name, uint64_t bytes)
{
    static const char units[] = "BKMG";
    double shown = (double)bytes;
    int unit = 0;
    for (; shown >= 1024 && unit < 3; unit++)
        shown /= 1024;
    say(f, "%s:%.2f%c", name, shown, units[unit]);
}

/** Memory use. */
static void put_memory(struct facts *f)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    size_t resident = memory_resident_bytes();
    uint64_t peak = (uint64_t)usage.ru_maxrss * 1024;
    if (peak < resident) /* The kernel notes the highest it saw a little late. */
        peak = resident;
    uint64_t total = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    say(f, "# Memory");
    /** Resident memory of the process, in bytes. */
    say(f, "used_memory:%zu", resident);
    /** `used_memory` with a unit. */
    put_human(f, "used_memory_human", resident);
    /** The same as `used_memory`. */
    say(f, "used_memory_rss:%zu", resident);
    /** `used_memory_rss` with a unit. */
    put_human(f, "used_memory_rss_human", resident);
    /** The highest resident memory so far, in bytes. */
    say(f, "used_memory_peak:%" PRIu64, peak);
    /** `used_memory_peak` with a unit. */
    put_human(f, "used_memory_peak_human", peak);
    /** `used_memory` as a percentage of `used_memory_peak`, such as `97.50%`. */
    say(f, "used_memory_peak_perc:%.2f%%", peak ? 100.0 * (double)resident / (double)peak : 0.0);
    /** Memory that the cache of the state file uses, in bytes. */
    say(f, "used_memory_dataset:%" PRIu64, f->node.cache_bytes);
    /** Physical memory of the machine, in bytes. */
    say(f, "total_system_memory:%" PRIu64, total);
    /** `total_system_memory` with a unit. */
    put_human(f, "total_system_memory_human", total);
    constant(f, "maxmemory:0");
    constant(f, "maxmemory_human:0B");
    /** Always `noeviction`: Holdfast never evicts keys. */
    say(f, "maxmemory_policy:noeviction");
    constant(f, "mem_fragmentation_ratio:1.00");
    constant(f, "mem_allocator:libc");
    constant(f, "lazyfree_pending_objects:0");
}

/** Saves and the Raft log, under Redis's field names. */
static void put_persistence(struct facts *f)
{
    const struct saver *saver = node_saver(server_node(f->server));
    say(f, "# Persistence");
    constant(f, "loading:0");
    constant(f, "async_loading:0");
    /** Always `0`: every acknowledged write is already durable. */
    say(f, "rdb_changes_since_last_save:0");
    /** 1 while `SAVE` or `BGSAVE` is running. */
    say(f, "rdb_bgsave_in_progress:%d", saver_is_saving(saver));
    /** Unix time of the last successful `SAVE` or `BGSAVE`, or 0. */
    say(f, "rdb_last_save_time:%" PRId64, saver->saved_s);
    /** `err` if the last save failed, otherwise `ok`. */
    say(f, "rdb_last_bgsave_status:%s", saver->save_error[0] == '\0' ? "ok" : "err");
    constant(f, "rdb_last_bgsave_time_sec:-1");
    constant(f, "rdb_current_bgsave_time_sec:-1");
    /** Always `1`: the Raft log takes the place of the append-only file. */
    say(f, "aof_enabled:1");
    constant(f, "aof_rewrite_in_progress:0");
    constant(f, "aof_rewrite_scheduled:0");
    constant(f, "aof_last_rewrite_time_sec:-1");
    constant(f, "aof_last_bgrewrite_status:ok");
    constant(f, "aof_last_write_status:ok");
    /** Size of the Raft log entries on disk, in bytes. */
    say(f, "aof_current_size:%" PRIu64, f->node.raft.log_bytes);
}

/** Counters since startup or `CONFIG RESETSTAT`. */
static void put_stats(struct facts *f)
{
    const struct server_stats *s = f->stats;
    say(f, "# Stats");
    /** Client connections that this node has accepted. */
    say(f, "total_connections_received:%" PRIu64, s->connections);
    /** Commands received from clients, including rejected commands. */
    say(f, "total_commands_processed:%" PRIu64, s->commands);
    /** Commands received in the last full second. */
    say(f, "instantaneous_ops_per_sec:%" PRIu64, s->ops_per_second);
    /** Bytes received from clients. */
    say(f, "total_net_input_bytes:%" PRIu64, s->input_bytes);
    /** Bytes sent to clients. */
    say(f, "total_net_output_bytes:%" PRIu64, s->output_bytes);
    /** Connections that were rejected or evicted at `max_clients`. */
    say(f, "rejected_connections:%" PRIu64, s->rejected_connections);
    /** Clients that exceeded `max_output_bytes`. */
    say(f, "client_output_buffer_limit_disconnections:%" PRIu64, s->output_cut_off);
    /** Snapshots that this node has sent. */
    say(f, "sync_full:%" PRIu64, f->node.raft.snapshots_sent);
    constant(f, "sync_partial_ok:0");
    constant(f, "sync_partial_err:0");
    /** Keys that were removed because their TTL expired or their session ended. */
    say(f, "expired_keys:%" PRIu64, f->node.expired_total - s->expired_before);
    constant(f, "evicted_keys:0");
    /** Reads that found what they looked up. */
    say(f, "keyspace_hits:%" PRIu64, s->hits);
    /** Reads that found nothing. A missing hash field counts too. */
    say(f, "keyspace_misses:%" PRIu64, s->misses);
    constant(f, "evicted_clients:0");
    const struct tracking *tracking = &node_listeners(server_node(f->server))->tracking;
    /** Keys that this node's clients may have cached with `CLIENT TRACKING`. */
    say(f, "tracking_total_keys:%zu", tracking->keys.n);
    /** The same, counted once for each connection that has read the key. */
    say(f, "tracking_total_items:%zu", tracking->reads.n);
    /** Prefixes of `CLIENT TRACKING BCAST`, counted once for each connection. */
    say(f, "tracking_total_prefixes:%zu", tracking->prefixes.n);
    /** The memory for tracked keys, which `max_tracking_bytes` limits. */
    say(f, "tracking_bytes:%zu", tracking->bytes);
    /** Channels that have a subscriber on this node. */
    say(f, "pubsub_channels:%zu", node_listeners(server_node(f->server))->pubsub.topics[TOPIC_CHANNEL].n);
    /** Patterns that have a subscriber on this node. */
    say(f, "pubsub_patterns:%zu", node_listeners(server_node(f->server))->pubsub.topics[TOPIC_PATTERN].n);
    /** Shard channels that have a subscriber on this node. */
    say(f, "pubsubshard_channels:%zu", node_listeners(server_node(f->server))->pubsub.topics[TOPIC_SHARD].n);
    constant(f, "latest_fork_usec:0");
    /** Error replies that this node has sent. */
    say(f, "total_error_replies:%" PRIu64, s->errors);
    /** Wrong passwords and join tokens. */
    say(f, "acl_access_denied_auth:%" PRIu64, s->denied[DENIED_AUTH]);
    /** Commands denied because the user may not run them. */
    say(f, "acl_access_denied_cmd:%" PRIu64, s->denied[DENIED_COMMAND]);
    /** Commands denied because the user may not access a key. */
    say(f, "acl_access_denied_key:%" PRIu64, s->denied[DENIED_KEY]);
    /** Commands denied because the user may not access a channel. */
    say(f, "acl_access_denied_channel:%" PRIu64, s->denied[DENIED_CHANNEL]);
}

/** The cluster, under Redis's field names. The section `holdfast` is more precise. */
static void put_replication(struct facts *f)
{
    unsigned others = 0;
    say(f, "# Replication");
    /** Always `master`, because every node accepts writes. See `node_role`. */
    say(f, "role:master");
    for (size_t i = 0; i < f->node.n_members; i++)
        others += is_leader(f) && f->node.members[i].id != f->node.id && f->node.members[i].linked;
    /** On the leader, the number of connected members; otherwise 0. */
    say(f, "connected_slaves:%u", others);
    for (size_t i = 0, n = 0; i < f->node.n_members && is_leader(f); i++) {
        const struct node_member *m = &f->node.members[i];
        char host[256] = "", port[16] = "0";
        if (m->id == f->node.id || !m->linked)
            continue;
        config_split_address(m->client_address, host, sizeof host, port, sizeof port);
        /** slave<n>: On the leader, a connected member: `ip`, `port`, `state`, `offset` (its last matching log index),
         * `lag` (seconds of silence). */
        say(f, "slave%zu:ip=%s,port=%s,state=online,offset=%" PRIu64 ",lag=%" PRIu64, n++, host, port, m->match_index,
            m->last_heard_ms / 1000);
    }
    constant(f, "master_failover_state:no-failover");
    /** The cluster ID, padded with zeros. */
    say(f, "master_replid:%.32s00000000", f->node.cluster_id);
    constant(f, "master_replid2:0000000000000000000000000000000000000000");
    /** The last log index that this node has applied. */
    say(f, "master_repl_offset:%" PRIu64, f->node.applied_index);
    constant(f, "second_repl_offset:-1");
    constant(f, "repl_backlog_active:1");
    /** Size of the Raft log entries on disk, in bytes. */
    say(f, "repl_backlog_size:%" PRIu64, f->node.raft.log_bytes);
    /** The index of the first entry in the Raft log. */
    say(f, "repl_backlog_first_byte_offset:%" PRIu64, f->node.raft.first);
    /** The number of entries in the Raft log. */
    say(f, "repl_backlog_histlen:%" PRIu64, f->node.raft.last + 1 - f->node.raft.first);
}

/** CPU use. */
static void put_cpu(struct facts *f)
{
    struct rusage u;
    getrusage(RUSAGE_SELF, &u);
    say(f, "# CPU");
    /** System CPU time, in seconds. */
    say(f, "used_cpu_sys:%ld.%06ld", (long)u.ru_stime.tv_sec, (long)u.ru_stime.tv_usec);
    /** User CPU time, in seconds. */
    say(f, "used_cpu_user:%ld.%06ld", (long)u.ru_utime.tv_sec, (long)u.ru_utime.tv_usec);
    constant(f, "used_cpu_sys_children:0.000000");
    constant(f, "used_cpu_user_children:0.000000");
}

/** Calls and total time for each command. */
static void put_commandstats(struct facts *f)
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    say(f, "# Commandstats");
    for (size_t i = 0; i < n; i++) {
        const struct command_counts *c = commands_counts(&rows[i]);
        /** cmdstat_<command>: For each command that was used: `calls`, `usec`, `usec_per_call`, `rejected_calls` and
         * `failed_calls`. */
        if (c->calls + c->rejected > 0)
            say(f,
                "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64 ",usec_per_call=%.2f,rejected_calls=%" PRIu64
                ",failed_calls=%" PRIu64,
                rows[i].name, c->calls, c->times.sum_us,
                c->times.n > 0 ? (double)c->times.sum_us / (double)c->times.n : 0.0, c->rejected, c->failed);
    }
}

/** Latency percentiles for each command. */
static void put_latencystats(struct facts *f)
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    say(f, "# Latencystats");
    for (size_t i = 0; i < n; i++) {
        const struct histogram *h = &commands_counts(&rows[i])->times;
        /** latency_percentiles_usec_<command>: For each timed command: `p50`, `p99` and `p99.9`, in microseconds. */
        if (h->n > 0)
            say(f, "latency_percentiles_usec_%s:p50=%" PRIu64 ".000,p99=%" PRIu64 ".000,p99.9=%" PRIu64 ".000",
                rows[i].name, histogram_quantile_us(h, 0.5), histogram_quantile_us(h, 0.99),
                histogram_quantile_us(h, 0.999));
    }
}

/** Error replies by error code. */
static void put_errorstats(struct facts *f)
{
    const struct server_stats *stats = server_stats(f->server);
    say(f, "# Errorstats");
    for (size_t i = 0; i < stats->n_words; i++)
        /** errorstat_<code>: The `count` of error replies with this code, for up to 32 codes. */
        say(f, "errorstat_%s:count=%" PRIu64, stats->words[i].word, stats->words[i].n);
}

/** Redis Cluster mode. */
static void put_cluster(struct facts *f)
{
    say(f, "# Cluster");
    /** 1 with `cluster_facade`, otherwise 0. */
    say(f, "cluster_enabled:%d", f->config->cluster_facade);
}

/** The number of keys in each database. */
static void put_keyspace(struct facts *f)
{
    say(f, "# Keyspace");
    for (unsigned i = 0; i < DATABASES; i++)
        /** db<n>: For each database that has keys: `keys`, `expires` (keys with a TTL) and `avg_ttl` (always 0). */
        if (f->node.databases[i].keys > 0)
            say(f, "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=0", i, f->node.databases[i].keys,
                f->node.databases[i].keys_with_ttl);
}

static void put_stream(struct facts *f, const char *name, const struct replica_stream *s)
{
    if (s->peer != 0)
        say(f, "%s:node=%" PRIu64 ",bytes=%" PRIu64 ",total=%" PRIu64, name, s->peer, s->bytes, s->total);
}

/** Members and peers */
static void put_members(struct facts *f)
{
    /** The number of members, including learners. */
    say(f, "members:%zu", f->node.n_members);
    for (size_t i = 0; i < f->node.n_members; i++) {
        const struct node_member *m = &f->node.members[i];
        /** member_<id>: A member: `address`, `client`, `voter`, `linked`, `match` and `last_heard_ms`
         * ([details](#member-fields)). */
        say(f, "member_%" PRIu64 ":address=%s,client=%s,voter=%d,linked=%d,match=%" PRIu64 ",last_heard_ms=%" PRId64,
            m->id, m->peer_address, m->client_address, m->voter, m->linked, m->match_index,
            m->last_heard_ms == UINT64_MAX ? (int64_t)-1 : (int64_t)m->last_heard_ms);
        /** stalled_<id>: Present, as 1, if the member is connected but has not replied to this node for 3 s. */
        if (m->is_stalled)
            say(f, "stalled_%" PRIu64 ":1", m->id);
        /** found_elsewhere_<id>: Present, as 1, if the member is connected but was not reached at its registered
         * address. */
        if (m->linked && !m->is_there && m->id != f->node.id)
            say(f, "found_elsewhere_%" PRIu64 ":1", m->id);
    }
}

/* Lines of their own: a reason may hold any character but the line's end. */
static void put_troubles(struct facts *f)
{
    const struct refused_peers *refused_peers = f->node.refused_peers;
    uint64_t now_ms = uv_now(server_loop(f->server));
    for (size_t i = 0; i < f->node.n_members; i++)
        /** unlinked_<id>: Why this node cannot send to the member. Absent if it can. */
        if (f->node.members[i].trouble[0] != '\0')
            say(f, "unlinked_%" PRIu64 ":%s", f->node.members[i].id, f->node.members[i].trouble);
    /** turned_away_<id>: `MS,REASON`: this node rejected that node's handshake MS milliseconds ago, and has not
     * accepted it since. */
    /** other_cluster_<id>: `MS,REASON`: a node of another cluster used this member's ID or address MS milliseconds
     * ago. */
    for (size_t i = 0; i < REFUSED_PEERS_MAX; i++)
        if (refused_peers->list[i].id != 0)
            say(f, "%s_%" PRIu64 ":%" PRIu64 ",%s", refused_peers->list[i].is_foreign ? "other_cluster" : "turned_away",
                refused_peers->list[i].id, now_ms - refused_peers->list[i].at_ms, refused_peers->list[i].why);
}

static void put_slow(struct facts *f)
{
    const struct slow *s = server_slow(f->server);
    uint64_t total = 0;
    for (unsigned i = 0; i < PHASES_N; i++)
        total += s->total[i];
    /** Requests that took at least `slowlog_log_slower_than`. */
    say(f, "slow_requests:%" PRIu64, total);
}

static void put_time(struct facts *f, const char *name, const struct histogram *h)
{
    say(f, "%s_us_p50:%" PRIu64, name, histogram_quantile_us(h, 0.5));
    say(f, "%s_us_p99:%" PRIu64, name, histogram_quantile_us(h, 0.99));
}

/** Latency */
static void put_times(struct facts *f)
{
    const struct requests_stats *t = f->node.requests;
    /** sync_us_p50, sync_us_p99: Percentiles of `holdfast_sync_seconds`, in microseconds. */
    put_time(f, "sync", f->node.sync_times);
    /** commit_us_p50, commit_us_p99: Percentiles of `holdfast_commit_seconds`, in microseconds. */
    put_time(f, "commit", &t->commit_times);
    /** apply_us_p50, apply_us_p99: Percentiles of `holdfast_apply_seconds`, in microseconds. */
    put_time(f, "apply", &t->apply_times);
    /** queue_us_p50, queue_us_p99: Percentiles of `holdfast_queue_seconds`, in microseconds. */
    put_time(f, "queue", &t->queue_times);
    /** replication_us_p50, replication_us_p99: Percentiles of `holdfast_replication_seconds`, in microseconds. */
    put_time(f, "replication", &t->replication_times);
    /** round_us_p50, round_us_p99: Percentiles of `holdfast_round_seconds`, in microseconds. */
    put_time(f, "round", &t->round_times);
}

/** Corruption and repair */
static void put_healing(struct facts *f)
{
    const struct node_status *n = &f->node;
    /** 0 normally; 1 while the node resyncs its state; 2 if the state is corrupt and the node is about to restart. */
    say(f, "healing:%d", n->damaged ? 2 : n->raft.awaits_state);
    /** The node that is sending the state, or 0. */
    say(f, "healing_from:%" PRIu64, n->resync.peer);
    /** Bytes of the state that have arrived. */
    say(f, "healing_bytes:%" PRIu64, n->resync.bytes);
    /** The total size of that state, in bytes. */
    say(f, "healing_of_bytes:%" PRIu64, n->resync.total);
    /** Why the resync cannot proceed; otherwise empty. */
    say(f, "healing_waits_for:%s", n->awaits_words);
    /** Comparisons of the nodes' states that this node completed as leader. */
    say(f, "states_compared:%" PRIu64, n->compare->rounds);
    /** The last log index at which all compared nodes had the same state. */
    say(f, "states_agreed_index:%" PRIu64, n->compare->agreed_index);
    /** The number of nodes in that comparison. */
    say(f, "states_agreed_nodes:%zu", n->compare->agreed_nodes);
    /** 1 if the nodes' states differ and no majority agrees. */
    say(f, "states_split:%d", compare_is_split(n->compare));
    /** Repairs of a corrupt or missing state, over the life of the data directory. */
    say(f, "healings:%" PRIu64, n->damage.healings);
    /** Unix time in milliseconds at which corruption was last found, or 0. */
    say(f, "damage_found_ms:%" PRIu64, n->damage.found_ms);
    /** Unix time in milliseconds at which that corruption was repaired, or 0. */
    say(f, "damage_healed_ms:%" PRIu64, n->damage.healed_ms);
    /** The name of the quarantined state file; otherwise empty. */
    say(f, "damage_kept:%s", n->damage.kept);
    /** The name of a quarantined file that proved intact and is in use again; otherwise empty. */
    say(f, "damage_reused:%s", n->damage.reused);
    /** A description of the last corruption; otherwise empty. */
    say(f, "damage_why:%s", n->damage.why);
}

static const char *client_tls(const struct facts *f)
{
    if (f->config->tls_only)
        return "required";
    return trust_for_clients() != NULL ? "optional" : "off";
}

static void say_edits(struct facts *f, const char *field, enum edit_state state)
{
    struct buf names = {0};
    node_list_edits(server_node(f->server), state, &names);
    say(f, "%s:%.*s", field, (int)names.len, names.len > 0 ? names.text : "");
    buf_release(&names);
}

/** Settings */
static void put_settings(struct facts *f)
{
    struct node *n = server_node(f->server);
    const char *unenforced = node_unenforced_setting(n);
    char value[CONFIG_VALUE_BYTES];
    /** A setting of the cluster that this node cannot enforce, such as `audit_file`; otherwise empty. */
    say(f, "unenforced_policy:%s", unenforced != NULL ? unenforced : "");
    /** settings_differing: The settings to which this node's file gives another value than the cluster has. */
    say_edits(f, "settings_differing", EDIT_DIFFERS);
    /** settings_removed: The settings that the cluster keeps although this node's file no longer has them. */
    say_edits(f, "settings_removed", EDIT_REMOVED);
    /** settings_deferred: The requirements that only this node enforces, because another node cannot. */
    say_edits(f, "settings_deferred", EDIT_WAITS);
    /** settings_partial: `requirepass` if the password that this node's file had before its last edit still works. */
    say_edits(f, "settings_partial", EDIT_PARTIAL);
    /** settings_unknown: `requirepass` if this node's file has a password that the cluster is not known to have had. */
    say_edits(f, "settings_unknown", EDIT_UNKNOWN);
    /** The settings that were edited and reloaded, and need a restart. */
    say(f, "settings_need_restart:%s", node_reload_outcome(n)->needs_restart);
    /** 1 if the last reload has failed. The node's log has the reason. */
    say(f, "settings_reload_failed:%d", node_reload_outcome(n)->has_failed);
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        config_format(f->config, s, value, sizeof value);
        if (config_setting_is_path(s) || config_setting_is_secret(s) || s == config_setting_named("metrics_token_hash"))
            strcpy(value, value[0] != '\0' ? "set" : "unset");
        /** policy_<name>: The value that this node enforces for a setting of the cluster. Paths and hashes are `set` or
         * `unset`. */
        say(f, "policy_%s:%s", config_setting_name(s), value);
    }
}

/** Identity and security */
static void put_identity(struct facts *f)
{
    const struct node_status *n = &f->node;
    /** The Holdfast version. Omitted if the reply includes the section `server`. */
    if (!f->has_server)
        say(f, "holdfast_version:" HOLDFAST_VERSION);
    /** The cluster ID in hex. Clusters that were bootstrapped with the same settings share it. */
    say(f, "cluster_id:%s", n->cluster_id);
    /** A random identifier of this cluster, as 16 hex digits. Empty until a new cluster has had a leader. */
    say(f, "cluster_identity:%s", n->cluster_identity);
    /** 1 while the Raft log lacks entries that this node had fsynced. The node does not campaign. */
    say(f, "log_incomplete:%d", n->log_incomplete);
    /** The corruption of the Raft log that this process found at startup, or empty. */
    say(f, "log_damage:%s", n->log_damage != NULL ? n->log_damage : "");
    /** For a day, the files that this node has restored after another program deleted, renamed or replaced them. */
    say(f, "files_restored:%s", n->files_restored != NULL ? n->files_restored : "");
    /** A peer that reports this data directory as lost or rolled back, or 0. A disputed node does not vote. */
    say(f, "disputed_by:%" PRIu64, n->disputed_by);
    /** A member that has committed [another history](../operating/runbook.md#disks-were-rolled-back), or 0. */
    say(f, "conflicts_with:%" PRIu64, n->conflicts_with);
    /** 1 if other machines can connect to a client port or the peer port without a credential. */
    say(f, "unprotected:%d", server_is_unprotected(f->server));
    /** 1 if clients must log in. */
    say(f, "login_required:%d", !login_is_needless(f->server));
    /** Whether clients must use TLS: `off`, `optional` or `required`. */
    say(f, "client_tls:%s", client_tls(f));
    /** The cluster's feature level, as applied on this node. */
    say(f, "feature_level:%u", node_level(server_node(f->server)));
    /** The highest feature level that this version supports. */
    say(f, "feature_level_known:%d", LEVEL_NEWEST);
    /** A member that keeps the feature level from rising, or 0. */
    say(f, "feature_level_held_by:%" PRIu64, node_level_holder(server_node(f->server)));
    /** A node whose `feature_level_max` holds the feature level, as far as this node knows, or 0. */
    say(f, "feature_level_hold:%" PRIu64, node_level_hold(server_node(f->server)));
    /** A removed node whose `feature_level_max` still holds the feature level, or 0. */
    say(f, "feature_level_held_for:%" PRIu64, node_level_orphan(server_node(f->server)));
    /** The ID of this node. */
    say(f, "node_id:%" PRIu64, n->id);
    /** The peer address of this node, according to its settings. */
    say(f, "peer_address:%s", n->peer_address);
    /** The authentication that peers need: `none`, `optional`, `tls` or `secret`. */
    say(f, "peer_auth:%s", trust_peer_auth());
    /** Unix time at which the first certificate expires that this node's connections depend on, or 0. */
    say(f, "tls_expires:%" PRId64, trust_expiry()->at_s);
    /** Which certificate that is: `node`, `intermediate`, `ca`, `client_ca` or `none`. */
    say(f, "tls_expiring:%s", trust_expiring());
    /** The subject of that certificate. */
    say(f, "tls_expiring_subject:%s", trust_expiry()->subject);
    /** Clients that were disconnected because TLS failed or was not used. */
    say(f, "tls_failures:%" PRIu64, server_stats(f->server)->tls_failures);
    /** A number that grows with each startup of this node. */
    say(f, "start:%" PRIu64, n->raft.start);
}

/** Leadership and readiness */
static void put_leadership(struct facts *f)
{
    const struct node_status *n = &f->node;
    const struct node_member *leader = leader_of(f);
    char readyz[METRICS_WHY_MAX];
    metrics_ready(n, readyz);
    /** `leader`, `follower` or `candidate`. */
    say(f, "node_role:%s", n->role);
    /** The same as `node_role`. Omitted if the reply includes the section `replication`. */
    if (!f->has_replication)
        say(f, "role:%s", n->role);
    /** The node ID of the leader, or 0 if no leader is known. */
    say(f, "leader_id:%" PRIu64, n->leader);
    /** The client address of the leader; empty if it is not known. */
    say(f, "leader_client_address:%s", leader != NULL ? leader->client_address : "");
    /** The setting `leader_priority` of this node. */
    say(f, "leader_priority:%u", f->config->leader_priority);
    /** 1 while this node leaves leadership where a manual transfer has put it, whatever its own priority. */
    say(f, "leader_priority_suspended:%d", n->is_priority_suspended);
    /** 1 on a leader that has applied an entry of its own term. Always 0 on a follower; see `readyz`. */
    say(f, "ready:%d", n->raft.ready);
    /** The first line of the reply of `/readyz`. Available without `metrics_listen`. */
    say(f, "readyz:%s", readyz);
    /** A security setting that the cluster requires and this node lacks, so that it rejects clients; or empty. */
    say(f, "missing_setting:%s", n->missing_setting != NULL ? n->missing_setting : "");
    /** Milliseconds since this node last knew a leader, or 0 if it knows one. */
    say(f, "leaderless_ms:%" PRIu64, n->leaderless_ms);
    /** 1 while the node is shutting down. */
    say(f, "draining:%d", n->draining);
    /** 1 while the node is receiving or verifying a snapshot. */
    say(f, "installing:%d", n->raft.installing);
    /** 1 on a joining learner that will become a voter when it has caught up. */
    say(f, "wants_vote:%d", n->wants_vote);
    /** The log index of an uncommitted membership change, or 0. */
    say(f, "change_index:%" PRIu64, n->raft.change_index);
    /** The current Raft term. */
    say(f, "term:%" PRIu64, n->raft.term);
}

/** Raft log */
static void put_log(struct facts *f)
{
    const struct node_status *n = &f->node;
    /** The last log index that this node knows to be committed. */
    say(f, "commit_index:%" PRIu64, n->raft.commit);
    /** The last log index that this node has applied. */
    say(f, "applied_index:%" PRIu64, n->applied_index);
    /** The index of the last entry in this node's log. */
    say(f, "last_index:%" PRIu64, n->raft.last);
    /** The index of the first entry that compaction has kept. */
    say(f, "first_index:%" PRIu64, n->raft.first);
    /** The last log index that this node has fsynced. */
    say(f, "durable_index:%" PRIu64, n->raft.durable);
    /** The last log index that is durable in the state file. */
    say(f, "checkpoint_index:%" PRIu64, n->checkpoint_index);
    /** Committed entries that are not applied here, including those not received yet. */
    say(f, "behind:%" PRIu64, n->behind);
    /** 1 once the node has been within 64 entries of the cluster since startup. */
    say(f, "caught_up:%d", n->caught_up);
    /** Committed entries that this node has received but not applied. */
    say(f, "apply_lag:%" PRIu64, n->raft.commit > n->applied_index ? n->raft.commit - n->applied_index : 0);
}

/** Data */
static void put_data(struct facts *f)
{
    const struct node_status *n = &f->node;
    /** The revision of the data, which grows by one with each change. */
    say(f, "revision:%" PRIu64, n->revision);
    /** This node's estimate of the replicated clock, in milliseconds. */
    say(f, "clock_ms:%" PRIu64, n->clock_ms);
    /** 1 if the clock moves only on request, because of the setting `manual_clock`. */
    say(f, "manual_clock:%d", server_config(f->server)->manual_clock);
    /** A hash of the data, as 16 hex digits. Equal on all nodes at the same `applied_index`. */
    say(f, "state_hash:%016" PRIx64, n->state_hash);
    /** Keys in all databases. */
    say(f, "keys:%" PRIu64, n->keys);
    /** Keys that have a TTL. */
    say(f, "keys_with_ttl:%" PRIu64, n->keys_with_ttl);
    /** Open sessions in the cluster. */
    say(f, "sessions:%" PRIu64, n->sessions);
    /** Locks that have a holder or a waiter. */
    say(f, "active_locks:%" PRIu64, n->locks);
}

/** Cluster-wide limits */
static void put_limits(struct facts *f)
{
    struct cluster_limits limits;
    cluster_limits_read(f->server, &f->node, &limits);
    /** limit_<name>: `used` and `max` of a [limit](../operating/runbook.md#a-limit-is-nearly-reached). */
    for (const struct cluster_limit *l = limits.all; l < limits.all + limits.n; l++)
        say(f, "limit_%s:used=%" PRIu64 ",max=%" PRIu64, l->name, l->used, l->max);
}

/** Memory and disk */
static void put_storage(struct facts *f)
{
    const struct node_status *n = &f->node;
    /** Memory that the cache of the state file uses. */
    say(f, "cache_bytes:%" PRIu64, n->cache_bytes);
    /** The size to which that cache may grow: the setting `cache_bytes`. */
    say(f, "cache_limit_bytes:%" PRIu64, n->cache_limit_bytes);
    /** `ready`, `building` or `dropped`. Listing by prefix reads every key unless the key index is ready. */
    say(f, "key_index_state:%s", key_index_state_name(n->key_index.state));
    /** Memory that the key index uses, in addition to the cache. */
    say(f, "key_index_bytes:%zu", n->key_index.bytes);
    /** Size of the applied changes that are not in the state file yet. */
    say(f, "dirty_bytes:%" PRIu64, n->dirty_bytes);
    /** Size of the state file and its write-ahead log, as of the last flush. */
    say(f, "file_bytes:%" PRIu64, n->file_bytes);
    char failure[APPLY_FAILURE_TEXT_BYTES];
    bool is_stuck = apply_failure_blames_entry(&n->apply_failure);
    /** Index of a log entry in which this node has crashed or hung, and which it has not applied since; or 0. */
    say(f, "failed_entry_index:%" PRIu64, is_stuck ? n->apply_failure.mark.index : 0);
    /** How that entry failed, with its command and user. */
    say(f, "failed_entry:%s", is_stuck ? apply_failure_text(&n->apply_failure, failure) : "");
    /** 1 if `state.db` was deleted or moved while the node was running. */
    say(f, "state_file_lost:%d", node_lost_state_file(server_node(f->server)));
    /** Unix time of the last backup that this node knows of, or 0. */
    say(f, "last_backup_time:%" PRId64, saver_last_s(node_saver(server_node(f->server))));
    /** Size of the Raft log entries on disk. */
    say(f, "log_bytes:%" PRIu64, n->raft.log_bytes);
    /** 1 if the disk has enough free space for writes. */
    say(f, "disk_reserve:%d", n->raft.has_reserve);
    /** 1 while the disk is too full for the next write to the Raft log. The node then acknowledges no entries. */
    say(f, "log_waits_for_space:%d", n->raft.waits_for_space);
    /** The setting `disk_reserve_bytes`. */
    say(f, "disk_reserve_bytes:%" PRIu64, n->disk_reserve_bytes);
    /** The size of the data, as the quota counts it. 0 until a quota is set. */
    say(f, "data_bytes:%" PRIu64, n->data_bytes);
    /** The setting `data_quota_bytes`. */
    say(f, "data_quota_bytes:%" PRIu64, n->data_quota_bytes);
    /** A fifth of the smallest member's memory. The leader's value limits the data that one command may change. */
    say(f, "change_limit_bytes:%" PRIu64, n->change_limit_bytes);
    /** Free space on the disk, as of the last check. Absent if it is not known. */
    if (n->raft.free_bytes != UINT64_MAX)
        say(f, "disk_free_bytes:%" PRIu64, n->raft.free_bytes);
    /** Fsyncs of the Raft log. */
    say(f, "syncs:%" PRIu64, n->raft.syncs);
    /** The median time of the last 64 fsyncs, in microseconds. */
    say(f, "sync_us_median:%" PRIu64, n->sync_us_median);
}

/** Requests and replication */
static void put_activity(struct facts *f)
{
    const struct node_status *n = &f->node;
    /** Write batches from this node's clients that it proposed as leader. */
    say(f, "batches_proposed:%" PRIu64, n->requests->proposed);
    /** Write batches that this node forwarded to the leader. */
    say(f, "batches_forwarded:%" PRIu64, n->requests->forwarded);
    /** Write batches that this node sent again, such as after a failover. */
    say(f, "batches_resent:%" PRIu64, n->requests->resent);
    /** Batches in the log that were skipped because they had already been applied. */
    say(f, "batches_duplicate:%" PRIu64, n->requests->duplicates);
    /** Quorum round trips that this node started, as leader, to serve reads. */
    say(f, "read_rounds:%" PRIu64, n->raft.read_rounds);
    /** Quorum round trips that `read_lease` avoided. */
    say(f, "read_rounds_saved:%" PRIu64, n->raft.read_rounds_saved);
    /** Linearizable reads that this node ran itself, as a follower. */
    say(f, "follower_reads:%" PRIu64, n->requests->reads_by_index);
    /** Reads that this node forwarded for the leader to run, because it lagged. */
    say(f, "forwarded_reads:%" PRIu64, n->requests->reads_forwarded);
    /** Snapshots that this node has sent. */
    say(f, "snapshots_sent:%" PRIu64, n->raft.snapshots_sent);
    /** Snapshots that this node has installed. */
    say(f, "snapshots_installed:%" PRIu64, n->raft.snapshots_installed);
    /** During a transfer: the receiving `node`, the `bytes` sent, and the `total` (0 while the snapshot is being
     * created). */
    put_stream(f, "snapshot_sending", &n->raft.sending);
    /** During a transfer: the sending `node`, the `bytes` received, and the `total`. */
    put_stream(f, "snapshot_receiving", &n->raft.receiving);
    /** The node for which this node has failed to create a snapshot in the last 70 s, or 0. */
    say(f, "snapshot_failed_for:%" PRIu64, n->snapshot_failure != NULL ? n->snapshot_failure->peer : 0);
    /** The reason for that failure, or empty. */
    say(f, "snapshot_error:%s", n->snapshot_failure != NULL ? n->snapshot_failure->why : "");
    /** Elections that this node has won. */
    say(f, "elections:%" PRIu64, n->raft.elections);
    /** Writes from this node's clients that are queued or in flight. */
    say(f, "writes_waiting:%" PRIu64, n->requests->pending_writes);
    /** Reads from this node's clients that are queued or in flight. */
    say(f, "reads_waiting:%" PRIu64, n->requests->pending_reads);
    /** Log lines that were [dropped](../operating/monitoring.md#the-log) because the output was blocked or failed. */
    say(f, "log_lines_dropped:%" PRIu64, log_lines_dropped());
}

/** The state of this node and its view of the cluster. `holdfast` and the client libraries read this section. */
static void put_holdfast(struct facts *f)
{
    say(f, "# Holdfast");
    put_identity(f);
    put_leadership(f);
    put_log(f);
    put_data(f);
    put_limits(f);
    put_settings(f);
    put_storage(f);
    put_times(f);
    put_slow(f);
    put_activity(f);
    put_healing(f);
    put_members(f);
    put_troubles(f);
}

static void put_queues(struct facts *f, const char *name, const char *label, const struct queue_sum *q)
{
    say(f,
        "%s:queues=%" PRIu64 ",paused=%" PRIu64 ",waiting=%" PRIu64 ",delayed=%" PRIu64 ",active=%" PRIu64
        ",done=%" PRIu64 ",dead=%" PRIu64 ",canceled=%" PRIu64 ",backlog=%" PRIu64 ",backlog_age_ms=%" PRIu64
        ",total_put=%" PRIu64 ",total_done=%" PRIu64 ",total_failed=%" PRIu64 ",total_dead=%" PRIu64 "%s%s",
        name, q->n_queues, q->n_paused, q->jobs[JOB_WAITING], q->jobs[JOB_DELAYED], q->jobs[JOB_ACTIVE],
        q->jobs[JOB_DONE], q->jobs[JOB_DEAD], q->jobs[JOB_CANCELED], q->backlog, queue_sum_age_ms(q, f->node.clock_ms),
        q->counted[JOB_TOTAL_PUT], q->counted[JOB_TOTAL_DONE], q->counted[JOB_TOTAL_FAILED], q->counted[JOB_TOTAL_DEAD],
        *label != '\0' ? ",name=" : "", label);
}

/** Queues, workflows and schedules, as in the [metrics](#job-queues). Empty while the node repairs its state. */
static void put_jobs(struct facts *f)
{
    const struct job_summary *jobs = job_census_read(server_census(f->server));
    say(f, "# Jobs");
    if (jobs == NULL)
        return;
    /** The sum of all queues ([details](#queue-fields)). */
    put_queues(f, "jobs", "", &jobs->all);
    /** queue_<n>: The same for each queue that is [reported by name](#queues-by-name), with its `name`. */
    for (size_t i = 0; i < jobs->n_listed; i++) {
        char name[32];
        snprintf(name, sizeof name, "queue_%zu", i);
        put_queues(f, name, jobs->listed[i].label, &jobs->listed[i].sum);
    }
    /** workflows_<state>: Runs of workflows in each state. `workflows_stopped` wait for a person. */
    for (enum workflow_state state = 0; state < WORKFLOW_STATES; state++)
        say(f, "workflows_%s:%" PRIu64, workflow_state_name(state), jobs->workflows[state]);
    /** Schedules, including those that are paused. */
    say(f, "schedules:%" PRIu64, jobs->n_schedules);
    /** Schedules that are paused. */
    say(f, "schedules_paused:%" PRIu64, jobs->n_paused_schedules);
    /** Schedules that cannot put their job, such as into a full queue. */
    say(f, "schedules_blocked:%" PRIu64, jobs->n_blocked_schedules);
    /** Schedules that have had no successful job for a whole period. */
    say(f, "schedules_overdue:%" PRIu64, jobs->n_overdue_schedules);
    /** Queues and schedules that a recovery, restore or import has paused, until `holdfast resume`. */
    say(f, "paused_by_recovery:%" PRIu64, jobs->n_awaiting_resume);
    /** Queues in which a job could be taken, but none is active and no attempt has ended lately. */
    say(f, "queues_without_worker:%" PRIu64, jobs->all.n_without_worker);
    /** Slots that got a job since this node's startup. */
    say(f, "slots_put:%" PRIu64, jobs->slots[SLOT_TOTAL_PUT]);
    /** Slots since then that got no job because they were too late. */
    say(f, "slots_missed:%" PRIu64, jobs->slots[SLOT_TOTAL_MISSED]);
    /** Slots since then that got no job because the previous job had not finished. */
    say(f, "slots_overlapped:%" PRIu64, jobs->slots[SLOT_TOTAL_OVERLAPPED]);
}

/** Recent state hashes, which `holdfast check` uses to compare nodes under load. */
static void put_marks(struct facts *f)
{
    const struct marks *marks = &node_cluster(server_node(f->server))->marks;
    say(f, "# Marks");
    for (size_t i = 0; i < MARKS_KEPT; i++)
        /** mark_<index>: The state hash at this log index, for the last 64 multiples of 512. */
        if (marks->list[i].index != 0)
            say(f, "mark_%" PRIu64 ":%016" PRIx64, marks->list[i].index, marks->list[i].hash);
}

/* In the order of INFO. A name stands once: where Redis's sections are asked for, too, "role" is Redis's word. */
static const struct {
    const char *name;
    void (*put)(struct facts *f);
    bool by_default;
} sections[] = {
    {"server", put_server, true},
    {"holdfast", put_holdfast, true},
    {"clients", put_clients, true},
    {"memory", put_memory, true},
    {"persistence", put_persistence, true},
    {"stats", put_stats, true},
    {"replication", put_replication, true},
    {"cpu", put_cpu, true},
    {"commandstats", put_commandstats, false},
    {"latencystats", put_latencystats, false},
    {"errorstats", put_errorstats, true},
    {"cluster", put_cluster, true},
    {"keyspace", put_keyspace, true},
    {"jobs", put_jobs, false},
    {"marks", put_marks, false},
};

static bool is_wanted(size_t section, const struct bytes *args, size_t n)
{
    if (n == 0)
        return sections[section].by_default;
    for (size_t i = 0; i < n; i++) {
        if (arg_is(&args[i], "all") || arg_is(&args[i], "everything") || arg_is(&args[i], sections[section].name))
            return true;
        if (arg_is(&args[i], "default") && sections[section].by_default)
            return true;
    }
    return false;
}

void info_write(struct server *s, bool as_sentinel, const struct bytes *args, size_t n, struct buf *text)
{
    struct facts f = {
        .server = s, .stats = server_stats(s), .config = server_config(s), .text = text, .as_sentinel = as_sentinel};
    node_status(server_node(s), &f.node);
    for (size_t i = 0; i < countof(sections); i++) {
        f.has_server |= sections[i].put == put_server && is_wanted(i, args, n);
        f.has_replication |= sections[i].put == put_replication && is_wanted(i, args, n);
    }
    f.uptime_s = (uv_now(server_loop(s)) - server_started_ms(s)) / 1000;
    for (size_t i = 0; i < countof(sections); i++) {
        if (!is_wanted(i, args, n))
            continue;
        if (text->len > 0)
            buf_append(text, "\r\n", 2);
        sections[i].put(&f);
    }
}
