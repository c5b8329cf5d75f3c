/* trust.h - the certificate, authorities and peer secret of this process, kept as their files have them. Before
 * trust_begin() there are none. Loop thread; until the loop turns nothing changes, and one other thread may ask. */
#pragma once
#include "node/settings/config.h"
#include "raft/tls/context.h"

/* Read the files that the settings name. 0, or -1 with a sentence. */
int trust_begin(const struct config *config, char why[TLS_WHY_MAX]);
/* Does the certificate fit a node with this id? Any fits 0, which is not known yet. 0, or -1 with a sentence. */
int trust_check_node(uint64_t id, char why[TLS_WHY_MAX]);
/* Read them again, for new connections. If one is bad, that is logged and everything stays as it was. */
void trust_reread(void);
/* Once a second: the same, if one has changed. */
void trust_tick(void);

/* Borrowed until the next rereading. NULL: there is none, now or later. */
struct tls_context *trust_for_clients(void);
struct tls_context *trust_for_peers(void);
/* For being another node's client; ca NULL: without TLS. */
struct tls_files trust_as_client(void);

/* How far peers have come with certificates, and with the secret. */
enum config_step trust_peer_tls(void);
enum config_step trust_peer_secret(void);
/* What is required of peers: "none", "optional", "secret" or "tls". */
const char *trust_peer_auth(void);
/* The node that this one is to its peers by its certificate; 0: it shows them none. */
uint64_t trust_node(void);
/* The first certificate to expire among those that connections depend on, and its kind as in INFO. */
const struct tls_expiry *trust_expiry(void);
const char *trust_expiring(void);
/* Follows tls_client_certs for new connections, if the node has the files for that. */
void trust_ask_clients(bool asks);
bool trust_can_ask_clients(void);
