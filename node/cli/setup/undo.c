/* undo.c - the certificate of a withdrawn node stays in the directory, so its ID is never given again: a copy of its
 * bundle may exist. */
#include "node/cli/setup/undo.h"
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/forecast.h"
#include "node/cli/setup/journal.h"
#include "node/cli/setup/publish.h"
#include "node/cli/setup/withdrawal.h"
#include <inttypes.h>

static enum ctl_exit reject_dependency(const struct inventory *v)
{
    return ctl_say(CTL_INPUT, "a later change of %s depends on this one, and nothing was changed; undo that one first",
                   v->dir);
}

/* Takes the changed machine off the list in memory. Fails if a later change depends on this one. */
static enum ctl_exit withdraw(struct inventory *v, struct change *c)
{
    struct machines *list = &v->roster.machines;
    bool fits = c->after.id == 0;
    for (struct machine *m = list->all; !fits && m < list->all + list->n; m++) {
        fits = m->id == c->after.id && machine_same_address(m, &c->after);
        if (fits) {
            c->after = *m;
            inventory_remove(v, m);
        }
    }
    for (const struct machine *m = list->all; m < list->all + list->n; m++)
        fits &= m->id != c->before.id && !machine_collides(m, &c->before);
    return fits && (list->n > 0 || c->before.id != 0) ? CTL_OK : reject_dependency(v);
}

/* A moved node serves clients at its new address before the cluster lists it there. */
static bool is_installed(const struct live *l, const struct change *c)
{
    const struct member *member = members_find(&l->members, c->after.id);
    bool moves = c->before.id == c->after.id;
    if (moves && machine_same_address(&c->before, &c->after))
        return false;
    return (member != NULL && live_is_at(member, &c->after)) ||
           (moves && machines_find(&l->respondents, &c->after) != NULL);
}

static enum ctl_exit check_unseen(const struct live *l, const struct change *c)
{
    if (is_installed(l, c))
        return ctl_say(CTL_REFUSED,
                       "%s is already installed, and nothing was changed: node %" PRId64 " is at %s; use 'holdfast "
                       "setup replace', 'move' or 'remove' for a further change",
                       machine_bundle_name(&c->after).text, c->after.id, machine_name(&c->after).text);
    if (!l->has_leader)
        return ctl_say(CTL_UNAVAILABLE,
                       "nothing was changed, because %s; if you are certain that the change has not reached the "
                       "cluster, add --offline",
                       l->is_known ? "the cluster has no quorum" : l->why);
    const struct member *holder = live_find_holder(l, &c->before);
    if (c->before.id != 0 && c->before.id != c->after.id && (holder == NULL || holder->id > c->before.id))
        return ctl_say(CTL_REFUSED,
                       "node %" PRId64 " is not a member, so it cannot come back, and nothing was changed; the machine "
                       "needs a new node from 'holdfast setup add' or 'holdfast setup replace'",
                       c->before.id);
    return CTL_OK;
}

/* A host may already have a profile in which a withdrawn node replaces `m`. It takes a bundle that lists `m` for a
 * current one only if `m` replaces that node in turn (client_files.c). */
static void succeed_withdrawn(struct machine *m, int64_t id)
{
    size_t n = 0;
    while (n < MACHINE_PREDECESSORS_MAX && m->predecessors[n] != 0)
        n++;
    if (id > m->id && n < MACHINE_PREDECESSORS_MAX && !machine_succeeds(m, id))
        m->predecessors[n] = id;
}

static enum ctl_exit restore(const struct ctl *ctl, struct inventory *v, const struct change *c, bool bootstraps)
{
    struct machines *list = &v->roster.machines;
    if (inventory_add(v, &c->before) != CTL_OK)
        return CTL_USAGE;
    struct machine *m = &list->all[list->n - 1];
    for (; m > list->all && m[-1].id > c->before.id; m--)
        *m = m[-1];
    *m = c->before;
    succeed_withdrawn(m, c->after.id);
    for (size_t i = 0; i < MACHINE_PREDECESSORS_MAX; i++)
        succeed_withdrawn(m, c->after.predecessors[i]);
    return publish_batch(ctl, v,
                         &(struct node_batch){m, 1, m->id == c->after.id ? &c->after : NULL, .bootstraps = bootstraps});
}

static enum ctl_exit revert(const struct ctl *ctl, struct inventory *v, const struct change *c, int position)
{
    /* Initial members must agree on the list of machines, so no other change may remain. */
    bool bootstraps = c->bootstrapped && position == 1 && journal_find(v, NULL, &(struct change){0}) == position;
    enum ctl_exit status = c->before.id != 0 ? restore(ctl, v, c, bootstraps) : publish_removal(v);
    if (status == CTL_OK && c->after.id != 0 && !machine_same_address(&c->before, &c->after))
        status = publish_delete_bundle(v, &c->after);
    return status == CTL_OK ? journal_drop(v, position) : status;
}

static enum ctl_exit undo(const struct ctl *ctl, struct inventory *v, const struct live *l, struct change *c,
                          int position)
{
    enum ctl_exit status = withdraw(v, c);
    if (status != CTL_OK || (!live_is_off(ctl) && (status = check_unseen(l, c)) != CTL_OK) ||
        (status = revert(ctl, v, c, position)) != CTL_OK)
        return status;
    if (c->after.id != 0)
        printf("Withdrew the bundle of node %" PRId64 " at %s. Delete all copies of it.\n", c->after.id,
               machine_name(&c->after).text);
    if (c->before.id != 0)
        printf("The directory lists node %" PRId64 " at %s again.\n", c->before.id, machine_name(&c->before).text);
    return CTL_OK;
}

/* Half a recovery would fit neither the old cluster nor a new one. */
static enum ctl_exit undo_recovery(const struct ctl *ctl, struct inventory *v, const struct live *l)
{
    struct change c;
    enum ctl_exit status = CTL_OK;
    for (size_t i = 0; status == CTL_OK && !live_is_off(ctl) && i < v->roster.machines.n; i++)
        if (journal_find(v, &v->roster.machines.all[i], &c) >= 0 && c.is_recovery)
            status = check_unseen(l, &c);
    for (size_t i = 0; status == CTL_OK && i < v->roster.machines.n; i++) {
        int position = journal_find(v, NULL, &c);
        if (position < 0 || !c.is_recovery)
            return i > 0 ? CTL_OK : reject_dependency(v);
        status = undo(ctl, v, l, &c, position);
    }
    return status;
}

static enum ctl_exit run_undo(struct ctl *ctl)
{
    struct inventory v;
    struct machine wanted;
    struct change c;
    struct live l;
    const char *fault = ctl->argc > 2 ? machine_parse(ctl->argv[2], &wanted) : NULL;
    if (fault != NULL)
        return ctl_say(CTL_USAGE, "invalid machine '%s': %s", ctl->argv[2], fault);
    enum ctl_exit status = journal_open(&v, ctl->argv[1]);
    if (status != CTL_OK)
        return status;
    int position = journal_find(&v, ctl->argc > 2 ? &wanted : NULL, &c);
    if (position < 0)
        return ctl_say(CTL_INPUT, "%s has no record of such a change, so there is nothing to undo", v.dir);
    live_ask(ctl, &v, c.before.id != 0 ? &c.before : NULL, &l);
    status = c.is_recovery ? undo_recovery(ctl, &v, &l) : undo(ctl, &v, &l, &c, position);
    if (status != CTL_OK)
        return status;
    forecast_print(&l, &v);
    puts("If a host has installed any bundle since that change, install its current bundle again.");
    return withdrawal_run(ctl, &l, &v);
}

// clang-format off
const struct ctl_verb undo_verb = {
    .name = "undo", .usage = "DIR [HOST]", .args_min = 1, .args_max = 2, .run = run_undo,
    .options = OPTIONS(OPTION_DAYS, OPTION_OFFLINE),
    .help = {
        .summary = "Take back an add, replace, move, remove or recover",
        .details = "Undoes the last change of HOST (default: of any machine). The command first verifies that the "
                   "change has not reached the cluster. With --offline, you must be certain of that yourself. The ID "
                   "of a withdrawn node is not used again, and the cluster then rejects its certificate.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup undo cluster",
        .exits = "0\tThe change was taken back.\n"
                 "1\tThe change was taken back, but the node's certificate was not revoked. Run the printed command.\n"
                 "3\tThe cluster is unreachable or has no quorum. Nothing was changed.\n"
                 "5\tThe change has already reached the cluster. Nothing was changed.\n"
                 "7\tA file could not be written.\n"
                 "8\tThere is no such change, or a later change depends on it."}};
// clang-format on
