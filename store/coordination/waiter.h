/* waiter.h - the row of one blocked request, in SPACE_WAITS. Its key is 't' and the u64 token. The row expires when the
 * request times out, or when its offer lapses. The value:
 *
 *     u8 flags, u8 where, u8 to where and in its upper half the database, u8 offered, u32 keys, i64 count,
 *     u64 node, u64 start, u64 session, u64 serial;
 *     each key that it waits for, and the key that it moves to: u32 length and bytes;
 *     from level 3, with WAITER_STAMPED: the stamp of its request (user.h), in the same form;
 *     from level 7, with WAITER_GUARDED: the GUARD around a pop from a list, without its command, in the same form;
 *     a tail, which list_waiters.c or wakeup.c defines */
#pragma once
#include "store/context/row_queue.h"
#include "store/coordination/wait.h"

#define WAITER_KEY_BYTES 9
#define WAITER_HEAD_BYTES 48
#define WAITER_LENGTH_BYTES 4

/* At AT_FLAGS. The enum wait_kind lies between WAITER_STAMPED and WAITER_GUARDED. */
enum { WAITER_MOVES = 1, WAITER_STAMPED = 2, WAITER_KIND_SHIFT = 2, WAITER_GUARDED = 0x80 };

enum {
    AT_FLAGS = 0,
    AT_WHERE = 1,
    AT_TO_WHERE = 2,
    AT_OFFERED = 3,
    AT_N_KEYS = 4,
    AT_COUNT = 8,
    AT_NODE = 16,
    AT_START = 24,
    AT_SESSION = 32,
    AT_SERIAL = 40
};

/* A waiter's row taken apart; its bytes are a copy that lives until another waiter is loaded. */
struct waiter {
    uint64_t token;
    struct bytes value;
    enum wait_kind kind;
    bool moves, is_stamped;
    bool offered; /* Or woken. */
    struct bytes stamp;
    struct bytes guard; /* Empty without WAITER_GUARDED. */
    enum list_where where, to_where;
    unsigned database;
    uint32_t n_keys; /* Without the one it moves to. */
    int64_t count;
    uint64_t node, start, session, serial;
    int64_t until_ms;
    size_t send_at; /* Where the tail begins. */
};

/* NULL: there is no such waiter. */
const struct row *waiter_row(struct rows *rows, uint64_t token);
void waiter_parse(struct bytes value, uint64_t token, struct waiter *ret);
/* False: there is no such waiter. */
bool waiter_load(struct op_context *cx, uint64_t token, struct waiter *ret);
/* The value for a new waiter, in the memory that waiter_load() uses. The caller fills in the tail. */
struct bytes waiter_build(struct op_context *cx, const struct wait *want, struct bytes guard, size_t tail_len);
void waiter_put(struct op_context *cx, uint64_t token, struct bytes value, int64_t until_ms);
/* Also removes it from the queue of its session. */
void waiter_delete(struct op_context *cx, uint64_t token);
struct row_queue waiter_queue_of_session(uint64_t session);

/* The i-th key. The key that it moves to follows the others. */
struct bytes waiter_nth(const struct waiter *w, uint32_t i);
/* Reads a u32 length and that many bytes at *at, and advances *at. */
struct bytes waiter_next_key(struct bytes value, size_t *at);
/* Writes the same form, and returns its size. */
size_t waiter_put_key(uint8_t *at, struct bytes key);

struct noted_key {
    unsigned database;
    struct bytes key;
};
void noted_keys_add(struct op_context *cx, struct noted_keys *noted, unsigned database, struct bytes key);
/* Call it before noting all keys of a database, or of all databases if it is DATABASES. False: there is nothing to
 * note, or the command has done so already. No waiter can arrive during a transaction. */
bool noted_keys_begin_database(struct op_context *cx, struct noted_keys *noted, unsigned database);
/* Reads the note at *at, and advances *at. False at the end. */
bool noted_keys_next(const struct noted_keys *noted, size_t *at, struct noted_key *ret);

/* The time on the replicated clock after so many ms; ROW_NO_EXPIRY for 0. */
int64_t waiter_deadline_ms(const struct op_context *cx, int64_t ms);
/* Has its user lost a permission or its login? */
bool waiter_is_revoked(struct op_context *cx, const struct waiter *w, enum refusal *ret_why);
/* Reports the event to the node at which the client waits. */
void waiter_report(struct op_context *cx, enum store_event_kind kind, uint64_t token);
