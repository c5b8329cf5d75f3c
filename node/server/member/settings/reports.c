/* reports.c - the frame PEER_SETTINGS. A node sends it first on each new link, so a peer has it before any log entry,
 * and again after each change. It repeats the version of the users, because a node that waits for a snapshot drops
 * PEER_USERS. */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "store/base/little.h"
#include "store/base/minmax.h"

/* The map, and then what the node's own settings give, follow the head. */
enum { AT_USERS = 0, AT_INDEX = 8, AT_IDENTITY = 16, AT_IS_NEW = 24, AT_MAP_LEN = 28, HEAD_BYTES = 32 };

struct settings_peer *settings_find_peer(struct node *n, uint64_t id)
{
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++)
        if (n->settings->peers[i].id == id)
            return &n->settings->peers[i];
    return nullptr;
}

static struct buf encode(const struct node_settings *s)
{
    struct buf frame = {0};
    uint8_t head[HEAD_BYTES] = {0};
    little_put_u64(head + AT_IDENTITY, s->identity);
    little_put_u32(head + AT_IS_NEW, s->is_new);
    little_put_u32(head + AT_MAP_LEN, (uint32_t)s->map.len);
    buf_append(&frame, head, sizeof head);
    buf_append(&frame, s->map.base, s->map.len);
    buf_append(&frame, s->given.base, s->given.len);
    return frame;
}

/* A node that has yet to learn the cluster's settings must not pass for one that has none. */
void settings_report_to(struct node *n, uint64_t peer)
{
    struct buf frame = encode(n->settings);
    if (!frame.failed && !n->settings->awaits_cluster) {
        little_put_u64(frame.base + AT_USERS, store_users_version(n->cluster.store));
        little_put_u64(frame.base + AT_INDEX, n->settings->index);
        links_send(n->links, peer, PEER_SETTINGS, frame.base, frame.len, nullptr, 0);
        settings_report_protection(n, peer);
    }
    buf_release(&frame);
}

void settings_report_changes(struct node *n)
{
    struct node_settings *s = n->settings;
    if (s->awaits_cluster)
        return;
    struct buf frame = encode(s);
    bool has_changed = !bytes_equal(buf_bytes(&frame), buf_bytes(&s->reported));
    buf_release(&s->reported);
    s->reported = frame;
    for (size_t i = 0; has_changed && i < REPLICA_MEMBERS_MAX; i++)
        if (s->peers[i].id != 0)
            settings_report_to(n, s->peers[i].id);
}

bool settings_read_report(struct node *n, struct bytes frame, struct settings_peer *p, uint64_t *ret_index,
                          uint64_t *ret_identity)
{
    if (frame.len < HEAD_BYTES || little_u32(frame.base + AT_MAP_LEN) > frame.len - HEAD_BYTES)
        return false;
    size_t map_len = little_u32(frame.base + AT_MAP_LEN);
    buf_release(&p->map);
    buf_release(&p->given);
    buf_append(&p->map, frame.base + HEAD_BYTES, map_len);
    buf_append(&p->given, frame.base + HEAD_BYTES + map_len, frame.len - HEAD_BYTES - map_len);
    *ret_index = little_u64(frame.base + AT_INDEX);
    *ret_identity = little_u64(frame.base + AT_IDENTITY);
    p->is_new = little_u32(frame.base + AT_IS_NEW) != 0;
    p->is_shared = *ret_index != 0;
    p->is_old = false;
    p->has_reported = !p->map.failed && !p->given.failed;
    n->cluster.users_heard = MAX(n->cluster.users_heard, little_u64(frame.base + AT_USERS));
    return p->has_reported;
}
