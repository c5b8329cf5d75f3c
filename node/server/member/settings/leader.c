/* leader.c - the leader's entries: the first map of the cluster, and the edits that the members report.
 *
 * The leader has applied its previous entry when it makes the next one. A client's change may still come between, but
 * an entry has only the keys that the edits change, so either order is right. */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "node/settings/cluster/merge.h"
#include <inttypes.h>
#include <stdlib.h>

static bool add_command(struct buf *batch, struct bytes patch, const char *password_hash)
{
    struct settings_key rule = settings_key("%s%s", password_hash[0] != '\0' ? "#" : "", password_hash);
    return command_add(batch, OP_SETTINGS, 0, nullptr, 0, (const struct bytes[]){patch, bytes_of_text(rule.text)}, 2) >=
           0;
}

/* ---- The first map ---- */

static int compare_ids(const void *a, const void *b)
{
    uint64_t x = ((const struct merge_member *)a)->id;
    uint64_t y = ((const struct merge_member *)b)->id;
    return (x > y) - (x < y);
}

/* Returns 0 until every member that has ever connected has reported. */
static size_t gather_maps(struct node *n, struct merge_member *ret)
{
    struct replica_status status;
    size_t count = 0;
    replica_status(n->cluster.replica, &status);
    ret[count++] = (struct merge_member){status.id, node_settings_map(n), n->settings->is_new};
    for (size_t i = 0; i < status.n_members; i++) {
        const struct settings_peer *p = settings_find_peer(n, status.members[i].member.id);
        if (p != nullptr && p->has_reported && !p->is_old && count < CONFIG_MEMBERS_MAX)
            ret[count++] = (struct merge_member){p->id, buf_bytes(&p->map), p->is_new};
        else if (status.members[i].member.id != status.id && status.members[i].was_met)
            return 0;
    }
    qsort(ret, count, sizeof *ret, compare_ids);
    return count;
}

bool settings_add_first(void *node, struct buf *batch)
{
    struct node *n = node;
    struct merge_member members[CONFIG_MEMBERS_MAX];
    struct buf map = {0};
    if (n->settings->refused_rise == n->settings->n_changes)
        return false;
    size_t count = gather_maps(n, members);
    bool is_added = count > 0 && merge_maps(members, count, &map) && add_command(batch, buf_bytes(&map), "");
    n->settings->refused_rise = is_added ? 0 : n->settings->n_changes;
    buf_release(&map);
    return is_added;
}

/* ---- Edits ---- */

static bool is_member(const struct replica_status *status, uint64_t id)
{
    for (size_t i = 0; i < status->n_members; i++)
        if (status->members[i].member.id == id)
            return true;
    return false;
}

static void forget_former_members(struct bytes map, const struct replica_status *status, struct buf *next)
{
    for (struct settings_entry e; settings_map_next(&map, &e);)
        if (cluster_map_node_of(e.key) != 0 && !is_member(status, cluster_map_node_of(e.key)))
            settings_map_remove(next, e.key);
}

/* An earlier leader may have taken a later report, which is still on its way to this one. */
static bool is_current(const struct settings_peer *p, struct bytes map)
{
    struct bytes known = bytes_of_text("");
    struct bytes recorded = known;
    settings_map_find(buf_bytes(&p->map), SETTINGS_KEY("node.%" PRIu64, p->id), &known);
    settings_map_find(map, SETTINGS_KEY("node.%" PRIu64, p->id), &recorded);
    return p->has_reported && p->is_shared && bytes_equal(known, recorded);
}

static bool is_present(struct node *n, uint64_t id)
{
    const struct settings_peer *p = settings_find_peer(n, id);
    return id == n->cluster.id ||
           (p != nullptr && p->has_reported && (links_linked(n->links, id) || links_half_linked(n->links, id)));
}

/* The next node's edits are judged by the new password, so they wait for the next entry. */
static struct edits take_edits(struct node *n, struct user *user, struct buf *next)
{
    struct replica_status status;
    struct edits e = settings_own_edits(n, user);
    replica_status(n->cluster.replica, &status);
    forget_former_members(node_settings_map(n), &status, next);
    e.mode = EDITS_SHARED;
    if (is_member(&status, e.node))
        edits_take(&e, next);
    for (const struct settings_peer *p = n->settings->peers; p < n->settings->peers + REPLICA_MEMBERS_MAX; p++) {
        e.node = p->id;
        e.given = buf_bytes(&p->given);
        if (e.new_password[0] == '\0' && is_member(&status, p->id) && is_present(n, p->id) &&
            is_current(p, node_settings_map(n)))
            edits_take(&e, next);
    }
    for (size_t i = 0; i < status.n_members; i++)
        if (!is_present(n, status.members[i].member.id))
            edits_note_missed(status.members[i].member.id, node_settings_map(n), next);
    return e;
}

static bool propose(struct node *n)
{
    struct user user;
    struct buf next = {0};
    struct buf patch = {0};
    struct buf batch = {0};
    buf_append(&next, n->settings->map.base, n->settings->map.len);
    const struct edits e = take_edits(n, &user, &next);
    settings_map_diff(node_settings_map(n), buf_bytes(&next), &patch);
    batch_begin(&batch, 0, 0, 0);
    bool is_done = !next.failed && !patch.failed &&
                   (patch.len == 0 || (add_command(&batch, buf_bytes(&patch), e.new_password) &&
                                       cluster_propose(&n->cluster, &batch, 1)));
    buf_release(&next);
    buf_release(&patch);
    buf_release(&batch);
    return is_done;
}

void settings_propose_edits(struct node *n)
{
    struct node_settings *s = n->settings;
    if (!s->state.is_shared || !replica_ready(n->cluster.replica))
        return;
    const struct settings_progress now = {s->n_changes, replica_term(n->cluster.replica), node_members_index(n)};
    bool awaits_entry = now.term == s->proposed.term && store_applied(n->cluster.store) < s->proposed_index;
    if (!awaits_entry && memcmp(&now, &s->proposed, sizeof now) != 0 && propose(n)) {
        s->proposed = now;
        s->proposed_index = n->cluster.own_index;
    }
}
