/* edits.h - how a node's own settings, from its file, environment and flags, change the cluster's (values.h).
 *
 * The map remembers what each node gave last. A value that differs from that is an *edit*, and applies to the cluster.
 * A missing value changes nothing. A node that the map does not know yet has made no edit: its values apply only to
 * settings that nobody has ever set, so an outdated file on a new machine undoes nothing. */
#pragma once
#include "node/settings/cluster/values.h"
#include "store/codec/user.h"

/* As the last password of a node: its next one is no edit, and replaces no password of the user default. */
#define EDITS_UNKNOWN_PASSWORD "?"

enum edits_mode {
    EDITS_SHARED,  /* For the log. A requirement waits until every node can enforce it. */
    EDITS_PREVIEW, /* For the node itself, which enforces its edits at once. */
    EDITS_LOCAL,   /* Below feature level 7, where each node has a map of its own, and no file changes a user. */
};

struct edits {
    uint64_t node;
    struct bytes given; /* A map with the keys NAME and lacks.NAME. */
    const struct user *default_user;
    enum edits_mode mode;
    char new_password[USER_HASH_CHARS + 1]; /* A result: the hash that replaces the user's passwords, or "". */
};

/* Changes the map. A second call with the same arguments changes nothing. */
void edits_take(struct edits *e, struct buf *map);
/* For a node that is away. Its file probably gets the same edits as those of the others, and must not repeat them when
 * it returns, because the cluster may have a later value by then. */
void edits_note_missed(uint64_t node, struct bytes before, struct buf *after);
/* Does this hash log in as the user default? */
bool edits_password_is_valid(struct bytes map, const struct user *default_user, const char *hash);

enum edit_state {
    EDIT_AGREES,
    EDIT_DIFFERS, /* The node gives another value than the cluster has. */
    EDIT_REMOVED, /* The node no longer gives the value, which the cluster keeps. */
    EDIT_WAITS,   /* Only this node enforces the value, because another one cannot. */
    EDIT_PARTIAL, /* The user default had the node's new password already, and so has kept the previous one. */
    EDIT_UNKNOWN, /* The password has no effect. It is a former one from before level 7, or an edit from that time. */
};

/* Compares what a node gives with a map that has taken it. */
enum edit_state edits_compare(const struct edits *e, struct bytes map, const struct config_setting *setting);
