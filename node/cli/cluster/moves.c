/* moves.c - when all have moved there is no leader to take a change. So each node is first told by its client port
 * where the others are; they elect one, and then the list of members is changed, one address at a time. */
#include "node/cli/cluster/moves.h"
#include "node/cli/base/json.h"
#include "node/health/moved.h"
#include "store/base/clock.h"
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define MOVE_WAIT_MS 30000 /* For links, whose old addresses may swallow packets, and an election. */
#define MOVE_AGAIN_MS 200

/* Who does not hear it shows later, by not being linked. */
static void tell_all(const struct ctl *ctl, const struct report *r, const struct move *m)
{
    const char *const argv[] = {"MEMBER", "SEEK", m->id, m->to};
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    size_t n = 0;
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up)
            asks[n++] = (struct ask){.address = r->nodes[i].address, .is_signed = true};
    ask_all(ctl, asks, n, 4, argv);
    ask_release(asks, n);
}

/* A request with an unknown outcome is not repeated, because it could still undo a later change of the address. */
static enum ctl_exit update(const struct ctl *ctl, struct move *m, const char *address)
{
    const char *const argv[] = {"MEMBER", "UPDATE-ADDRESS", m->id, address};
    struct resp_value *reply = NULL;
    uint64_t until_ms = clock_monotonic_ms() + MOVE_WAIT_MS;
    int rc;
    while (((rc = client_call_unwrapped(ctl->client, 4, argv, NULL, &reply)) != 0 || reply->type == RESP_ERROR) &&
           rc != CLIENT_EUNKNOWN && clock_monotonic_ms() < until_ms) {
        resp_value_free(reply);
        reply = NULL;
        poll(NULL, 0, MOVE_AGAIN_MS);
    }
    enum ctl_exit status = rc != 0 ? ctl_failed(ctl, rc) : ctl_reply(&reply);
    resp_value_free(reply);
    memcpy(m->from, address, sizeof m->from);
    return status;
}

/* No two members may be listed at one address. So where nodes have changed places, one is listed for a moment under
 * another spelling of its new one: with a zero before the port. */
static enum ctl_exit make_way(const struct ctl *ctl, struct move *m)
{
    char spelt[sizeof m->to];
    const char *colon = strrchr(m->to, ':');
    if (snprintf(spelt, sizeof spelt, "%.*s:0%s", (int)(colon - m->to), m->to, colon + 1) >= (int)sizeof spelt)
        return ctl_surprised();
    return update(ctl, m, spelt);
}

static enum ctl_exit update_all(const struct ctl *ctl, struct move *moves, size_t n)
{
    enum ctl_exit status = CTL_OK;
    for (size_t i = 0; status == CTL_OK && i < n; i++) {
        for (size_t k = i + 1; status == CTL_OK && k < n; k++)
            if (strcmp(moves[k].from, moves[i].to) == 0)
                status = make_way(ctl, &moves[k]);
        if (status == CTL_OK)
            status = update(ctl, &moves[i], moves[i].to);
    }
    return status;
}

static enum ctl_exit show(const struct ctl *ctl, const struct move *moves, size_t n)
{
    json_t *list = ctl->options->json ? json_array() : NULL;
    for (const struct move *m = moves; m < moves + n; m++)
        if (ctl->options->json)
            json_array_append_new(list, json_pack("{s:I, s:s, s:s}", "id", (json_int_t)strtoll(m->id, NULL, 10), "from",
                                                  m->from, "to", m->to));
        else
            printf("node %s: from %s to %s\n", m->id, m->from, m->to);
    return ctl->options->json ? ctl_print_json(list) : CTL_OK;
}

/* Only the operator knows whether the listed address is a proxy that stays, or an old name that will be deleted. */
static void report_possible_moves(const struct report *r)
{
    struct move moves[CLIENT_NODES_MAX];
    size_t n = moves_find_possible(r, moves);
    for (const struct move *m = moves; m < moves + n; m++)
        ctl_note("node %s is configured with the peer address %s, but stays listed at %s, which is not known to fail; "
                 "before you retire that address, run: holdfast member update-address %s %s",
                 m->id, m->to, m->from, m->id, m->to);
}

static enum ctl_exit settle(const struct ctl *ctl, const struct report *r)
{
    struct move moves[CLIENT_NODES_MAX];
    report_possible_moves(r);
    size_t n = moves_find(r, moves);
    enum ctl_exit status = show(ctl, moves, n);
    if (n == 0) {
        fprintf(stderr, "holdfast: %d of %d members respond, and no moved member was found%s\n", r->n_up, r->n_members,
                r->serves ? "" : "; list the new client addresses of all members in --nodes");
        return r->serves ? status : CTL_UNAVAILABLE;
    }
    if (status != CTL_OK || option_given(ctl->options, "dry-run"))
        return status;
    for (size_t i = 0; i < n; i++)
        tell_all(ctl, r, &moves[i]);
    return update_all(ctl, moves, n);
}

/* The report begins with the listed nodes. Those that follow were discovered, perhaps under their old addresses. */
static bool all_listed_respond(const struct report *r, int n_listed)
{
    for (int i = 0; i < n_listed && i < r->n_nodes; i++)
        if (!r->nodes[i].up)
            return false;
    return true;
}

static enum ctl_exit moves_settle(struct ctl *ctl)
{
    const int n_listed = client_node_count(ctl->client);
    struct report report;
    uint64_t until_ms = clock_monotonic_ms() + (uint64_t)option_number(ctl->options, "wait", 0);
    int rc;
    while ((rc = report_gather(ctl, &report)) == 0 && !all_listed_respond(&report, n_listed) &&
           clock_monotonic_ms() < until_ms) {
        report_release(&report);
        poll(NULL, 0, MOVE_AGAIN_MS);
    }
    enum ctl_exit status = rc != 0 ? ctl_failed(ctl, rc) : settle(ctl, &report);
    report_release(&report);
    return status;
}

// clang-format off
const struct ctl_verb member_relocate_verb = {
    .name = "relocate", .usage = "", .run = moves_settle,
    .options = OPTIONS(
        {"wait", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "First wait at most TIME until all listed nodes respond (default: do not wait)."},
        OPTION_DRY_RUN),
    .help = {
        .summary = "Update the peer addresses of all members that have moved",
        .details = "List the new client addresses of all members in --nodes or HOLDFAST_NODES. The command works "
                   "even if the cluster has no leader.",
        .examples = "holdfast member relocate --dry-run"}};
// clang-format on
