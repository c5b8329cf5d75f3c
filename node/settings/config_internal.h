/* config_internal.h - what the table of settings (config.c) shares with the value parsers (values.c), the sources
 * (sources.c), the cross-checks (cross_check.c) and the help text (help.c). */
#pragma once
#include "node/settings/config.h"

enum setting_type {
    SETTING_TEXT,
    SETTING_SECRET, /* A text that is not shown. */
    SETTING_SHA256, /* 64 hex digits, or empty. */
    SETTING_PATH,
    SETTING_ADDRESS,
    SETTING_LEVEL,
    SETTING_EVENTS, /* Redis's letters for keyspace notifications. */
    SETTING_MEMBERS,
    SETTING_ID,        /* uint64_t */
    SETTING_COUNT,     /* unsigned */
    SETTING_SIZE,      /* size_t, a plain count */
    SETTING_BYTES,     /* size_t, with k, m, g */
    SETTING_COUNT64,   /* uint64_t, a plain count */
    SETTING_BYTES64,   /* uint64_t, with k, m, g */
    SETTING_MS,        /* unsigned milliseconds */
    SETTING_SWITCH,    /* bool: yes or no; alone as a flag: yes */
    SETTING_ADDRESSES, /* host:port,... */
    SETTING_SECONDS,   /* unsigned seconds */
    SETTING_US,        /* int64_t microseconds, or -1 */
};

/* The headings of --help, in order. */
enum setting_group {
    GROUP_NODE,
    GROUP_NETWORK,
    GROUP_JOINING,
    GROUP_AUTHENTICATION,
    GROUP_TLS,
    GROUP_TIMING,
    GROUP_LIMITS,
    GROUP_STORAGE,
    GROUP_LOGGING,
    GROUP_REDIS,
    GROUPS_N,
};

/* Whose a setting is. The cluster's settings are replicated, and all of them are live. Their constant also says which
 * value prevails when nodes disagree at an upgrade: the safer one, or the one that fails no client. 'no' is below 'yes'. */
enum setting_owner {
    MACHINE = 1, /* A change needs a restart. */
    MACHINE_LIVE,
    CLUSTER_LOWEST,
    CLUSTER_LOWEST_NONZERO,
    CLUSTER_HIGHEST,
    CLUSTER_COMMONEST, /* Among the values that are not empty. */
};

struct config_setting {
    const char *name;
    enum setting_group group;
    enum setting_type type;
    enum setting_owner owner;
    size_t offset, size;
    uint64_t min, max;
    const char *fallback; /* The default, as text. */
    const char *help;     /* Full sentences. help.c adds the default, the range and whether a restart is needed. */
    const char *if_unset; /* What applies when fallback is empty; NULL: nothing does. */
};

#define CONFIG_RANGE_MAX 64
/* Writes the range of a numeric setting in the setting's unit, such as "64k to 1g". */
void config_format_range(const struct config_setting *setting, char text[CONFIG_RANGE_MAX]);

/* Write the message into error, and return -1. */
[[gnu::format(printf, 2, 3)]] int config_fail(char error[CONFIG_ERROR_MAX], const char *format, ...);
