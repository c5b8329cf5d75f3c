/* admission.c - `setup install` joins the cluster on the node's behalf. The node's certificate admits its own ID, so no
 * token can expire in a bundle, and the node's settings never contain anything temporary. */
#include "node/cli/full/admission.h"
#include "node/client/leader_conn.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/cluster/members.h"
#include "node/cli/base/operator.h"
#include "node/client/fields.h"
#include "store/base/clock.h"
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define PROBE_MS 1000
#define RETRY_MS 200

void admission_advise_replacing(const struct machine *m)
{
    fprintf(stderr,
            "To start a new node on this machine, run 'holdfast setup replace DIR %s', and install the new bundle.\n",
            machine_name(m).text);
}

enum ctl_exit admission_reject_used_id(const struct machine *m)
{
    ctl_say(CTL_REFUSED,
            "node %" PRId64 " has run before or was replaced, so it cannot start with an empty data directory; "
            "check that its volume is mounted",
            m->id);
    admission_advise_replacing(m);
    return CTL_REFUSED;
}

/* Sends a command of two words to every machine of the bundle, and returns their number. */
static size_t ask_machines(const struct ctl *ctl, const struct bundle *b, const char *const argv[2],
                           struct machine_text addresses[MACHINES_MAX], struct ask ret[MACHINES_MAX])
{
    const struct machines *list = &b->roster.machines;
    struct ctl briefly = *ctl;
    briefly.timeout_ms = PROBE_MS;
    for (size_t i = 0; i < list->n; i++) {
        addresses[i] = machine_address(&list->all[i], PORT_CLIENT);
        ret[i] = (struct ask){.address = addresses[i].text};
    }
    ask_all(&briefly, ret, list->n, 2, argv);
    return list->n;
}

enum ctl_exit admission_check_versions(const struct ctl *ctl, const struct bundle *b)
{
    char version[32];
    struct machine_text addresses[MACHINES_MAX];
    struct ask asks[MACHINES_MAX];
    enum ctl_exit status = CTL_OK;
    size_t n = ask_machines(ctl, b, (const char *const[]){"INFO", "server"}, addresses, asks);
    for (const struct ask *a = asks; status == CTL_OK && a < asks + n; a++)
        if (a->reply != nullptr && a->reply->bytes != nullptr &&
            fields_copy(a->reply->bytes, "holdfast_version", version, sizeof version) && strverscmp(version, "0.7") < 0)
            status =
                ctl_say(CTL_REFUSED,
                        "the node at %s runs version %s, which does not accept a machine's certificate as a login, "
                        "and nothing was changed; upgrade and restart all nodes first",
                        a->address, version);
    ask_release(asks, n);
    return status;
}

enum id_state { ID_UNUSED, ID_RESERVED, ID_USED };

/* A member learns another's client address from their first connection. Initial members are voters from the start, so
 * only a recovery lists one as a learner that has never connected. */
static enum id_state reported_state(const struct ask *ask, int64_t id)
{
    struct members list;
    if (ask->reply == NULL || !members_from_reply(ask->reply, &list))
        return cause_is_denial(ask->cause) ? ID_USED : ID_UNUSED;
    const struct member *m = members_find(&list, id);
    if (m == NULL || m->client_address[0] != '\0')
        return ID_USED;
    return strcmp(m->role, "voter") == 0 ? ID_UNUSED : ID_RESERVED;
}

enum ctl_exit admission_check_unused(const struct ctl *ctl, const struct bundle *b, bool *ret_must_join)
{
    struct machine_text addresses[MACHINES_MAX];
    struct ask asks[MACHINES_MAX];
    bool is_used = false, is_reserved = false;
    size_t n = ask_machines(ctl, b, (const char *const[]){"MEMBER", "LIST"}, addresses, asks);
    for (size_t i = 0; i < n; i++) {
        enum id_state state = &b->roster.machines.all[i] == b->node ? ID_UNUSED : reported_state(&asks[i], b->node->id);
        is_used |= state == ID_USED;
        is_reserved |= state == ID_RESERVED;
    }
    *ret_must_join = is_reserved;
    ask_release(asks, n);
    return is_used ? admission_reject_used_id(b->node) : CTL_OK;
}

/* ---- Joining ---- */

static enum ctl_exit reject_certificate(const struct machine *m)
{
    ctl_say(CTL_REFUSED,
            "node %" PRId64 " cannot join, because the cluster rejects its certificate; this bundle is outdated, or a "
            "later bundle was installed first, or a node still runs version 0.6 and must be upgraded",
            m->id);
    admission_advise_replacing(m);
    return CTL_REFUSED;
}

/* Returns the ID of the member that the node replaces, or 0. */
static int64_t find_replaced(const struct members *list, const struct machine *m)
{
    const struct member *old = members_find_at(list, machine_address(m, PORT_PEER).text);
    if (old != NULL && old->id != m->id)
        return old->id;
    for (size_t i = 0; i < list->n; i++)
        if (machine_succeeds(m, list->all[i].id))
            return list->all[i].id;
    return 0;
}

/* A learner with this ID may be left from an earlier attempt. The cluster decides about that case. */
static enum ctl_exit check_id(const struct members *list, const struct machine *m)
{
    const struct member *own = members_find(list, m->id);
    if (own == NULL || strcmp(own->role, "voter") != 0)
        return CTL_OK;
    if (strcmp(own->peer_address, machine_address(m, PORT_PEER).text) == 0)
        return admission_reject_used_id(m);
    ctl_say(CTL_REFUSED,
            "node %" PRId64 " is a member at %s, and this machine does not have its data; either 'setup move' named "
            "another machine, or this bundle comes from an old copy of the cluster's directory",
            m->id, own->peer_address);
    admission_advise_replacing(m);
    return CTL_REFUSED;
}

/* Sets *ret_retry if the cluster may accept the same request soon. */
static enum ctl_exit try_join(const struct ctl *ctl, const struct bundle *b, int64_t replaced, bool *ret_retry,
                              struct join *ret)
{
    const struct machine *m = b->node;
    char id[MEMBERS_ID_MAX], old[MEMBERS_ID_MAX];
    struct resp_value *reply = NULL;
    struct machine_text address = machine_address(m, PORT_PEER);
    bool may_retry = *ret_retry;
    *ret_retry = false;
    snprintf(id, sizeof id, "%" PRId64, m->id);
    snprintf(old, sizeof old, "%" PRId64, replaced);
    const char *const argv[] = {"MEMBER", "JOIN", "", address.text, "ID", id, "REPLACES", old};
    enum ctl_exit status = ctl_call(ctl, false, replaced != 0 ? 8 : 6, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (may_retry && (leader_conn_reply_is(reply, "INPROGRESS") || leader_conn_reply_is(reply, "UNKNOWN")))
        *ret_retry = true;
    else if ((status = ctl_reply(&reply)) == CTL_OK &&
             ((reply->type != RESP_BULK && reply->type != RESP_VERBATIM) || !join_parse(reply->bytes, reply->len, ret)))
        status = ctl_surprised();
    resp_value_free(reply);
    return status;
}

static enum ctl_exit join(const struct ctl *ctl, const struct bundle *b, struct join *ret)
{
    const struct machine *m = b->node;
    struct members list;
    uint64_t deadline_ms = clock_monotonic_ms() + ctl->timeout_ms;
    enum ctl_exit status = members_get_from_leader(ctl, -1, &list);
    if (status != CTL_OK)
        return status == CTL_REFUSED ? reject_certificate(m) : status;
    if (check_id(&list, m) != CTL_OK)
        return CTL_REFUSED;
    int64_t replaced = find_replaced(&list, m);
    for (bool retry = true; retry; poll(NULL, 0, retry ? RETRY_MS : 0)) {
        retry = clock_monotonic_ms() < deadline_ms;
        status = try_join(ctl, b, replaced, &retry, ret);
    }
    ret->wants_vote = true;
    ret->replaces = (uint64_t)replaced;
    return status;
}

enum ctl_exit admission_join(const struct ctl *ctl, const struct bundle *b, struct join *ret)
{
    enum ctl_exit status = CTL_OK;
    struct ctl asking = *ctl;
    asking.client = ctl_open(ctl, 0, ctl->timeout_ms, &status);
    if (asking.client == NULL)
        return status;
    operator_sign(asking.client);
    printf("Asking the cluster to admit node %" PRId64 " (timeout: %g s).\n", b->node->id, ctl->timeout_ms / 1000.0);
    fflush(stdout);
    status = join(&asking, b, ret);
    client_close(asking.client);
    if (status == CTL_UNAVAILABLE)
        fputs("The node was not started: this bundle joins a running cluster, which needs a quorum.\n"
              "Run 'holdfast status', fix the cause, and install the bundle again. If the cluster has never run, use "
              "'holdfast setup create' with a new directory.\n",
              stderr);
    return status;
}
