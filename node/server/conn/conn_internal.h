/* conn_internal.h - struct conn, for the files that together serve one: conn.c (its life), input.c (bytes in),
 * request.c (one request and its answer), output.c (bytes out), wait.c (answers that come later). Nobody
 * else includes it. */
#pragma once
#include "node/server/conn/audit.h"
#include "node/server/conn/catch_up.h"
#include "node/server/conn/conn.h"
#include "node/server/conn/login.h"
#include "node/server/conn/refused_state.h"
#include "node/server/conn/slow_args.h"
#include "node/server/conn/timing.h"
#include "node/server/conn/tracker.h"
#include "node/server/conn/tx.h"
#include "node/server/events/pubsub.h"
#include "raft/tls/stream.h"
#include <stddef.h>

#define container_of(ptr, type, member) ((type *)(void *)((char *)(ptr) - offsetof(type, member)))

enum conn_life {
    CONN_OPEN,
    CONN_ENDING, /* No more requests; closes when all is answered and sent. */
    /* All is sent; input is read and dropped until the client hangs up, so that no reset overtakes it. */
    CONN_LINGERING,
    CONN_CLOSED,
};

enum conn_hold {
    HOLD_NONE,
    HOLD_ANSWERS, /* Until nothing is unanswered. */
    HOLD_PAUSE,   /* Until CLIENT PAUSE ends. */
    HOLD_FLOOD,   /* Until the state file has taken enough of what was written before, or flood_until_ms. */
    HOLD_BARRIER, /* Until catch_up.before has ended. */
    HOLD_LEVEL,   /* Until the feature level has risen or is known to stay, or level_until_ms. */
};

enum conn_wire { WIRE_PLAIN, WIRE_EITHER, WIRE_HANDSHAKE, WIRE_TLS }; /* secure.c has the table. */

enum conn_queue { QUEUE_READS, QUEUE_WRITES };

struct conn {
    uv_tcp_t tcp;
    uv_write_t write;
    struct server *server; /* Not to be touched once CLOSED. */
    struct node *node;
    struct requests *requests; /* The node's. */
    struct conn_owner *owner;  /* Of an open in-process connection; otherwise NULL. */
    struct server_link link;
    struct conn_facts facts;
    unsigned refs; /* One for the open handle, one for each request under way, one while dirty. */
    enum conn_life life;
    const char *end_reason; /* Why it left CONN_OPEN, for the debug log. A string with static storage. */
    enum conn_wire wire;
    struct tls_stream *tls; /* From the first byte of a handshake on. */
    uint64_t handshake_until_ms;
    struct conn *handshake_prev, *handshake_next; /* In struct server_handshakes. */
    bool is_reading, is_writing, at_eof, is_waiting, stalled, held_is_write, lingers;
    bool is_blocked;   /* The last of the unanswered requests may take its time; no other is run before its answer. */
    bool awaits_peers; /* is_waiting was set by conn_await_peers(). */
    enum conn_hold hold;
    enum conn_queue queue; /* Which one the unanswered requests are in. */
    bool has_trial;        /* One of them may still move to the writes (node/server/requests/trials.h). */
    size_t unanswered;
    uint64_t last_deadline_ms; /* Of its newest request. */
    uint64_t answered_ms;      /* When the cluster last answered; 0: never. */
    uint64_t failed_ms;        /* When this node last could not serve one of its requests; 0: never. */
    uint64_t flood_until_ms;   /* Then it is told so; 0: its last write was taken in. */
    uint64_t level_until_ms;   /* 0: it has never waited for a feature level. */
    unsigned held_at_level;    /* With HOLD_LEVEL: the level that was too low. */
    bool was_held;             /* Its next request was held back for its share in the queue. */
    uint64_t delayed_until_ms; /* conn_delay() */
    size_t unrun_bytes;        /* While a request is run: the input from its start on. */
    struct catch_up catch_up;
    struct login login;
    struct refused_state refused;
    struct audit audit;
    struct timing timing;       /* Of the unanswered, */
    struct slow_args slow_args; /* and their arguments. */
    uint64_t now_us;            /* While requests are run; 0: the clock is to be read. */
    size_t reply_guess;         /* Bytes of a reply: the largest of late. */
    enum resp_parse broken;     /* RESP_REQUEST: not broken. Otherwise what is to be said once all is answered. */
    struct resp_parser parser;
    char *in;
    size_t in_len, in_cap;
    struct buf out;          /* Replies since the last write. */
    struct buf sending;      /* Being written by libuv. */
    size_t out_cap_reported; /* The capacity of `out` when its growth was last reported to pulse_add(). */
    struct tx tx;
    struct subscriptions subscriptions;
    struct tracker *tracker; /* NULL unless CLIENT TRACKING is on. */
    unsigned wait_replicas;
    bool wait_is_aof;
    uint64_t wait_index, wait_since_ms, wait_until_ms, closing_since_ms;
    uint64_t change; /* Waited for rather than replicas: its ticket, or 0. */
    conn_change_reply change_reply;
    conn_wait_answer wait_answer; /* Or this; NULL: no. */
    void *wait_ctx;
    void (*wait_release)(void *ctx); /* Set by conn_sleep_for(); otherwise NULL. */
    uint64_t manual_until_ms;        /* The deadline of conn_block_for() on a manual clock; otherwise 0. */
};

static inline uv_stream_t *conn_stream(struct conn *c)
{
    return (uv_stream_t *)&c->tcp;
}

static inline uint64_t conn_now_ms(const struct conn *c)
{
    return uv_now(c->tcp.loop);
}

/* conn.c */
/* Close it for something it has done, and say so in the log. */
void conn_cut_off(struct conn *c, const char *why);
/* True when the socket holds bytes that the node has not read yet. */
bool conn_has_unread_input(const struct conn *c);
/* No more requests: it closes when all is answered and sent. */
void conn_begin_ending(struct conn *c, const char *why);
/* As conn_close() and conn_close_after_output(), with a reason for the debug log. The reason contains no data of the
 * client. For conn_begin_ending() and conn_end_because() it must have static storage. */
void conn_close_because(struct conn *c, const char *why);
void conn_end_because(struct conn *c, const char *why);
/* Ends an open connection so that its client uses another node. A blocked command fails, other requests under way get
 * their replies, and no further request is run. */
void conn_dismiss(struct conn *c, const char *why);

/* input.c */
/* Is there nothing that holds the next request back? */
bool conn_may_run(struct conn *c);
/* Run what its own buffer holds. */
void conn_run_own_input(struct conn *c);
void conn_release_input(struct conn *c);
/* Read on, or pause, as things stand now. */
void conn_update_reading(struct conn *c);
/* Run or keep bytes that came. */
void conn_take_input(struct conn *c, const char *bytes, size_t len);
/* No more will, for this reason of libuv's. */
void conn_input_ended(struct conn *c, ssize_t status);

/* secure.c; all but the last two may close it. */
void conn_secure_begin(struct conn *c, bool tls_only);
void conn_secure_cron(struct conn *c, uint64_t now_ms);
/* Bytes from the socket, unless it is WIRE_PLAIN. */
void conn_secure_received(struct conn *c, const char *bytes, size_t len);
/* Send all of `out`, and what TLS has to say. */
void conn_secure_write(struct conn *c);
/* False: not in this turn of the loop. */
bool conn_secure_may_read(struct conn *c);
/* Nothing more will be sent: say so, if that goes at once. */
void conn_secure_end(struct conn *c);

/* request.c */
/* Run the request that the parser has found. False: it is held back and must be parsed again later. */
bool conn_run_request(struct conn *c);
/* CLIENT DEADLINE, or else the setting. */
uint64_t conn_timeout_ms(const struct conn *c);
/* For conn_calls. */
void conn_answer(struct conn *c, const uint8_t *outcome, size_t len);
void conn_fail(struct conn *c, enum request_failure why);
uint64_t conn_turn_ends_ms(const struct conn *c);
bool conn_waits(struct conn *c);
void conn_moved_to_writes(struct conn *c);

/* output.c */
/* The reply that began at mark is complete. */
void conn_seal(struct conn *c, size_t mark);
/* Instead of conn_seal(), for a request that was answered with push messages. */
void conn_seal_pushes(struct conn *c);
/* Call after adding a message to `out` between replies. It may close the connection. */
void conn_pushed(struct conn *c);
/* Send what there is. */
void conn_write_out(struct conn *c);
/* For conn_calls. */
void conn_message(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel, struct bytes message);

/* wait.c */
/* For so long it is neither sent anything nor are its requests run. */
void conn_delay(struct conn *c, unsigned ms);
bool conn_is_delayed(struct conn *c);
/* Ends any wait but that for a change of membership with an error. */
void conn_fail_wait(struct conn *c, enum request_failure why);
/* Whatever it waits for, nobody asks any more. */
void conn_forget_wait(struct conn *c);
