/* server.h - the client side of the daemon: the listening socket, the connections there are, what is counted.
 * Loop thread. */
#pragma once
#include "node/server/conn/buffer_budget.h"
#include "node/server/conn/isolation.h"
#include "node/server/dispatch/error_codes.h"
#include "node/server/dispatch/rights.h"
#include "node/resp/resp.h"
#include "node/settings/config.h"
#include <uv.h>

struct server;
struct conn;
struct job_census;
struct node;

/* Error replies by their first word, for INFO errorstats. */
#define SERVER_ERROR_WORDS_MAX 32
struct server_error_word {
    char word[24];
    uint64_t n;
};

/* Counted since the start or the last CONFIG RESETSTAT. */
struct server_stats {
    uint64_t connections, rejected_connections;
    uint64_t commands, commands_before; /* Now, and at the start of this second. */
    uint64_t input_bytes, output_bytes;
    uint64_t errors;              /* Error replies of any kind. */
    uint64_t hits, misses;        /* Of keys that were looked for. */
    uint64_t expired_before;      /* Keys that had expired when these were reset last. */
    uint64_t output_cut_off;      /* Connections closed at max_output_bytes. */
    uint64_t tls_failures;        /* Connections closed because TLS failed, or was not spoken. */
    uint64_t ops_per_second;      /* Of the last whole second. */
    size_t max_input, max_output; /* Largest buffers of any connection yet. */
    uint64_t errors_by_code[ERROR_CODES_N];
    uint64_t denied[DENIED_N];
    struct server_error_word words[SERVER_ERROR_WORDS_MAX];
    size_t n_words;
};

/* Listen on config->listen (port 0: any) and serve. config is copied: CONFIG SET changes the copy.
 * Failure: an error sentence, and NODE_EXIT_LISTEN or NODE_EXIT_INTERNAL. */
int server_open(uv_loop_t *loop, struct node *node, char error[256], struct server **ret);
/* So many of the wanted clients have file descriptors, beside what the node needs for its own files. Without one of
 * those it could not go on. Raises the limit of this process. */
unsigned server_fit_clients(unsigned wanted);
/* The file descriptors that neither the node nor max_clients clients need. */
unsigned server_spare_descriptors(unsigned max_clients);
/* Called once when a client asks for the end with SHUTDOWN. */
void server_on_shutdown(struct server *s, void (*on_shutdown)(void *ctx), void *ctx);
/* Take no new connections; those there are live on. */
void server_stop_listening(struct server *s);
/* Has somebody connected a moment ago? Its first request may be on its way still, behind a handshake and a login. */
bool server_has_newcomer(const struct server *s);
/* Give every connection what is still in its output buffer, close all, then call on_closed (may be NULL) and free. */
void server_close(struct server *s, void (*on_closed)(void *ctx), void *ctx);

struct node *server_node(const struct server *s);
uv_loop_t *server_loop(const struct server *s);
/* node_config() */
const struct config *server_config(struct server *s);
struct server_stats *server_stats(struct server *s);
/* The census that INFO and the metrics read (node/server/monitor/job_census.h); NULL: there is none. The caller owns it. */
void server_set_census(struct server *s, struct job_census *census);
struct job_census *server_census(const struct server *s);
void server_reset_stats(struct server *s);
unsigned server_port(const struct server *s); /* as bound */
/* Can other machines connect to a client port or the peer port without a credential? */
bool server_is_unprotected(struct server *s);
#define SERVER_UNPROTECTED "accepts connections from other machines without a password or peer secret"
uint64_t server_started_ms(const struct server *s); /* loop clock */
int64_t server_started_wall_s(const struct server *s);
/* Has this node given the id to a connection? No two nodes give out the same id. */
bool server_gave_id(const struct server *s, uint64_t id);
size_t server_n_clients(const struct server *s);
size_t server_n_blocked(const struct server *s); /* Includes the clients that CLIENT PAUSE delays. */
/* For each user that has connections, in no order, with the limit "connections" (shares.h). */
void server_each_holder(const struct server *s,
                        void (*each)(void *ctx, const char *limit, struct bytes user, uint64_t held), void *ctx);

/* The connections in order of arrival; NULL at the end. The one at hand may be closed meanwhile. */
struct conn *server_first_conn(const struct server *s);
struct conn *server_next_conn(const struct conn *c);

/* Marks a connection that only polls for the members. Such connections are closed when the node gets near max_clients.
 * False: the node is near that limit now. */
bool server_keep_poll(struct server *s, struct conn *c);

/* CLIENT PAUSE: until the loop clock shows until_ms, connections hold back their writes, or all commands. */
void server_pause(struct server *s, uint64_t until_ms, bool writes_only);
void server_unpause(struct server *s);
/* SHUTDOWN. */
void server_request_shutdown(struct server *s);

struct slow;
struct slow *server_slow(struct server *s);
struct denials *server_denials(struct server *s);
struct isolation *server_isolation(struct server *s);
/* Of the cluster's setting requirepass; "": there is none. */
const char *server_password_hash(const struct server *s);
void server_count_error(struct server *s, const char *reply, size_t len);
