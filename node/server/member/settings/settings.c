/* settings.c - decides which map applies. Every change passes through take_map(). */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"

constexpr uint64_t STARTUP_MS = 3000; /* A new node stays new for so long, so that all running peers can report. */

static struct buf copy_of(struct bytes bytes)
{
    struct buf copy = {0};
    buf_append(&copy, bytes.base, bytes.len);
    return copy;
}

/* A node that went on would enforce other settings than its cluster. */
static void replace(struct node *n, struct buf *old, struct buf *next)
{
    if (next->failed)
        n->cluster.owner.die(n, NODE_EXIT_INTERNAL, "out of memory for the settings");
    buf_release(old);
    *old = *next;
}

/* Takes over `next`. The node's own edits go straight into a map of its own, and wait for the leader otherwise. */
static void take_map(struct node *n, struct buf *next)
{
    struct node_settings *s = n->settings;
    struct user user;
    struct edits own = settings_own_edits(n, &user);
    struct buf enforced = copy_of(buf_bytes(next));
    edits_take(&own, &enforced);
    if (s->index == 0) {
        buf_release(next);
        *next = copy_of(buf_bytes(&enforced));
    }
    if (!replica_replaces_state(n->cluster.replica)) /* Otherwise the users are not known. */
        s->awaits_password = own.new_password[0] != '\0';
    settings_audit(n, buf_bytes(next));
    replace(n, &s->map, next);
    replace(n, &s->enforced, &enforced);
    s->n_changes++;
    settings_enforce(n);
    settings_store_copy(n);
    settings_report_changes(n);
}

static void take_copy_of(struct node *n, struct bytes map)
{
    struct buf next = copy_of(map);
    take_map(n, &next);
}

/* ---- From the state ---- */

/* A copy can also stem from an earlier cluster, if somebody has emptied the directory only in part. */
static bool state_is_current(const struct node *n)
{
    const struct node_settings *s = n->settings;
    struct store *store = n->cluster.store;
    return node_level(n) >= LEVEL_SEVENTH && (store_applied(store) >= s->index || store_identity(store) != s->identity);
}

static void take_state(struct node *n)
{
    struct node_settings *s = n->settings;
    s->state.hash = store_settings_hash(n->cluster.store);
    s->state.is_shared = state_is_current(n);
    if (!s->state.is_shared) {
        take_copy_of(n, buf_bytes(&s->map));
        return;
    }
    s->index = store_applied(n->cluster.store);
    s->identity = store_identity(n->cluster.store);
    take_copy_of(n, store_settings(n->cluster.store));
}

void node_follow_settings(struct node *n)
{
    const struct node_settings *s = n->settings;
    if (n->cluster.damaged || replica_replaces_state(n->cluster.replica))
        return;
    if (store_settings_hash(n->cluster.store) != s->state.hash || state_is_current(n) != s->state.is_shared)
        take_state(n);
    settings_propose_edits(n);
}

/* ---- From peers ---- */

static void forget_report(struct settings_peer *p)
{
    buf_release(&p->map);
    buf_release(&p->given);
    *p = (struct settings_peer){.id = p->id};
}

/* A link has two connections, so a peer's report can arrive before this node has connected to the peer. */
static struct settings_peer *find_or_add_peer(struct node *n, uint64_t peer)
{
    struct settings_peer *peers = n->settings->peers;
    struct settings_peer *p = settings_find_peer(n, peer);
    if (p != nullptr)
        return p;
    p = settings_find_peer(n, 0);
    for (size_t i = 0; p == nullptr && i < REPLICA_MEMBERS_MAX; i++)
        p = links_linked(n->links, peers[i].id) || links_half_linked(n->links, peers[i].id) ? nullptr : &peers[i];
    if (p != nullptr) {
        p->id = peer;
        forget_report(p);
    }
    return p;
}

void node_settings_link_up(struct node *n, uint64_t peer)
{
    find_or_add_peer(n, peer);
    settings_report_to(n, peer);
}

void node_settings_peer_lost(struct node *n, uint64_t peer)
{
    struct settings_peer *p = settings_find_peer(n, peer);
    if (p != nullptr)
        forget_report(p);
}

void node_hear_settings(struct node *n, uint64_t peer, uint8_t kind, struct bytes frame)
{
    struct node_settings *s = n->settings;
    struct settings_peer *p = find_or_add_peer(n, peer);
    uint64_t index = 0;
    uint64_t identity = 0;
    if (p == nullptr || !(kind == PEER_SETTINGS ? settings_read_report(n, frame, p, &index, &identity)
                                                : settings_read_protection(n, frame, p)))
        return;
    bool is_newer = index > s->index && (!s->state.is_shared || index > store_applied(n->cluster.store));
    struct buf next = copy_of(buf_bytes(is_newer ? &p->map : &s->map));
    if (is_newer) {
        s->index = index;
        s->identity = identity;
    }
    if (s->index == 0)
        settings_inherit(n, p, &next);
    s->awaits_cluster = false;
    take_map(n, &next);
}

/* ---- From the node itself ---- */

void node_take_own_settings(struct node *n, const struct config *own)
{
    struct buf given = {0};
    settings_read_own(own, &given);
    replace(n, &n->settings->given, &given);
    memcpy(n->config.requirepass, own->requirepass, sizeof own->requirepass);
    take_copy_of(n, buf_bytes(&n->settings->map));
}

void node_patch_settings(struct node *n, struct bytes patch)
{
    struct buf next = copy_of(buf_bytes(&n->settings->map));
    settings_map_apply(&next, patch);
    take_map(n, &next);
}

/* ---- Opening, housekeeping and closing ---- */

int node_open_settings(struct node *n, char error[256])
{
    struct node_settings *s = n->settings;
    int rc = settings_load_copy(n, error);
    if (rc != 0)
        return rc;
    bool has_copy = s->stored.copy.map.len > 0;
    s->is_new = !has_copy && store_applied(n->cluster.store) <= 1 && replica_last(n->cluster.replica) <= 1;
    s->awaits_cluster = n->joined && s->is_new;
    n->cluster.add_first_settings = settings_add_first;
    settings_read_own(&n->config, &s->given);
    if (!has_copy && (rc = settings_import_old_files(n, error)) != 0)
        return rc;
    take_state(n);
    return 0;
}

void node_keep_settings(struct node *n)
{
    struct node_settings *s = n->settings;
    s->refused_rise = 0;
    settings_store_copy(n);
    if (s->state.is_shared && s->stored.state == COPY_CURRENT && !s->has_removed_old_files)
        settings_remove_old_files(n);
    if (s->is_new && n->caught_up && node_now_ms(n) >= n->began_ms + STARTUP_MS) {
        s->is_new = false;
        settings_report_changes(n);
    }
    settings_log_edits(n);
}

void node_close_settings(struct node *n)
{
    struct node_settings *s = n->settings;
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++)
        forget_report(&s->peers[i]);
    buf_release(&s->map);
    buf_release(&s->given);
    buf_release(&s->enforced);
    buf_release(&s->stored.copy.map);
    buf_release(&s->reported);
    buf_release(&s->logged);
}
