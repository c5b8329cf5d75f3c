/* retention.h - adds versions, and removes those that their rule no longer keeps.
 *
 * A key that has a rule but no versions has not changed since the rule's `since`. When the last version of a deleted
 * key expires, that moment therefore moves forward. */
#pragma once
#include "store/versions/key_history.h"

/* Stores the notes of the op that has just ended (store/context/version_notes.h). */
void versions_record(struct op_context *cx);
/* key_history_open(), which first stores a derived version. */
bool versions_open_for_change(struct op_context *cx, struct bytes key, struct key_history *ret);
/* Appends a version at the present time, and stores the history. */
void versions_add(struct key_history *h, const struct version_rule *rule, struct version version);
/* Applies the rule's limits, sets the timer, and stores the history. Without a rule, the history is deleted. */
void versions_apply_rule(struct key_history *h);
/* The baseline of a key without versions: its present state, dated to the start of the rule. */
struct version versions_baseline(struct op_context *cx, const struct version_rule *rule, struct version present);

/* Moves the start of a rule forward, unless it is later already. */
void versions_move_since(struct op_context *cx, struct version_rule rule, struct version_moment to);

/* Applies a changed rule to the keys of the current database with this prefix: to some now, and to the rest in later
 * entries. There is one sweep at a time. */
void versions_begin_sweep(struct op_context *cx, struct bytes prefix);
bool versions_are_being_swept(struct op_context *cx);
/* The timer of a head or of the sweep. */
void versions_timer(struct op_context *cx, struct bytes row_key);
