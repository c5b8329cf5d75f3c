/* state_fetch.c - a replica without its state: the log begins behind where the owner's state stands, since that was
 * damaged and quarantined, deleted, or replaced by an older one. What the log no longer has is in the others' states
 * only.
 *
 * Until one is in place the core has not been started: this node neither votes nor acknowledges nor leads, as if it
 * were down, so that nothing can be promised on the strength of what is not there. Its term, vote and log stay as they
 * are, and nothing is cut off them. Any committed state that reaches the log is right, whoever has it: so a follower
 * may give it, too, and a majority can be made again of logs when only one state is left. A crash at any point leads
 * here again, or to a start with the new state. */
#include "raft/replica_internal.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define FETCH_TICK_MS 100
#define FETCH_ASK_MS 1000     /* For an answer, and until the next is asked when one cannot help. */
#define FETCH_SILENCE_MS 5000 /* Between two pieces. */
#define FETCH_SAY_MS 10000

void state_fetch_begin(struct replica *r)
{
    r->fetch = (struct state_fetch){.awaiting = true, .least = log_first(r->log) - 1};
    r->applied = 0;
    replica_say(r, 1,
                "the Raft log starts at index %llu, and the state up to that index is missing: requesting a snapshot "
                "from another node. This node does not vote or serve clients until the snapshot is installed",
                (unsigned long long)log_first(r->log));
}

void replica_rest(struct replica *r, uint64_t ms)
{
    r->fetch.rests_until_ms = replica_now(r) + ms;
}

static bool rests(struct replica *r)
{
    uint64_t now = replica_now(r), until = r->fetch.rests_until_ms;
    if (now >= until)
        return false;
    snprintf(r->fetch.words, sizeof r->fetch.words,
             "the state became corrupt again after several resyncs; the next attempt is in %llu s",
             (unsigned long long)(until - now + 999) / 1000);
    return true;
}

bool state_fetch_takes(const struct replica *r, uint64_t from, const struct frame_install *m)
{
    const struct snapshot_receive *in = &r->receiving;
    return !r->fetch.awaiting || (replica_now(r) >= r->fetch.rests_until_ms && m->last_index >= r->fetch.least &&
                                  (in->state != RECEIVE_FILLING || in->from == from));
}

/* Who is asked next: the same one while it says that it makes a snapshot; else who leads, as far as we hear, then all
 * in turn. 0: nobody is linked. */
static uint64_t whom(struct replica *r)
{
    struct state_fetch *f = &r->fetch;
    uint64_t leader = f->leads;
    if (f->comes && replica_link_up(r, f->asked)) {
        f->comes = false; /* To be said again. */
        return f->asked;
    }
    f->leads = 0; /* Heard again before its turn comes again, if it still does. */
    if (leader != 0 && leader != f->asked && replica_link_up(r, leader))
        return leader;
    for (size_t i = 1; i <= r->n_peers; i++) {
        size_t k = (f->turn + i) % r->n_peers;
        if (!r->up[k])
            continue;
        f->turn = k;
        return r->peers[k];
    }
    return 0;
}

static void ask(struct replica *r)
{
    struct frame_wanted w = {.least = r->fetch.least, .term = log_term_at(r->log, r->fetch.least)};
    uint8_t buf[FRAME_WANTED_BYTES];
    size_t len = frame_wanted_encode(&w, buf);
    r->fetch.asked = whom(r);
    r->fetch.patience_ms = replica_now(r) + FETCH_ASK_MS;
    if (r->fetch.asked == 0)
        snprintf(r->fetch.words, sizeof r->fetch.words, "no other node is reachable");
    else
        r->io->ops->send(r->io, r->fetch.asked, FRAME_STATE_WANTED, buf, len, NULL, 0);
}

static void say_again(struct replica *r)
{
    struct state_fetch *f = &r->fetch;
    if (r->receiving.state != RECEIVE_IDLE || replica_now(r) < f->said_ms + FETCH_SAY_MS)
        return;
    if (f->said_ms != 0)
        replica_say(r, 1,
                    "still waiting for a snapshot: %s. If no node has a state, stop all nodes and use 'holdfast "
                    "recover'; see docs/operating/runbook.md#every-node-has-corrupt-files",
                    f->words[0] != '\0' ? f->words : "no node has replied yet");
    f->said_ms = replica_now(r);
}

void state_fetch_timer(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    uint64_t now = replica_now(r);
    if (!r->opened) {
        r->opened = true;
        replica_follow_members(r);
    }
    if (in->state == RECEIVE_FILLING && now > in->heard_ms + FETCH_SILENCE_MS)
        snapshot_receive_peer_down(r, in->from);
    if (!replica_link_up(r, r->fetch.asked))
        r->fetch.patience_ms = now;
    background_file_poll(&r->peer_dirs.file); /* A snapshot may wait for it. */
    snapshot_receive_tick(r);
    if ((in->state == RECEIVE_IDLE || in->state == RECEIVE_BROKEN) && now >= r->fetch.patience_ms && !rests(r))
        ask(r);
    say_again(r);
    r->armed_ms = now + FETCH_TICK_MS;
    r->io->ops->timer(r->io, r->armed_ms);
}

/* From who was asked: what may be expected of it. */
static void answered(struct replica *r, uint64_t from, const struct frame_wanted_answer *a)
{
    struct state_fetch *f = &r->fetch;
    unsigned long long node = from, applied = a->applied;
    if (from != f->asked)
        return;
    if (a->code == FRAME_STATE_COMES) {
        f->comes = true;
        snprintf(f->words, sizeof f->words, "node %llu is creating a snapshot", node);
    } else if (a->code == FRAME_STATE_BUSY) {
        snprintf(f->words, sizeof f->words, "node %llu is busy with another snapshot", node);
    } else if (a->code == FRAME_STATE_BEHIND) {
        snprintf(f->words, sizeof f->words, "node %llu is at index %llu, but index %llu or later is required", node,
                 applied, (unsigned long long)f->least);
    } else {
        snprintf(f->words, sizeof f->words, "node %llu has no usable state either", node);
    }
}

void state_fetch_receive(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct frame_wanted wanted;
    struct frame_wanted_answer answer;
    switch (kind) {
    case FRAME_APPEND:
        r->fetch.leads = from;
        break;
    case FRAME_INSTALL:
    case FRAME_SNAPSHOT_CHUNK:
        snapshot_receive_frame(r, from, kind, payload, len);
        break;
    case FRAME_STATE_WANTED:
        if (frame_wanted_decode(payload, len, &wanted) == 0)
            state_fetch_answer(r, from, FRAME_STATE_NONE);
        break;
    case FRAME_STATE_ANSWER:
        if (frame_wanted_answer_decode(payload, len, &answer) == 0)
            answered(r, from, &answer);
        break;
    default:
        break; /* All else is for one who takes part. */
    }
}

void state_fetch_answer(struct replica *r, uint64_t to, enum frame_wanted_code code)
{
    struct frame_wanted_answer a = {.code = code, .applied = r->applied};
    uint8_t buf[FRAME_WANTED_BYTES];
    size_t len = frame_wanted_answer_encode(&a, buf);
    r->io->ops->send(r->io, to, FRAME_STATE_ANSWER, buf, len, NULL, 0);
}

/* The state is in its place: from here on it is a start like any other. */
void state_fetch_installed(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    assert(r->fetch.awaiting);
    assert(in->state == RECEIVE_INSTALLING);
    char error[256] = "out of memory";
    struct replica_options o = {.joins = r->joins,
                                .joined_at = r->joined_at,
                                .applied = in->head.last_index,
                                .applied_term = in->head.last_term,
                                .conf_index = in->head.conf_index,
                                .conf = in->conf,
                                .conf_len = in->head.conf_len};
    r->fetch.awaiting = false;
    r->opened = false;
    r->applied = o.applied;
    r->snapshots_installed++;
    r->states_fetched++;
    in->state = RECEIVE_IDLE;
    replica_say(r, 2, "restored the state from a snapshot at index %llu from node %llu", (unsigned long long)o.applied,
                (unsigned long long)in->from);
    if (start_core(r, &o, error) != 0) {
        replica_fail(r, "%s", error);
        return;
    }
    membership_know(r, in->head.highest_id);
    replica_begin(r);
}
