/* peer_events.c - opens the links to the other nodes and handles their events: handshakes, frames and lost
 * connections. Frames go to the replica, except those of the side channels in this directory. */
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings_state.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/identity/predecessors.h"
#include "node/server/member/node_state.h"
#include "node/server/member/peers/peers.h"
#include "node/server/tls/exposure.h"
#include "node/server/tls/trust.h"
#include <stdio.h>
#include <string.h>

static void on_frame(void *ctx, uint64_t peer, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct node *n = ctx;
    if (kind == PEER_INFO && node_receive_backup_time(n, bytes_at(payload, len)))
        return;
    if (kind == PEER_ECHO || kind == PEER_ECHOED)
        round_trips_hear(n, peer, kind, payload, len);
    else if (kind == PEER_ACCOUNT_WANTED || kind == PEER_ACCOUNT || kind == PEER_INFO_WANTED || kind == PEER_INFO)
        node_receive_query(n, peer, kind, bytes_at(payload, len));
    else if (kind == PEER_CLIENTS_QUERY || kind == PEER_CLIENTS)
        node_receive_client_frame(n, peer, kind, bytes_at(payload, len));
    else if (kind == PEER_SETTINGS || kind == PEER_PROTECTION)
        node_hear_settings(n, peer, kind, bytes_at(payload, len));
    else if (kind != FRAME_VOTE || !node_awaits_first_dials(n))
        replica_receive(n->cluster.replica, peer, kind, payload, len);
}

static void on_bytes(void *ctx, uint64_t peer, uint8_t kind)
{
    struct node *n = ctx;
    replica_hears_bytes(n->cluster.replica, peer, kind);
    replica_large_frame_arrives(n->cluster.replica, peer, kind);
}

static void on_up(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    round_trips_pad(n, peer);
    if (peer > n->newest_peer)
        n->newest_peer = peer;
    node_settings_link_up(n, peer);
    replica_link(n->cluster.replica, peer, true);
}

static void on_down(void *ctx, uint64_t peer, const char *why)
{
    struct node *n = ctx;
    (void)why; /* The links have logged the reason with the peer's address. */
    if (n->peers->client_frames.down != NULL)
        n->peers->client_frames.down(n->peers->client_frames.ctx, peer);
    replica_link(n->cluster.replica, peer, false);
}

static void on_lost(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    node_settings_peer_lost(n, peer);
    replica_lost(n->cluster.replica, peer);
}

static void on_log(void *ctx, enum link_level level, const char *text)
{
    (void)ctx;
    log_write((enum log_level)level, "%s", text);
}

/* ---- Handshakes ---- */

static void introduce(void *ctx, struct frame_greeting *g)
{
    struct node *n = ctx;
    replica_introduce(n->cluster.replica, g);
    node_introduce(n, g);
}

/* Such a peer would exit at the first entry that it cannot read. The rejection gives it and `holdfast status` the
 * reason. */
static bool is_too_old(const struct node *n, const struct frame_greeting *g, char why[FRAME_GREETING_TEXT_MAX])
{
    static_assert(FRAME_VERSION_MAX - FRAME_VERSION_MIN == LEVEL_NEWEST - LEVEL_SERVED,
                  "each level has a wire version of its own");
    if (g->version_max >= FRAME_VERSION_MIN + node_request_level(n) - LEVEL_SERVED)
        return false;
    snprintf(why, FRAME_GREETING_TEXT_MAX,
             "the cluster is at feature level %u, which the version on node %llu does not support; upgrade that node",
             node_level(n), (unsigned long long)g->from);
    return true;
}

static bool has_other_identity(const struct node *n, const struct frame_greeting *g)
{
    return frame_identities_differ(g->identity, replica_identity(n->cluster.replica));
}

/* Returns 0 to accept the peer, or the code of the rejection. */
static unsigned judge(void *ctx, const struct frame_greeting *g, char why[FRAME_GREETING_TEXT_MAX])
{
    struct node *n = ctx;
    unsigned code = is_too_old(n, g, why) ? FRAME_REFUSED_VERSION : replica_judge(n->cluster.replica, g, why);
    if (has_other_identity(n, g))
        refused_peers_note_foreign(&n->peers->refused, g->from, why, uv_now(n->loop));
    else if (code != 0)
        refused_peers_note(&n->peers->refused, g->from, why, uv_now(n->loop));
    else
        refused_peers_forget(&n->peers->refused, g->from);
    return code;
}

static void on_refused(void *ctx, uint64_t peer, const struct frame_greeting *g)
{
    struct node *n = ctx;
    if (g->code == FRAME_REFUSED_AWAITED)
        node_exit_if_bootstrapping(n);
    if (g->version_max < FRAME_VERSION_MIN && memcmp(g->cluster_id, n->cluster_id, sizeof g->cluster_id) == 0)
        n->cluster.levels.has_old_peer = true;
    if (has_other_identity(n, g))
        refused_peers_note_foreign(&n->peers->refused, peer, g->text, uv_now(n->loop));
    replica_refused(n->cluster.replica, peer, g);
}

static void choose_proofs(struct links_options *o)
{
    enum config_step tls = trust_peer_tls(), secret = trust_peer_secret();
    o->proofs = trust_for_peers() != NULL ? trust_for_peers : NULL;
    o->dials_with = tls >= STEP_SEND      ? LINK_PROOF_CERTIFICATE
                    : secret >= STEP_SEND ? LINK_PROOF_SECRET
                                          : LINK_PROOF_NONE;
    o->requires_proof = tls == STEP_REQUIRE || secret == STEP_REQUIRE;
}

/* The settings were checked before, but the address may come from the data directory, and a name may have changed. */
static int check_exposure(const struct node *n, char error[256])
{
    char bound[LINK_NAME_MAX];
    snprintf(error, 256, "other machines can reach the peer port without a credential (protected_mode)");
    return links_listener_name(n->links, bound) && exposure_check(&n->config, bound) ? 0 : NODE_EXIT_USAGE;
}

int node_open_links(struct node *n, char error[256])
{
    struct links_options o = {.loop = n->loop,
                              .listen = n->config.peer_listen,
                              .node_id = n->config.node_id,
                              .start = n->cluster.start,
                              .client_address = n->config.advertise,
                              .ctx = n,
                              .introduce = introduce,
                              .judge = judge,
                              .awaits = node_awaits,
                              .elsewhere = node_place_by_settings,
                              .on_refused = on_refused,
                              .on_other_cluster = node_meet_other_cluster,
                              .on_frame = on_frame,
                              .on_bytes = on_bytes,
                              .on_up = on_up,
                              .on_down = on_down,
                              .on_lost = on_lost,
                              .on_log = on_log,
                              .logs_debug = log_is_debug};
    choose_proofs(&o);
    memcpy(o.cluster_id, n->cluster_id, sizeof o.cluster_id);
    int rc = links_open(&o, error, &n->links) == 0 ? check_exposure(n, error) : NODE_EXIT_LISTEN;
    return rc == 0 ? predecessors_open(n, &o, error) : rc;
}
