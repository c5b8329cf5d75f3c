/* past_state.h - what a key was at a moment, and what the commands that read or revert versions share. */
#pragma once
#include "store/versions/key_history.h"

#define VERSIONS_TEXT_BYTES 512
/* For "%.*s". */
#define SHOW_KEY(key) SHOW(jobs_truncate(key, 128))

/* A revision or a Unix time, or TARGET_PREVIOUS. */
struct target {
    enum version_target kind;
    int64_t n;
};

enum past_state {
    PAST_UNKNOWN,
    PAST_ABSENT,  /* The key had not been created yet. */
    PAST_CURRENT, /* The key has not changed since. */
    PAST_VERSION, /* It was the version at the position that is returned. */
};

/* These return false or NULL after they have replied with an error. */
bool versions_have_level(struct op_context *cx);
/* The rule of a key or of a prefix. */
const struct version_rule *versions_require_rule(struct op_context *cx, struct bytes key);
/* The target in the command's first two numbers. */
bool versions_read_target(struct op_context *cx, const struct command *c, struct target *ret);

/* Is the moment not after the target? */
bool target_reaches(struct target target, struct version_moment moment);
enum past_state past_state_at(struct key_history *h, const struct version_rule *rule, struct target target,
                              uint64_t *ret_position);
/* Explains PAST_UNKNOWN. The history is NULL for a whole prefix. */
void past_state_explain(struct key_history *h, const struct version_rule *rule, char ret[VERSIONS_TEXT_BYTES]);
/* Are the type and the value the same, as far as they are kept? */
bool versions_are_equal(const struct version *a, const struct version *b);

/* Appends a name and the type of the version, and a name and its value. */
void versions_reply_value(struct op_context *cx, const char *type_name, const char *value_name,
                          const struct version *v);

/* A reply whose cursor precedes its items. Between these two calls, cx->out collects the items. */
struct versions_page {
    struct outcome_buf items, *out;
    uint32_t n, count;
    uint64_t work_end;
};
void versions_page_begin(struct op_context *cx, int64_t count, struct versions_page *ret);
bool versions_page_is_full(struct op_context *cx, const struct versions_page *page);
/* Restores cx->out. The caller appends the head of the reply, and then calls jobs_reply_items(). */
void versions_page_end(struct op_context *cx, struct versions_page *page);
