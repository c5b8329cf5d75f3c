/* config.c - the table of settings. A row says what a setting accepts, its default, and its text in --help. */
#include "node/settings/config_internal.h"
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#define FIELD(name) offsetof(struct config, name), sizeof(((struct config *)0)->name)
#define KIB 1024ull
#define MIB (1024ull * KIB)
#define GIB (1024ull * MIB)

static const struct config_setting settings[] = {
    {"node_id", SETTING_ID, false, FIELD(node_id), 0, UINT32_MAX, "0",
     "This node's number, one of members. 0: that of the entry that is peer_listen, or of the only one; for a node "
     "that joins the next free one."},
    {"cluster_name", SETTING_TEXT, false, FIELD(cluster_name), 1, 63, "holdfast",
     "Nodes of different clusters refuse each other: name and members make the cluster id of a new one."},
    {"data_dir", SETTING_PATH, false, FIELD(data_dir), 1, 4000, "./data",
     "Folder for the log and the state. Made if missing."},
    {"listen", SETTING_ADDRESS, false, FIELD(listen), 0, 0, "127.0.0.1:7401", "Address for clients."},
    {"advertise", SETTING_ADDRESS, false, FIELD(advertise), 0, 0, "",
     "Address that others are told for clients of this node; needed when listen is 0.0.0.0 or ::. Default: listen."},
    {"metrics_listen", SETTING_ADDRESS, false, FIELD(metrics_listen), 0, 0, "",
     "Address for HTTP: a page for browsers, /metrics, /livez and /readyz. Default: none."},
    {"page_lock_names", SETTING_SWITCH, true, FIELD(page_lock_names), 0, 1, "no",
     "The page at metrics_listen shows the names of locks, which may be those of keys."},
    {"peer_listen", SETTING_ADDRESS, false, FIELD(peer_listen), 0, 0, "",
     "Address for the other nodes. Default: this node's entry of members."},
    {"members", SETTING_MEMBERS, false, FIELD(members), 0, 0, "",
     "The first set of nodes: id=host:port,id=host:port,... of their peer addresses; later, where else they may be. "
     "Default: this node alone."},
    {"join", SETTING_ADDRESSES, false, FIELD(join), 0, 0, "",
     "Client addresses of a running cluster, host:port,...: with an empty data_dir, become a member of it."},
    {"join_token", SETTING_SECRET, false, FIELD(join_token), 0, 127, "",
     "Secret for joining: from 'holdfast member token', or this same setting of the node that is asked."},
    {"join_token_file", SETTING_PATH, false, FIELD(join_token_file), 0, 4000, "",
     "File that holds join_token. Default: systemd's credential join_token, if there is one."},
    {"auto_join", SETTING_SWITCH, false, FIELD(auto_join), 0, 1, "no",
     "For containers: with an empty data_dir, join, in the place of whoever had this peer_listen; found the cluster "
     "only if all of members are empty."},
    {"learner", SETTING_SWITCH, false, FIELD(learner), 0, 1, "no",
     "When joining: stay a learner, which follows the log and has no vote."},
    {"replace", SETTING_ID, false, FIELD(replace), 0, UINT32_MAX, "0",
     "When joining: take the place of this node, which is removed. 0: of nobody."},
    {"requirepass", SETTING_SECRET, true, FIELD(requirepass), 0, 1024, "",
     "Password that clients need at this node, unless ACL SETUSER has given the default user one. Default: none."},
    {"requirepass_file", SETTING_PATH, false, FIELD(requirepass_file), 0, 4000, "",
     "File that holds requirepass. Default: systemd's credential requirepass, if there is one."},
    {"inherit_protection", SETTING_SWITCH, false, FIELD(inherit_protection), 0, 1, "yes",
     "Enforce the cluster's password and TLS requirements even if this node's settings lack them."},
    {"audit_file", SETTING_PATH, false, FIELD(audit_file), 0, 4000, "",
     "File for logins, refusals and what operators change, as lines of JSON; -: standard error. Default: none."},
    {"feature_level_max", SETTING_COUNT, true, FIELD(feature_level_max), 0, 255, "0",
     "The cluster's feature level does not rise past this, so that an upgrade can be taken back; 0: it rises when all "
     "members can."},
    {"tls_cert_file", SETTING_PATH, false, FIELD(tls_cert_file), 0, 1023, "",
     "This node's certificate, in PEM. With it, listen takes TLS beside plain connections. Read again when it "
     "changes."},
    {"tls_key_file", SETTING_PATH, false, FIELD(tls_key_file), 0, 1023, "", "Its key. Default: in tls_cert_file."},
    {"tls_ca_file", SETTING_PATH, false, FIELD(tls_ca_file), 0, 1023, "",
     "The authorities whose certificates are believed. With it, join asks by TLS."},
    {"tls_listen", SETTING_ADDRESS, false, FIELD(tls_listen), 0, 0, "",
     "A second address for clients, which takes TLS only. Default: none."},
    {"tls_only", SETTING_SWITCH, false, FIELD(tls_only), 0, 1, "no", "listen takes no plain connections."},
    {"tls_client_certs", SETTING_SWITCH, false, FIELD(tls_client_certs), 0, 1, "no",
     "Clients that speak TLS must show a certificate by tls_ca_file."},
    {"metrics_tls", SETTING_SWITCH, false, FIELD(metrics_tls), 0, 1, "no",
     "metrics_listen speaks HTTPS instead of HTTP."},
    {"peer_tls", SETTING_TEXT, false, FIELD(peer_tls), 0, 15, "no",
     "Certificates between nodes: no, accept, send or require. A running cluster takes these steps one by one."},
    {"peer_secret_file", SETTING_PATH, false, FIELD(peer_secret_file), 0, 1023, "",
     "A secret by which nodes without certificates know each other. Default: the systemd credential peer_secret, if "
     "any."},
    {"peer_secret_use", SETTING_TEXT, false, FIELD(peer_secret_use), 0, 15, "",
     "The steps of peer_tls, for that secret. Default: require, if there is one."},
    {"election_timeout_ms", SETTING_MS, false, FIELD(election_timeout_ms), 50, 60000, "600",
     "A leader unheard of for so long is replaced."},
    {"heartbeat_ms", SETTING_MS, false, FIELD(heartbeat_ms), 5, 10000, "60",
     "How often a leader speaks; at most a fifth of election_timeout_ms."},
    {"read_lease", SETTING_SWITCH, false, FIELD(read_lease), 0, 1, "no",
     "A leader answers reads for 5 ms without asking a majority. They stay linearizable unless its clock runs less "
     "than half as fast as another node's, or stops, as when a machine is suspended or migrated."},
    {"request_timeout_ms", SETTING_MS, true, FIELD(request_timeout_ms), 10, 600000, "1500",
     "After so long a command is answered with what is known of it. Keep it below the clients' own timeout."},
    {"max_key_bytes", SETTING_BYTES, true, FIELD(max_key_bytes), 1, 1 * MIB, "64k", "Longest key."},
    {"max_value_bytes", SETTING_BYTES, true, FIELD(max_value_bytes), 1, 512 * MIB, "8m", "Longest value."},
    {"max_request_bytes", SETTING_BYTES, true, FIELD(max_request_bytes), 64 * KIB, 1 * GIB, "16m",
     "Largest request, all arguments together."},
    {"max_args", SETTING_SIZE, true, FIELD(max_args), 16, 1024 * KIB, "65536", "Most arguments of one request."},
    {"max_inline_bytes", SETTING_BYTES, true, FIELD(max_inline_bytes), 64, 1 * MIB, "64k", "Longest inline command."},
    {"max_pipeline", SETTING_SIZE, true, FIELD(max_pipeline), 1, 10000000, "10000",
     "Commands of one connection under way; past that it is not read."},
    {"max_output_bytes", SETTING_BYTES, true, FIELD(max_output_bytes), 64 * KIB, 64 * GIB, "64m",
     "Replies one connection may leave unread before it is closed."},
    {"max_clients", SETTING_COUNT, true, FIELD(max_clients), 1, 1000000, "10000", "Most client connections."},
    {"max_queue_bytes", SETTING_BYTES, false, FIELD(max_queue_bytes), 1 * MIB, 64 * GIB, "256m",
     "Commands waiting in this node; past that they are refused with OVERLOADED."},
    {"history_bytes", SETTING_BYTES, false, FIELD(history_bytes), 0, 64 * GIB, "16m",
     "Memory for the last changes of keys, which HISTORY answers from; 0: none."},
    {"cache_bytes", SETTING_BYTES, false, FIELD(cache_bytes), 1 * MIB, 4096 * GIB, "256m",
     "Memory for rows. Many TTLs take up to an eighth more."},
    {"flush_interval_ms", SETTING_MS, false, FIELD(flush_interval_ms), 1, 3600000, "300s",
     "How long changes wait at most before they are written into the state file (the log has them at once)."},
    {"checkpoint_bytes", SETTING_BYTES, false, FIELD(checkpoint_bytes), 1 * MIB, 64 * GIB, "64m",
     "The state file is checkpointed when its journal has grown so far."},
    {"segment_bytes", SETTING_BYTES, false, FIELD(segment_bytes), 64 * KIB, 4 * GIB, "64m", "Size of a log file."},
    {"log_memory_bytes", SETTING_BYTES, false, FIELD(log_memory_bytes), 1 * MIB, 64 * GIB, "64m",
     "Recent log entries kept in memory."},
    {"log_keep_entries", SETTING_COUNT64, false, FIELD(log_keep_entries), 0, UINT64_MAX / 2, "100000",
     "Log entries kept behind the checkpoint, for followers that were away."},
    {"log_keep_bytes", SETTING_BYTES64, false, FIELD(log_keep_bytes), 0, UINT64_MAX / 2, "256m",
     "The same in bytes; whichever is less."},
    {"snapshot_bytes_per_s", SETTING_BYTES64, false, FIELD(snapshot_bytes_per_s), 0, UINT64_MAX / 2, "64m",
     "How fast a copy of the state is made and sent to a node that joins or was away for long; 0: as fast as it goes."},
    {"disk_reserve_bytes", SETTING_BYTES64, false, FIELD(disk_reserve_bytes), 0, UINT64_MAX / 2, "64m",
     "With less free space on the disk, writes other than deletes are refused with MISCONF."},
    {"disk_timeout_ms", SETTING_MS, false, FIELD(disk_timeout_ms), 0, 86400000, "30000",
     "A node whose disk does not answer for so long exits; 0: it waits for ever."},
    {"scrub_interval_s", SETTING_SECONDS, false, FIELD(scrub_interval_s), 0, 31536000, "86400",
     "How often all of the state file is looked at, and once after each start; 0: only when asked (SCRUB START)."},
    {"log_level", SETTING_LEVEL, true, FIELD(log_level), 0, 0, "info", "error, warning, info or debug."},
    {"log_file", SETTING_PATH, false, FIELD(log_file), 0, 4000, "", "File to log to. Default: standard error."},
    {"log_json", SETTING_SWITCH, false, FIELD(log_json), 0, 1, "no", "Log lines of JSON: time, level, message."},
    {"tcp_backlog", SETTING_COUNT, false, FIELD(tcp_backlog), 1, 65535, "511", "Clients that may wait to be accepted."},
    {"tcp_keepalive_s", SETTING_SECONDS, true, FIELD(tcp_keepalive_s), 0, 86400, "300",
     "Silent client connections are probed after so long; 0: never."},
    {"client_idle_s", SETTING_SECONDS, true, FIELD(client_idle_s), 0, 31536000, "0",
     "Clients idle for so long are closed; 0: never."},
    {"slowlog_log_slower_than", SETTING_US, true, FIELD(slowlog_log_slower_than), 0, INT64_MAX, "10000",
     "Requests that took so many microseconds are noted for SLOWLOG; -1: none are."},
    {"slowlog_max_len", SETTING_SIZE, true, FIELD(slowlog_max_len), 0, CONFIG_SLOWLOG_MAX, "128",
     "Slow requests that are kept."},
    {"latency_monitor_threshold", SETTING_MS, true, FIELD(latency_monitor_threshold), 0, 86400000, "100",
     "What took so long is noted for LATENCY; 0: nothing is."},
    {"cluster_facade", SETTING_SWITCH, false, FIELD(cluster_facade), 0, 1, "no",
     "Be a Redis Cluster of one shard for clients that know it: all slots are the leader's, the others its replicas."},
    {"sentinel_name", SETTING_TEXT, false, FIELD(sentinel_name), 1, 63, "mymaster",
     "What clients of Redis Sentinel call the master they ask for: it is the leader."},
};
#define SETTINGS_N (sizeof settings / sizeof *settings)
_Static_assert(SETTINGS_N <= CONFIG_SETTINGS_MAX, "raise CONFIG_SETTINGS_MAX");

int config_fail(char error[CONFIG_ERROR_MAX], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(error, CONFIG_ERROR_MAX, format, args);
    va_end(args);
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

const char *config_setting_name(const struct config_setting *setting)
{
    return setting->name;
}

const char *config_setting_help(const struct config_setting *setting)
{
    return setting->help;
}

bool config_setting_is_live(const struct config_setting *setting)
{
    return setting->live;
}

bool config_setting_is_secret(const struct config_setting *setting)
{
    return setting->type == SETTING_SECRET;
}

/* ---- Help ---- */

void config_print_help(void)
{
    printf("holdfastd " HOLDFAST_VERSION " - one node of a Holdfast cluster\n\n"
           "usage: holdfastd [--config FILE] [--check] [--SETTING VALUE]...\n\n"
           "  --config FILE   read settings from FILE (name = value lines; also HOLDFAST_CONFIG)\n"
           "  --check         check the settings and exit\n"
           "  --version       say the version and exit\n"
           "  --help          this text\n\n"
           "Settings, with their defaults. A flag goes before the environment, the environment before the file.\n"
           "--max-key-bytes is HOLDFAST_MAX_KEY_BYTES in the environment and max_key_bytes in the file. Sizes take\n"
           "k, m and g (of 1024), durations ms and s, addresses are host:port.\n\n");
    for (size_t i = 0; i < SETTINGS_N; i++) {
        char flag[64];
        snprintf(flag, sizeof flag, "--%s", settings[i].name);
        for (char *c = flag; *c != '\0'; c++)
            *c = *c == '_' ? '-' : *c;
        printf("  %-27s %s%s%s%s\n", flag, settings[i].help, *settings[i].fallback != '\0' ? " [" : "",
               settings[i].fallback, *settings[i].fallback != '\0' ? "]" : "");
    }
    printf("\nExit status: 0 drained after SIGTERM, SIGINT or SHUTDOWN; 1 bad settings; 2 data directory foreign, "
           "corrupt,\n"
           "locked or not writable; 3 cannot listen; 4 the disk failed at run time; 5 out of memory or internal "
           "failure;\n6 the cluster has removed this node, or its disk is not the one it had.\n");
}
