/* version.h - the versions of keys, and the rules that say which keys have them. Feature level 5. */
#pragma once
#include "store/codec/command.h"
#include "store/codec/user.h"

#define VERSION_RULES_MAX 1000
#define VERSION_PREFIX_BYTES_MAX 255
#define VERSION_LAST_DEFAULT 100
#define VERSION_LAST_MAX 10000
#define VERSION_FOR_MS_DEFAULT (90 * 86400000ll)
#define VERSION_FOR_MS_MAX (3650 * 86400000ll)
#define VERSION_EVENT_BYTES_MAX 32
#define VERSION_PAGE_DEFAULT 100
#define VERSION_PAGE_MAX 10000
#define VERSION_LOAD_ARGS 10       /* Of one version in VERSIONS LOAD. */
#define VERSION_OVERHEAD_BYTES 512 /* About what one version changes, without its key and value. */
/* Of a command that changes whole databases. They take about as long as the work limit allows other commands. */
#define VERSION_BULK_KEYS_MAX 50000

/* The field of a change, in the replies of reverts, that has a message for a person. */
#define VERSION_FIELD_REMARK "warning"

/* A point in the history of the cluster. */
struct version_moment {
    uint64_t revision;
    int64_t time_ms; /* Unix time. */
};

/* Moves a moment forward to another. False: it was not earlier. */
static inline bool version_moment_advance(struct version_moment *m, struct version_moment to)
{
    bool is_earlier = m->revision < to.revision || m->time_ms < to.time_ms;
    m->revision = to.revision > m->revision ? to.revision : m->revision;
    m->time_ms = to.time_ms > m->time_ms ? to.time_ms : m->time_ms;
    return is_earlier;
}

/* The rule with the longest prefix applies to a key. */
struct version_rule {
    unsigned database;
    struct bytes prefix;
    uint32_t last;               /* The most versions of one key. 0: the keys have no versions. */
    int64_t for_ms;              /* How long a version is kept after it was replaced. */
    struct version_moment since; /* From here on, a key without versions has not changed. */
    /* Level 6. Clients do not see the rule, and it has the limits of the next shorter one. It remains only because less
     * is known about the past of its keys than that rule's `since` says. */
    bool is_stopped;
};

/* Stored in rows, and part of VERSIONS LOAD. */
enum version_flag {
    VERSION_HAS_VALUE = 1 << 0,
    VERSION_IS_FIRST = 1 << 1,  /* The key did not exist before, and has no earlier version. */
    VERSION_CONTINUES = 1 << 2, /* One transaction or script has made this version and the one before. */
    VERSION_IS_EPHEMERAL = 1 << 3,
    VERSION_IS_IMPORTED = 1 << 4, /* VERSIONS LOAD has added it, so this cluster has not verified its author. */
    VERSION_FLAGS = (1 << 5) - 1,
    /* Level 7. These two are only in rows. */
    VERSION_IS_EXTRA = 1 << 5,          /* A repeat that a revert needs, and that does not count against `last`. */
    VERSION_CONTINUES_REPEATS = 1 << 6, /* Its transaction had only repeated the value before. */
};

/* The state of a key after one change. */
struct version {
    struct version_moment at;
    struct author author;
    struct bytes event;
    enum value_type type; /* VALUE_NIL: the key does not exist. */
    struct bytes value;   /* Only with VERSION_HAS_VALUE. */
    int64_t ttl_ms;       /* What was left at the change. 0: the key had no TTL. */
    unsigned flags;
};

/* How a command names a moment. In encoded commands. */
enum version_target { TARGET_PREVIOUS, TARGET_REVISION, TARGET_TIME, TARGET_AGO };

/* The numbers of OP_VERSIONS_KEEP. The wall clock starts the cluster's time, as in the commands of jobs. */
enum { KEEP_WALL, KEEP_LAST, KEEP_FOR, KEEP_SINCE_REVISION, KEEP_SINCE_TIME, KEEP_NUMS };

/* Reads the VERSION_LOAD_ARGS arguments of one version in VERSIONS LOAD. Returns NULL, or why they are invalid. */
const char *version_args_read(const struct bytes *args, struct version *ret);
/* The same for all versions of a key. *ret is the newest. */
const char *version_args_check(const struct bytes *args, size_t n, struct version *ret);

/* The name of a string's type, or that of a collection's kind. NULL for VALUE_NIL. */
static inline const char *version_type_name(enum value_type type)
{
    if (type == VALUE_NIL)
        return NULL;
    return value_kind(type) == KIND_STRING ? value_type_name(type) : value_kind_name(value_kind(type));
}
