/* withdrawal.c - a node's certificate may join until its ID, or a higher one, has been a member. So the highest ID of
 * the directory is added to the cluster and removed at once. */
#include "node/cli/setup/withdrawal.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/view.h"
#include <inttypes.h>

#define NOWHERE "withdrawn.invalid:1"

static int64_t highest_listed(const struct machines *list)
{
    int64_t id = 0;
    for (const struct machine *m = list->all; m < list->all + list->n; m++)
        id = m->id > id ? m->id : id;
    return id;
}

static void advise(const char *id, const char *when)
{
    printf("If node %s never joined, a copy of its bundle still can. To end that, run %s:\n"
           "  holdfast call MEMBER ADD " NOWHERE " ID %s && holdfast member remove %s\n",
           id, when, id, id);
}

static void report_not_revoked(const char *id)
{
    fflush(stdout);
    loss_report(CTL_NO, "the directory was changed, but the certificate of node %s was not revoked", id);
}

/* Sets *ret_id to the node ID in the reply. */
static enum ctl_exit change(const struct ctl *ctl, int argc, const char *const *argv, int64_t *ret_id)
{
    struct resp_value *reply = nullptr;
    int rc = client_call_unwrapped(ctl->client, argc, argv, nullptr, &reply);
    enum ctl_exit status = rc == 0 ? ctl_reply(&reply) : ctl_failed(ctl, rc);
    if (status == CTL_OK)
        *ret_id = view_int(reply, "id");
    resp_value_free(reply);
    return status;
}

static enum ctl_exit use_up(const struct ctl *ctl, const struct inventory *v, int64_t withdrawn, const char *id)
{
    int64_t next = 0;
    enum ctl_exit status = change(ctl, 4, (const char *const[]){"MEMBER", "ADD", NOWHERE, "DRYRUN"}, &next);
    if (status != CTL_OK || next > withdrawn)
        return status;
    if (next <= highest_listed(&v->roster.machines)) {
        advise(id, "when the other new nodes have joined");
        report_not_revoked(id);
        return CTL_OK;
    }
    status = change(ctl, 5, (const char *const[]){"MEMBER", "ADD", NOWHERE, "ID", id}, &next);
    if (status == CTL_OK)
        status = change(ctl, 3, (const char *const[]){"MEMBER", "REMOVE", id}, &next);
    if (status == CTL_OK)
        printf("Node %s never joined. The cluster now rejects its certificate.\n", id);
    return status;
}

enum ctl_exit withdrawal_run(const struct ctl *ctl, const struct live *l, const struct inventory *v)
{
    char id[MEMBERS_ID_MAX];
    int64_t withdrawn = inventory_next_id(v) - 1;
    if (withdrawn <= highest_listed(&v->roster.machines) || members_find(&l->members, withdrawn) != nullptr)
        return CTL_OK;
    snprintf(id, sizeof id, "%" PRId64, withdrawn);
    if (!l->has_leader) {
        advise(id, "on a node, once the cluster has a quorum");
        if (l->is_known) /* Otherwise the cluster may not exist yet. */
            report_not_revoked(id);
        return CTL_OK;
    }
    enum ctl_exit status = CTL_OK;
    struct ctl asking = *ctl;
    if ((asking.client = ctl_open(ctl, 0, 0, &status)) != nullptr) {
        operator_sign(asking.client);
        status = use_up(&asking, v, withdrawn, id);
        client_close(asking.client);
    }
    if (status != CTL_OK)
        advise(id, "on a node");
    return status;
}
