/* forecast.c - follows the decisions of node/cli/full/admission.c. It covers all machines, not only the changed one,
 * because a bundle of an earlier command may still be waiting. */
#include "node/cli/setup/forecast.h"
#include "node/cli/base/loss.h"
#include "node/cli/setup/inventory_bundles.h"
#include <inttypes.h>
#include <string.h>

static bool is_voter(const struct member *m)
{
    return strcmp(m->role, "voter") == 0;
}

static bool keeps_quorum_without(const struct members *list, const struct member *leaving)
{
    size_t n_voters = 0, n_up = 0;
    for (const struct member *m = list->all; m < list->all + list->n; m++) {
        n_voters += m != leaving && is_voter(m);
        n_up += m != leaving && is_voter(m) && m->linked != 0;
    }
    return n_up > n_voters / 2;
}

/* Returns a member whose ID keeps a new node with this ID from joining, or NULL. */
static const struct member *find_later_member(const struct members *list, int64_t id)
{
    for (size_t i = list->n; i-- > 0;)
        if (list->all[i].id >= id)
            return &list->all[i];
    return NULL;
}

static void describe_member(const struct inventory *v, const struct machine *m, const struct member *own)
{
    if (!live_is_at(own, m))
        printf("The cluster has node %" PRId64 " at %s. Installing %s restarts the node at %s with its data. Then "
               "run 'holdfast member relocate'. If you did not move this node, the directory is outdated.\n",
               m->id, own->peer_address, machine_bundle_name(m).text, machine_address(m, PORT_PEER).text);
    else if (own->linked == 0)
        printf("Node %" PRId64 " is down. Installing %s starts it%s.\n", m->id, machine_bundle_name(m).text,
               inventory_bootstraps(v, m) ? ", unless it has lost its data"
                                          : " if the machine has its data; otherwise use 'holdfast setup replace'");
}

static void describe_replacement(const struct live *l, const struct inventory *v, const struct machine *m,
                                 const struct member *old)
{
    const char *effect = live_is_at(old, m) ? "removes it from the cluster, stops it, and sets its data aside"
                                            : "removes it from the cluster when the new node has caught up";
    struct machine_text bundle = machine_bundle_name(m);
    if (old->linked == 0)
        printf("Node %" PRId64 " at %s is down. Installing %s %s.\n", old->id, old->peer_address, bundle.text, effect);
    else
        ctl_note("node %" PRId64 " at %s is a %s %s, and installing %s %s; if that is a mistake, run: "
                 "holdfast setup undo %s %s",
                 old->id, old->peer_address, l->has_leader ? "healthy" : "running", old->role, bundle.text, effect,
                 path_quote(v->dir).text, path_quote(machine_name(m).text).text);
    if (l->has_leader && live_is_at(old, m) && !keeps_quorum_without(&l->members, old))
        ctl_note("the cluster would lose its quorum without node %" PRId64
                 ", so it will reject %s; start the other voters, or add one first",
                 old->id, bundle.text);
}

/* Returns the member that the machine accounts for, or NULL. */
static const struct member *describe_machine(const struct live *l, const struct inventory *v, const struct machine *m)
{
    const struct member *holder = live_find_holder(l, m), *later = find_later_member(&l->members, m->id);
    if (holder != NULL && holder->id == m->id) {
        describe_member(v, m, holder);
        return holder;
    }
    if (later != NULL) {
        ctl_note("the directory is outdated: it has node %" PRId64 " at %s, which cannot join because the "
                 "cluster has node %" PRId64 " at %s; use the current copy of the directory, or else run 'holdfast "
                 "setup replace' or 'holdfast setup remove' for %s",
                 m->id, machine_address(m, PORT_PEER).text, later->id, later->peer_address, machine_name(m).text);
        return NULL;
    }
    if (holder != NULL)
        describe_replacement(l, v, m, holder);
    else
        printf("Node %" PRId64 " is not a member. Installing %s adds it as a voter, unless it was a member before.\n",
               m->id, machine_bundle_name(m).text);
    return holder;
}

static void describe_unlisted(const struct live *l, const struct member *m)
{
    ctl_note("node %" PRId64 " at %s is still a member, but the directory does not list it; unless the "
             "directory is outdated, run on another node: sudo holdfast member remove %" PRId64,
             m->id, m->peer_address, m->id);
    if (l->has_leader && !keeps_quorum_without(&l->members, m))
        ctl_note("the cluster would lose its quorum without node %" PRId64
                 "; keep it running until the other voters are up",
                 m->id);
}

void forecast_print(const struct live *l, const struct inventory *v)
{
    const struct machines *list = &v->roster.machines;
    bool is_listed[MEMBERS_MAX] = {false}, is_same = list->n == l->members.n;
    if (!l->is_known) {
        printf("Note: the directory was not compared with the cluster: %s.\n", l->why);
        return;
    }
    if (!l->has_leader)
        ctl_note("the cluster has no quorum, so no node can join, move or leave; run 'holdfast status'");
    for (const struct machine *m = list->all; m < list->all + list->n; m++) {
        const struct member *holder = describe_machine(l, v, m);
        if (holder != NULL)
            is_listed[holder - l->members.all] = true;
        is_same &= holder != NULL && holder->id == m->id && live_is_at(holder, m);
    }
    for (size_t i = 0; i < l->members.n; i++)
        if (!is_listed[i])
            describe_unlisted(l, &l->members.all[i]);
    if (is_same)
        puts("The directory lists the same members as the running cluster.");
}

void forecast_run(const struct ctl *ctl, const struct inventory *v)
{
    struct live l;
    live_ask(ctl, v, NULL, &l);
    forecast_print(&l, v);
}

int64_t forecast_next_id(const struct live *l, const struct inventory *v)
{
    int64_t id = inventory_next_id(v);
    for (const struct member *m = l->members.all; m < l->members.all + l->members.n; m++)
        id = m->id >= id ? m->id + 1 : id;
    return id;
}

enum ctl_exit forecast_check(const struct ctl *ctl, const struct live *l, const struct inventory *v)
{
    const struct member *unknown = find_later_member(&l->members, inventory_next_id(v));
    if (unknown == nullptr)
        return CTL_OK;
    return loss_foresee(CTL_INPUT, ctl->options, "accept-loss",
                        "the directory is outdated, so its bundles would lack node %" PRId64
                        " at %s; use the current copy of the directory",
                        unknown->id, unknown->peer_address);
}
