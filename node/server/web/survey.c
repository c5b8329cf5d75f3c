/* survey.c - a round reads this node's INFO and asks each linked member for its own, so all describe the same moment.
 * The round ends with the last reply, or at the first look after SURVEY_TIMEOUT_MS. A member without a reply is always
 * a finding. Replies to earlier rounds are dropped, and a report expires, so old good news is never shown.
 *
 * The frames are 58 and 59 in docs/internals/peer-protocol.md. */
#include "node/server/web/survey.h"
#include "node/server/conn/server.h"
#include "node/server/member/peers/queries.h"
#include "node/server/member/status/status.h"
#include "node/server/monitor/info.h"
#include "node/server/monitor/job_census.h"
#include "store/base/clock.h"
#include "store/base/little.h"
#include <assert.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SURVEY_TIMEOUT_MS 2000 /* The default timeout of `holdfast status`. */
#define SURVEY_VALID_MS 6000   /* From the start of a round. The next round may need its whole timeout. */
#define SURVEY_INFO_BYTES_MAX (64u << 10)
#define TICKET_BYTES 8

static_assert(NODE_MEMBERS_MAX <= CLIENT_NODES_MAX, "a report has room for all members");

enum answer_state { ANSWER_UNLINKED, ANSWER_SELF_RESYNCS, ANSWER_AWAITED, ANSWER_RECEIVED };

struct answer {
    uint64_t id;
    enum answer_state state;
    char address[256];
    struct resp_value info; /* ANSWER_RECEIVED: its bytes are owned. */
    int64_t came_us;
};

struct round {
    uint64_t began_ms;
    int64_t sent_us; /* Wall clock. Also the ticket that replies must carry. */
    size_t n;
    struct answer answers[NODE_MEMBERS_MAX];
};

struct survey {
    struct server *server;
    uint64_t self;
    struct node_name self_name;
    bool is_running, has_report, was_missed;
    struct round running, judged;
    struct report report; /* Points into `judged`. */
};

static const struct obstacle self_resyncs = {false, "this node cannot query other nodes while it resyncs",
                                             "open the web UI of another node, or use holdfast status"};

static uint64_t now_ms(const struct survey *s)
{
    return uv_now(server_loop(s->server));
}

static void write_own_info(struct survey *s, struct buf *text)
{
    const struct bytes sections[] = {bytes_of_text("server"), bytes_of_text("holdfast"), bytes_of_text("clients")};
    info_write(s->server, false, sections, countof(sections), text);
}

static void round_release(struct round *round)
{
    for (size_t i = 0; i < round->n; i++)
        free((char *)round->answers[i].info.bytes);
    round->n = 0;
}

/* ---- Judging ---- */

static void explain_absence(const struct survey *s, enum answer_state state, struct report_node *node)
{
    const char *self = s->self_name.text;
    if (state == ANSWER_SELF_RESYNCS) {
        snprintf(node->why, sizeof node->why, "was not queried, because %.170s is resyncing", self);
        node->obstacle = &self_resyncs;
    } else if (state == ANSWER_UNLINKED) {
        snprintf(node->why, sizeof node->why, "does not respond: it is not connected to %.160s", self);
    } else {
        snprintf(node->why, sizeof node->why,
                 "does not respond: it is connected to %.160s, but hangs or is resyncing its state", self);
        node->advice = "run holdfast status, which shows the progress of a resync; or read the silent node's log";
    }
}

static struct report_node *add_node(struct report *r, int64_t id, const char *address)
{
    struct report_node *node = &r->nodes[r->n_nodes++];
    node->id = id;
    node->address = address;
    return node;
}

/* The leader may know members that this node has never met. A learner that nobody has met is left to the judge. */
static void add_unmet_members(struct survey *s)
{
    struct report *r = &s->report;
    for (const struct report_member *m = r->members; m < r->members + r->n_members; m++)
        if (report_node_by_id(r, m->id) == NULL && (m->voter || m->heard_ms >= 0) && r->n_nodes < CLIENT_NODES_MAX)
            explain_absence(s, ANSWER_UNLINKED,
                            add_node(r, m->id, m->client_address[0] != '\0' ? m->client_address : m->peer_address));
}

static void finish_round(struct survey *s)
{
    struct report *r = &s->report;
    round_release(&s->judged);
    s->judged = s->running;
    s->running.n = 0;
    s->is_running = false;
    s->has_report = true;
    memset(r, 0, sizeof *r);
    r->leader = -1;
    for (struct answer *a = s->judged.answers; a < s->judged.answers + s->judged.n; a++) {
        struct report_node *node = add_node(r, (int64_t)a->id, a->address);
        if (a->state == ANSWER_RECEIVED)
            report_read_info(r, node, &a->info, s->judged.sent_us, a->came_us);
        else
            explain_absence(s, a->state, node);
    }
    add_unmet_members(s);
    report_conclude(r);
    const struct job_summary *jobs = r->serves ? job_census_read(server_census(s->server)) : nullptr;
    if (jobs != nullptr)
        report_note_paused(r, (int64_t)jobs->n_awaiting_resume, "");
}

/* ---- Asking ---- */

static void take_info(struct answer *a, struct bytes info)
{
    a->came_us = clock_wall_us();
    a->info = (struct resp_value){.type = RESP_BULK, .bytes = strndup((const char *)info.base, info.len)};
    if (a->info.bytes != NULL)
        a->state = ANSWER_RECEIVED;
}

static void finish_if_complete(struct survey *s)
{
    for (size_t i = 0; i < s->running.n; i++)
        if (s->running.answers[i].state == ANSWER_AWAITED)
            return;
    finish_round(s);
}

static void add_self(struct survey *s, const char *address)
{
    struct buf text = {0};
    struct answer *a = &s->running.answers[s->running.n++];
    *a = (struct answer){.id = s->self, .state = ANSWER_AWAITED};
    snprintf(a->address, sizeof a->address, "%s", address);
    s->self_name = node_name((int64_t)s->self, address);
    write_own_info(s, &text);
    if (!text.failed)
        take_info(a, bytes_at(text.text, text.len));
    buf_release(&text);
}

static void add_peer(struct survey *s, const struct node_member *m, bool resyncs)
{
    uint8_t ticket[TICKET_BYTES];
    if (!m->linked && m->last_heard_ms == UINT64_MAX && !resyncs)
        return; /* See add_unmet_members(). */
    struct answer *a = &s->running.answers[s->running.n++];
    *a = (struct answer){.id = m->id};
    snprintf(a->address, sizeof a->address, "%s", m->client_address[0] != '\0' ? m->client_address : m->peer_address);
    little_put_u64(ticket, (uint64_t)s->running.sent_us);
    a->state = resyncs ? ANSWER_SELF_RESYNCS : m->linked ? ANSWER_AWAITED : ANSWER_UNLINKED;
    if (a->state == ANSWER_AWAITED)
        node_send_query(server_node(s->server), NODE_QUERY_INFO, m->id, true, bytes_at(ticket, sizeof ticket));
}

static void begin_round(struct survey *s)
{
    struct node_status status;
    bool is_listed = false;
    node_status(server_node(s->server), &status);
    round_release(&s->running);
    s->self = status.id;
    s->is_running = true;
    s->running.began_ms = now_ms(s);
    s->running.sent_us = clock_wall_us();
    for (const struct node_member *m = status.members; m < status.members + status.n_members; m++) {
        is_listed |= m->id == status.id;
        if (m->id == status.id)
            add_self(s, m->client_address);
        else
            add_peer(s, m, status.raft.awaits_state);
    }
    if (!is_listed && s->running.n < NODE_MEMBERS_MAX)
        add_self(s, status.peer_address);
    finish_if_complete(s);
}

const struct report *survey_look(struct survey *s)
{
    if (s->is_running && now_ms(s) - s->running.began_ms >= SURVEY_TIMEOUT_MS)
        finish_round(s);
    if (!s->is_running)
        begin_round(s);
    s->has_report &= now_ms(s) - s->judged.began_ms < SURVEY_VALID_MS;
    s->was_missed = !s->has_report;
    return s->has_report ? &s->report : NULL;
}

bool survey_has_news(const struct survey *s)
{
    return s->was_missed && s->has_report;
}

/* ---- Frames ---- */

static void on_request(struct survey *s, uint64_t peer, struct bytes ticket)
{
    struct buf text = {0}, reply = {0};
    write_own_info(s, &text);
    buf_append(&reply, ticket.base, ticket.len);
    buf_append(&reply, text.text, text.len);
    if (!text.failed && !reply.failed)
        node_send_query(server_node(s->server), NODE_QUERY_INFO, peer, false, bytes_at(reply.text, reply.len));
    buf_release(&text);
    buf_release(&reply);
}

static void on_reply(struct survey *s, uint64_t peer, struct bytes payload)
{
    if (!s->is_running || little_u64(payload.base) != (uint64_t)s->running.sent_us)
        return;
    for (struct answer *a = s->running.answers; a < s->running.answers + s->running.n; a++)
        if (a->id == peer && a->state == ANSWER_AWAITED)
            take_info(a, bytes_at(payload.base + TICKET_BYTES, payload.len - TICKET_BYTES));
    finish_if_complete(s);
}

static void on_frame(void *ctx, uint64_t peer, bool is_request, struct bytes payload)
{
    if (payload.len < TICKET_BYTES || payload.len > SURVEY_INFO_BYTES_MAX)
        return;
    if (is_request)
        on_request(ctx, peer, bytes_at(payload.base, TICKET_BYTES));
    else
        on_reply(ctx, peer, payload);
}

struct survey *survey_open(struct server *server)
{
    struct survey *s = calloc(1, sizeof *s);
    if (s == NULL)
        return NULL;
    s->server = server;
    node_on_query(server_node(server), NODE_QUERY_INFO, (struct node_query_listener){on_frame, s});
    return s;
}

void survey_close(struct survey *s)
{
    if (s == NULL)
        return;
    node_on_query(server_node(s->server), NODE_QUERY_INFO, (struct node_query_listener){0});
    round_release(&s->running);
    round_release(&s->judged);
    free(s);
}
