/* link_internal.h - what the files of the peer links share: one connection, one peer, and all of them. Not for others.
 *
 * A conn is one TCP connection, dialled or accepted; a peer is what is known of another node: where to dial it, its
 * dialled conn and its accepted one.
 *
 *   dialled:  RESOLVING -> CONNECTING -> GREETING (HELLO sent) -> UP (frames leave) -> CLOSING
 *   accepted:                            GREETING (HELLO awaited) -> UP (frames come) -> CLOSING
 *
 * Every way out goes through link_conn_close(): it takes the conn away from its peer at once, says why once, and sets
 * the timer for the next dial; the conn itself is freed when its handles are closed. So a conn
 * that is CLOSING may still get callbacks of libuv, and each begins by looking at the state.
 *
 * Invariants: peer->dialled and peer->accepted are never CLOSING; a peer that is dialled is wanted; strangers counts
 * accepted conns in GREETING or REFUSING; everything that libuv may still call back about holds one of l->holds, and
 * struct links is freed with the last. */
#pragma once
#include "raft/link/inbox.h"
#include "raft/link/link.h"
#include "raft/link/outbox.h"
#include "raft/net/resolver.h"
#include "raft/tls/stream.h"

#define LINK_WHY_MAX (FRAME_GREETING_TEXT_MAX + 64) /* Holds a peer's reason for a rejection, with a prefix. */
#define LINK_WIRE_BYTES (64u << 10)

#define container_of(ptr, type, member) ((type *)((char *)(ptr) - offsetof(type, member)))

enum link_state { LINK_RESOLVING, LINK_CONNECTING, LINK_GREETING, LINK_REFUSING, LINK_UP, LINK_CLOSING };

struct link_conn {
    struct links *l;
    struct link_peer *peer; /* NULL: a stranger, or CLOSING. */
    uint64_t id;            /* Of the peer, once known. */
    uint64_t start;         /* Start number of the peer's process, once UP. */
    enum link_state state;
    bool dialled;
    bool was_up;                    /* on_up was called, on_down not yet. */
    bool writing;                   /* `write` is under way. */
    unsigned holds;                 /* Handles that still point here. */
    struct link_conn *next, **link; /* In l->conns until CLOSING. */
    uv_tcp_t tcp;
    uv_timer_t deadline; /* Of resolving, then of connecting, then of the handshake. */
    uv_connect_t connect;
    uv_write_t greet;
    uint8_t greeting[FRAME_GREETING_BYTES_MAX];
    uv_write_t write;
    struct outbox outbox; /* Dialled. */
    struct inbox inbox;
    struct tls_stream *tls;  /* NULL: plain. */
    bool is_unheard;         /* Accepted, and its first byte has yet to say which. */
    uint8_t odd_kinds[32];   /* A bit for each unknown kind already spoken of. */
    union endpoint listener; /* Accepted: from FRAME_LISTENER, or AF_UNSPEC. */
    char why[LINK_WHY_MAX];
};

struct link_peer {
    struct links *l;
    uint64_t id;
    bool wanted; /* links_peer() gave an address. */
    char address[LINKS_ADDRESS_MAX];
    char told[LINKS_ADDRESS_MAX];       /* Where it says that it is; "": it has not said. */
    char sought[LINKS_ADDRESS_MAX];     /* links_seek() */
    unsigned place;                     /* Which of peer.c's places was dialled last, */
    char dialled_at[LINKS_ADDRESS_MAX]; /* and what it was then. */
    struct link_conn *dialled, *accepted;
    uv_timer_t retry;        /* Starts the next dial, or polls the resolver for the current one. */
    unsigned backoff_ms;     /* Of the last failed dial; 0 after a success. */
    unsigned turn;           /* Which of the name's addresses is next. */
    unsigned n_resolved;     /* How many of them the name server gave. The origin may follow them. */
    bool more_addresses;     /* The dial under way was not to the last of them. */
    char said[LINK_WHY_MAX]; /* The trouble last logged: the same is not logged again. */
    char client_address[FRAME_GREETING_TEXT_MAX + 1];
    uint64_t heard_ms;
};

struct links {
    struct links_options o;
    char client_address[FRAME_GREETING_TEXT_MAX + 1];
    bool listens, closing;
    bool dirty; /* Some outbox has filled since the last flush. */
    unsigned holds;
    uv_tcp_t listener;
    uv_tcp_t turned;             /* A peer for which there is no memory, on its way out, */
    bool is_turning, turn_again; /* and somebody else waits for that handle. */
    uv_prepare_t before_poll;
    uv_check_t after_poll;
    struct link_conn *conns;
    unsigned strangers;
    struct link_peer *peers[LINKS_PEERS_MAX];
    unsigned n_peers;
    uint64_t chance;          /* State of the random numbers for jitter. */
    char noise[LINK_WHY_MAX]; /* The last line written about a stranger, */
    uint64_t noise_ms;        /* when, and how many were not written since. */
    unsigned noise_held;
    void (*on_closed)(void *ctx);
    void *closed_ctx;
    char wire[LINK_WIRE_BYTES]; /* One read of a connection with TLS. */
};

/* link.c */
[[gnu::format(printf, 3, 4)]] void links_log(struct links *l, enum link_level level, const char *format, ...);
/* A line about someone we do not know, who can cause as many as he likes: few of them are written. */
void links_noise(struct links *l, const char *who, const char *why);
uint64_t links_random(struct links *l);
void links_drop(struct links *l); /* One of l->holds; the last frees l. */

/* address.c */
/* "host:port" or "[v6]:port" in two. Returns false when it is neither. */
bool link_address_split(const char *address, char host[LINKS_ADDRESS_MAX], char port[8]);
/* Where to listen, looked up now. Returns 0 or a libuv error. */
int link_address_listen(const char *address, struct sockaddr_storage *ret);

/* conn.c */
struct link_conn *link_conn_new(struct links *l); /* NULL: out of memory. The caller sets the state. */
[[gnu::format(printf, 2, 3)]] void link_conn_close(struct link_conn *c, const char *format, ...);
/* Close an accepted connection for a reason worth a line. */
void link_conn_cut(struct link_conn *c, const char *why);
/* Is its other end there now, as far as the kernel knows? */
bool link_conn_lives(const struct link_conn *c);
void link_conn_name(const struct link_conn *c, char name[LINK_NAME_MAX]);
/* It is connected: read, and wait for the greeting. */
void link_conn_start(struct link_conn *c);
void link_conn_deadline(struct link_conn *c, unsigned ms);
/* Write as much as goes without waiting; libuv waits for the rest. */
void link_conn_flush(struct link_conn *c);
size_t link_conn_backlog(const struct link_conn *c);
/* So many bytes were put into the inbox's room. */
void link_conn_received(struct link_conn *c, size_t len);

/* secure.c */
void link_secure_dial(struct link_conn *c); /* In place of link_greet_hello(), which follows the handshake. */
/* The first bytes of an accepted connection, in the inbox's room; at most LINK_WIRE_BYTES. */
void link_secure_accept(struct link_conn *c, const char *first, size_t len);
void link_secure_received(struct link_conn *c, size_t len); /* In l->wire. */
void link_secure_greet(struct link_conn *c, size_t len);    /* Send c->greeting. */
void link_secure_flush(struct link_conn *c);

/* greet.c */
void link_greet_hello(struct link_conn *c);    /* Dialled: say who we are. */
void link_greet_received(struct link_conn *c); /* Bytes came in GREETING. */

/* origin.c */
/* Like resolver_find() without a wait, and adds the address from which the peer has connected. */
int link_origin_resolve(struct link_peer *p, const char *host, const char *port, struct endpoints *ret);
void link_origin_on_up(struct link_conn *c);                                        /* Dialed. */
void link_origin_received(struct link_conn *c, const uint8_t *payload, size_t len); /* FRAME_LISTENER */

/* peer.c */
struct link_peer *link_peer_find(const struct links *l, uint64_t id);
struct link_peer *link_peer_need(struct links *l, uint64_t id); /* NULL: there are too many, or no memory. */
void link_peer_settle(struct link_peer *p); /* Free it if nobody asks for it and it is not connected. */
/* Where it was dialled last; and was that another place than its address? */
const char *link_peer_place(const struct link_peer *p);
bool link_peer_is_elsewhere(const struct link_peer *p);
void link_peer_trouble(struct link_peer *p, const char *why);
void link_peer_retry(struct link_peer *p);
void link_peer_dial(struct link_peer *p);
void link_peer_forget(struct link_peer *p);
