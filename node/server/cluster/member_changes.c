/* member_changes.c - see member_changes.h.
 *
 *     asked --(frame, or at once when this node leads)--> served: does it lead? step, commit, step, commit --> answer
 *
 * A lost frame, a leader that falls: the request is sent again after MEMBER_CHANGES_RESEND_MS or with the next term. A
 * step that turns out to be done already counts as done when it may have been this request that did it. Nor is a
 * request that was sent before told to wait its turn: the change that is under way may be its own.
 *
 * An answer to the first sending may come after the second is under way, so both must say the same: who was taken in
 * stays in, under the id it was told. */
#include "node/server/cluster/member_changes.h"
#include "store/base/little.h"
#include <stdio.h>
#include <string.h>

#define MEMBER_CHANGES_RESEND_MS 1000
#define MEMBER_CHANGES_AGAIN_MS 50  /* Before a leader that was not ready is asked again in the same term. */
#define MEMBER_CHANGES_TURN_MS 1000 /* A change that just ended is waited for so long before a request is told of it. */
#define MEMBER_CHANGES_KEEP_MS 6000 /* Longer than anybody waits for an answer. */
#define REQUEST_HEAD_BYTES 40
#define ANSWER_HEAD_BYTES 32
#define FLAG_FORCE 1
#define FLAG_DRY_RUN 2
#define FLAG_AGAIN 4

static uint64_t now_ms(const struct member_changes *x)
{
    return x->now_ms(x->ctx);
}

void member_changes_init(struct member_changes *x, struct replica *replica, uint64_t self, uint64_t start)
{
    x->replica = replica;
    x->self = self;
    x->next_ticket = (start << 32) + 1; /* Unlike those of an earlier process of this node. */
}

/* ---- On the wire ---- */

static size_t request_encode(const struct change_request *q, uint64_t ticket, uint8_t buf[512])
{
    size_t len = strlen(q->address);
    memset(buf, 0, REQUEST_HEAD_BYTES);
    little_put_u64(buf, ticket);
    little_put_u32(buf + 8, (uint32_t)q->kind);
    little_put_u32(buf + 12,
                   (q->force ? FLAG_FORCE : 0) | (q->dry_run ? FLAG_DRY_RUN : 0) | (q->again ? FLAG_AGAIN : 0));
    little_put_u64(buf + 16, q->id);
    little_put_u64(buf + 24, q->other);
    little_put_u64(buf + 32, len);
    memcpy(buf + REQUEST_HEAD_BYTES, q->address, len);
    return REQUEST_HEAD_BYTES + len;
}

static bool request_decode(const uint8_t *at, size_t len, struct change_request *ret, uint64_t *ret_ticket)
{
    if (len < REQUEST_HEAD_BYTES)
        return false;
    uint32_t kind = little_u32(at + 8), flags = little_u32(at + 12);
    uint64_t address_len = little_u64(at + 32);
    *ret_ticket = little_u64(at);
    if (*ret_ticket == 0 || kind < REQUEST_ADD || kind > REQUEST_JOIN || address_len >= REPLICA_ADDRESS_MAX ||
        len != REQUEST_HEAD_BYTES + address_len)
        return false;
    *ret = (struct change_request){.kind = (enum change_request_kind)kind,
                                   .id = little_u64(at + 16),
                                   .other = little_u64(at + 24),
                                   .force = (flags & FLAG_FORCE) != 0,
                                   .dry_run = (flags & FLAG_DRY_RUN) != 0,
                                   .again = (flags & FLAG_AGAIN) != 0};
    memcpy(ret->address, at + REQUEST_HEAD_BYTES, address_len);
    return true;
}

static void answer_send(struct member_changes *x, uint64_t to, uint64_t ticket, const struct change_answer *a)
{
    uint8_t buf[ANSWER_HEAD_BYTES + MEMBER_CHANGES_TEXT_MAX];
    size_t len = strlen(a->text);
    little_put_u64(buf, ticket);
    little_put_u64(buf + 8, (uint64_t)a->code);
    little_put_u64(buf + 16, a->id);
    little_put_u64(buf + 24, a->index);
    memcpy(buf + ANSWER_HEAD_BYTES, a->text, len);
    replica_send(x->replica, to, PEER_CHANGE_ANSWER, buf, ANSWER_HEAD_BYTES + len, NULL, 0);
}

/* ---- Asking ---- */

static struct asked *asked_find(const struct member_changes *x, uint64_t ticket)
{
    for (size_t i = 0; i < MEMBER_CHANGES_ASKED_MAX; i++)
        if (x->asked[i].ticket == ticket)
            return (struct asked *)&x->asked[i];
    return NULL;
}

uint64_t member_changes_ask(struct member_changes *x, const struct change_request *request, uint64_t deadline_ms)
{
    struct asked *a = asked_find(x, 0);
    if (a == NULL)
        return 0;
    *a = (struct asked){.ticket = x->next_ticket++, .request = *request, .deadline_ms = deadline_ms};
    x->n_asked++;
    member_changes_flush(x);
    return a->ticket;
}

const struct change_answer *member_changes_answer(const struct member_changes *x, uint64_t ticket)
{
    const struct asked *a = asked_find(x, ticket);
    struct replica_status s;
    if (a == NULL || !a->is_answered)
        return NULL;
    replica_status(x->replica, &s);
    return s.applied >= a->answer.index || now_ms(x) >= a->deadline_ms ? &a->answer : NULL;
}

void member_changes_forget(struct member_changes *x, uint64_t ticket)
{
    struct asked *a = ticket != 0 ? asked_find(x, ticket) : NULL;
    if (a == NULL)
        return;
    a->ticket = 0;
    x->n_asked--;
}

static void asked_answered(struct member_changes *x, struct asked *a, const struct change_answer *answer)
{
    if (a->is_answered)
        return;
    if (answer->code == ANSWER_AGAIN) {
        a->sent_ms = now_ms(x) + MEMBER_CHANGES_AGAIN_MS - MEMBER_CHANGES_RESEND_MS;
        return;
    }
    a->answer = *answer;
    a->is_answered = true;
}

static void asked_expire(struct member_changes *x, struct asked *a)
{
    struct change_answer answer = {.code = a->was_sent ? ANSWER_UNKNOWN : ANSWER_NO_LEADER};
    snprintf(answer.text, sizeof answer.text, "%s",
             a->was_sent ? "timed out waiting for the leader: the change may have been applied, or may still be "
                           "applied; check 'holdfast member list'"
                         : "timed out waiting for a leader; nothing was changed");
    asked_answered(x, a, &answer);
}

static void serve(struct member_changes *x, uint64_t from, uint64_t ticket, const struct change_request *request);

static void asked_send(struct member_changes *x, struct asked *a)
{
    uint64_t leader = replica_leader(x->replica), term = replica_term(x->replica), now = now_ms(x);
    bool leads = leader == x->self && replica_ready(x->replica);
    if ((!leads && (leader == 0 || leader == x->self || !replica_link_up(x->replica, leader))) ||
        (a->sent_term == term && now < a->sent_ms + MEMBER_CHANGES_RESEND_MS))
        return;
    a->request.again = a->was_sent && !a->request.dry_run; /* Which has done nothing. */
    a->sent_term = term;
    a->sent_ms = now;
    a->was_sent = true;
    if (leads) {
        serve(x, x->self, a->ticket, &a->request);
        return;
    }
    uint8_t buf[512];
    size_t len = request_encode(&a->request, a->ticket, buf);
    replica_send(x->replica, leader, PEER_CHANGE, buf, len, NULL, 0);
}

/* ---- Serving ---- */

static void served_end(struct member_changes *x, struct served *s, enum change_code code, const char *text)
{
    struct change_answer answer = {.code = code, .id = s->id, .index = s->index};
    snprintf(answer.text, sizeof answer.text, "%s", text);
    uint64_t from = s->from, ticket = s->ticket;
    s->ticket = 0;
    x->n_served--;
    if (s->request.kind == REQUEST_TRANSFER && code == ANSWER_DONE && !s->request.dry_run && x->on_transferred != NULL)
        x->on_transferred(x->ctx);
    struct asked *a = from == x->self ? asked_find(x, ticket) : NULL;
    if (a != NULL)
        asked_answered(x, a, &answer);
    else if (from != x->self)
        answer_send(x, from, ticket, &answer);
}

static void add_step(struct served *s, enum change_kind kind, uint64_t id)
{
    struct replica_change *c = &s->steps[s->n_steps++];
    *c = (struct replica_change){.kind = kind, .id = id, .force = s->request.force, .dry_run = s->request.dry_run};
    snprintf(c->address, sizeof c->address, "%s", s->request.address);
}

struct tenant {
    struct replica_member member;
    bool was_met;
};

static bool find_at(const struct member_changes *x, const char *address, struct tenant *ret)
{
    struct replica_status status;
    replica_status(x->replica, &status);
    for (size_t i = 0; i < status.n_members; i++)
        if (strcmp(status.members[i].member.address, address) == 0) {
            ret->member = status.members[i].member;
            ret->was_met = status.members[i].was_met;
            return true;
        }
    return false;
}

/* Is it what the request is to make: by an earlier sending of it, or by one with the same id whose answer was lost?
 * Then nobody has come yet. */
static bool is_the_one(const struct tenant *t, const struct change_request *q)
{
    bool same = q->id != 0 ? q->id == t->member.id : q->again;
    return same && !t->member.voter && !t->was_met && t->member.id != q->other;
}

/* Whose place at its address the joining node takes: the one it replaces, or a learner that never came to be. Not one
 * that lives, for this request may have been long on its way. */
static uint64_t predecessor(const struct member_changes *x, const struct change_request *q)
{
    struct tenant t;
    if (!find_at(x, q->address, &t))
        return 0;
    bool vain = !t.member.voter && !q->again && !is_the_one(&t, q) && !replica_link_up(x->replica, t.member.id);
    return t.member.id == q->other || vain ? t.member.id : 0;
}

static void plan_join(const struct member_changes *x, struct served *s)
{
    uint64_t before = predecessor(x, &s->request);
    if (before != 0)
        add_step(s, CHANGE_REMOVE, before);
    add_step(s, CHANGE_ADD, s->request.id);
}

/* A dead one goes first, so that two of two decide instead of three of four; a living one last. */
static void plan_replace(const struct member_changes *x, struct served *s)
{
    uint64_t old = s->request.other, new = s->request.id;
    bool lives = old == x->self || replica_link_up(x->replica, old);
    add_step(s, lives ? CHANGE_PROMOTE : CHANGE_REMOVE, lives ? new : old);
    add_step(s, lives ? CHANGE_REMOVE : CHANGE_PROMOTE, lives ? old : new);
}

static void plan(const struct member_changes *x, struct served *s)
{
    static const enum change_kind plain[] = {[REQUEST_ADD] = CHANGE_ADD,
                                             [REQUEST_PROMOTE] = CHANGE_PROMOTE,
                                             [REQUEST_DEMOTE] = CHANGE_DEMOTE,
                                             [REQUEST_REMOVE] = CHANGE_REMOVE,
                                             [REQUEST_ADDRESS] = CHANGE_ADDRESS};
    if (s->request.kind == REQUEST_JOIN)
        plan_join(x, s);
    else if (s->request.kind == REQUEST_REPLACE)
        plan_replace(x, s);
    else if (s->request.kind != REQUEST_TRANSFER)
        add_step(s, plain[s->request.kind], s->request.id);
}

/* With the index of a list that has it, by which a joining node believes those who say later that it was removed. */
static bool is_added_already(const struct member_changes *x, struct served *s)
{
    struct tenant t;
    struct replica_status status;
    if (!find_at(x, s->request.address, &t) || !is_the_one(&t, &s->request))
        return false;
    replica_status(x->replica, &status);
    s->id = t.member.id;
    s->index = status.members_index;
    return true;
}

/* Refused, but as this very request wants it: by an earlier try of it, or before anybody asked. */
static bool is_done_already(const struct member_changes *x, struct served *s, int rc)
{
    if (rc == CHANGE_EALREADY)
        return true;
    if (rc == CHANGE_EEXISTS)
        return is_added_already(x, s);
    return rc == CHANGE_ENOENT && s->steps[s->step].kind == CHANGE_REMOVE && (s->n_steps > 1 || s->request.again) &&
           replica_had_member(x->replica, s->steps[s->step].id);
}

static void step_done(struct member_changes *x, struct served *s, const char *note)
{
    s->is_waiting = false;
    if (++s->step == s->n_steps)
        served_end(x, s, ANSWER_DONE, note);
}

/* It was so before anybody asked: whoever meant another node is to see that. */
static void step_needless(struct member_changes *x, struct served *s, int rc, const char *why)
{
    char note[MEMBER_CHANGES_TEXT_MAX] = "";
    bool changed_nothing = s->n_steps == 1 ? rc == CHANGE_EALREADY : s->index == 0 && !s->request.dry_run;
    if (changed_nothing && !s->request.again)
        snprintf(note, sizeof note, "%s; nothing was changed", why);
    step_done(x, s, note);
}

static bool is_busy(int rc)
{
    return rc == CHANGE_EBUSY || rc == CHANGE_ESETTLING;
}

/* To be tried again at the next turn? */
static bool waits_its_turn(const struct member_changes *x, const struct served *s, int rc)
{
    if (rc == CHANGE_EQUORUM && (!s->request.dry_run || s->step == 0)) /* A voter's reply may be on its way. */
        return now_ms(x) < s->began_ms + MEMBER_CHANGES_TURN_MS;
    if (!is_busy(rc))
        return false;
    if (s->step > 0 || s->request.again)
        return now_ms(x) < s->began_ms + MEMBER_CHANGES_KEEP_MS;
    return rc == CHANGE_ESETTLING && now_ms(x) < s->began_ms + MEMBER_CHANGES_TURN_MS;
}

/* What was done is said, too. */
static void end_refused(struct member_changes *x, struct served *s, int rc, const char *why)
{
    static const char *const done[] = {[CHANGE_ADD] = "added",
                                       [CHANGE_PROMOTE] = "promoted",
                                       [CHANGE_DEMOTE] = "demoted",
                                       [CHANGE_REMOVE] = "removed",
                                       [CHANGE_ADDRESS] = "moved"};
    char text[MEMBER_CHANGES_TEXT_MAX] = "";
    if (s->step > 0 && !s->request.dry_run)
        snprintf(text, sizeof text,
                 "node %llu was %s, but the next step failed: ", (unsigned long long)s->steps[s->step - 1].id,
                 done[s->steps[s->step - 1].kind]);
    else if (s->n_steps > 1 && s->request.again)
        snprintf(text, sizeof text, "an earlier attempt may have applied part of the change, and the retry failed: ");
    size_t len = strlen(text);
    snprintf(text + len, sizeof text - len, "%s", why);
    served_end(x, s, is_busy(rc) ? ANSWER_BUSY : ANSWER_REFUSED, text);
}

static void step_refused(struct member_changes *x, struct served *s, int rc, const char *why)
{
    if (waits_its_turn(x, s, rc))
        return;
    if (s->request.dry_run && s->step > 0 && (rc == CHANGE_ELAST || rc == CHANGE_EQUORUM))
        step_done(x, s, ""); /* Not with the voter that the step before would have made. */
    else if (rc == CHANGE_EHANDOVER && !s->request.dry_run && replica_transfer(x->replica, 0) == REPLICA_EINVAL)
        served_end(x, s, ANSWER_REFUSED, "cannot transfer leadership: no other voter is reachable");
    else if (rc == CHANGE_EHANDOVER && s->request.dry_run)
        served_end(x, s, ANSWER_DONE, "the node is the leader and would transfer leadership first");
    else if (rc == CHANGE_EHANDOVER || rc == CHANGE_ENOTLEADER)
        served_end(x, s, ANSWER_AGAIN, why);
    else
        end_refused(x, s, rc, why);
}

/* The node is gone already, or the number of voters is even, which tolerates no more failures than one voter less. */
static bool can_spare(const struct member_changes *x, uint64_t id)
{
    struct replica_status s;
    size_t voters = 0;
    bool is_member = false;
    replica_status(x->replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        voters += s.members[i].member.voter;
        is_member |= s.members[i].member.id == id;
    }
    return !is_member || voters % 2 == 0;
}

/* A node is not removed for one that may not take its place yet, nor for a voter, which has one: that would only be one
 * voter less. But the vote may be from an earlier sending, or from an operator's request whose second half was lost
 * with the node that he had asked: then there is a voter too many. If only the reply was lost, the old node is gone. */
static int check_successor(struct member_changes *x, const struct served *s, char why[CHANGE_WHY_MAX])
{
    struct replica_change promote = {
        .kind = CHANGE_PROMOTE, .id = s->request.id, .force = s->request.force, .dry_run = true};
    uint64_t id, index;
    int rc = replica_change(x->replica, &promote, &id, &index, why);
    if (rc != CHANGE_EALREADY)
        return rc;
    if (s->request.again || s->request.force || can_spare(x, s->request.other))
        return 0;
    snprintf(why, CHANGE_WHY_MAX,
             "node %llu is already a voter and cannot replace another node; to remove node %llu, use 'holdfast member "
             "remove'",
             (unsigned long long)s->request.id, (unsigned long long)s->request.other);
    return CHANGE_EINVAL;
}

/* Before the first step: is there somebody to be replaced, and by whom? One that has gone may have been by an earlier
 * try. Nobody goes for one that will not be taken in, or is the same. */
static int check_places(struct member_changes *x, const struct served *s, char why[CHANGE_WHY_MAX])
{
    unsigned long long id = s->request.id;
    if (s->step > 0)
        return 0;
    if (s->request.kind == REQUEST_JOIN && s->n_steps > 1 && id != 0 && replica_had_member(x->replica, id)) {
        snprintf(why, CHANGE_WHY_MAX,
                 "node ID %llu was used before, and IDs are never reused; join without node_id, and under peer TLS "
                 "with a certificate for a new ID",
                 id);
        return CHANGE_EINVAL;
    }
    if (s->request.kind == REQUEST_REPLACE && s->request.other == id) {
        snprintf(why, CHANGE_WHY_MAX, "node %llu cannot replace itself", id);
        return CHANGE_EINVAL;
    }
    if (s->request.other == 0)
        return 0;
    if (replica_had_member(x->replica, s->request.other))
        return s->request.kind == REQUEST_REPLACE ? check_successor(x, s, why) : 0;
    snprintf(why, CHANGE_WHY_MAX, "cannot replace node %llu: the cluster never had a node with that ID",
             (unsigned long long)s->request.other);
    return CHANGE_EINVAL;
}

static void step_begin(struct member_changes *x, struct served *s)
{
    char why[CHANGE_WHY_MAX] = "";
    uint64_t id = 0, index = 0;
    struct replica_change *step = &s->steps[s->step];
    s->term = replica_term(x->replica);
    step->found = step->kind == CHANGE_ADDRESS && x->is_at != NULL && x->is_at(x->is_at_ctx, step->id, step->address);
    step->needed_index = s->last_index;
    int rc = check_places(x, s, why);
    if (rc == 0)
        rc = replica_change(x->replica, &s->steps[s->step], &id, &index, why);
    if (rc == 0 && s->steps[s->step].kind == CHANGE_ADD)
        s->id = id;
    if (rc == 0 && s->steps[s->step].dry_run)
        step_done(x, s, "");
    else if (rc == 0) {
        s->index = index;
        s->is_waiting = true;
    } else if (is_done_already(x, s, rc))
        step_needless(x, s, rc, why);
    else
        step_refused(x, s, rc, why);
}

static void step_wait(struct member_changes *x, struct served *s)
{
    struct replica_status status;
    replica_status(x->replica, &status);
    if (status.role != REPLICA_LEADER || status.term != s->term)
        served_end(x, s, ANSWER_AGAIN, "");
    else if (status.applied >= s->index)
        step_done(x, s, "");
}

/* As replica_transfer() would. */
static bool could_take_over(const struct member_changes *x, uint64_t wanted)
{
    struct replica_status s;
    replica_status(x->replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id != x->self && (wanted == 0 || wanted == id) && s.members[i].member.voter &&
            replica_link_up(x->replica, id))
            return true;
    }
    return false;
}

static void transfer_refused(struct member_changes *x, struct served *s)
{
    served_end(
        x, s, ANSWER_REFUSED,
        "cannot transfer leadership: the target must be another voter that is reachable; check 'holdfast member list'");
}

/* Done when another leads: the one that was asked for, if one was. */
static void transfer_step(struct member_changes *x, struct served *s)
{
    uint64_t leader = replica_leader(x->replica), wanted = s->request.id;
    bool leads = leader == x->self && replica_ready(x->replica);
    if (s->is_waiting && leader != 0 && leader != x->self) {
        s->id = leader;
        served_end(
            x, s, wanted == 0 || wanted == leader ? ANSWER_DONE : ANSWER_REFUSED,
            wanted == 0 || wanted == leader ? "" : "a different node won the election during the leadership transfer");
    } else if (s->is_waiting && leads)
        served_end(x, s, ANSWER_REFUSED, "the leadership transfer timed out: the target did not win an election");
    else if (!s->is_waiting && leads && wanted == x->self)
        served_end(x, s, ANSWER_DONE, s->request.again ? "" : "the node is already the leader; nothing was changed");
    else if (!s->is_waiting && leads && s->request.dry_run && could_take_over(x, wanted))
        served_end(x, s, ANSWER_DONE, "");
    else if (!s->is_waiting && leads && s->request.dry_run)
        transfer_refused(x, s);
    else if (!s->is_waiting) {
        int rc = replica_transfer(x->replica, wanted);
        s->is_waiting = rc == 0;
        if (rc == REPLICA_EINVAL)
            transfer_refused(x, s);
        else if (rc == REPLICA_ENOTLEADER)
            served_end(x, s, ANSWER_AGAIN, "");
    }
}

static void served_advance(struct member_changes *x, struct served *s)
{
    if (s->request.kind == REQUEST_TRANSFER)
        transfer_step(x, s);
    else if (s->is_waiting)
        step_wait(x, s);
    else
        step_begin(x, s);
}

static bool is_served(const struct member_changes *x, uint64_t from, uint64_t ticket)
{
    for (size_t i = 0; i < MEMBER_CHANGES_SERVED_MAX; i++)
        if (x->served[i].ticket == ticket && x->served[i].from == from)
            return true;
    return false;
}

static void serve(struct member_changes *x, uint64_t from, uint64_t ticket, const struct change_request *request)
{
    size_t i = 0;
    if (is_served(x, from, ticket))
        return; /* Sent again while it is under way. */
    while (i < MEMBER_CHANGES_SERVED_MAX && x->served[i].ticket != 0)
        i++;
    if (i == MEMBER_CHANGES_SERVED_MAX)
        return; /* It will be sent again. */
    struct served *s = &x->served[i];
    *s = (struct served){.from = from, .ticket = ticket, .request = *request, .id = request->id, .began_ms = now_ms(x)};
    s->last_index = replica_last(x->replica);
    x->n_served++;
    if (replica_read(x->replica, &s->round) != 0)
        served_end(x, s, ANSWER_AGAIN, "");
}

/* A leader that was cut off goes on for a while with a list that may be out of date: "it is so already" would be wrong.
 * The next turn goes on. */
void member_changes_read_ready(struct member_changes *x, uint64_t ticket, bool ok)
{
    for (size_t i = 0; x->n_served > 0 && i < MEMBER_CHANGES_SERVED_MAX; i++) {
        struct served *s = &x->served[i];
        if (s->ticket == 0 || s->round == 0 || s->round > ticket)
            continue;
        s->round = 0;
        if (!ok)
            served_end(x, s, ANSWER_AGAIN, "");
        else
            plan(x, s);
    }
}

/* ---- Both ---- */

void member_changes_flush(struct member_changes *x)
{
    for (size_t i = 0; x->n_served > 0 && i < MEMBER_CHANGES_SERVED_MAX; i++)
        if (x->served[i].ticket != 0 && x->served[i].round == 0)
            served_advance(x, &x->served[i]);
    for (size_t i = 0; x->n_asked > 0 && i < MEMBER_CHANGES_ASKED_MAX; i++) {
        struct asked *a = &x->asked[i];
        if (a->ticket == 0 || a->is_answered)
            continue;
        if (now_ms(x) >= a->deadline_ms)
            asked_expire(x, a);
        else
            asked_send(x, a);
    }
}

static void answer_received(struct member_changes *x, const uint8_t *at, size_t len)
{
    if (len < ANSWER_HEAD_BYTES || len - ANSWER_HEAD_BYTES >= MEMBER_CHANGES_TEXT_MAX)
        return;
    uint64_t ticket = little_u64(at), code = little_u64(at + 8);
    struct asked *a = ticket != 0 ? asked_find(x, ticket) : NULL;
    if (a == NULL || code > ANSWER_REFUSED)
        return;
    struct change_answer answer = {
        .code = (enum change_code)code, .id = little_u64(at + 16), .index = little_u64(at + 24)};
    memcpy(answer.text, at + ANSWER_HEAD_BYTES, len - ANSWER_HEAD_BYTES);
    asked_answered(x, a, &answer);
}

void member_changes_message(struct member_changes *x, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct change_request request;
    uint64_t ticket;
    if (kind == PEER_CHANGE_ANSWER) {
        answer_received(x, payload, len);
        return;
    }
    if (!request_decode(payload, len, &request, &ticket))
        return;
    struct change_answer again = {.code = ANSWER_AGAIN};
    if (replica_ready(x->replica))
        serve(x, from, ticket, &request);
    else if (!is_served(x, from, ticket))
        answer_send(x, from, ticket, &again);
}
