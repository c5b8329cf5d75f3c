/* client_internal.h - the parts of a client that only node/client/ uses. */
#pragma once
#include "node/client/client.h"
#include "node/client/heartbeat.h"
#include <pthread.h>
#include <signal.h>

struct session {
    unsigned ttl_ms;       /* 0: there are no sessions. */
    bool is_optional;      /* See client_make_session_optional(). */
    bool is_stuck;         /* The latest write has ended as call->is_stuck says. */
    char *name;            /* NULL: the host and the process. */
    uint64_t serial;       /* Of the last write. */
    uint64_t outer_serial; /* Of the write in progress, which a nested write must not acknowledge; 0: none. */
    pthread_mutex_t mutex; /* Held to replace `id` and `keepalive`, and by other threads to use `keepalive`. */
    _Atomic uint64_t id;   /* 0: none. */
    struct keepalive *keepalive;
    _Atomic uint64_t n_lost;
    _Atomic uint64_t n_failures; /* Failed attempts, and failed renewals of earlier sessions. */
};

struct client {
    struct client_group *group;      /* NULL if the options are invalid. */
    struct leader_conn *leader_conn; /* NULL until client_prepare(). */
    unsigned timeout_ms, extended_timeout_ms, delay_ms;
    bool has_default_timeout;
    pid_t pid;                /* The process that may use leader_conn. */
    bool is_exchanging;       /* The connection may owe a reply. */
    struct buf out;           /* The call under way as bytes. */
    bool has_script;          /* `out` may have a request that runs a script. */
    bool has_lock;            /* The same for LOCK. */
    const char *_Atomic node; /* Name of the last node that answered. */
    struct session own_session;
    struct session *session; /* That of the calls: see client_act_for(). */
    int64_t sent_ms;         /* See client_sent_ms(). */
    int64_t lookup_ms;       /* See client_lookup_ms(). */
    volatile sig_atomic_t is_interrupted;
    char message[CLIENT_CONFIG_WHY_MAX];
    enum cause cause;
};

enum attempt {
    ATTEMPT_DONE,
    ATTEMPT_LATER,  /* Not done: the cluster needs a moment. */
    ATTEMPT_FAILED, /* The call ends with call->rc. */
};

struct call {
    bool is_write;
    int64_t deadline_ms;
    int64_t sent_ms;  /* When the request was first sent; 0: not yet. */
    unsigned wait_ms; /* How long the server may take on purpose. */
    bool is_once;     /* A write that may be sent again. */
    bool opens_session, closes_session;
    bool accepts_overloaded;     /* OVERLOADED is a reply, and no reason to retry. */
    uint64_t session, serial;    /* Of such a write, once it has them. */
    bool maybe;                  /* It may have been done. */
    bool is_logged_out;          /* The last error reply was NOAUTH. */
    bool lacks_permission;       /* The last error reply was NOPERM. */
    bool is_stuck;               /* The session seems to remember a TRYAGAIN, so retries of this serial are futile. */
    unsigned n_narrowed;         /* The replies that said that the user's permissions have just changed. */
    size_t n;                    /* Requests in c->out. */
    struct resp_value **replies; /* n of them; NULL where none has come. */
    int rc;
    bool was_compacted[NODE_LIST_MAX];
};

/* A call has waited so long for a first lookup. Returns the part that extends its timeout. */
int64_t client_discount_lookup(struct client *c, int64_t took_ms);
/* Sets the message, and returns CLIENT_ENOMEM. */
int client_no_memory(struct client *c);
/* Call it for each of the caller's requests that is added to c->out. */
void call_note_request(struct client *c, const struct client_request *request);
/* Encodes the requests into c->out. */
int call_begin(struct client *c, size_t n, const struct client_request *requests);
/* Sends c->out, and takes the first replies that arrive, whatever they are. After a failure, some replies may have arrived. */
void call_exchange(struct client *c, struct call *call);
/* Is this reply the answer to its request, or must the request be retried, or does the call fail? */
enum attempt call_judge(const struct resp_value *reply, struct call *call);
/* Notes that the cluster has executed a request on the current connection. */
void call_served(struct client *c);
/* Sends c->out until a node has served it, or until the deadline. */
int call_run(struct client *c, struct call *call);
/* call_begin() and call_run(). */
int call_many(struct client *c, struct call *call, const struct client_request *requests);
void call_drop_replies(struct call *call);
/* A write through the session, which is opened or replaced if necessary. */
int call_once(struct client *c, struct call *call, const struct client_request *request);

/* The parts of call_once() and client_end_session(), for c->session. The encoders append to c->out. */
void session_encode_open(struct client *c);
/* Begins to use the session of this reply to a request that was sent at sent_ms. */
int session_adopt(struct client *c, const struct resp_value *reply, int64_t sent_ms);
void session_encode_write(struct client *c, uint64_t serial, uint64_t acknowledged,
                          const struct client_request *request);
void session_encode_close(struct client *c, uint64_t id);
/* Stops using and renewing the session, and returns its ID, or 0 if there is none. */
uint64_t session_drop(struct client *c);
/* Closes a session that has been dropped. */
void session_close(struct client *c, uint64_t id);
