/* progress.c - notices changes in the node's condition: it has caught up, it has reached the other voters, the leader
 * has changed, or the disk is filling up. */
#include "node/server/member/status/progress.h"
#include "node/server/logging/log.h"
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings.h"

#define SPACE_REPORT_MS 2000       /* The shortest time between two log lines about free space. */
#define SILENT_VOTER_WAIT_MS 60000 /* Twice the time for which name servers in Kubernetes cache an address. */

/* A node has to catch up only once. If it falls behind later, it still serves its clients through the leader. */
static void note_catching_up(struct node *n)
{
    struct replica_status s;
    if (n->caught_up || node_awaits_password(n) || apply_watch_failure(n->apply_watch)->n > 0)
        return;
    replica_status(n->cluster.replica, &s);
    n->caught_up =
        !s.awaits_state && s.leader != 0 && node_level(n) >= LEVEL_SERVED && s.behind <= REPLICA_CAUGHT_UP_ENTRIES;
    n->progress->caught_up_index = s.applied + s.behind;
    n->progress->caught_up_ms = node_now_ms(n);
}

/* A voter without any connection is down, or both nodes have an old address of the other. Only a follower waits for
 * such a voter, and not for long. Otherwise one lost machine could take all nodes out of a load balancer. */
static void note_reached_voters(struct node *n)
{
    struct node_progress *p = n->progress;
    struct replica_status s;
    if (!n->caught_up || p->has_reached_voters)
        return;
    replica_status(n->cluster.replica, &s);
    bool awaits_silent = s.leader != s.id && node_now_ms(n) < p->caught_up_ms + SILENT_VOTER_WAIT_MS;
    p->has_reached_voters = true;
    p->awaited_voter = 0;
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id == s.id || !s.members[i].member.voter || links_linked(n->links, id))
            continue;
        p->has_reached_voters = false;
        if (awaits_silent || links_half_linked(n->links, id))
            p->awaited_voter = id;
    }
}

void node_watch_readiness(struct node *n)
{
    note_catching_up(n);
    note_reached_voters(n);
}

void node_watch_leader(struct node *n)
{
    struct node_progress *p = n->progress;
    uint64_t leader = replica_leader(n->cluster.replica);
    char message[FACADE_SWITCH_MAX];
    if (leader == p->watch.leader && (leader == 0 || leader == p->watch.told))
        return;
    leaders_note(&p->leaders, leader, replica_term(n->cluster.replica), uv_now(n->loop));
    const char *address = leader == n->config.node_id ? n->config.advertise
                          : leader != 0               ? links_peer_client_address(n->links, leader)
                                                      : "";
    if (facade_follow(&p->watch, leader, address, uv_now(n->loop), n->config.sentinel_name, message))
        pubsub_message(&n->cluster.listeners.pubsub, TOPIC_CHANNEL, bytes_of_text(FACADE_SWITCH_CHANNEL),
                       bytes_of_text(message));
}

void node_watch_disk_space(struct node *n)
{
    struct node_progress *p = n->progress;
    struct replica_status s;
    if (node_now_ms(n) < p->next_space_report_ms)
        return;
    replica_status(n->cluster.replica, &s);
    enum disk_space space = s.waits_for_space ? DISK_FULL : s.has_reserve ? DISK_HAS_SPACE : DISK_LOW;
    if (space == p->reported_space)
        return;
    if (space == DISK_FULL)
        log_error(
            "the disk of %s is full: the Raft log cannot be written, so this node stores no more writes, not even "
            "deletes; free space or enlarge the disk",
            n->config.data_dir);
    else if (space == DISK_LOW)
        log_warning(
            "the disk of %s is nearly full (disk_reserve_bytes): as leader, this node rejects writes that add data",
            n->config.data_dir);
    else
        log_info("the disk of %s has free space again", n->config.data_dir);
    p->reported_space = space;
    p->next_space_report_ms = node_now_ms(n) + SPACE_REPORT_MS;
}
