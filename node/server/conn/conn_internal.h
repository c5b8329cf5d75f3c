/* conn_internal.h - struct conn, for the files of this directory. A request passes through them in this order:
 *
 *     input.c --> request.c --+--> a local command replies at once ---------------------+--> output.c
 *                             `--> submit.c --> node/server/requests/ --> answer.c -----'
 */
#pragma once
#include "node/server/conn/audit.h"
#include "node/server/conn/call.h"
#include "node/server/conn/catch_up.h"
#include "node/server/conn/login.h"
#include "node/server/conn/refused_state.h"
#include "node/server/conn/server_internal.h"
#include "node/server/conn/tracker.h"
#include "node/server/conn/tx.h"
#include "node/server/dispatch/rights.h"
#include "node/server/events/lock_watches.h"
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

/* What the connection's next request waits for. */
enum conn_hold {
    HOLD_NONE,
    HOLD_REPLIES,     /* The replies to all earlier requests. */
    HOLD_PAUSE,       /* The end of CLIENT PAUSE ALL. */
    HOLD_WRITE_PAUSE, /* The end of any CLIENT PAUSE. */
    HOLD_BARRIER,     /* The end of catch_up.before. */
    HOLD_RETRY,       /* input.retry_ms, because this node has yet to learn the users or the feature level. */
    HOLD_TURN,        /* server.long_work_at_us, because the request needs more than a slice of time. */
};

enum conn_wire { WIRE_PLAIN, WIRE_EITHER, WIRE_HANDSHAKE, WIRE_TLS }; /* secure.c has the table. */

struct conn_input {
    struct buf bytes; /* Those that have arrived and were not run. */
    bool is_reading, at_eof;
    bool is_stalled;        /* The bytes may hold a complete request. */
    enum resp_parse broken; /* The error to report after all replies, or RESP_REQUEST. */
    size_t unrun_bytes;     /* While a request is run: the input from its start on. */
    uint64_t now_us;        /* While requests are run; 0: the clock is to be read. */
    enum conn_hold hold;
    size_t held_len; /* The parser still has the first request, which has this length; or 0. */
    uint64_t retry_ms;
    uint64_t level_until_ms; /* No request waits for a feature level beyond this time; 0: none has waited. */
    struct conn_attempts {   /* To run the first request. */
        struct rights_progress rights;
        uint64_t until_seq; /* pubsub_owes_messages() */
        bool was_stopped;   /* Its local command has run out of time once. */
    } attempts;
};

struct conn {
    uv_tcp_t tcp;
    struct server *server; /* Not to be touched once CLOSED. */
    struct node *node;
    struct conn_owner *owner; /* Of an open in-process connection; otherwise NULL. */
    struct server_links links;
    struct conn_facts facts;
    unsigned refs; /* One each for the open handle, a pipeline that is not empty, and the dirty list. */
    enum conn_life life;
    const char *end_reason; /* Why it left CONN_OPEN, for the debug log. A string with static storage. */
    uint64_t closing_since_ms;
    bool lingers;

    enum conn_wire wire;
    struct tls_stream *tls; /* From the first byte of a handshake on. */
    bool shows_certificate; /* That handshake demands a client certificate. */
    uint64_t handshake_until_ms;

    struct conn_input input;
    struct resp_parser parser;
    struct pipeline pipeline;
    struct conn_wait wait;     /* Of a local command. `answer` is NULL unless one waits. */
    size_t reply_guess;        /* The size of the largest recent reply. */
    uint64_t failed_ms;        /* When this node last could not serve one of its requests; 0: never. */
    uint64_t delayed_until_ms; /* conn_delay() */

    struct buf out;     /* Replies since the last write. */
    struct buf sending; /* Being written by libuv. */
    uv_write_t write;
    bool is_writing;

    struct buf sessions;         /* conn_sessions() */
    struct buf machine_settings; /* conn_submit_settings() */
    struct catch_up catch_up;
    struct login login;
    struct share_link share;
    struct refused_state refused;
    struct audit audit;
    struct tx tx;
    struct subscriptions subscriptions;
    struct lock_watcher lock_watcher;
    struct tracker *tracker; /* NULL unless CLIENT TRACKING is on. */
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
/* May the next request run now? */
bool conn_may_run(struct conn *c);
/* Runs the requests in the connection's own buffer. */
void conn_run_own_input(struct conn *c);
/* Starts or stops reading the socket, depending on whether there is room for more input. */
void conn_update_reading(struct conn *c);
/* Runs the requests in newly received bytes, and keeps the rest. */
void conn_take_input(struct conn *c, const char *bytes, size_t len);
/* The input has ended. status is UV_EOF or another error of libuv. */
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
/* Handles the parsed request, which has `len` bytes. Returns what it must wait for before it is passed in again. */
enum conn_hold conn_run_request(struct conn *c, size_t len);
struct call conn_call(struct conn *c, const struct command_row *row);

/* submit.c */
void conn_note_session(struct conn *c, int64_t session);

/* answer.c */
extern const struct pipeline_calls conn_pipeline_calls;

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
void conn_lock_decided(struct conn *c, struct bytes name, uint64_t token, const char *state, uint64_t granted_ms);

/* wait.c */
/* Pauses both its requests and its output. */
void conn_delay(struct conn *c, unsigned ms);
bool conn_is_delayed(struct conn *c);
/* Ends the wait of a local command with an error, if that wait may end early. */
void conn_fail_wait(struct conn *c, enum request_failure why);
/* Drops the wait of a local command without a reply. */
void conn_forget_wait(struct conn *c);
