/* cmd_member.c - the members of the cluster, shown and changed: the list before, the change, the list after. */
#include "node/cli/cluster/members.h"
#include "node/cli/cluster/moves.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/json.h"
#include "node/cli/base/request.h"
#include "node/cli/base/view.h"
#include "node/client/fields.h"
#include "store/codec/level.h"
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- Shown ---- */

static enum ctl_exit member_list(struct ctl *ctl)
{
    struct members list;
    enum ctl_exit status = members_get(ctl, &list);
    if (status != CTL_OK)
        return status;
    if (ctl->options->json)
        return ctl_print_json_indented(members_json(&list));
    members_print(&list);
    return CTL_OK;
}

/* ---- Changes ---- */

static enum ctl_exit show(const struct ctl *ctl, const struct members *before, const struct members *after,
                          const struct resp_value *reply)
{
    const char *note = view_text(reply, "note");
    bool dry = option_given(ctl->options, "dry-run");
    if (ctl->options->json)
        return ctl_print_json_indented(json_pack("{s:b, s:I, s:I, s:s, s:o, s:o}", "dry_run", dry, "id",
                                                 (json_int_t)view_int(reply, "id"), "index",
                                                 (json_int_t)view_int(reply, "index"), "note", note, "before",
                                                 members_json(before), "after", members_json(after)));
    puts("before:");
    members_print(before);
    if (dry) {
        printf("dry run: the change would be accepted%s%s\n", note[0] != '\0' ? ": " : "", note);
        return CTL_OK;
    }
    puts("after:");
    members_print(after);
    if (note[0] != '\0')
        puts(note);
    return CTL_OK;
}

/* The linked member but `leaves` that was heard last, as its place in the client's list; -1: there is none. The node
 * that is to leave is not the one to ask: it may be gone before it has answered. Nor is one that hangs, whose links
 * stay. */
static int other_than(const struct ctl *ctl, const struct members *list, int64_t leaves)
{
    const struct member *best = NULL;
    for (size_t i = 0; i < list->n; i++) {
        const struct member *m = &list->all[i];
        if (m->linked != 0 && m->id != leaves && members_place(ctl, m) >= 0 &&
            (best == NULL || m->last_heard_ms < best->last_heard_ms))
            best = m;
    }
    return best != NULL ? members_place(ctl, best) : -1;
}

/* At the node in that place of the client's list; -1, or when that one is not there: at any. The reply
 * may be an error. */
static enum ctl_exit ask_for_change(struct ctl *ctl, int *place, const struct ctl_request *r, struct resp_value **ret)
{
    int rc = *place >= 0 ? ctl_call_node(ctl, *place, r->argc, r->argv, ret) : CLIENT_EUNAVAILABLE;
    if (rc != CLIENT_EUNAVAILABLE)
        return rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
    *place = -1;
    return ctl_request_call(r, ret);
}

/* A member of version 0.6 cannot take over the hold on the feature level from the node that leaves. */
static void note_lost_hold(struct ctl *ctl, const struct members *list, int64_t leaves)
{
    char level[16] = "";
    char hold[24];
    for (const struct member *m = list->all; m < list->all + list->n; m++) {
        struct resp_value *info;
        if (m->id == leaves || m->linked == 0 || members_place(ctl, m) < 0 ||
            ctl_call_node(ctl, members_place(ctl, m), 2, (const char *[]){"INFO", "holdfast"}, &info) != 0)
            continue;
        fields_copy(info->bytes, "feature_level", level, sizeof level);
        bool is_held = fields_copy(info->bytes, "feature_level_hold", hold, sizeof hold) && strcmp(hold, "0") != 0;
        resp_value_free(info);
        if (is_held || strtol(level, nullptr, 10) != LEVEL_SERVED)
            return;
    }
    if (level[0] != '\0')
        ctl_note("if node %" PRId64
                 " held the feature level (feature_level_max), its hold ends with it: to keep the way "
                 "back to 0.%d, set feature_level_max = 1 on a member of this version",
                 leaves, LEVEL_SERVED);
}

/* Adds the options to the request, and sends it. `leaves` is the ID of the member that it removes, or 0. */
static enum ctl_exit change(struct ctl *ctl, int64_t leaves, struct ctl_request *r)
{
    struct members before, after;
    struct resp_value *reply;
    enum ctl_exit status = members_get(ctl, &before);
    if (status != CTL_OK)
        return status;
    ctl_request_add(r, "[FORCE $force] [DRYRUN $dry-run]");
    int place = members_find_majority(ctl, &before);
    for (size_t i = 0; i < before.n; i++)
        members_place(ctl, &before.all[i]); /* Whoever was asked until now may go. */
    if (leaves != 0)
        place = other_than(ctl, &before, leaves);
    status = ask_for_change(ctl, &place, r, &reply);
    if (status != CTL_OK)
        return status;
    if (reply->type == RESP_ERROR) {
        status = ctl_say(ctl_error_status(reply), "%s", reply->bytes);
        members_locate(&before, reply->bytes);
        resp_value_free(reply);
        return status;
    }
    if (members_get_at(ctl, place, &after) != CTL_OK) { /* What was done stays done. */
        fprintf(stderr, "holdfast: the change was applied, but the new member list is not available yet\n");
        after.n = 0;
    }
    status = show(ctl, &before, &after, reply);
    if (leaves != 0)
        note_lost_hold(ctl, &before, leaves);
    resp_value_free(reply);
    return status;
}

/* Sends MEMBER `verb` with the arguments of the command line. The first of them names a node. */
static enum ctl_exit change_node(struct ctl *ctl, const char *verb)
{
    char node[MEMBERS_ID_MAX];
    enum ctl_exit status = ctl->argc > 1 ? members_node(ctl, ctl->argv[1], node) : CTL_OK;
    int64_t leaves = status == CTL_OK && strcmp(verb, "REMOVE") == 0 ? strtoll(node, NULL, 10) : 0;
    return status == CTL_OK
               ? change(ctl, leaves, NEW_WRITE(ctl, "MEMBER %s [%s] [$2]", verb, ctl->argc > 1 ? node : NULL))
               : status;
}

static enum ctl_exit member_add(struct ctl *ctl)
{
    enum ctl_exit status = change(ctl, 0, NEW_WRITE(ctl, "MEMBER ADD $1"));
    if (status == CTL_OK && !option_given(ctl->options, "dry-run") && isatty(STDOUT_FILENO))
        fprintf(stderr,
                "The node was added. Start it with --peer-listen %s; 'holdfast member token' shows the full command.\n",
                ctl->argv[1]);
    return status;
}

static enum ctl_exit member_promote(struct ctl *ctl)
{
    return change_node(ctl, "PROMOTE");
}

static enum ctl_exit member_demote(struct ctl *ctl)
{
    return change_node(ctl, "DEMOTE");
}

static enum ctl_exit member_remove(struct ctl *ctl)
{
    return change_node(ctl, "REMOVE");
}

static enum ctl_exit member_update_address(struct ctl *ctl)
{
    return change_node(ctl, "UPDATE-ADDRESS");
}

static enum ctl_exit ask_token(struct ctl *ctl, const char *ttl_s, struct resp_value **ret)
{
    enum ctl_exit status = ctl_request_ask(NEW_WRITE(ctl, "MEMBER TOKEN [%s]", ttl_s), ret);
    if (status != CTL_OK || (*ret)->type == RESP_BULK)
        return status;
    resp_value_free(*ret);
    return ctl_surprised();
}

/* Converts a TIME to whole seconds, rounding up. Other text is returned unchanged, for the node to reject. */
static const char *in_seconds(const char *text, char ret[24])
{
    int64_t ms;
    if (!options_duration(text, &ms))
        return text;
    snprintf(ret, 24, "%" PRId64, ms / 1000 + (ms % 1000 != 0));
    return ret;
}

static enum ctl_exit member_token(struct ctl *ctl)
{
    struct resp_value *reply;
    char seconds[24];
    enum ctl_exit status = ask_token(ctl, ctl->argc > 1 ? in_seconds(ctl->argv[1], seconds) : NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (ctl->options->json)
        status = ctl_print_json_indented(json_pack("{s:s}", "token", reply->bytes));
    else
        puts(reply->bytes);
    if (isatty(STDOUT_FILENO))
        fprintf(stderr,
                "Every member accepts this token. Give the new node the cluster's secrets and TLS settings, and run:\n"
                "  holdfastd --data-dir DIR --listen HOST:PORT --peer-listen HOST:PORT \\\n"
                "            --join %s --join-token %s\n",
                client_node(ctl->client), reply->bytes);
    resp_value_free(reply);
    return status;
}

/* Nobody is there to take its place yet: say how to start it. */
static enum ctl_exit explain_replace(struct ctl *ctl, const struct members *list, const char *old)
{
    struct resp_value *reply;
    enum ctl_exit status = ask_token(ctl, NULL, &reply);
    if (status != CTL_OK)
        return status;
    fprintf(stderr,
            "holdfast: there is no learner to replace %s. Start a new node with an empty data directory:\n"
            "  holdfastd --data-dir DIR --listen HOST:PORT --peer-listen HOST:PORT --join %s --join-token %s \\\n"
            "            --replace %s\n"
            "The new node replaces node %s automatically when it has caught up. The token is valid for one hour.\n"
            "The new node needs the cluster's secrets and, with peer_tls, a certificate for an unused node ID.\n"
            "With systemd or 'holdfast setup', follow " RUNBOOK_ONE_LOST " instead.\n",
            members_name(list, strtoll(old, NULL, 10)).text, client_node(ctl->client), reply->bytes, old, old);
    resp_value_free(reply);
    return CTL_REFUSED;
}

/* How many there are; ret is the id of the last. */
static size_t count_learners(const struct members *list, char ret[MEMBERS_ID_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < list->n; i++) {
        if (strcmp(list->all[i].role, "learner") != 0)
            continue;
        snprintf(ret, MEMBERS_ID_MAX, "%" PRId64, list->all[i].id);
        n++;
    }
    return n;
}

/* Nobody was named: the only learner there is. */
static enum ctl_exit choose_new(struct ctl *ctl, const struct members *list, const char *old, char ret[MEMBERS_ID_MAX])
{
    size_t n = count_learners(list, ret);
    if (n == 0)
        return explain_replace(ctl, list, old);
    if (n == 1)
        return CTL_OK;
    return ctl_say(CTL_REFUSED, "there are %zu learners; choose one with: holdfast member replace %s NEW", n, old);
}

static enum ctl_exit member_replace(struct ctl *ctl)
{
    char old[MEMBERS_ID_MAX], new[MEMBERS_ID_MAX];
    struct members list;
    enum ctl_exit status = members_node(ctl, ctl->argv[1], old);
    if (status == CTL_OK)
        status = ctl->argc > 2 ? members_node(ctl, ctl->argv[2], new) : members_get(ctl, &list);
    if (status != CTL_OK)
        return status;
    if (ctl->argc == 2 && members_find(&list, strtoll(old, NULL, 10)) == NULL)
        return ctl_say(CTL_REFUSED, "node %s is not a member; see 'holdfast member list'", old);
    if (ctl->argc == 2)
        status = choose_new(ctl, &list, old, new);
    if (status != CTL_OK)
        return status;
    return change(ctl, strtoll(old, NULL, 10), NEW_WRITE(ctl, "MEMBER REPLACE %s %s", old, new));
}

static enum ctl_exit leader_transfer(struct ctl *ctl)
{
    return change_node(ctl, "TRANSFER");
}

static enum ctl_exit run_signed(struct ctl *ctl)
{
    operator_sign(ctl->client);
    return ctl_run_verb(ctl);
}

// clang-format off
#define OPTION_FORCE {"force", .help = "Proceed even if a node is lagging or too few voters are reachable."}

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "", .run = member_list,
    .help = {
        .summary = "List the members with their roles and addresses",
        .examples = "holdfast member list"}};

static const struct ctl_verb token_verb = {
    .name = "token", .usage = "[TIME]", .args_max = 1, .run = member_token,
    .help = {
        .summary = "Create a token with which a new node can join",
        .details = "Pass the token to 'holdfastd --join ADDRESS --join-token TOKEN'. Every member accepts it for "
                   "TIME (default: 1h, at most 7d). Keep the token secret.",
        .examples = "holdfast member token 10m"}};

static const struct ctl_verb add_verb = {
    .name = "add", .usage = "HOST:PORT", .args_min = 1, .args_max = 1, .run = member_add,
    .options = OPTIONS(OPTION_DRY_RUN, OPTION_FORCE),
    .help = {
        .summary = "Add a node as a learner, by its peer address",
        .details = "A learner receives the log but does not vote. After adding the node, start it with a join token "
                   "and this address as --peer-listen. A node that joins with a token also adds itself, so this "
                   "step is optional.",
        .examples = "holdfast member add 192.0.2.4:7501"}};

static const struct ctl_verb promote_verb = {
    .name = "promote", .usage = "NODE", .args_min = 1, .args_max = 1, .run = member_promote,
    .options = OPTIONS(OPTION_DRY_RUN, OPTION_FORCE),
    .help = {
        .summary = "Make a learner a voter",
        .details = "The learner must be reachable and must have caught up with the leader.\n" CTL_HELP_NODE,
        .examples = "holdfast member promote 4"}};

static const struct ctl_verb demote_verb = {
    .name = "demote", .usage = "NODE", .args_min = 1, .args_max = 1, .run = member_demote,
    .options = OPTIONS(OPTION_DRY_RUN, OPTION_FORCE),
    .help = {
        .summary = "Make a voter a learner",
        .details = CTL_HELP_NODE,
        .examples = "holdfast member demote 4"}};

static const struct ctl_verb remove_verb = {
    .name = "remove", .usage = "NODE", .args_min = 1, .args_max = 1, .run = member_remove,
    .options = OPTIONS(OPTION_DRY_RUN, OPTION_FORCE),
    .help = {
        .summary = "Remove a node permanently",
        .details = "The node exits when it learns of its removal.\n" CTL_HELP_NODE,
        .examples = "holdfast member remove 4 --dry-run"}};

static const struct ctl_verb replace_verb = {
    .name = "replace", .usage = "OLD [NEW]", .args_min = 1, .args_max = 2, .run = member_replace,
    .options = OPTIONS(OPTION_DRY_RUN, OPTION_FORCE),
    .help = {
        .summary = "Replace a member with a learner",
        .details = "Removes the member OLD and promotes the learner NEW (default: the only learner). If there is no "
                   "learner, the command prints how to start a replacement node and exits with status 5.\n"
                   "OLD and NEW are node IDs, such as 2, or client or peer addresses as HOST:PORT.",
        .examples = "holdfast member replace 2 4"}};

static const struct ctl_verb update_address_verb = {
    .name = "update-address", .usage = "NODE HOST:PORT", .args_min = 2, .args_max = 2, .run = member_update_address,
    .options = OPTIONS(OPTION_DRY_RUN, OPTION_FORCE),
    .help = {
        .summary = "Change the peer address of a member",
        .details = CTL_HELP_NODE,
        .examples = "holdfast member update-address 2 192.0.2.12:7501"}};

const struct ctl_command member_command = {
    .name = "member", .group = GROUP_ADMINISTRATION, .run = run_signed, .args_min = 1, .args_max = 3, .has_json = true,
    .verbs = VERBS(&list_verb, &token_verb, &add_verb, &promote_verb, &demote_verb, &remove_verb, &replace_verb,
                   &update_address_verb, &member_relocate_verb),
    .help = {
        .summary = "List and change the members of the cluster",
        .details = "A membership change prints the member list before and after the change. The cluster rejects a "
                   "change that would cost it its quorum.",
        .exits = "0\tSuccess.\n"
                 "5\tThe cluster rejected the change. The message gives the reason."}};

static const struct ctl_verb transfer_verb = {
    .name = "transfer", .usage = "[NODE]", .args_max = 1, .run = leader_transfer,
    .options = OPTIONS(OPTION_DRY_RUN),
    .help = {
        .summary = "Make another voter the leader",
        .details = "Transfers leadership to NODE (default: the voter with the most up-to-date log), and prints the "
                   "member list before and after the transfer. The transfer overrides leader_priority until the next "
                   "election, or until a preferred node restarts or gets another priority.\n" CTL_HELP_NODE,
        .examples = "holdfast leader transfer 2"}};

const struct ctl_command leader_command = {
    .name = "leader", .group = GROUP_ADMINISTRATION, .run = run_signed, .args_min = 1, .args_max = 2, .has_json = true,
    .verbs = VERBS(&transfer_verb),
    .help = {
        .summary = "Transfer leadership to another node",
        .exits = "0\tSuccess.\n"
                 "5\tThe cluster rejected the transfer. The message gives the reason."}};
// clang-format on
