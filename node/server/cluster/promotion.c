/* promotion.c - see promotion.h. The leader judges whether this node has caught up; a refusal is said once and asked
 * about again, since the usual reason (the others write faster than a snapshot comes in) goes away by itself. */
#include "node/server/cluster/promotion.h"
#include <stdio.h>
#include <string.h>

#define PROMOTION_RETRY_MS 300
#define PROMOTION_DEADLINE_MS 5000

static void take_answer(struct promotion *p, struct member_changes *x, uint64_t now)
{
    const struct change_answer *a = member_changes_answer(x, p->ticket);
    char text[MEMBER_CHANGES_TEXT_MAX + 64];
    if (a == NULL)
        return;
    if (a->code != ANSWER_DONE && strcmp(a->text, p->said) != 0) {
        snprintf(p->said, sizeof p->said, "%s", a->text);
        snprintf(text, sizeof text, "%s: %s",
                 p->votes ? "cannot promote this node to voter yet" : "cannot replace the old node yet", a->text);
        p->log(p->ctx, 2, text);
    }
    member_changes_forget(x, p->ticket);
    p->ticket = 0;
    p->retry_ms = now + PROMOTION_RETRY_MS;
}

/* With its vote from an earlier try, or without one for good, all that is left is that the old node goes: a voter's
 * REPLACE would be refused. */
static void ask(struct promotion *p, struct member_changes *x, bool needs_vote, bool replace, uint64_t now)
{
    struct change_request q = {
        .kind = replace ? REQUEST_REPLACE : REQUEST_PROMOTE, .id = x->self, .other = p->replaces};
    if (!needs_vote)
        q = (struct change_request){.kind = REQUEST_REMOVE, .id = p->replaces};
    p->ticket = member_changes_ask(x, &q, now + PROMOTION_DEADLINE_MS);
    p->retry_ms = now + PROMOTION_RETRY_MS;
}

void promotion_tick(struct promotion *p, struct member_changes *x)
{
    struct replica_status s;
    uint64_t now = x->now_ms(x->ctx);
    if (!p->wanted)
        return;
    if (p->ticket != 0)
        take_answer(p, x, now);
    if (p->ticket != 0 || now < p->retry_ms)
        return;
    replica_status(x->replica, &s);
    const struct replica_member *self = replica_status_member(&s, x->self);
    bool replace = p->replaces != 0 && replica_status_member(&s, p->replaces) != NULL;
    if (self == NULL || s.installing || s.applied < s.commit)
        return; /* Still taking in what there is. */
    bool needs_vote = p->votes && !self->voter;
    if (needs_vote || replace) {
        ask(p, x, needs_vote, replace, now);
        return;
    }
    p->wanted = false;
    p->done = true;
    p->log(p->ctx, 2,
           p->votes ? "caught up with the leader: this node is now a voter"
                    : "caught up with the leader: this node is a learner and has replaced the old node");
}
