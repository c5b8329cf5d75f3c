/* notify.h - reports changes of keys to subscribers and to the history. `ends` means that the key has a TTL. */
#pragma once
#include "store/context/op.h"

/* The value of a key at the current revision. Call it before the row changes, because the value may point into it. */
void notify_value(struct op_context *cx, enum value_type type, struct bytes value);
void notify_put(struct op_context *cx, struct bytes key, bool ends);
void notify_expiry(struct op_context *cx, struct bytes key, bool ends);
void notify_delete(struct op_context *cx, struct bytes key, bool expired);
/* What Redis tells where nothing changes, or something else; of LMOVE, when it is done, and of a SET whose time is
 * over. */
void notify_told(struct op_context *cx, const char *event, struct bytes key);
void notify_moved(struct op_context *cx, const struct command *c);
void notify_set_past(struct op_context *cx, struct bytes key);
/* The name of the change that the running op makes to this key. */
const char *notify_event(const struct op_context *cx, struct bytes key, bool deletes);
/* The keys of the database are gone, or of all. */
void notify_cleared(struct op_context *cx, bool all);
/* The versions of a key were erased. */
void notify_erased(struct op_context *cx);
/* Call it just before the user's row changes. See FEED_ACCESS. */
void notify_access(struct op_context *cx, struct bytes user, struct bytes old_rights);
/* A change of a lock, a session or a waiter. */
void notify_store_event(const struct op_context *cx, const struct store_event *event);
/* Nothing is reported between these two calls. */
struct op_listeners notify_suspend(struct op_context *cx);
void notify_resume(struct op_context *cx, struct op_listeners suspended);
/* Events that are named by the end of the list. */
const char *notify_name_push(const struct command *c, struct bytes key);
const char *notify_name_pop(const struct command *c, struct bytes key);
const char *notify_name_move(const struct command *c, struct bytes key);
