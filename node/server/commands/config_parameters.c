/* config_parameters.c - see config_parameters.h. */
#include "node/server/commands/config_parameters.h"
#include "node/server/member/backup/saver.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

/* Where a parameter has its value from. */
enum parameter_source {
    FROM_FIXED,   /* Always this. */
    FROM_SETTING, /* One of ours, in Redis's unit (plain bytes, plain seconds). */
    FROM_LEVEL,   /* log_level in Redis's words */
    FROM_PORT,
    FROM_BIND,
    FROM_MEMORY, /* Always this, and what is given must be a memory value. */
};

struct parameter {
    const char *name;
    enum parameter_source source;
    const char *value; /* The fixed value, or our setting's name. */
};

static const struct parameter parameters[] = {
    {"appendfsync", FROM_FIXED, "always"},
    {"appendonly", FROM_FIXED, "yes"},
    {"bind", FROM_BIND, NULL},
    {"client-output-buffer-limit", FROM_FIXED, "normal 0 0 0 slave 0 0 0 pubsub 0 0 0"},
    {"client-query-buffer-limit", FROM_SETTING, "max_request_bytes"},
    {"cluster-enabled", FROM_SETTING, "cluster_facade"},
    {"databases", FROM_FIXED, "16"},
    {"dbfilename", FROM_FIXED, SAVER_FILE},
    {"dir", FROM_SETTING, "data_dir"},
    {"enable-debug-command", FROM_FIXED, "no"},
    {"hz", FROM_FIXED, "10"},
    {"io-threads", FROM_FIXED, "1"},
    {"latency-monitor-threshold", FROM_SETTING, "latency_monitor_threshold"},
    {"latency-tracking", FROM_FIXED, "yes"},
    {"logfile", FROM_SETTING, "log_file"},
    {"loglevel", FROM_LEVEL, NULL},
    {"maxclients", FROM_SETTING, "max_clients"},
    {"maxmemory", FROM_MEMORY, "0"},
    {"maxmemory-policy", FROM_FIXED, "noeviction"},
    {"maxmemory-samples", FROM_FIXED, "5"},
    {"min-replicas-to-write", FROM_FIXED, "0"},
    {"notify-keyspace-events", FROM_SETTING, "notify_keyspace_events"},
    {"port", FROM_PORT, NULL},
    {"proto-max-bulk-len", FROM_SETTING, "max_value_bytes"},
    {"protected-mode", FROM_SETTING, "protected_mode"},
    {"replica-read-only", FROM_FIXED, "no"},
    {"save", FROM_FIXED, ""},
    {"slowlog-log-slower-than", FROM_SETTING, "slowlog_log_slower_than"},
    {"slowlog-max-len", FROM_SETTING, "slowlog_max_len"},
    {"supervised", FROM_FIXED, "no"},
    {"tcp-backlog", FROM_SETTING, "tcp_backlog"},
    {"tcp-keepalive", FROM_SETTING, "tcp_keepalive_s"},
    {"timeout", FROM_SETTING, "client_idle_s"},
};
#define PARAMETERS_N countof(parameters)

/* Ours have fewer levels than Redis: the first of these rows that fits is the one told. */
static const struct {
    const char *redis, *ours;
} levels[] = {
    {"debug", "debug"}, {"notice", "info"}, {"warning", "warning"}, {"nothing", "error"}, {"verbose", "info"}};
#define LEVELS_N countof(levels)

static void plain_number(char *text, size_t cap)
{
    uint64_t n;
    if (config_bytes_from_text(text, &n))
        snprintf(text, cap, "%" PRIu64, n);
}

void parameter_value(struct server *s, const struct parameter *p, char *text, size_t cap)
{
    const struct config *config = server_config(s);
    char port[16];
    switch (p->source) {
    case FROM_FIXED:
    case FROM_MEMORY:
        snprintf(text, cap, "%s", p->value);
        return;
    case FROM_SETTING:
        config_format(config, config_setting_named(p->value), text, cap);
        plain_number(text, cap);
        return;
    case FROM_LEVEL:
        for (size_t i = LEVELS_N; i-- > 0;)
            if (strcmp(levels[i].ours, config->log_level) == 0)
                snprintf(text, cap, "%s", levels[i].redis);
        return;
    case FROM_PORT:
        snprintf(text, cap, "%u", server_port(s));
        return;
    case FROM_BIND:
        config_split_address(config->listen, text, cap, port, sizeof port);
        return;
    }
}

const struct parameter *parameter_at(size_t i)
{
    return i < PARAMETERS_N ? &parameters[i] : nullptr;
}

const struct parameter *parameter_find(const struct bytes *name)
{
    for (size_t i = 0; i < PARAMETERS_N; i++)
        if (arg_is(name, parameters[i].name))
            return &parameters[i];
    return nullptr;
}

const char *parameter_name(const struct parameter *p)
{
    return p->name;
}

const struct config_setting *parameter_setting(const struct parameter *p)
{
    if (p->source == FROM_LEVEL)
        return config_setting_named("log_level");
    return p->source == FROM_SETTING ? config_setting_named(p->value) : nullptr;
}

static bool translate_level(char value[CONFIG_VALUE_MAX], char why[CONFIG_ERROR_MAX])
{
    for (size_t i = 0; i < LEVELS_N; i++) {
        if (strcasecmp(levels[i].redis, value) == 0) {
            snprintf(value, CONFIG_VALUE_MAX, "%s", levels[i].ours);
            return true;
        }
    }
    snprintf(why, CONFIG_ERROR_MAX,
             "argument(s) must be one of the following: debug, verbose, notice, warning, nothing");
    return false;
}

bool parameter_translate(struct server *s, const struct parameter *p, char value[CONFIG_VALUE_MAX],
                         char why[CONFIG_ERROR_MAX])
{
    char now[CONFIG_VALUE_MAX] = "";
    uint64_t bytes;
    if (p->source == FROM_LEVEL)
        return translate_level(value, why);
    if (p->source == FROM_SETTING)
        return true;
    parameter_value(s, p, now, sizeof now);
    if (p->source == FROM_MEMORY && !config_bytes_from_text(value, &bytes)) {
        snprintf(why, CONFIG_ERROR_MAX, "argument must be a memory value");
        return false;
    }
    snprintf(why, CONFIG_ERROR_MAX, "Holdfast cannot change this Redis parameter; its value is '%.60s'", now);
    return strcasecmp(now, value) == 0 || (p->source == FROM_MEMORY && bytes == 0);
}
