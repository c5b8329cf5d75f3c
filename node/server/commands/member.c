/* member.c - MEMBER: who the members are, and changing that. The changes go to whoever leads (member_changes.h); the
 * connection waits for the answer. */
#include "node/server/commands/commands_internal.h"
#include "node/server/cluster/cluster.h"
#include "node/server/conn/login.h"
#include "node/server/conn/voucher.h"
#include "node/server/joining/join.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/node.h"
#include "node/server/member/status/status.h"
#include "node/settings/secret_text.h"
#include "store/base/hex.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MEMBER_DEADLINE_MS 4000            /* Longer than an election, shorter than the command line waits. */
#define MEMBER_SILENT_MS 5000              /* A machine that vanishes leaves its links standing. */
#define MEMBER_TOKEN_TTL_S 3600            /* Of a token, when none is asked for. */
#define MEMBER_TOKEN_TTL_MAX_S (7 * 86400) /* A join that takes longer than to prepare a machine is no join. */

/* ---- Answers ---- */

static void put_failure(struct buf *out, const struct change_answer *a)
{
    switch (a->code) {
    case ANSWER_BUSY:
        resp_errorf(out, REPLY_CHANGE_BUSY, a->text);
        break;
    case ANSWER_NO_LEADER:
        resp_error(out, REPLY_NO_LEADER);
        break;
    case ANSWER_UNKNOWN:
        resp_errorf(out, REPLY_CHANGE_UNKNOWN, a->text);
        break;
    default:
        resp_errorf(out, REPLY_CHANGE_REFUSED, a->text);
    }
}

static void put_change(struct buf *out, int proto, struct node *node, const struct change_answer *a)
{
    (void)node;
    if (a->code != ANSWER_DONE) {
        put_failure(out, a);
        return;
    }
    resp_map(out, proto, 3);
    resp_text(out, "id");
    resp_int(out, (int64_t)a->id);
    resp_text(out, "index");
    resp_int(out, (int64_t)a->index);
    resp_text(out, "note");
    resp_text(out, a->text);
}

/* What a joining node writes down: join.h has the form. */
static void put_join(struct buf *out, int proto, struct node *node, const struct change_answer *a)
{
    struct node_status s;
    struct join join = {.node_id = a->id, .since = a->index};
    char text[JOIN_TEXT_MAX];
    if (a->code != ANSWER_DONE) {
        put_failure(out, a);
        return;
    }
    node_status(node, &s);
    snprintf(join.cluster_id, sizeof join.cluster_id, "%s", s.cluster_id);
    for (size_t i = 0; i < s.n_members; i++) {
        if (s.members[i].id == a->id)
            continue;
        join.members[join.n_members].id = s.members[i].id;
        snprintf(join.members[join.n_members++].address, sizeof join.members[0].address, "%s",
                 s.members[i].peer_address);
    }
    size_t len = join_format(&join, text);
    resp_verbatim(out, proto, text, len);
}

/* ---- Requests ---- */

static bool read_id(struct call *call, const struct bytes *arg, uint64_t *ret)
{
    int64_t n;
    if (arg_int(arg, &n) && n > 0 && n <= UINT32_MAX) {
        *ret = (uint64_t)n;
        return true;
    }
    resp_error(call->out, REPLY_MEMBER_ID);
    return false;
}

static bool read_address(struct call *call, const struct bytes *arg, char ret[REPLICA_ADDRESS_MAX])
{
    char host[256], port[16], text[REPLICA_ADDRESS_MAX];
    bool fits = arg->len > 0 && arg->len < sizeof text && memchr(arg->base, '\0', arg->len) == NULL;
    if (fits) {
        memcpy(text, arg->base, arg->len);
        text[arg->len] = '\0';
        fits = config_split_address(text, host, sizeof host, port, sizeof port) && host[0] != '\0' &&
               strcmp(port, "0") != 0;
    }
    if (fits)
        memcpy(ret, text, arg->len + 1);
    else
        resp_error(call->out, REPLY_MEMBER_ADDRESS);
    return fits;
}

/* FORCE, DRYRUN, ID id, REPLACES id, from args[at] on. */
static bool read_options(struct call *call, size_t at, struct change_request *q)
{
    for (; at < call->n; at++) {
        bool more = at + 1 < call->n;
        if (arg_is(&call->args[at], "force"))
            q->force = true;
        else if (arg_is(&call->args[at], "dryrun"))
            q->dry_run = true;
        else if (arg_is(&call->args[at], "id") && more && (q->kind == REQUEST_ADD || q->kind == REQUEST_JOIN)) {
            if (!read_id(call, &call->args[++at], &q->id))
                return false;
        } else if (arg_is(&call->args[at], "replaces") && more && q->kind == REQUEST_JOIN) {
            if (!read_id(call, &call->args[++at], &q->other))
                return false;
        } else {
            resp_error(call->out, REPLY_SYNTAX);
            return false;
        }
    }
    return true;
}

typedef void (*change_reply)(struct buf *out, int proto, struct node *node, const struct change_answer *a);

struct change_wait {
    struct member_changes *changes;
    change_reply reply;
    uint64_t ticket;
};

static bool answer_change(void *ctx, struct buf *out, int proto, struct node *node, bool has_timed_out)
{
    const struct change_wait *w = ctx;
    const struct change_answer *a = member_changes_answer(w->changes, w->ticket);
    (void)has_timed_out; /* The change has a deadline of its own. */
    if (a != NULL)
        w->reply(out, proto, node, a);
    return a != NULL;
}

static void release_change(void *ctx)
{
    struct change_wait *w = ctx;
    member_changes_forget(w->changes, w->ticket);
    free(w);
}

static void ask(struct call *call, const struct change_request *q, change_reply reply)
{
    if (node_config(call->node)->manual_clock && (q->kind == REQUEST_ADD || q->kind == REQUEST_JOIN)) {
        resp_error(call->out, REPLY_CLOCK_ALONE);
        return;
    }
    struct change_wait *w = malloc(sizeof *w);
    if (w == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return;
    }
    *w = (struct change_wait){node_member_changes(call->node), reply};
    w->ticket = member_changes_ask(w->changes, q, node_now_ms(call->node) + MEMBER_DEADLINE_MS);
    if (w->ticket != 0) {
        conn_wait(call->conn, (struct conn_wait){WAIT_FOR_MEMBERS, answer_change, release_change, w}, 0);
        return;
    }
    free(w);
    resp_errorf(call->out, REPLY_TOO_MANY_CHANGES, MEMBER_CHANGES_ASKED_MAX);
}

static void ask_about_id(struct call *call, enum change_request_kind kind)
{
    struct change_request q = {.kind = kind};
    if (read_id(call, &call->args[2], &q.id) && read_options(call, 3, &q))
        ask(call, &q, put_change);
}

static void run_member_promote(struct call *call)
{
    ask_about_id(call, REQUEST_PROMOTE);
}

static void run_member_demote(struct call *call)
{
    ask_about_id(call, REQUEST_DEMOTE);
}

static void run_member_remove(struct call *call)
{
    ask_about_id(call, REQUEST_REMOVE);
}

static void run_member_add(struct call *call)
{
    struct change_request q = {.kind = REQUEST_ADD};
    if (read_address(call, &call->args[2], q.address) && read_options(call, 3, &q))
        ask(call, &q, put_change);
}

static void run_member_replace(struct call *call)
{
    struct change_request q = {.kind = REQUEST_REPLACE};
    if (read_id(call, &call->args[2], &q.other) && read_id(call, &call->args[3], &q.id) && read_options(call, 4, &q))
        ask(call, &q, put_change);
}

static void run_member_update_address(struct call *call)
{
    struct change_request q = {.kind = REQUEST_ADDRESS};
    if (read_id(call, &call->args[2], &q.id) && read_address(call, &call->args[3], q.address) &&
        read_options(call, 4, &q))
        ask(call, &q, put_change);
}

static void run_member_seek(struct call *call)
{
    uint64_t id;
    char address[REPLICA_ADDRESS_MAX];
    if (read_id(call, &call->args[2], &id) && read_address(call, &call->args[3], address))
        resp_int(call->out, node_seek(call->node, id, address));
}

static void run_member_transfer(struct call *call)
{
    struct change_request q = {.kind = REQUEST_TRANSFER};
    int64_t n;
    size_t at = 2;
    if (call->n > 2 && arg_int(&call->args[2], &n)) {
        if (!read_id(call, &call->args[2], &q.id))
            return;
        at++;
    }
    if (read_options(call, at, &q))
        ask(call, &q, put_change);
}

/* ---- Joining ---- */

/* The tokens of release 0.6 have no voucher. */
static bool is_current_token(struct node *n, struct bytes token)
{
    return tokens_accept(&node_cluster(n)->tokens, (const char *)token.base, token.len, node_now_ms(n)) &&
           (token.len <= TOKEN_CHARS || voucher_holds(n, bytes_at(token.base + TOKEN_CHARS, token.len - TOKEN_CHARS)));
}

static bool token_is_good(const struct call *call, const struct bytes *token)
{
    struct bytes standing = secret_trim(bytes_of_text(node_config(call->node)->join_token)), sent = secret_trim(*token);
    return tokens_same((const char *)standing.base, standing.len, (const char *)sent.base, sent.len) ||
           is_current_token(call->node, sent);
}

static const struct node_member *member_at(const struct node_status *s, const char *address)
{
    for (size_t i = 0; i < s->n_members; i++)
        if (strcmp(s->members[i].peer_address, address) == 0)
            return &s->members[i];
    return NULL;
}

/* It knows its address and that its directory is empty. A voter there that nobody has met is a founder yet to come,
 * which needs no leader; any other member there is its past. */
static void join_by_address(struct call *call, struct change_request *q)
{
    struct node_status s;
    node_status(call->node, &s);
    const struct node_member *m = member_at(&s, q->address);
    q->other = m != NULL ? m->id : 0;
    if (s.n_members == 0)
        resp_error(call->out, REPLY_NO_LEADER);
    else if (m != NULL && m->voter && !m->was_met)
        resp_int(call->out, (int64_t)m->id);
    else if (m != NULL && m->linked && m->last_heard_ms < MEMBER_SILENT_MS)
        resp_errorf(call->out, REPLY_JOIN_ALIVE, (unsigned long long)m->id);
    else
        ask(call, q, put_join);
}

/* A node's certificate stands in for a token, but only for that node's ID. */
static bool is_certified(struct call *call)
{
    int64_t id;
    bool has_only_id = call->n == 6 || (call->n == 8 && arg_is(&call->args[6], "replaces"));
    return has_only_id && arg_is(&call->args[4], "id") && arg_int(&call->args[5], &id) && id > 0 &&
           (uint64_t)id == login_node(call->conn);
}

static void run_member_join(struct call *call)
{
    struct change_request q = {.kind = REQUEST_JOIN};
    if (!is_certified(call) && !token_is_good(call, &call->args[2])) {
        login_refuse(call->conn, bytes_of_text(login_user(call->conn)), "MEMBER JOIN");
        resp_error(call->out, REPLY_JOIN_TOKEN);
    } else if (!read_address(call, &call->args[3], q.address)) {
        return;
    } else if (call->n == 5 && arg_is(&call->args[4], "auto")) {
        join_by_address(call, &q);
    } else if (read_options(call, 4, &q)) {
        ask(call, &q, put_join);
    }
}

static bool make_token(struct call *call, const uint8_t chance[TOKEN_CHARS / 2], int64_t ttl_s,
                       char ret[TOKEN_CHARS + VOUCHER_CHARS + 1])
{
    voucher_make(call->conn, hex_encode(chance, TOKEN_CHARS / 2, ret));
    return tokens_add(&node_cluster(call->node)->tokens, ret, node_now_ms(call->node) + (uint64_t)ttl_s * 1000);
}

static void run_member_token(struct call *call)
{
    uint8_t chance[TOKEN_CHARS / 2];
    char token[TOKEN_CHARS + VOUCHER_CHARS + 1];
    int64_t ttl_s = MEMBER_TOKEN_TTL_S;
    if (call->n > 3 ||
        (call->n == 3 && (!arg_int(&call->args[2], &ttl_s) || ttl_s < 1 || ttl_s > MEMBER_TOKEN_TTL_MAX_S)))
        resp_errorf(call->out, REPLY_TOKEN_TTL, MEMBER_TOKEN_TTL_MAX_S);
    else if (uv_random(NULL, NULL, chance, sizeof chance, 0, NULL) != 0)
        resp_error(call->out, REPLY_NO_CHANCE);
    else if (!make_token(call, chance, ttl_s, token))
        resp_error(call->out, REPLY_NO_MEMORY);
    else {
        cluster_tell_tokens(node_cluster(call->node));
        resp_text(call->out, token);
    }
}

/* ---- Looking ---- */

static void put_number(struct call *call, const char *name, int64_t n)
{
    resp_text(call->out, name);
    resp_int(call->out, n);
}

static void put_text(struct call *call, const char *name, const char *text)
{
    resp_text(call->out, name);
    resp_text(call->out, text);
}

/* How much of its snapshot a member has, as far as this node knows: the leader, or the member itself. -1: none
 * comes. */
static int64_t snapshot_percent(const struct node_status *s, uint64_t id)
{
    const struct replica_stream *stream = id == s->id ? &s->raft.receiving : &s->raft.sending;
    if (stream->peer == 0 || (id != s->id && stream->peer != id))
        return -1;
    return stream->total == 0 ? 0 : (int64_t)((double)stream->bytes / (double)stream->total * 100);
}

static void put_member(struct call *call, const struct node_status *s, const struct node_member *m)
{
    bool heard = m->last_heard_ms != UINT64_MAX;
    resp_map(call->out, call->proto, 9);
    put_number(call, "id", (int64_t)m->id);
    put_text(call, "role", m->voter ? "voter" : "learner");
    put_number(call, "leader", m->id == s->leader);
    put_text(call, "peer_address", m->peer_address);
    put_text(call, "client_address", m->client_address);
    put_number(call, "linked", m->linked);
    put_number(call, "match_index", (int64_t)m->match_index);
    put_number(call, "last_heard_ms", heard ? (int64_t)m->last_heard_ms : -1);
    put_number(call, "snapshot_percent", snapshot_percent(s, m->id));
}

static void run_member_list(struct call *call)
{
    struct node_status s;
    node_status(call->node, &s);
    if (s.n_members == 0) { /* It joins, or has no state: nobody is to believe that there are none. */
        resp_error(call->out, REPLY_NO_MEMBERS);
        return;
    }
    resp_array(call->out, s.n_members);
    for (size_t i = 0; i < s.n_members; i++)
        put_member(call, &s, &s.members[i]);
}

/* The lines of INFO that a client needs in order to fail over. */
static void run_member_discover(struct call *call)
{
    struct node_status s;
    char text[(NODE_MEMBERS_MAX + 2) * (sizeof(struct node_member) + 64)];
    bool is_poll = call->n == 3 && arg_is(&call->args[2], "poll");
    if (call->n > 2 && !is_poll) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    node_status(call->node, &s);
    int len =
        snprintf(text, sizeof text, "cluster_id:%s\r\ncluster_identity:%s\r\nrole:%s\r\nleader_id:%" PRIu64 "\r\n",
                 s.cluster_id, s.cluster_identity, s.role, s.leader);
    for (const struct node_member *m = s.members; m < s.members + s.n_members; m++) {
        len += snprintf(text + len, sizeof text - (size_t)len, "member_%" PRIu64 ":address=%s,client=%s,linked=%d\r\n",
                        m->id, m->peer_address, m->client_address, m->linked);
        if (m->id == s.leader)
            len += snprintf(text + len, sizeof text - (size_t)len, "leader_client_address:%s\r\n", m->client_address);
    }
    if (is_poll)
        snprintf(text + len, sizeof text - (size_t)len, "keep_open:%d\r\n", server_keep_poll(call->server, call->conn));
    resp_text(call->out, text);
}

const struct command_row member_commands[] = {
    {"member", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "cluster", "7.2.0", "depends on the subcommand",
     "List and change the members of the cluster"},
    {"member|add", -3, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_add), "cluster",
     "7.2.0", "O(1)", "Add a node to the cluster as a learner", "peer-address [ID id:int] [FORCE] [DRYRUN]"},
    {"member|demote", -3, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_demote), "cluster",
     "7.2.0", "O(1)", "Turn a voter into a learner", "id:int [FORCE] [DRYRUN]"},
    {"member|discover", -2, ANYTIME | ROW_NOSCRIPT | ROW_ANY_USER | ROW_SKIP_MONITOR, NO_KEYS,
     LOCAL(run_member_discover), "cluster", "7.2.0", "O(1)", "Get the addresses that a client can fail over to",
     "[POLL]", .level = LEVEL_FOURTH},
    {"member|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "cluster", "7.2.0", "O(1)", "List the subcommands"},
    {"member|join", -4, ROW_NO_AUTH | ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_join),
     "cluster", "7.2.0", "O(1)", "Join the cluster with a token (sent by holdfastd --join)",
     "token peer-address [AUTO | [ID id:int] [REPLACES id:int]]"},
    {"member|list", 2, ANYTIME, NO_KEYS, LOCAL(run_member_list), "cluster", "7.2.0", "O(1)",
     "List the members as this node knows them"},
    {"member|promote", -3, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_promote),
     "cluster", "7.2.0", "O(1)", "Turn a learner that has caught up into a voter", "id:int [FORCE] [DRYRUN]"},
    {"member|remove", -3, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_remove), "cluster",
     "7.2.0", "O(1)", "Remove a node from the cluster permanently", "id:int [FORCE] [DRYRUN]"},
    {"member|replace", -4, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_replace),
     "cluster", "7.2.0", "O(1)", "Promote a learner and remove the member that it replaces",
     "old-id:int new-id:int [FORCE] [DRYRUN]"},
    {"member|seek", 4, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_seek), "cluster",
     "7.2.0", "O(1)", "Make this node try another address for a member", "id:int peer-address",
     .level = LEVEL_DATABASES},
    {"member|token", -2, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_token), "cluster",
     "7.2.0", "O(1)", "Create a token that lets new nodes join", "[seconds:int]"},
    {"member|transfer", -2, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS, LOCAL(run_member_transfer),
     "cluster", "7.2.0", "O(1)", "Transfer leadership to another voter", "[id:int] [DRYRUN]"},
    {"member|update-address", -4, ADMIN | ROW_NO_MULTI | ROW_STALE | ROW_AUDITED, NO_KEYS,
     LOCAL(run_member_update_address), "cluster", "7.2.0", "O(1)", "Change the peer address of a member",
     "id:int peer-address [FORCE] [DRYRUN]"},
    {NULL},
};
