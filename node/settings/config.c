/* config.c - the table of settings. A row says what a setting accepts, whose it is, its default and its purpose.
 * --help prints the rows (help.c), and docs/reference/settings.md is generated from --help. */
#include "node/settings/config_internal.h"
#include "node/settings/secret_text.h"
#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>

#define FIELD(name) offsetof(struct config, name), sizeof(((struct config *)0)->name)
#define KIB 1024ull
#define MIB (1024ull * KIB)
#define GIB (1024ull * MIB)

static const struct config_setting settings[] = {
    {"node_id", GROUP_NODE, SETTING_ID, MACHINE, FIELD(node_id), 0, UINT32_MAX, "0",
     "The ID of this node, as listed in 'members'. With 0, the node takes the ID of the entry that matches "
     "peer_listen, or of the only entry, and a joining node gets the next free ID. Never give the ID of a lost node to "
     "a new node."},
    {"cluster_name", GROUP_NODE, SETTING_TEXT, MACHINE, FIELD(cluster_name), 1, 63, "holdfast",
     "The name of the cluster, which must be the same on all nodes. A new cluster derives its cluster ID from "
     "cluster_name and 'members'. Nodes with different cluster IDs reject each other."},
    {"data_dir", GROUP_NODE, SETTING_PATH, MACHINE, FIELD(data_dir), 1, 4000, "./data",
     "The directory for the Raft log and the state file. It is created, with its parents, if it is missing."},
    {"members", GROUP_NODE, SETTING_MEMBERS, MACHINE, FIELD(members), 0, 0, "",
     "The initial members and their peer addresses. The list must be the same on all nodes that bootstrap a cluster. "
     "After that, the cluster tracks its own membership, and this list only supplies alternative addresses.",
     "this node alone"},
    {"feature_level_max", GROUP_NODE, SETTING_COUNT, MACHINE_LIVE, FIELD(feature_level_max), 0, 255, "0",
     "The highest feature level that this node lets the cluster reach. Set it on any one member before an upgrade, so "
     "that you can still roll back. A new cluster begins at the level of the previous release, or higher. With 0, the "
     "level rises as soon as all members support the next level."},
    {"leader_priority", GROUP_NODE, SETTING_COUNT, MACHINE_LIVE, FIELD(leader_priority), 0, 100, "0",
     "A voter with a higher priority than the leader takes over after it has been healthy for 16 election timeouts. "
     "That time doubles whenever the node loses leadership again soon."},

    {"listen", GROUP_NETWORK, SETTING_ADDRESS, MACHINE, FIELD(listen), 0, 0, "127.0.0.1:7401",
     "The address on which the node accepts clients."},
    {"advertise", GROUP_NETWORK, SETTING_ADDRESS, MACHINE, FIELD(advertise), 0, 0, "",
     "The client address that the node publishes to clients and to other nodes. Set it when 'listen' is 0.0.0.0 or "
     "[::].",
     "the value of 'listen'"},
    {"peer_listen", GROUP_NETWORK, SETTING_ADDRESS, MACHINE, FIELD(peer_listen), 0, 0, "",
     "The address on which the node accepts other nodes.", "this node's entry in 'members', or 127.0.0.1:7501"},
    {"metrics_listen", GROUP_NETWORK, SETTING_ADDRESS, MACHINE, FIELD(metrics_listen), 0, 0, "",
     "The HTTP address for the web UI, /metrics, /livez and /readyz. The port is opened only if this is set. Without "
     "a login, it serves only probes and numbers."},
    {"metrics_token_hash", GROUP_NETWORK, SETTING_SHA256, CLUSTER_COMMONEST, FIELD(metrics_token_hash), 0, 64, "",
     "The SHA-256 of a bearer token, in hex. /metrics names users only to a request that has this token."},
    {"web_login", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(web_login), 0, 1, "yes",
     "Let the cluster's users log in to the web UI, where they can read jobs, keys, locks and sessions."},
    {"web_actions", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(web_actions), 0, 1, "yes",
     "Let users who have logged in to the web UI manage jobs, break locks and revert keys, if they have permission."},
    {"web_login_without_tls", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(web_login_without_tls), 0, 1, "no",
     "Allow web UI logins over plain HTTP from other machines. Passwords and data can then be read in transit."},
    {"web_login_without_password", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(web_login_without_password), 0,
     1, "no",
     "Allow web UI logins as users that have no password. On a cluster without a password, everyone who can log in to "
     "the web UI can then read all keys. From other machines, this also needs protected_mode = no."},
    {"web_login_idle_s", GROUP_NETWORK, SETTING_SECONDS, CLUSTER_LOWEST, FIELD(web_login_idle_s), 1, 604800, "1800",
     "End a web UI login after this many seconds without a request."},
    {"web_login_max_s", GROUP_NETWORK, SETTING_SECONDS, CLUSTER_LOWEST, FIELD(web_login_max_s), 1, 604800, "43200",
     "End a web UI login this many seconds after it began."},
    {"page_lock_names", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(page_lock_names), 0, 1, "no",
     "Show lock names in the web UI without a login. Lock names often contain key names."},
    {"expose_job_names", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(expose_job_names), 0, 1, "no",
     "Show the names of queues, workflows, steps and schedules and the IDs of jobs in the web UI, and report queues "
     "and schedules by name in the metrics and INFO. The web UI and the metrics then need no login for these names."},
    {"expose_job_errors", GROUP_NETWORK, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(expose_job_errors), 0, 1, "no",
     "Show in the web UI, without a login, why jobs and workflows have failed. Error messages often quote payloads. "
     "This has no effect without expose_job_names."},
    {"tcp_backlog", GROUP_NETWORK, SETTING_COUNT, MACHINE, FIELD(tcp_backlog), 1, 65535, "511",
     "The maximum number of client connections that wait to be accepted."},
    {"tcp_keepalive_s", GROUP_NETWORK, SETTING_SECONDS, CLUSTER_COMMONEST, FIELD(tcp_keepalive_s), 0, 86400, "300s",
     "The idle time before TCP keepalive probes start on a client connection. 0 disables them. A change applies to new "
     "connections."},
    {"client_idle_s", GROUP_NETWORK, SETTING_SECONDS, CLUSTER_COMMONEST, FIELD(client_idle_s), 0, 31536000, "0",
     "Close a client connection that has been idle for this long. Blocked clients and subscribers are exempt. 0 "
     "disables the timeout."},

    {"join", GROUP_JOINING, SETTING_ADDRESSES, MACHINE, FIELD(join), 0, 0, "",
     "The client addresses of members of a running cluster. A node with an empty data_dir asks these members to add it "
     "to the cluster. Requires peer_listen."},
    {"join_token", GROUP_JOINING, SETTING_SECRET, MACHINE, FIELD(join_token), 0, 127, "",
     "The token that this node presents when it joins, as printed by 'holdfast member token'. A member also accepts "
     "its own join_token from joining nodes, with no expiry."},
    {"join_token_file", GROUP_JOINING, SETTING_PATH, MACHINE, FIELD(join_token_file), 0, 4000, "",
     "A file that contains the value of join_token.", "the systemd credential join_token, if present"},
    {"learner", GROUP_JOINING, SETTING_SWITCH, MACHINE, FIELD(learner), 0, 1, "no",
     "Join as a learner, which replicates the log but does not vote."},
    {"replace", GROUP_JOINING, SETTING_ID, MACHINE, FIELD(replace), 0, UINT32_MAX, "0",
     "Join in place of the member with this ID, which is then removed. 0 replaces no member."},
    {"allow_bootstrap", GROUP_JOINING, SETTING_SWITCH, MACHINE, FIELD(allow_bootstrap), 0, 1, "",
     "Let a node with an empty data_dir bootstrap a new cluster at any time. Nodes whose volumes are not mounted then "
     "form an empty cluster, so use this only for disposable clusters. For a first start, create the file 'bootstrap' "
     "in data_dir instead. That file permits one bootstrap within 24 hours, and the node removes it. A node needs "
     "neither to join a cluster.",
     "yes if all member and client addresses are on loopback, except after 'holdfast setup'"},
    {"auto_join", GROUP_JOINING, SETTING_SWITCH, MACHINE, FIELD(auto_join), 0, 1, "no",
     "Let a node with an empty data_dir choose how to start, for use in containers. If all nodes in 'members' are "
     "empty, they wait until one of them may bootstrap the cluster (see allow_bootstrap). Otherwise the node joins, "
     "and "
     "replaces any member that had its peer address. Requires 'join', join_token and at least 3 members."},

    {"requirepass", GROUP_AUTHENTICATION, SETTING_SECRET, CLUSTER_COMMONEST, FIELD(requirepass), 0, 1024, "",
     "The password of the user 'default'. An edit replaces that user's passwords on all nodes at once, also after a "
     "rotation. It has no effect if the user already has the new password."},
    {"requirepass_file", GROUP_AUTHENTICATION, SETTING_PATH, MACHINE, FIELD(requirepass_file), 0, 4000, "",
     "A file that contains the value of requirepass. A reload reads it again.",
     "the systemd credential requirepass, if present"},
    {"requirepass_hash", GROUP_AUTHENTICATION, SETTING_SECRET, CLUSTER_COMMONEST, FIELD(requirepass_hash), 0, 64, "",
     "The SHA-256 hash of the password, in lowercase hexadecimal digits. Set it instead of requirepass, so that the "
     "node's files cannot be used to log in."},
    {"protected_mode", GROUP_AUTHENTICATION, SETTING_SWITCH, MACHINE, FIELD(protected_mode), 0, 1, "yes",
     "Refuse to start if other machines can reach a port without a credential. Unless its address is a loopback "
     "address, a client port needs a password in the settings or required client certificates, and the peer port "
     "needs a required peer secret or peer_tls = require. A user without a password can log in from another machine "
     "only with a client certificate."},
    {"audit_file", GROUP_AUTHENTICATION, SETTING_PATH, CLUSTER_COMMONEST, FIELD(audit_file), 0, 4000, "",
     "The file for the audit log, which records logins, denied requests and administrative commands as JSON lines. '-' "
     "means standard error. A node that sets a path uses its own. No command can change this setting."},

    {"tls_cert_file", GROUP_TLS, SETTING_PATH, MACHINE, FIELD(tls_cert_file), 0, 1023, "",
     "This node's certificate, in PEM format. With a certificate, 'listen' accepts both TLS and plaintext connections. "
     "The node reloads the certificate, key and CA files when they change."},
    {"tls_key_file", GROUP_TLS, SETTING_PATH, MACHINE, FIELD(tls_key_file), 0, 1023, "",
     "The private key of the certificate, in PEM format.", "the key in tls_cert_file"},
    {"tls_ca_file", GROUP_TLS, SETTING_PATH, MACHINE, FIELD(tls_ca_file), 0, 1023, "",
     "The CA certificates that this node trusts, in PEM format. If it is set, the node also uses TLS to join."},
    {"tls_listen", GROUP_TLS, SETTING_ADDRESS, MACHINE, FIELD(tls_listen), 0, 0, "",
     "A second client address, which accepts only TLS. Requires tls_cert_file."},
    {"tls_only", GROUP_TLS, SETTING_SWITCH, CLUSTER_HIGHEST, FIELD(tls_only), 0, 1, "no",
     "Reject plaintext connections on 'listen'. Requires tls_cert_file."},
    {"tls_client_certs", GROUP_TLS, SETTING_SWITCH, CLUSTER_HIGHEST, FIELD(tls_client_certs), 0, 1, "no",
     "Require TLS clients to present a certificate that was issued by a CA in tls_ca_file. Requires tls_only or "
     "tls_listen."},
    {"metrics_tls", GROUP_TLS, SETTING_SWITCH, CLUSTER_HIGHEST, FIELD(metrics_tls), 0, 1, "no",
     "Require HTTPS on metrics_listen, except for /livez and /readyz. A node with tls_cert_file always accepts HTTPS "
     "there. Requires tls_cert_file."},
    {"peer_tls", GROUP_TLS, SETTING_TEXT, MACHINE, FIELD(peer_tls), 0, 15, "no",
     "Mutual TLS between nodes: 'no', 'accept', 'send' or 'require'. With 'accept', the node accepts TLS and plaintext "
     "connections. With 'send', it also connects with TLS. With 'require', it also rejects plaintext connections. Take "
     "a running cluster through these modes in order. All modes except 'no' need tls_cert_file and tls_ca_file."},
    {"peer_secret_file", GROUP_TLS, SETTING_PATH, MACHINE, FIELD(peer_secret_file), 0, 1023, "",
     "A file with a shared secret that authenticates and encrypts the connections between nodes, as an alternative to "
     "peer_tls.",
     "the systemd credential peer_secret, if present"},
    {"peer_secret_use", GROUP_TLS, SETTING_TEXT, MACHINE, FIELD(peer_secret_use), 0, 15, "",
     "How the node uses the peer secret: 'no', 'accept', 'send' or 'require'. The modes are those of peer_tls.",
     "'require' if there is a secret, otherwise 'no'"},
    {"peer_auth_required", GROUP_TLS, SETTING_SWITCH, CLUSTER_HIGHEST, FIELD(peer_auth_required), 0, 1, "no",
     "Make nodes in the mode 'send' reject plaintext connections too. A node's peer_tls or peer_secret_use gives this "
     "setting: 'yes' in the mode 'require', and 'no' in other modes."},

    {"election_timeout_ms", GROUP_TIMING, SETTING_MS, CLUSTER_HIGHEST, FIELD(election_timeout_ms), 50, 60000, "600ms",
     "How long followers wait for a silent leader before they elect a new leader. Raise it, and heartbeat_ms, if the "
     "nodes are far apart or if your largest value takes longer than this to transfer."},
    {"heartbeat_ms", GROUP_TIMING, SETTING_MS, CLUSTER_HIGHEST, FIELD(heartbeat_ms), 5, 10000, "60ms",
     "The interval between the leader's heartbeats. It must be at most a fifth of election_timeout_ms, whose default "
     "grows with it."},
    {"request_timeout_ms", GROUP_TIMING, SETTING_MS, CLUSTER_HIGHEST, FIELD(request_timeout_ms), 10, 600000, "1500ms",
     "How long a command may wait for the cluster. After that, the node returns an error that says whether the command "
     "may have been applied. Keep it below the clients' own timeouts, so that they receive this error."},
    {"isolation_timeout_s", GROUP_TIMING, SETTING_SECONDS, CLUSTER_COMMONEST, FIELD(isolation_timeout_s), 0, 86400,
     "3s",
     "A node that cannot serve for this long disconnects its clients, so that they use another node. It waits for at "
     "least four times election_timeout_ms. READONLY readers and diagnostics stay connected. 0 disables the timeout."},
    {"read_lease", GROUP_TIMING, SETTING_SWITCH, CLUSTER_LOWEST, FIELD(read_lease), 0, 1, "no",
     "Let the leader serve reads for 5 ms after a quorum has confirmed it, which saves a round trip. Reads stay "
     "linearizable only if no node's monotonic clock stops or runs at less than half the speed of another's. A clock "
     "can stop when a virtual machine is suspended or migrated."},
    {"manual_clock", GROUP_TIMING, SETTING_SWITCH, MACHINE, FIELD(manual_clock), 0, 1, "no",
     "Stop the clock, so that time passes only with 'CLOCK ADVANCE'. This is for tests, and only for a single node."},
    {"manual_clock_runs", GROUP_TIMING, SETTING_SWITCH, MACHINE, FIELD(manual_clock_runs), 0, 1, "no",
     "Let the clock of 'manual_clock' also run at the real pace. 'CLOCK SKIP' and 'CLOCK ADVANCE LIVE' need this."},

    {"max_clients", GROUP_LIMITS, SETTING_COUNT, MACHINE_LIVE, FIELD(max_clients), 1, 1000000, "10000",
     "The maximum number of client connections. At startup, the node lowers it if the process cannot get enough file "
     "descriptors. In a cluster with several users, the last tenth is kept for users with few connections, and 64 more "
     "connections are accepted so that an administrator can always log in."},
    {"max_key_bytes", GROUP_LIMITS, SETTING_BYTES, CLUSTER_HIGHEST, FIELD(max_key_bytes), 1, 1 * MIB, "64k",
     "The maximum size of a key."},
    {"max_value_bytes", GROUP_LIMITS, SETTING_BYTES, CLUSTER_HIGHEST, FIELD(max_value_bytes), 1, 512 * MIB, "8m",
     "The maximum size of a value, and of any other argument that is not a key. Whatever this setting is, a single "
     "write cannot exceed 63 MiB."},
    {"max_request_bytes", GROUP_LIMITS, SETTING_BYTES, CLUSTER_HIGHEST, FIELD(max_request_bytes), 64 * KIB, 1 * GIB,
     "16m",
     "The maximum size of a request with all its arguments, and of a transaction. It must be at least max_key_bytes "
     "plus max_value_bytes, and its default grows with them."},
    {"max_args", GROUP_LIMITS, SETTING_SIZE, CLUSTER_HIGHEST, FIELD(max_args), 16, 1024 * KIB, "65536",
     "The maximum number of arguments in a request."},
    {"max_inline_bytes", GROUP_LIMITS, SETTING_BYTES, CLUSTER_HIGHEST, FIELD(max_inline_bytes), 64, 1 * MIB, "64k",
     "The maximum size of an inline command, which is a command sent as a line of text."},
    {"max_pipeline", GROUP_LIMITS, SETTING_SIZE, CLUSTER_HIGHEST, FIELD(max_pipeline), 1, 10000000, "10000",
     "The maximum number of commands in flight on a connection. At the limit, the node pauses reading from that "
     "connection."},
    {"max_output_bytes", GROUP_LIMITS, SETTING_BYTES, MACHINE_LIVE, FIELD(max_output_bytes), 64 * KIB, 64 * GIB, "64m",
     "The maximum size of the replies that a client has not read yet. The node disconnects a client that exceeds it."},
    {"max_tracking_bytes", GROUP_LIMITS, SETTING_BYTES, MACHINE_LIVE, FIELD(max_tracking_bytes), 1 * KIB, 64 * GIB,
     "64m",
     "The memory for the keys that this node's clients cache with CLIENT TRACKING. At the limit, the node invalidates "
     "the keys that were read least recently."},
    {"max_queue_bytes", GROUP_LIMITS, SETTING_BYTES, MACHINE, FIELD(max_queue_bytes), 1 * MIB, 64 * GIB, "256m",
     "The maximum memory for the commands that wait for the cluster on this node. Pipelines pause at half of it, and "
     "further commands fail with OVERLOADED. It must be at least max_request_bytes. The node uses at most an eighth of "
     "its memory, or what one request needs. The last tenth is kept for users with few commands in the queue."},

    {"cache_bytes", GROUP_STORAGE, SETTING_BYTES, MACHINE, FIELD(cache_bytes), 1 * MIB, 4096 * GIB, "",
     "The maximum memory for the cache of the state file. The data set can be larger than the cache. With many TTLs, "
     "the node uses up to an eighth more.",
     "a quarter of the memory of the machine or the cgroup"},
    {"history_bytes", GROUP_STORAGE, SETTING_BYTES, CLUSTER_LOWEST, FIELD(history_bytes), 0, 64 * GIB, "16m",
     "The memory for recent key changes, which HISTORY returns. A change counts as its key plus 24 bytes. 0 keeps no "
     "history."},
    {"history_value_bytes", GROUP_STORAGE, SETTING_BYTES, CLUSTER_LOWEST, FIELD(history_value_bytes), 0, 64 * GIB,
     "16m", "The memory for the values of recent key changes, which HISTORY WITHVALUES returns. 0 keeps no values."},
    {"flush_interval_ms", GROUP_STORAGE, SETTING_MS, MACHINE, FIELD(flush_interval_ms), 1, 3600000, "300s",
     "The longest time before a change is written to the state file. Changes get there within seconds under light "
     "load, and early when many have accumulated. Durability does not depend on this setting: a write is fsynced to "
     "the Raft log before it is acknowledged."},
    {"checkpoint_bytes", GROUP_STORAGE, SETTING_BYTES, MACHINE, FIELD(checkpoint_bytes), 1 * MIB, 64 * GIB, "64m",
     "Checkpoint the state file when its SQLite write-ahead log reaches this size."},
    {"segment_bytes", GROUP_STORAGE, SETTING_BYTES, MACHINE, FIELD(segment_bytes), 64 * KIB, 4 * GIB, "32m",
     "The size of a segment file of the Raft log."},
    {"log_memory_bytes", GROUP_STORAGE, SETTING_BYTES, MACHINE, FIELD(log_memory_bytes), 1 * MIB, 64 * GIB, "64m",
     "The memory for caching Raft log entries that a slow follower has yet to receive. The node uses at most a "
     "sixteenth of its memory for this cache."},
    {"log_keep_entries", GROUP_STORAGE, SETTING_COUNT64, MACHINE, FIELD(log_keep_entries), 0, UINT64_MAX / 2, "100000",
     "The number of entries before the last checkpoint that log compaction keeps, so that a follower can catch up "
     "without a snapshot. The lower of log_keep_entries and log_keep_bytes applies."},
    {"log_keep_bytes", GROUP_STORAGE, SETTING_BYTES64, MACHINE, FIELD(log_keep_bytes), 0, UINT64_MAX / 2, "",
     "The size of the entries before the last checkpoint that log compaction keeps. Between checkpoints, the log can "
     "grow to twice this size. If you set it, even to 256m, the node keeps this much at all times. CONFIG GET shows "
     "256m in both cases.",
     "256m, but only 32m while no follower is down or behind"},
    {"snapshot_bytes_per_s", GROUP_STORAGE, SETTING_BYTES64, MACHINE, FIELD(snapshot_bytes_per_s), 0, UINT64_MAX / 2,
     "64m",
     "The rate limit, per second, for creating and sending a snapshot, and for creating a backup. 0 disables the "
     "limit."},
    {"disk_reserve_bytes", GROUP_STORAGE, SETTING_BYTES64, MACHINE, FIELD(disk_reserve_bytes), 0, UINT64_MAX / 2, "64m",
     "The free disk space to keep in reserve. When the leader has less, writes fail with MISCONF until space is freed. "
     "Reads and deletes still work."},
    {"data_quota_bytes", GROUP_STORAGE, SETTING_BYTES64, CLUSTER_LOWEST_NONZERO, FIELD(data_quota_bytes), 0,
     UINT64_MAX / 2, "0",
     "The limit on the size of the data. Above it, writes fail with MISCONF, but reads and deletes still work. 0 "
     "disables the quota."},
    {"disk_timeout_ms", GROUP_STORAGE, SETTING_MS, MACHINE, FIELD(disk_timeout_ms), 0, 86400000, "30s",
     "Exit with status 4 if the disk does not respond for this long. 0 disables the timeout."},
    {"apply_timeout_ms", GROUP_STORAGE, SETTING_MS, MACHINE, FIELD(apply_timeout_ms), 0, 86400000, "20s",
     "Restart the node if a command makes no progress for this long, so that 'holdfast status' can report the command. "
     "The "
     "limit doubles with each retry. 0 disables the timeout."},
    {"script_timeout_ms", GROUP_STORAGE, SETTING_MS, CLUSTER_HIGHEST, FIELD(script_timeout_ms), 10, 10000, "1s",
     "Stop a script, and roll it back, when it has used this much CPU time. A script that does real work, such as "
     "running commands, gets up to five times as long. Other writes wait meanwhile."},
    {"scrub_interval_s", GROUP_STORAGE, SETTING_SECONDS, MACHINE, FIELD(scrub_interval_s), 0, 31536000, "86400s",
     "The interval between scrubs. A scrub scans the whole state file for corruption, at a low rate. The first scrub "
     "starts shortly after startup. With 0, only SCRUB START starts a scrub."},

    {"log_level", GROUP_LOGGING, SETTING_LEVEL, MACHINE_LIVE, FIELD(log_level), 0, 0, "info",
     "The lowest severity to log: 'error', 'warning', 'info' or 'debug'. The debug level adds client connections, peer "
     "connection attempts, votes and election steps, flushes and log compaction."},
    {"log_file", GROUP_LOGGING, SETTING_PATH, MACHINE, FIELD(log_file), 0, 4000, "",
     "The file to log to. SIGHUP reopens it, for log rotation.", "standard error"},
    {"log_json", GROUP_LOGGING, SETTING_SWITCH, MACHINE, FIELD(log_json), 0, 1, "no",
     "Write each log line as a JSON object with the fields 'time', 'level' and 'message'."},
    {"slowlog_log_slower_than", GROUP_LOGGING, SETTING_US, MACHINE_LIVE, FIELD(slowlog_log_slower_than), 0, INT64_MAX,
     "10000",
     "Record requests that take at least this many microseconds in the slow log, which SLOWLOG and 'holdfast slow' "
     "show. -1 disables the slow log."},
    {"slowlog_max_len", GROUP_LOGGING, SETTING_SIZE, MACHINE_LIVE, FIELD(slowlog_max_len), 0, CONFIG_SLOWLOG_MAX, "128",
     "The number of requests that the slow log keeps."},
    {"latency_monitor_threshold", GROUP_LOGGING, SETTING_MS, MACHINE_LIVE, FIELD(latency_monitor_threshold), 0,
     86400000, "100ms",
     "Record requests, and phases of requests, that take at least this long as LATENCY events. 0 disables the latency "
     "monitor."},

    {"cluster_facade", GROUP_REDIS, SETTING_SWITCH, CLUSTER_HIGHEST, FIELD(cluster_facade), 0, 1, "no",
     "Appear as a Redis Cluster with one shard, for clients that run in cluster mode. The leader owns all slots, and "
     "the other nodes appear as its replicas."},
    {"sentinel_name", GROUP_REDIS, SETTING_TEXT, CLUSTER_COMMONEST, FIELD(sentinel_name), 1, 63, "mymaster",
     "The master name that Redis Sentinel clients ask for. It resolves to the leader."},
    {"notify_keyspace_events", GROUP_REDIS, SETTING_EVENTS, CLUSTER_COMMONEST, FIELD(notify_keyspace_events), 0, 0,
     "AKE",
     "The keyspace notifications that nodes send to their subscribers, in the letters of Redis. 'K' and 'E' select "
     "the keyspace and keyevent channels. The event classes are 'g' (generic), '$' (string), 'l' (list), 's' (set), "
     "'h' (hash), 'z' (sorted set), 't' (stream), 'x' (expired) and 'A' (all). An empty value turns notifications off. "
     "WATCH, WAITFOR and HISTORY do not depend on this setting."},
};
#define SETTINGS_N countof(settings)
static_assert(SETTINGS_N <= CONFIG_SETTINGS_MAX, "raise CONFIG_SETTINGS_MAX");

int config_fail(char error[CONFIG_ERROR_MAX], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(error, CONFIG_ERROR_MAX, format, args);
    va_end(args);
    secret_hide_logins(error);
    return -1;
}

/* ---- The list ---- */

const struct config_setting *config_setting_at(size_t i)
{
    return i < SETTINGS_N ? &settings[i] : NULL;
}

/* max_clients, as flags have it: max-clients; or in capitals. */
static bool is_name(const char *name, const char *said, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (name[i] != (said[i] == '-' ? '_' : tolower((unsigned char)said[i])))
            return false; /* At the name's end, too. */
    return name[len] == '\0';
}

const struct config_setting *config_setting_find(const char *name, size_t len)
{
    for (size_t i = 0; i < SETTINGS_N; i++)
        if (is_name(settings[i].name, name, len))
            return &settings[i];
    return NULL;
}

const struct config_setting *config_setting_named(const char *name)
{
    const struct config_setting *setting = config_setting_find(name, strlen(name));
    assert(setting != nullptr);
    return setting;
}

const char *config_setting_name(const struct config_setting *setting)
{
    return setting->name;
}

bool config_setting_is_live(const struct config_setting *setting)
{
    return setting->owner != MACHINE;
}

bool config_setting_is_shared(const struct config_setting *setting)
{
    return setting->owner > MACHINE_LIVE;
}

bool config_setting_is_path(const struct config_setting *setting)
{
    return setting->type == SETTING_PATH;
}

size_t config_setting_index(const struct config_setting *setting)
{
    return (size_t)(setting - settings);
}

bool config_setting_is_secret(const struct config_setting *setting)
{
    return setting->type == SETTING_SECRET;
}
