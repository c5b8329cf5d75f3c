/* compare.c - see compare.h. Indexes are compared for equality only, and each node keeps what it was at the last ones
 * it passed, so it does not matter who is ahead when the question comes. A frame that is lost costs one round. */
#include "node/server/cluster/compare.h"
#include "node/server/requests/frames.h"
#include "store/base/little.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define COMPARE_EVERY_MS 3000
#define COMPARE_WAIT_MS 2000 /* For answers: who lags further is asked again in the next round. */
#define COMPARE_SAY_MS 60000

enum verdict { VERDICT_MAJORITY = 1, VERDICT_SPLIT = 2 };
enum disk_space { SPACE_NONE, SPACE_FOR_WRITES, SPACE_FOR_SNAPSHOT };

void compare_init(struct compare *x)
{
    x->began_ms = x->now_ms(x->ctx);
}

static const struct compare_print *at(const struct compare *x, uint64_t index)
{
    const struct compare_print *p = &x->past[index % COMPARE_PAST];
    if (p->index != index) /* Under load, the index leaves `past` before the verdict arrives. */
        p = &x->replied;
    return index != 0 && p->index == index ? p : NULL;
}

static void send(struct compare *x, uint64_t to, uint8_t kind, uint64_t index, uint64_t print, uint64_t code)
{
    uint8_t head[24];
    little_put_u64(head, index);
    little_put_u64(head + 8, print);
    little_put_u64(head + 16, code);
    replica_send(x->replica, to, kind, head, sizeof head, NULL, 0);
}

static void send_all(struct compare *x, uint8_t kind, uint64_t index, uint64_t print, uint64_t code)
{
    struct replica_status s;
    replica_status(x->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != x->self && s.members[i].link_up)
            send(x, s.members[i].member.id, kind, index, print, code);
}

/* ---- What we are ---- */

static void answer_if_applied(struct compare *x)
{
    const struct compare_print *p = x->asked_by != 0 ? at(x, x->asked.index) : NULL;
    if (p == NULL)
        return;
    x->replied = *p;
    x->differs = p->print != x->asked.print;
    enum disk_space space = x->can_send_snapshot ? SPACE_FOR_SNAPSHOT : SPACE_FOR_WRITES;
    struct replica_status s;
    replica_status(x->replica, &s);
    send(x, x->asked_by, PEER_COMPARED, p->index, p->print, s.has_reserve && !s.waits_for_space ? space : SPACE_NONE);
    x->asked_by = 0;
}

void compare_applied(struct compare *x, uint64_t index, uint64_t print)
{
    x->past[index % COMPARE_PAST] = (struct compare_print){index, print};
    answer_if_applied(x);
}

void compare_forget(struct compare *x)
{
    memset(x->past, 0, sizeof x->past);
    x->replied.index = 0;
    x->differs = false;
    x->asked_by = 0;
}

static void asked(struct compare *x, uint64_t from, uint64_t index, uint64_t print)
{
    x->asked_by = from;
    x->asked = (struct compare_print){index, print};
    answer_if_applied(x);
}

static void end_doubt(struct compare *x)
{
    x->differs = false;
    x->is_split = false;
}

/* ---- A round ---- */

static bool is_voter(const struct compare *x, uint64_t id)
{
    struct replica_status s;
    replica_status(x->replica, &s);
    const struct replica_member *m = replica_status_member(&s, id);
    return m != NULL && m->voter;
}

static void answered(struct compare *x, uint64_t from, uint64_t index, uint64_t print, uint64_t space)
{
    if (!x->running || index != x->of.index || x->n_answers == REPLICA_MEMBERS_MAX)
        return;
    for (size_t i = 0; i < x->n_answers; i++)
        if (x->answers[i].id == from)
            return;
    x->answers[x->n_answers].id = from;
    x->answers[x->n_answers].voter = is_voter(x, from);
    x->answers[x->n_answers].space = space;
    x->answers[x->n_answers++].print = print;
}

static void begin(struct compare *x)
{
    struct replica_status s;
    replica_status(x->replica, &s);
    const struct compare_print *p = at(x, s.applied);
    x->began_ms = x->now_ms(x->ctx);
    x->is_due = false;
    if (s.n_members < 2)
        end_doubt(x);
    if (p == NULL || s.n_members < 2)
        return;
    x->running = true;
    x->of = *p;
    x->n_answers = 0;
    answered(x, x->self, p->index, p->print, SPACE_NONE);
    send_all(x, PEER_COMPARE, p->index, p->print, 0);
}

static size_t count(const struct compare *x, uint64_t print, bool voters_only)
{
    size_t n = 0;
    for (size_t i = 0; i < x->n_answers; i++)
        n += x->answers[i].print == print && (x->answers[i].voter || !voters_only);
    return n;
}

static size_t count_voters(const struct compare *x)
{
    struct replica_status s;
    size_t n = 0;
    replica_status(x->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        n += s.members[i].member.voter;
    return n;
}

static void be_odd(struct compare *x, uint64_t index, uint64_t ours, uint64_t theirs)
{
    char why[200];
    snprintf(why, sizeof why,
             "the state diverged: at index %" PRIu64 " most nodes had another state hash (%016" PRIx64
             ") than this node (%016" PRIx64 ")",
             index, theirs, ours);
    x->odd(x->ctx, why);
}

static void accept_majority(struct compare *x, struct compare_print ours, uint64_t right)
{
    if (ours.print == right)
        end_doubt(x);
    else
        be_odd(x, ours.index, ours.print, right);
}

static void be_split(struct compare *x, uint64_t index)
{
    char text[240];
    uint64_t now = x->now_ms(x->ctx);
    x->is_split = true;
    if (x->said_ms != 0 && now < x->said_ms + COMPARE_SAY_MS)
        return;
    x->said_ms = now;
    snprintf(text, sizeof text,
             "the states of the nodes diverged at index %" PRIu64
             ", and no quorum of voters agrees on one state, so no node serves data; run 'holdfast check'",
             index);
    x->log(x->ctx, 0, text);
}

static void find_roomy(struct compare *x, uint64_t right)
{
    x->roomy = x->snapshot_sender = 0;
    for (size_t i = 0; i < x->n_answers; i++) {
        if (x->answers[i].space == SPACE_NONE || !x->answers[i].voter || x->answers[i].print != right)
            continue;
        x->roomy = x->answers[i].id;
        if (x->answers[i].space == SPACE_FOR_SNAPSHOT)
            x->snapshot_sender = x->answers[i].id;
    }
}

static bool voters_differ(const struct compare *x, uint64_t print)
{
    for (size_t i = 0; i < x->n_answers; i++)
        if (x->answers[i].voter && x->answers[i].print != print)
            return true;
    return false;
}

static void judge(struct compare *x)
{
    uint64_t best = x->answers[0].print;
    x->running = false;
    for (size_t i = 0; i < x->n_answers; i++)
        if (count(x, x->answers[i].print, true) > count(x, best, true))
            best = x->answers[i].print;
    x->rounds += x->n_answers > 1;
    find_roomy(x, best);
    if (count(x, best, false) == x->n_answers) {
        x->agreed_index = x->of.index;
        x->agreed_nodes = x->n_answers;
    }
    if (2 * count(x, best, true) > count_voters(x)) {
        send_all(x, PEER_VERDICT, x->of.index, best, VERDICT_MAJORITY);
        accept_majority(x, x->of, best);
    } else if (voters_differ(x, best) || compare_is_split(x)) {
        send_all(x, PEER_VERDICT, x->of.index, 0, VERDICT_SPLIT);
        be_split(x, x->of.index);
    }
}

static bool all_answered(const struct compare *x)
{
    struct replica_status s;
    size_t linked = 1;
    replica_status(x->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        linked += s.members[i].member.id != x->self && s.members[i].link_up;
    return x->n_answers >= linked;
}

void compare_soon(struct compare *x)
{
    x->is_due = true;
}

/* Disks often fill together, so a leader that runs out of space discards the earlier reports and asks again. */
static void watch_own_space(struct compare *x)
{
    bool had_space = !x->lacks_space;
    x->lacks_space = replica_ready(x->replica) && !replica_has_reserve(x->replica);
    if (had_space && x->lacks_space) {
        x->running = false;
        x->roomy = 0;
        compare_soon(x);
    }
}

void compare_tick(struct compare *x)
{
    uint64_t now = x->now_ms(x->ctx);
    watch_own_space(x);
    if (!replica_ready(x->replica))
        x->running = false;
    else if (x->running && (now >= x->began_ms + COMPARE_WAIT_MS || all_answered(x)))
        judge(x);
    else if (!x->running && (x->is_due || now >= x->began_ms + COMPARE_EVERY_MS))
        begin(x);
}

/* ---- What others say ---- */

static void told(struct compare *x, uint64_t index, uint64_t print, uint64_t code)
{
    const struct compare_print *p = at(x, index);
    if (code == VERDICT_SPLIT)
        be_split(x, index);
    else if (code == VERDICT_MAJORITY && p != NULL)
        accept_majority(x, *p, print);
}

void compare_message(struct compare *x, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    if (len != 24)
        return;
    uint64_t index = little_u64(payload), print = little_u64(payload + 8), code = little_u64(payload + 16);
    if (kind == PEER_COMPARED)
        answered(x, from, index, print, code);
    else if (from != replica_leader(x->replica))
        return;
    else if (kind == PEER_COMPARE)
        asked(x, from, index, print);
    else if (kind == PEER_VERDICT)
        told(x, index, print, code);
}

bool compare_is_split(const struct compare *x)
{
    return x->is_split;
}

bool compare_is_in_doubt(const struct compare *x)
{
    return x->differs || compare_is_split(x);
}

/* ---- Marks: a ring in which each round index has its place ---- */

void marks_note(struct marks *m, uint64_t index, uint64_t hash)
{
    if (index % MARKS_EVERY == 0)
        m->list[index / MARKS_EVERY % MARKS_KEPT] = (struct mark){index, hash};
}

void marks_forget(struct marks *m)
{
    memset(m, 0, sizeof *m);
}
