/* client_group.h - what all clients of a process share if they have the same options: the last good configuration, the
 * members of their cluster, the heartbeat, and the measured latencies. A client that is opened or first used after
 * all configured nodes are gone can therefore still reach the cluster. Thread-safe, and usable after fork(). */
#pragma once
#include "node/client/client_config.h"

struct client_group;
struct heartbeat;
struct leader_conn;
struct node_conn;

enum latency { LATENCY_ROUND_TRIP, LATENCY_READ, LATENCY_COMMIT, N_LATENCIES };

/* Joins or creates a group. Returns 0, CLIENT_ENOMEM, or CLIENT_EINVAL with a message. */
int client_group_open(const struct client_options *options, char why[CLIENT_CONFIG_WHY_MAX], struct client_group **ret);
/* Another reference, to be closed too. */
struct client_group *client_group_share(struct client_group *g);
void client_group_close(struct client_group *g);

/* These three never change. */
const struct client_options *client_group_options(const struct client_group *g);
const struct profile *client_group_profile(const struct client_group *g);
bool client_group_guesses_nodes(const struct client_group *g);
/* The `last_good` argument of cipher_open(). */
struct tls_context **client_group_tls(struct client_group *g);

/* Gives a new connection its nodes, TLS files, login and database. */
void client_group_configure(struct client_group *g, struct leader_conn *s);
/* Brings the nodes and TLS files of a connection up to date. */
void client_group_update(struct client_group *g, struct leader_conn *s);
/* After a failure: reads the nodes and TLS paths of the profile again. */
void client_group_reload(struct client_group *g);
/* After a node has rejected `login`: replaces it by the group's, which is read again only if it is the rejected one.
 * A login that works is thus never replaced by a half-written password. True if `login` has changed. */
bool client_group_reload_login(struct client_group *g, struct client_login *login);
/* The file in which an interrupted `holdfast user rotate` has left a new password. False: there is none. */
bool client_group_find_staged_password(struct client_group *g, char *ret, size_t cap);

void client_group_set_members(struct client_group *g, const char *cluster, const struct addresses *members);

/* The group's heartbeat, which lives as long as the group. The first call passes its arguments to heartbeat_open(). */
struct heartbeat *client_group_heartbeat(struct client_group *g, const struct leader_conn *like,
                                         const struct node_conn *c);
/* This node has answered a heartbeat. With is_preferred, later requests should go there too. */
void client_group_set_home(struct client_group *g, const struct address *home, bool is_preferred);
/* A descriptor that becomes readable when another node answers the heartbeat, or -1. Get it anew before each wait, and
 * before client_group_update(). */
int client_group_moves_fd(struct client_group *g);

/* A latency follows the slower samples at once, and the faster ones gradually. It is -1 before the first sample. */
void client_group_note_latency(struct client_group *g, enum latency kind, int64_t ms);
int64_t client_group_latency_ms(const struct client_group *g, enum latency kind);
/* For CLIENT LOCKGRACE: the time in which a waiter can replace its connection, even if a packet is lost. */
unsigned client_group_lock_grace_ms(const struct client_group *g);
/* The cluster has executed a request of the group. */
void client_group_set_served(struct client_group *g);
bool client_group_was_served(const struct client_group *g);
/* A session could not be closed in time. A program that exits in an outage must not wait as long for each other one. */
void client_group_set_close_failed(struct client_group *g);
bool client_group_close_has_just_failed(const struct client_group *g);
