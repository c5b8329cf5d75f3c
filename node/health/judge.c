/* judge.c - what is wrong, from what the nodes say, in words an operator can act on. Each function looks for one kind
 * of trouble; the order of the calls is that of the findings. */
#include "node/client/fields.h"
#include "node/health/backups.h"
#include "node/health/expiry.h"
#include "node/health/failed_entry.h"
#include "node/health/health.h"
#include "node/health/moved.h"
#include "node/health/near_limits.h"
#include "node/health/readiness.h"
#include "node/health/settings.h"
#include "node/health/two_clusters.h"
#include "node/health/upgrade.h"
#include "store/codec/level.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UPGRADING "docs/operating/upgrading.md"
#define SILENCE_MS 3000      /* Of a node that the leader talks to many times a second. */
#define YOUNG_S 3            /* A process takes a moment to link up. */
#define TURNED_AWAY_MS 60000 /* A refusal from longer ago may have been settled. */
#define HEALED_MS (24 * 3600 * 1000)
#define MIB (1024 * 1024)

/* ---- Times and amounts, for people ---- */

/* "4 s", "3 min", "2 h" */
static const char *in_words(int64_t ms, char ret[32])
{
    int64_t s = ms / 1000 + (ms % 1000 >= 500);
    if (s < 120)
        snprintf(ret, 32, "%" PRId64 " s", s);
    else if (s < 7200)
        snprintf(ret, 32, "%" PRId64 " min", s / 60);
    else
        snprintf(ret, 32, "%" PRId64 " h", s / 3600);
    return ret;
}

/* Follows the node's name. */
static const char *title_of(const struct report *r, const struct report_node *node)
{
    return r->leader >= 0 && node == &r->nodes[r->leader] ? ", the leader," : "";
}

/* It goes on until it hears of that. */
static bool was_removed(const struct report *r, const struct report_node *node)
{
    const struct report_node *leader = r->leader >= 0 ? &r->nodes[r->leader] : NULL;
    struct report_member seen;
    return leader != NULL && report_same_cluster(leader, node) && !report_seen(leader, node->id, &seen);
}

/* ---- Who does not answer ---- */

/* Two who have waited for the same node in vain know sooner. */
static bool is_heard(const struct report *r, const struct report_member *m)
{
    const struct report_node *node = report_node_by_id(r, m->id);
    bool is_silent = node != NULL && !node->up && node->obstacle == NULL;
    bool votes = node == NULL || !node->up || report_number(node, "disputed_by") == 0;
    return votes && m->linked && m->heard_ms >= 0 && m->heard_ms < (is_silent ? SILENCE_MS / 3 : SILENCE_MS);
}

/* The node does not respond to us, but it is in contact with its leader, or is the leader of a node that does. */
static bool runs_elsewhere(const struct report *r, const struct report_node *node)
{
    struct report_member seen;
    for (int i = 0; i < r->n_nodes; i++) {
        bool is_witness = i == r->leader || (r->leader < 0 && r->nodes[i].leader_id == node->id);
        if (is_witness && report_seen(&r->nodes[i], node->id, &seen) && is_heard(r, &seen))
            return true;
    }
    return false;
}

static void judge_obstacle(struct report *r, const struct report_node *node)
{
    r->is_denied |= cause_is_denial(node->cause);
    report_find(r, FINDING_WRONG, "%s %s", node->name, node->why);
    report_advise(r, "%s", node->obstacle->advice);
}

static void advise_on_member(struct report *r, const struct report_node *node)
{
    if (node->advice != NULL)
        report_advise(r, "%s", node->advice);
    else if (runs_elsewhere(r, node))
        report_advise(
            r, "%s is in contact with other nodes: check the network and the firewalls between here and its host",
            node->name);
    else
        report_advise(r, "%s, or read its log; if its data is lost, see " RUNBOOK_ONE_LOST,
                      report_start_advice(r, node->id, node->address).text);
}

static void judge_silent(struct report *r, const struct report_node *node)
{
    char since[NODE_NAME_MAX + 80] = "", words[32];
    if (node->heard_ms >= 0 && r->leader >= 0)
        snprintf(since, sizeof since, "; its last contact with %s was %s ago", r->nodes[r->leader].name,
                 in_words(node->heard_ms, words));
    if (node->is_stray) {
        report_find(r, FINDING_NOTE, "%s %s; no member uses this address, so remove it from your node list",
                    node->address, node->why);
    } else if (node->obstacle != NULL) {
        judge_obstacle(r, node);
    } else if (node->id == 0) {
        report_find(r, FINDING_WRONG, "%s %s", node->address, node->why);
        report_advise(r, "%s, or correct your node list; if its data is lost, see " RUNBOOK_ONE_LOST,
                      report_start_advice(r, 0, node->address).text);
    } else {
        report_find(r, FINDING_WRONG, "%s %s%s", node->name, node->why, since);
        advise_on_member(r, node);
    }
}

/* A member that is reached by nobody, and that we cannot ask. A learner may be on its way. */
static void judge_unasked(struct report *r)
{
    for (int m = 0; r->leader >= 0 && m < r->n_members; m++) {
        const struct report_member *member = &r->members[m];
        if (member->linked || report_node_by_id(r, member->id) != NULL)
            continue;
        if (!member->voter && member->heard_ms < 0)
            report_find(r, FINDING_NOTE, "%s was added as a learner and has not connected yet",
                        report_name(r, member->id).text);
        else {
            report_find(r, FINDING_WRONG, "%s is unreachable from the leader, and its client address is unknown",
                        report_name(r, member->id).text);
            report_advise(r, "%s; if its data is lost, see " RUNBOOK_ONE_LOST,
                          report_start_advice(r, member->id, NULL).text);
        }
    }
}

/* ---- Does it serve? ---- */

static bool is_stalled(const struct report_node *by, int64_t id)
{
    struct report_member seen;
    return report_seen(by, id, &seen) && seen.is_stalled;
}

/* The leader's view decides about a node that cannot be queried from here. */
static bool is_ready(const struct report *r, const struct report_member *m)
{
    char why[READINESS_WHY_MAX];
    const struct report_node *node = report_node_by_id(r, m->id);
    return r->leader >= 0 && is_heard(r, m) && !is_stalled(&r->nodes[r->leader], m->id) &&
           (node == NULL || !node->up || readiness_of(node->info->bytes, why));
}

static void count_voters(struct report *r)
{
    int n_heard = 0;
    for (int m = 0; m < r->n_members; m++) {
        r->n_voters += r->members[m].voter;
        r->n_ready += r->members[m].voter && is_ready(r, &r->members[m]);
        n_heard += r->members[m].voter && is_heard(r, &r->members[m]);
    }
    if (r->n_voters == 0)
        r->n_voters = r->n_nodes;
    for (int i = 0; r->leader < 0 && i < r->n_nodes; i++)
        r->n_reachable += r->nodes[i].up && r->nodes[i].voter;
    if (r->leader >= 0)
        r->n_reachable = n_heard;
}

/* The longest that a node which answers has known no leader. */
static int64_t leaderless_ms(const struct report *r)
{
    int64_t longest = 0;
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up && r->nodes[i].leaderless_ms > longest)
            longest = r->nodes[i].leaderless_ms;
    return longest;
}

static void judge_no_leader(struct report *r)
{
    char words[32];
    if (r->n_up == 0)
        return;
    report_find(r, FINDING_STOPPED, "no leader for %s: reads and writes are unavailable until a leader is elected",
                in_words(leaderless_ms(r), words));
}

/* Might the nodes that could not be queried have a leader that the others do not know? */
static bool is_undetermined(const struct report *r)
{
    if (r->leader >= 0 || r->followed_id != 0)
        return false;
    if (r->n_nodes == 1 && r->nodes[0].healing != 0 && r->n_members == 0)
        return true; /* A node without its state may have no member list either. */
    return r->n_unknown > 0 && (r->n_up == 0 || r->n_reachable + r->n_unknown > r->n_voters / 2);
}

static void judge_unqueried_leader(struct report *r)
{
    const struct report_node *leader = report_node_by_id(r, r->followed_id);
    bool has_obstacle = leader != NULL && leader->obstacle != NULL;
    report_find(r, FINDING_WRONG, "%s, the leader, %s, so the number of connected voters is unknown",
                report_name(r, r->followed_id).text,
                has_obstacle ? "could not be queried" : "is unreachable from this machine");
    if (!has_obstacle)
        report_advise(r, "run holdfast status on a machine that can reach the leader's client address");
}

static void judge_quorum(struct report *r)
{
    int spare = r->n_reachable - (r->n_voters / 2 + 1);
    bool ready = r->leader >= 0 && r->nodes[r->leader].ready;
    r->serves = r->followed_id != 0 || (ready && spare >= 0);
    r->is_undetermined = is_undetermined(r);
    if (r->followed_id != 0) {
        judge_unqueried_leader(r);
    } else if (r->is_undetermined) {
        report_find(r, FINDING_WRONG, "the cluster's availability cannot be determined: %s",
                    r->n_up == 0 ? "no node could be queried" : "the nodes that could be queried know no leader");
    } else if (r->n_up == 0) {
        report_find(r, FINDING_STOPPED, "no node responds: reads and writes are unavailable from this machine");
        report_advise(r, "check the addresses in --nodes, HOLDFAST_NODES or the client profile, and this machine's "
                         "network; if the nodes are down and do not start, see " RUNBOOK_ALL_LOST);
    } else if (spare < 0) {
        report_find(r, FINDING_STOPPED,
                    "no quorum: only %d of %d voters are reachable, so reads and writes are unavailable",
                    r->n_reachable, r->n_voters);
        report_advise(
            r, "restart the missing voters, which loses no data; if they are permanently lost, see " RUNBOOK_MOST_LOST
               "; if their disks were reverted to snapshots, see " RUNBOOK_ROLLED_BACK);
    } else if (r->leader < 0)
        judge_no_leader(r);
    else if (!ready)
        report_find(r, FINDING_STOPPED, "%s was just elected leader and is not ready yet", r->nodes[r->leader].name);
    else if (report_number(&r->nodes[r->leader], "states_split") != 0)
        r->serves = false; /* judge_split() reports it. */
    else if (r->n_voters > 1 && r->n_ready <= r->n_voters / 2 + 1 && r->n_ready < r->n_voters) {
        report_find(r, FINDING_WRONG, "%d of %d voters are %s: %s", r->n_ready, r->n_voters,
                    r->n_ready < r->n_reachable ? "ready" : "reachable",
                    r->n_ready > r->n_voters / 2 ? "one more failure stops reads and writes"
                                                 : "that is less than a quorum, so writes may have stopped");
        report_advise(r, "do not restart or upgrade another voter until the missing voters are back");
    } else if (r->n_voters == 2)
        report_find(r, FINDING_NOTE,
                    "the cluster has only 2 voters: if either fails, reads and writes stop; add a third voter");
    else if (r->n_voters == 1 && r->n_members > 1)
        report_find(r, FINDING_NOTE,
                    "the cluster has only 1 voter: if it fails, reads and writes stop; promote the learners");
}

/* ---- Who hears whom ---- */

/* Why `by` cannot send to `id`, in its words; "" when it does not say. */
static void copy_trouble(const struct report_node *by, int64_t id, char *ret, size_t size)
{
    char key[40];
    snprintf(key, sizeof key, "unlinked_%" PRId64, id);
    fields_copy(by->info->bytes, key, ret, size);
}

static void judge_link(struct report *r, const struct report_node *a, const struct report_node *b)
{
    struct report_member seen;
    char why[200];
    bool cut = (report_seen(a, b->id, &seen) && !seen.linked) || (report_seen(b, a->id, &seen) && !seen.linked);
    bool stalls = a->healing == 0 && b->healing == 0 && (is_stalled(a, b->id) || is_stalled(b, a->id));
    if (!(cut || stalls) || !report_same_cluster(a, b))
        return;
    if (a->uptime_s < YOUNG_S || b->uptime_s < YOUNG_S) {
        report_find(r, FINDING_NOTE, "%s and %s are not connected yet: %s has just started", a->name, b->name,
                    a->uptime_s < YOUNG_S ? a->name : b->name);
        return;
    }
    copy_trouble(a, b->id, why, sizeof why);
    if (why[0] == '\0')
        copy_trouble(b, a->id, why, sizeof why);
    if (!cut)
        snprintf(why, sizeof why,
                 "they connect, but get no replies; the network may drop large packets (check the MTU)");
    report_find(r, FINDING_WRONG, "%s%s and %s cannot reach each other%s%s", a->name, title_of(r, a), b->name,
                why[0] != '\0' ? ": " : "", why);
    report_advise(r,
                  "check the network and the firewalls between the peer addresses, which 'holdfast member list' shows");
}

/* A process that is stopped keeps its connections, and is silent all the same. */
static void judge_silence(struct report *r, const struct report_node *node)
{
    struct report_member seen;
    char words[32];
    const struct report_node *leader = r->leader >= 0 ? &r->nodes[r->leader] : NULL;
    if (leader == NULL || leader == node || !report_seen(leader, node->id, &seen) || !seen.linked)
        return;
    if (seen.heard_ms >= SILENCE_MS)
        report_find(r, FINDING_WRONG, "%s, the leader, has received nothing from %s for %s", leader->name, node->name,
                    in_words(seen.heard_ms, words));
}

static void judge_links(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++) {
        if (!r->nodes[i].up || was_removed(r, &r->nodes[i]))
            continue;
        judge_silence(r, &r->nodes[i]);
        for (int j = i + 1; j < r->n_nodes; j++)
            if (r->nodes[j].up && !was_removed(r, &r->nodes[j]))
                judge_link(r, &r->nodes[i], &r->nodes[j]);
    }
}

/* Of all who turned it away, one is enough. */
static bool was_rejected(const struct report_node *by, const char *field, int64_t id, int64_t *ret_ms, char *why,
                         size_t size)
{
    char key[48], text[320], *end;
    snprintf(key, sizeof key, "%s_%" PRId64, field, id);
    if (!by->up || !fields_copy(by->info->bytes, key, text, sizeof text))
        return false;
    *ret_ms = strtoll(text, &end, 10);
    snprintf(why, size, "%s", *end == ',' ? end + 1 : "");
    return *ret_ms < TURNED_AWAY_MS;
}

static void judge_turned_away(struct report *r)
{
    for (int m = 0; m < r->n_members; m++) {
        char why[220], words[32];
        int64_t ms;
        for (int i = 0; i < r->n_nodes; i++) {
            if (!was_rejected(&r->nodes[i], "turned_away", r->members[m].id, &ms, why, sizeof why))
                continue;
            report_find(r, FINDING_WRONG, "%s was rejected by %s %s ago: %s", report_name(r, r->members[m].id).text,
                        r->nodes[i].name, in_words(ms, words), why);
            report_advise(r, "start %s with its own data directory and a compatible version, or see " RUNBOOK_ONE_LOST,
                          report_name(r, r->members[m].id).text);
            break;
        }
    }
}

/* The handshake is tried every second, so an older report is about a node that has gone. */
static void judge_other_clusters(struct report *r)
{
    for (const struct report_member *m = r->members; m < r->members + r->n_members; m++) {
        char why[220];
        int64_t ms;
        for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
            if ((r->leader >= 0 && !report_same_cluster(node, &r->nodes[r->leader])) ||
                !was_rejected(node, "other_cluster", m->id, &ms, why, sizeof why) || ms >= SILENCE_MS)
                continue;
            two_clusters_withdraw_advice(r);
            report_find(r, FINDING_WRONG, "a node of another cluster uses the ID or the address of %s: %s",
                        node_name(m->id, m->peer_address).text, why);
            report_advise(r,
                          "keep every data directory: the other node may be the one with your data (%s has %" PRId64
                          " keys); "
                          "check that all volumes are mounted, and see " RUNBOOK_TWO_CLUSTERS,
                          node->name, report_number(node, "keys"));
            break;
        }
    }
}

static void judge_log(struct report *r, const struct report_node *node)
{
    char damage[256] = "";
    fields_copy(node->info->bytes, "log_damage", damage, sizeof damage);
    if (report_number(node, "log_incomplete") != 0) {
        report_find(r, FINDING_WRONG, "%s has lost fsynced log entries, and votes only for a node that has them",
                    node->name);
        report_advise(r,
                      "start any node that is down, so that a leader can repair %s; if no leader is elected, see "
                      "docs/operating/runbook.md#the-log-is-corrupt",
                      node->name);
    } else if (damage[0] != '\0') {
        report_find(r, FINDING_NOTE, "%s has found damage in its log, caused by its disk or by another program: %s",
                    node->name, damage);
    }
}

static void judge_dispute(struct report *r, const struct report_node *node)
{
    int64_t by = report_number(node, "disputed_by");
    if (by == 0)
        return;
    report_find(r, FINDING_WRONG, "%s does not vote: %s reports that its data directory was lost or rolled back",
                node->name, report_name(r, by).text);
    if (r->leader < 0 && r->followed_id == 0) {
        report_advise(r, "keep the data of %s; if most disks were rolled back, see " RUNBOOK_ROLLED_BACK,
                      report_name(r, by).text);
        return;
    }
    report_advise(r,
                  "stop %s and replace it: see " RUNBOOK_ONE_LOST "; if its data directory is intact, see "
                  "docs/operating/membership.md#disputed-nodes",
                  node->name);
}

/* The other node has usually exited, so one witness is enough. */
static void judge_conflict(struct report *r)
{
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        int64_t other = node->up ? report_number(node, "conflicts_with") : 0;
        if (other == 0)
            continue;
        report_find(r, FINDING_WRONG, "%s and %s have committed different histories: some disks were rolled back",
                    node->name, report_name(r, other).text);
        report_advise(r, "keep all data directories, and choose one history: see " RUNBOOK_ROLLED_BACK);
        return;
    }
}

/* ---- Addresses ---- */

static void judge_addresses(struct report *r)
{
    for (int m = 0; m < r->n_members; m++)
        if (report_is_wildcard(r->members[m].client_address)) {
            report_find(r, FINDING_WRONG, "%s advertises the wildcard address %s, which clients cannot connect to",
                        report_name(r, r->members[m].id).text, r->members[m].client_address);
            report_advise(r, "set advertise on %s to an address that clients can reach, and restart it",
                          report_name(r, r->members[m].id).text);
        }
}

/* ---- One node ---- */

/* False: the node does not wait for a snapshot that another node has failed to create. */
static bool judge_missing_snapshot(struct report *r, const struct report_node *node)
{
    char why[256];
    for (const struct report_node *sender = r->nodes; sender < r->nodes + r->n_nodes; sender++) {
        if (!sender->up || report_number(sender, "snapshot_failed_for") != node->id || node->installing ||
            (node->healing == 0 && node->last_index + 1 >= report_number(sender, "first_index")))
            continue;
        fields_copy(sender->info->bytes, "snapshot_error", why, sizeof why);
        report_find(r, FINDING_WRONG, "%s%s cannot create the snapshot that %s needs: %s", sender->name,
                    title_of(r, sender), node->name, why);
        report_advise(r, "make room for a copy of the state file on %s, or on another voter that is up to date",
                      sender->name);
        return true;
    }
    return false;
}

static void judge_lag(struct report *r, const struct report_node *node)
{
    const char *how = node->installing ? " and is installing a snapshot" : "";
    if (!node->voter && node->wants_vote)
        report_find(r, FINDING_NOTE, "%s is a learner that is catching up: it has %" PRId64 " of %" PRId64 " entries%s",
                    node->name, node->applied_index, node->applied_index + node->lag, how);
    else if (node->healing == 0 && (node->lag > REPORT_LAG_WORTH_TELLING || node->installing)) {
        report_find(r, FINDING_WRONG, "%s is %" PRId64 " entries behind%s", node->name, node->lag, how);
        report_advise(r,
                      "check that %s catches up (holdfast status --watch); if it does not, check its disk and network",
                      node->name);
    }
}

static bool has_node_with_state(const struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up && r->nodes[i].healing == 0)
            return true;
    return r->leader >= 0 || r->followed_id != 0;
}

/* A state that was damaged is replaced by the node itself: how far it is with that. */
static void judge_healing(struct report *r, const struct report_node *node)
{
    char why[200], waits_for[100];
    int64_t of = report_number(node, "healing_of_bytes");
    fields_copy(node->info->bytes, "damage_why", why, sizeof why);
    fields_copy(node->info->bytes, "healing_waits_for", waits_for, sizeof waits_for);
    if (node->healing == 2)
        report_find(r, FINDING_WRONG, "the state of %s is corrupt, and the node is about to resync: %s", node->name,
                    why);
    else if (node->healing == 1 && of > 0)
        report_find(r, FINDING_WRONG, "%s has no state and is resyncing from %s: %" PRId64 " of %" PRId64 " MiB",
                    node->name, report_name(r, report_number(node, "healing_from")).text,
                    report_number(node, "healing_bytes") / MIB, of / MIB);
    else if (node->healing != 0)
        report_find(r, FINDING_WRONG, "%s has no state and is waiting to resync from another node%s%s", node->name,
                    waits_for[0] != '\0' ? ": " : "", waits_for);
    if (node->healing != 0 && !has_node_with_state(r))
        report_advise(r, "start any node that is down; if no node has a state, 'holdfast recover' combines their "
                         "corrupt files: see " RUNBOOK_ALL_CORRUPT);
    else if (node->healing != 0)
        report_advise(r, "wait until %s has resynced (holdfast status --watch), then test its disk", node->name);
}

static void judge_lost_file(struct report *r, const struct report_node *node)
{
    char restored[80] = "";
    fields_copy(node->info->bytes, "files_restored", restored, sizeof restored);
    if (restored[0] != '\0') {
        report_find(r, FINDING_NOTE, "%s has restored files that were deleted, renamed or replaced while it ran: %s",
                    node->name, restored);
        report_advise(r, "find the program that did it; see docs/operating/runbook.md#files-were-deleted-under-a-node");
    }
    if (report_number(node, "state_file_lost") != 0) {
        report_find(r, FINDING_WRONG, "the state file of %s was deleted while the node was running: %s", node->name,
                    r->n_members > 1 ? "restart the node to resync it"
                                     : "do not stop the node until another node has joined, or its data will be lost");
        if (r->n_members > 1)
            report_advise(r, "run 'holdfast drain %" PRId64 "', then %s", node->id,
                          report_start_advice(r, node->id, node->address).text);
        else
            report_advise(r, "join another node to %s; see 'holdfast help setup add' or 'holdfast help member token'",
                          node->name);
    }
}

/* For a day: somebody should look at the disk. */
static void judge_healed(struct report *r, const struct report_node *node)
{
    char why[160], kept[70], reused[70];
    int64_t ago_ms = report_number(node, "server_time_usec") / 1000 - report_number(node, "damage_healed_ms");
    char words[32];
    if (node->healing != 0 || report_number(node, "damage_healed_ms") == 0 || ago_ms > HEALED_MS)
        return;
    fields_copy(node->info->bytes, "damage_why", why, sizeof why);
    fields_copy(node->info->bytes, "damage_kept", kept, sizeof kept);
    fields_copy(node->info->bytes, "damage_reused", reused, sizeof reused);
    if (reused[0] != '\0') {
        report_find(r, FINDING_NOTE,
                    "%s found its quarantined file %s intact %s ago and is using it again (quarantined for: %s)",
                    node->name, reused, in_words(ago_ms, words), why);
        return;
    }
    report_find(r, FINDING_NOTE, "%s resynced its state %s ago (%s)%s%s", node->name, in_words(ago_ms, words), why,
                kept[0] != '\0' ? "; the old state file is kept as " : "", kept);
}

static void judge_disk(struct report *r, const struct report_node *node)
{
    bool leads = r->leader >= 0 && node == &r->nodes[r->leader];
    if (node->short_of_disk)
        report_find(r, FINDING_WRONG, "%s is low on disk space%s", node->name, leads ? ": writes are rejected" : "");
    else if (node->disk_free >= 0 && node->disk_free / 2 < node->disk_reserve)
        report_find(r, FINDING_WRONG,
                    "the disk of %s is nearly full: %" PRId64
                    " MiB are free, and a leader rejects writes below %" PRId64 " MiB",
                    node->name, node->disk_free / MIB, node->disk_reserve / MIB);
    else
        return;
    bool can_delete = report_number(node, "log_waits_for_space") == 0;
    report_advise(r, "free disk space on %s%s", node->name,
                  can_delete ? ", or delete keys with: holdfast del --prefix TEXT" : "");
}

/* Most clients notice these faults by being rejected, but the web UI and an administrator may not. */
static void judge_admission(struct report *r, const struct report_node *node)
{
    char setting[40];
    int64_t max_clients = report_number(node, "maxclients");
    fields_copy(node->info->bytes, "missing_setting", setting, sizeof setting);
    if (setting[0] != '\0') {
        report_find(r, FINDING_WRONG, "%s rejects clients: the cluster requires %s, which is not set there", node->name,
                    setting);
        report_advise(r, "set %s on %s, and restart it", setting, node->name);
    }
    if (max_clients > 0 && report_number(node, "connected_clients") >= max_clients) {
        report_find(r, FINDING_WRONG, "%s has reached max_clients (%" PRId64 "), and may reject new clients",
                    node->name, max_clients);
        report_advise(r, "%s", obstacle_from_cause(CAUSE_MAX_CLIENTS, true)->advice);
    }
}

static void judge_node(struct report *r, const struct report_node *node)
{
    if (was_removed(r, node)) {
        report_find(r, FINDING_NOTE, "%s is no longer a member and will exit when it learns of its removal",
                    node->name);
        return;
    }
    bool lacks_snapshot = judge_missing_snapshot(r, node);
    if (!lacks_snapshot)
        readiness_judge(r, node);
    judge_dispute(r, node);
    judge_log(r, node);
    judge_healing(r, node);
    judge_healed(r, node);
    judge_lost_file(r, node);
    if (!lacks_snapshot)
        judge_lag(r, node);
    judge_disk(r, node);
    judge_admission(r, node);
    if (node->draining)
        report_find(r, FINDING_NOTE, "%s is draining and is about to exit", node->name);
}

/* ---- Two nodes ---- */

static void judge_two_leaders(struct report *r, const struct report_node *a, const struct report_node *b)
{
    if (strcmp(a->role, "leader") == 0 && strcmp(b->role, "leader") == 0 && a->term != b->term)
        report_find(r, FINDING_WRONG,
                    "%s and %s both report that they are the leader; the node in the lower term (%" PRId64
                    ") is about to step down",
                    a->name, b->name, a->term < b->term ? a->term : b->term);
}

static void judge_pair(struct report *r, const struct report_node *a, const struct report_node *b)
{
    if (!report_same_cluster(a, b))
        return;
    judge_two_leaders(r, a, b);
    if (a->id == b->id && a->process_id != b->process_id) {
        report_find(r, FINDING_WRONG, "%s and %s both run as node %" PRId64 ": stop the duplicate immediately",
                    a->address, b->address, a->id);
        report_advise(r, "find out whether %s or %s runs on a copied data directory, and stop that node", a->address,
                      b->address);
    } else if (a->applied_index == b->applied_index && strcmp(a->state_hash, b->state_hash) != 0) {
        report_find(r, FINDING_WRONG, "the states of %s and %s differ at index %" PRId64, a->name, b->name,
                    a->applied_index);
        report_advise(r, "run 'holdfast check' to see which state the majority has");
    }
}

/* ---- All nodes ---- */

/* Level N belongs to version 0.N. Returns the first node whose release this program does not support, or NULL. */
static const struct report_node *find_old_node(const struct report *r)
{
    char oldest[16];
    snprintf(oldest, sizeof oldest, "0.%d", LEVEL_SERVED);
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
        if (node->up && node->version[0] != '\0' && strverscmp(node->version, oldest) < 0)
            return node;
    return NULL;
}

static void judge_mixed_versions(struct report *r)
{
    char all[900] = "";
    bool differ = false;
    const struct report_node *first = NULL;
    for (int i = 0; i < r->n_nodes; i++) {
        const struct report_node *node = &r->nodes[i];
        size_t len = strlen(all);
        if (!node->up)
            continue;
        first = first != NULL ? first : node;
        differ = differ || strcmp(first->version, node->version) != 0;
        snprintf(all + len, sizeof all - len, "%s%s runs %s", len > 0 ? ", " : "", node->name, node->version);
    }
    if (differ) {
        report_find(r, FINDING_WRONG, "the nodes run different versions: %s", all);
        report_advise(r,
                      "finish the upgrade one node at a time: run 'holdfast drain NODE', then start the new version");
    }
}

/* A leader of the previous version does not know the next level, so a newer member then reports what holds it back. */
static const struct report_node *find_level_reporter(const struct report *r)
{
    const struct report_node *leader = &r->nodes[r->leader], *newest = leader;
    struct report_member seen;
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
        if (node->up && report_seen(leader, node->id, &seen) &&
            report_number(node, "feature_level_known") > report_number(newest, "feature_level_known"))
            newest = node;
    return newest;
}

static void judge_level(struct report *r)
{
    if (r->leader < 0)
        return;
    const struct report_node *reporter = find_level_reporter(r);
    int64_t holder = report_number(reporter, "feature_level_held_by");
    int64_t level = report_number(&r->nodes[r->leader], "feature_level");
    int64_t removed = report_number(reporter, "feature_level_held_for");
    if (removed != 0) {
        report_find(r, FINDING_NOTE,
                    "the feature level stays at %" PRId64 " of %" PRId64 ", because the members have taken over the "
                    "hold (feature_level_max) of the removed node %" PRId64,
                    level, report_number(reporter, "feature_level_known"), removed);
        report_advise(r,
                      "to end the hold, and with it the way back to 0.%" PRId64 ", run: holdfast call CONFIG SET "
                      "feature_level_max 0",
                      level);
    }
    if (holder == 0 || (removed != 0 && holder == reporter->id))
        return;
    report_find(r, level < LEVEL_SERVED ? FINDING_WRONG : FINDING_NOTE,
                "the feature level stays at %" PRId64 " of %" PRId64 " while %s %s", level,
                report_number(reporter, "feature_level_known"), report_name(r, holder).text,
                report_number(reporter, "feature_level_hold") == holder
                    ? "is limited by feature_level_max"
                    : "runs an older version, is down, or is limited by feature_level_max");
    if (level < LEVEL_SERVED)
        report_advise(r, "let the level rise to %d, which the nodes and clients of this version need; see " UPGRADING,
                      LEVEL_SERVED);
}

static void judge_versions(struct report *r)
{
    const struct report_node *old = find_old_node(r);
    if (old == NULL) {
        judge_mixed_versions(r);
        judge_level(r);
        return;
    }
    report_find(r, FINDING_WRONG, "%s runs %s, but the nodes and clients of this version need 0.%d or later", old->name,
                old->version, LEVEL_SERVED);
    report_advise(r, "upgrade all nodes to 0.%d first, or stop them all before you start this version; see " UPGRADING,
                  LEVEL_SERVED);
}

static void judge_priorities(struct report *r)
{
    int64_t of_leader = r->leader >= 0 ? report_number(&r->nodes[r->leader], "leader_priority") : INT64_MAX;
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        int64_t priority = report_number(node, "leader_priority");
        char advice[128] = "and takes over when it has been healthy for long enough";
        if (report_number(node, "leader_priority_suspended") != 0)
            snprintf(advice, sizeof advice,
                     "but leadership was transferred manually; move it back with 'holdfast leader transfer %" PRId64
                     "'",
                     node->id);
        if (node->up && node->voter && priority > of_leader)
            report_find(r, FINDING_NOTE,
                        "%s has a higher leader_priority (%" PRId64 ") than the leader (%" PRId64 "), %s", node->name,
                        priority, of_leader, advice);
    }
}

static void judge_protection(struct report *r)
{
    char names[800] = "";
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up && report_number(&r->nodes[i], "unprotected") == 1)
            snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", *names != '\0' ? ", " : "",
                     r->nodes[i].name);
    if (*names != '\0')
        report_find(r, FINDING_NOTE,
                    "open to other machines without a password or peer secret: %s; see "
                    "docs/operating/manual-configuration.md#protect-a-running-cluster",
                    names);
}

static int by_size(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return x < y ? -1 : x > y;
}

/* The clock in the middle is taken for right: of three, two must be wrong alike to accuse the third. */
static int64_t middle_clock_us(const struct report *r)
{
    int64_t clocks[CLIENT_NODES_MAX];
    size_t n = 0;
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up)
            clocks[n++] = r->nodes[i].wall_us;
    qsort(clocks, n, sizeof *clocks, by_size);
    return n > 0 ? clocks[(n - 1) / 2] : 0;
}

static void judge_clocks(struct report *r)
{
    int64_t middle_us = middle_clock_us(r);
    for (int i = 0; i < r->n_nodes; i++) {
        const struct report_node *node = &r->nodes[i];
        int64_t apart_ms = (node->wall_us - middle_us) / 1000;
        char words[32];
        if (node->up && report_number(node, "manual_clock") == 1)
            report_find(r, FINDING_NOTE, "%s has a manual clock for tests: CLOCK ADVANCE moves its time", node->name);
        if (!node->up || llabs(apart_ms) < REPORT_CLOCK_APART_MS + node->round_trip_us / 1000)
            continue;
        report_find(
            r, FINDING_WRONG,
            "the clock of %s is %s %s the other nodes, which affects EXPIREAT on that node and its log timestamps",
            node->name, in_words(llabs(apart_ms), words), apart_ms < 0 ? "behind" : "ahead of");
        report_advise(r, "correct the clock of %s, and synchronize it with NTP", node->name);
    }
}

/* Each says so; once is enough. */
static void judge_split(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++) {
        if (!r->nodes[i].up || report_number(&r->nodes[i], "states_split") == 0)
            continue;
        report_find(r, r->serves ? FINDING_WRONG : FINDING_STOPPED,
                    "the nodes have different states, and no majority agrees on one, so they reject reads and writes");
        report_advise(r, "start any voter that is down; if the states still differ, see "
                         "docs/operating/runbook.md#states-have-diverged");
        return;
    }
}

static void judge_change(struct report *r)
{
    if (r->leader >= 0 && r->nodes[r->leader].change_index != 0)
        report_find(r, FINDING_NOTE, "a membership change is in progress at log index %" PRId64,
                    r->nodes[r->leader].change_index);
}

static void judge_nodes(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++) {
        if (r->nodes[i].up)
            judge_node(r, &r->nodes[i]);
        for (int j = 0; j < i; j++)
            if (r->nodes[i].up && r->nodes[j].up)
                judge_pair(r, &r->nodes[j], &r->nodes[i]);
    }
}

void report_conclude(struct report *r)
{
    report_assemble(r);
    failed_entry_judge(r);
    judge_conflict(r);
    for (int i = 0; i < r->n_nodes; i++)
        if (!r->nodes[i].up)
            judge_silent(r, &r->nodes[i]);
    judge_unasked(r);
    count_voters(r);
    judge_quorum(r);
    moves_judge(r);
    judge_turned_away(r);
    judge_links(r);
    judge_addresses(r);
    judge_nodes(r);
    judge_versions(r);
    judge_priorities(r);
    judge_protection(r);
    judge_clocks(r);
    expiry_judge(r);
    near_limits_judge(r);
    judge_split(r);
    judge_change(r);
    backups_judge(r);
    judge_other_clusters(r);
    two_clusters_judge(r);
    settings_judge(r); /* Last, because these findings can be many. */
    upgrade_judge(r);
}
