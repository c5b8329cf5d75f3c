/* contents.h - the counts by which a user compares a backup, an export, and what was imported from them. */
#pragma once
#include <jansson.h>
#include <stdint.h>

enum content {
    CONTENT_KEYS,
    CONTENT_QUEUES,
    CONTENT_JOBS,
    CONTENT_WORKFLOWS,
    CONTENT_SCHEDULES,
    CONTENT_USERS,
    CONTENT_RULES,
    CONTENT_VERSIONS,
    CONTENTS
};

struct contents {
    uint64_t n[CONTENTS];
};

#define CONTENTS_TEXT_BYTES 300

/* A plural noun. Up to CONTENT_USERS, it is also a field of the JSON output, and never changes. */
const char *content_name(enum content kind);
/* "5 keys, 1 queue and 100 jobs": the keys, and the other counts that are not 0. Returns ret. */
const char *contents_text(const struct contents *c, char ret[CONTENTS_TEXT_BYTES]);
/* An object with the counts up to CONTENT_USERS. NULL: out of memory. */
json_t *contents_json(const struct contents *c);
