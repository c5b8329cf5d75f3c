/* cmd_drain.c - letting a node end in order, and saying no more of it than is known: it hangs up as its last word, and
 * who leads then is asked of the others. */
#include "node/client/channel.h"
#include "node/client/fields.h"
#include "node/cli/cluster/drain.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/cluster/members.h"
#include "node/cli/base/operator.h"
#include "node/health/readiness.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SILENCE_MS 3000 /* Of a node that the leader talks to many times a second. */
#define ASK_MS 1000

/* A process that hangs keeps its links. Who is heard from is known by whoever leads, and everybody answers it. Who
 * takes in a snapshot can acknowledge nothing before it has it. */
static bool is_up(const struct member *m)
{
    return m->linked != 0 && m->last_heard_ms < SILENCE_MS && m->snapshot_percent < 0;
}

struct votes {
    size_t voters, up, ready, needed;
};

static struct votes count(const struct members *list)
{
    struct votes v = {0};
    for (size_t i = 0; i < list->n; i++) {
        bool voter = strcmp(list->all[i].role, "voter") == 0;
        v.voters += voter;
        v.up += voter && is_up(&list->all[i]);
        v.ready += voter && is_up(&list->all[i]) && !list->all[i].is_unready;
    }
    v.needed = v.voters / 2 + 1;
    return v;
}

/* A cluster that stands still anyway, or without it, loses nothing, and one of a single node is meant to. */
static bool is_needed(const struct members *list, const struct member *node)
{
    struct votes v = count(list);
    return strcmp(node->role, "voter") == 0 && is_up(node) && list->n > 1 && v.up >= v.needed;
}

/* May this one end, too? */
static bool is_spared(const struct members *list, const struct member *node)
{
    struct votes v = count(list);
    size_t others = v.ready - (is_up(node) && !node->is_unready);
    if (!is_needed(list, node) || others >= v.needed)
        return true;
    fprintf(stderr,
            "holdfast: the cluster would lose its quorum: without %s, %zu of %zu voters would be up and ready, and %zu "
            "are required. Repair the other voters first "
            "('holdfast status' names them), or use --force\n",
            members_name(list, node->id).text, others, v.voters, v.needed);
    return false;
}

/* ---- One at a time ---- */

/* Two operators who look at the same moment each see that one may go. So whoever drains leaves its name here until the
 * node has ended, and the next looks after that. Where this cannot be written (a full disk), it is done without. */
#define TURN_KEY "holdfast:drain"
#define TURN_MORE_MS 5000 /* A node that has not ended in time may yet. */

/* `turn` is the value of TURN_KEY: "n" and a node ID, as all versions write it. */
static void report_taken_turn(const struct ctl *ctl, const char *turn)
{
    struct members list = {.n = 0};
    members_get(ctl, &list);
    ctl_say(CTL_REFUSED, "another operator is draining %s; retry after that node has exited",
            members_name(&list, strtoll(turn + (turn[0] == 'n'), NULL, 10)).text);
}

enum ctl_exit drain_take_turn(struct ctl *ctl, int64_t id)
{
    char name[MEMBERS_ID_MAX + 1], ms[16];
    const char *const set[] = {"SET", TURN_KEY, name, "NX", "GET", "PX", ms};
    struct resp_value *reply = NULL;
    snprintf(name, sizeof name, "n%" PRId64, id);
    snprintf(ms, sizeof ms, "%u", ctl->timeout_ms + TURN_MORE_MS);
    int rc = client_call(ctl->client, true, 7, set, NULL, &reply);
    bool taken = rc == 0 && reply->type == RESP_BULK && strcmp(reply->bytes, name) != 0;
    if (taken)
        report_taken_turn(ctl, reply->bytes);
    resp_value_free(reply);
    return taken ? CTL_REFUSED : CTL_OK;
}

void drain_end_turn(struct ctl *ctl)
{
    static const char *const del[] = {"DEL", TURN_KEY};
    struct resp_value *reply = NULL;
    client_call(ctl->client, true, 2, del, NULL, &reply);
    resp_value_free(reply);
}

/* So that they can be asked when this one has ended, though only this one was named. How many there are. */
static size_t add_others(struct ctl *ctl, const struct members *list, int64_t id)
{
    size_t n = 0;
    for (size_t i = 0; i < list->n; i++)
        n += list->all[i].id != id && list->all[i].linked != 0 && list->all[i].client_address[0] != '\0' &&
             client_add_node(ctl->client, list->all[i].client_address) == 0;
    return n;
}

static void say_ended(struct ctl *ctl, const char *address, int64_t id, bool has_others)
{
    struct members list;
    printf("%s has exited", node_name(id, address).text);
    if (has_others && members_get(ctl, &list) == CTL_OK)
        for (size_t i = 0; i < list.n; i++)
            if (list.all[i].leader != 0 && list.all[i].id != id)
                printf("; %s is the leader", members_name(&list, list.all[i].id).text);
    putchar('\n');
}

/* The request was taken, and no answer came, as none comes. */
static enum ctl_exit after_shutdown(struct ctl *ctl, const char *address, int64_t until_ms)
{
    if (channel_now_ms() < until_ms)
        return CTL_OK;
    return ctl_say(CTL_UNKNOWN, "%s did not exit within %u ms of the shutdown request; it may still exit", address,
                   ctl->timeout_ms);
}

static enum ctl_exit shut_down(struct ctl *ctl, int node)
{
    const char *address = client_node_name(ctl->client, node);
    static const char *const shutdown[] = {"SHUTDOWN"};
    struct resp_value *reply = NULL;
    int64_t until_ms = channel_now_ms() + ctl->timeout_ms;
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "draining %s: waiting for the leadership transfer, if any, and for requests in flight...\n",
                address);
    int rc = client_call_node(ctl->client, node, 1, shutdown, NULL, &reply);
    if (rc == CLIENT_EUNKNOWN)
        return after_shutdown(ctl, address, until_ms);
    if (rc != 0)
        return ctl_failed(ctl, rc);
    fprintf(stderr, "holdfast: %s: %s\n", address,
            reply->type == RESP_ERROR ? reply->bytes : "the node did not shut down");
    resp_value_free(reply);
    return CTL_REFUSED;
}

/* Would it take the request? leads: it would hand over. */
static enum ctl_exit only_say(struct ctl *ctl, int node, bool leads)
{
    static const char *const ping[] = {"PING"};
    struct resp_value *reply = NULL;
    int rc = client_call_node(ctl->client, node, 1, ping, NULL, &reply);
    if (rc == CLIENT_EUNKNOWN)
        rc = CLIENT_EUNAVAILABLE; /* It is silent: certainly nothing was done. */
    enum ctl_exit status = rc != 0 ? ctl_failed(ctl, rc) : ctl_reply(&reply);
    if (status != CTL_OK)
        return status;
    resp_value_free(reply);
    printf("dry run: the node at %s would be drained%s\n", client_node_name(ctl->client, node),
           leads ? "; it is the leader and would transfer leadership first" : "");
    return CTL_OK;
}

static void note_stalls(const char *leader_info, struct members *list)
{
    char key[40];
    int64_t unused;
    for (struct member *m = list->all; m < list->all + list->n; m++) {
        snprintf(key, sizeof key, "stalled_%" PRId64, m->id);
        m->is_unready |= fields_number(leader_info, key, &unused);
    }
}

/* A node can be connected without taking part. The leader's view decides about a node that cannot be queried. */
static void query_readiness(const struct ctl *ctl, struct members *list)
{
    static const char *const argv[] = {"INFO", "holdfast"};
    struct ask asks[MEMBERS_MAX];
    struct member *asked[MEMBERS_MAX];
    struct ctl briefly = *ctl;
    size_t n = 0;
    briefly.timeout_ms = ctl->timeout_ms < ASK_MS ? ctl->timeout_ms : ASK_MS;
    for (struct member *m = list->all; m < list->all + list->n; m++)
        if (is_up(m) && m->client_address[0] != '\0') {
            asks[n] = (struct ask){.address = m->client_address};
            asked[n++] = m;
        }
    ask_all(&briefly, asks, n, 2, argv);
    for (size_t i = 0; i < n; i++) {
        const struct resp_value *info = asks[i].reply;
        char why[READINESS_WHY_MAX];
        int64_t healing = 0, disputed_by = 0;
        if (info == NULL || info->type != RESP_BULK)
            continue;
        fields_number(info->bytes, "healing", &healing);
        fields_number(info->bytes, "disputed_by", &disputed_by);
        if (healing != 0 || disputed_by != 0)
            asked[i]->linked = 0;
        asked[i]->is_unready |= !readiness_of(info->bytes, why);
        if (asked[i]->leader != 0)
            note_stalls(info->bytes, list);
    }
    ask_release(asks, n);
}

/* As the leader tells it, if it can be asked; place: of who is asked first (-1: any). */
static enum ctl_exit get_members(struct ctl *ctl, int place, struct members *ret)
{
    enum ctl_exit status = members_get_from_leader(ctl, place, ret);
    if (status == CTL_OK)
        query_readiness(ctl, ret);
    return status;
}

/* No member says that it serves there. It may under another name: so it is asked who it is, and who else is in its
 * cluster. It may also be a Redis, which takes SHUTDOWN, too. */
static enum ctl_exit meet(struct ctl *ctl, int node, struct members *ret, const struct member **ret_member)
{
    static const char *const argv[] = {"INFO", "holdfast"};
    struct resp_value *reply = NULL;
    int64_t id;
    client_set_name(ctl->client, ""); /* Else a stranger that hangs up on the name would count as unreachable. */
    int rc = client_call_node(ctl->client, node, 2, argv, NULL, &reply);
    operator_sign(ctl->client);
    bool known = rc == 0 && reply->type == RESP_BULK && fields_number(reply->bytes, "node_id", &id);
    resp_value_free(reply);
    if (rc == CLIENT_EUNAVAILABLE)
        return ctl_failed(ctl, rc);
    if (!known)
        return ctl_say(CTL_PROTOCOL, "%s did not identify itself as a Holdfast node, so it was not shut down",
                       client_node_name(ctl->client, node));
    enum ctl_exit status = get_members(ctl, node, ret);
    *ret_member = status == CTL_OK ? members_find(ret, id) : NULL;
    return status;
}

static const struct member *find_node(const struct members *list, const char *name, const char *id)
{
    return strchr(name, ':') != NULL ? members_find_at(list, name) : members_find(list, strtoll(id, NULL, 10));
}

/* Whom ctl->argv[0] names: its place in the client's list, the members, and which it is (NULL: none of them). */
static enum ctl_exit choose(struct ctl *ctl, int *ret_node, struct members *ret, const struct member **ret_member)
{
    const char *name = ctl->argv[0];
    char id[MEMBERS_ID_MAX] = "";
    bool has_address = strchr(name, ':') != NULL;
    *ret_node = client_node_count(ctl->client);
    int rc = has_address ? client_add_node(ctl->client, name) : 0;
    enum ctl_exit status = rc != 0 ? ctl_failed(ctl, rc) : has_address ? CTL_OK : members_node(ctl, name, id);
    if (status == CTL_OK)
        status = get_members(ctl, -1, ret);
    if (status != CTL_OK)
        return status;
    *ret_member = find_node(ret, name, id);
    if (!has_address && *ret_member == NULL)
        return ctl_say(CTL_REFUSED, "node %s is not a member; see 'holdfast member list'", id);
    if (*ret_member == NULL)
        return meet(ctl, *ret_node, ret, ret_member);
    *ret_node = members_place(ctl, *ret_member);
    if (*ret_node >= 0)
        return CTL_OK;
    return ctl_say(CTL_REFUSED, "the client address of %s is unknown; specify the node as HOST:PORT",
                   members_name(ret, (*ret_member)->id).text);
}

static enum ctl_exit drain_in_turn(struct ctl *ctl, int node, int64_t id)
{
    struct members list;
    enum ctl_exit status = drain_take_turn(ctl, id);
    if (status != CTL_OK)
        return status;
    status = get_members(ctl, -1, &list);
    const struct member *m = status == CTL_OK ? members_find(&list, id) : NULL;
    if (m != NULL && !is_spared(&list, m))
        status = CTL_REFUSED;
    if (status == CTL_OK)
        status = shut_down(ctl, node);
    if (status != CTL_UNKNOWN)
        drain_end_turn(ctl);
    return status;
}

static enum ctl_exit drain(struct ctl *ctl, bool is_quiet)
{
    int node;
    struct members list;
    const struct member *m = NULL;
    bool forced = option_given(ctl->options, "force");
    enum ctl_exit status = choose(ctl, &node, &list, &m);
    if (status == CTL_OK && m != NULL && !forced && !is_spared(&list, m))
        status = CTL_REFUSED;
    if (status != CTL_OK)
        return status;
    if (option_given(ctl->options, "dry-run"))
        return only_say(ctl, node, m != NULL && m->leader != 0 && count(&list).voters > 1);
    int64_t gone = m != NULL ? m->id : 0;
    bool has_others = add_others(ctl, &list, gone) > 0;
    bool takes_turn = has_others && m != NULL && !forced && is_needed(&list, m);
    status = takes_turn ? drain_in_turn(ctl, node, gone) : shut_down(ctl, node);
    if (status == CTL_OK && !is_quiet)
        say_ended(ctl, client_node_name(ctl->client, node), gone, has_others);
    return status;
}

enum ctl_exit drain_quietly(struct ctl *ctl)
{
    return drain(ctl, true);
}

static enum ctl_exit cmd_drain(struct ctl *ctl)
{
    operator_sign(ctl->client);
    return drain(ctl, false);
}

// clang-format off
const struct ctl_command drain_command = {
    .name = "drain", .usage = "NODE", .group = GROUP_ADMINISTRATION, .run = cmd_drain, .args_min = 1, .args_max = 1,
    .timeout_ms = DRAIN_TIMEOUT_MS,
    .options = OPTIONS(OPTION_DRY_RUN, {"force", .help = "Drain the node even if the cluster loses its quorum."}),
    .help = {
        .summary = "Shut a node down cleanly",
        .details = "The node transfers leadership if it is the leader, finishes the requests in flight, and exits. "
                   "It remains a member. Its clients must reconnect to the other nodes.\n" CTL_HELP_NODE,
        .examples = "holdfast drain 2 --dry-run\n"
                    "holdfast drain 2",
        .exits = "0\tThe node has exited.\n"
                 "4\tThe node did not exit within the timeout. It may still exit.\n"
                 "5\tThe drain was rejected, for example because the cluster would lose its quorum or another drain "
                 "is in progress."}};
// clang-format on
