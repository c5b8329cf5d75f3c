/* member_changes.h - changes of membership that somebody asked this node for, carried to whoever leads and back.
 *
 * A request is kept here until it is answered or its deadline has passed, and sent again when leadership moves: all it
 * asks for can be asked twice. The leader does its steps one after another, each when the one before is committed.
 * Free of libuv. Loop thread.
 *
 * At the node that was asked (struct asked):
 *
 *     state     event                                        then
 *     unsent    a leader is linked, or this node is ready    sent
 *               the deadline                                 answered: NO_LEADER
 *     sent      another term; MEMBER_CHANGES_RESEND_MS pass  sent again
 *               answer AGAIN                                 the same, after MEMBER_CHANGES_AGAIN_MS
 *               answer DONE, BUSY or REFUSED                 answered
 *               the deadline                                 answered: UNKNOWN
 *     answered  the change is applied here, or the deadline  its asker is told
 *
 * At the leader (struct served), where an answer is the end:
 *
 *     state       event                                       then
 *     confirming  the read round succeeds                     stepping, with up to two steps planned
 *                 it fails                                    AGAIN
 *     stepping    the step is appended, or a transfer begun   waiting
 *                 it is so already, or a dry run              the next step; after the last DONE
 *                 another change is under way                 tried again for a while, or BUSY
 *                 the leader itself is to go                  it hands over: AGAIN; nobody could take over: REFUSED
 *                 it leads no more                            AGAIN
 *                 anything else is against it                 REFUSED
 *     waiting     the entry is applied                        the next step; after the last DONE
 *                 leadership is lost before                   AGAIN
 *                 a transfer: a node that was wanted leads    DONE
 *                 a transfer: another one, or this one still  REFUSED */
#pragma once
#include "node/server/requests/frames.h"
#include "raft/replica.h"

#define MEMBER_CHANGES_ASKED_MAX 16  /* Requests of this node's clients under way. */
#define MEMBER_CHANGES_SERVED_MAX 32 /* Requests under way at a leader. */
#define MEMBER_CHANGES_STEPS_MAX 2
#define MEMBER_CHANGES_TEXT_MAX 512

enum change_request_kind {
    REQUEST_ADD = 1,
    REQUEST_PROMOTE = 2,
    REQUEST_DEMOTE = 3,
    REQUEST_REMOVE = 4,
    REQUEST_REPLACE = 5, /* Put `id`, a learner, in the place of `other`. */
    REQUEST_ADDRESS = 6,
    REQUEST_TRANSFER = 7, /* Lead shall id; 0: whoever is furthest along. */
    REQUEST_JOIN = 8,     /* ADD by the node itself; `other`, or a learner that never came, at its address goes. */
};

/* Numbers are for ever: they go between nodes. */
enum change_code {
    ANSWER_DONE = 0,
    ANSWER_AGAIN = 1, /* Never to a client: leadership moved, send it again. */
    ANSWER_BUSY = 2,
    ANSWER_REFUSED = 3,
    ANSWER_NO_LEADER = 4, /* Nothing was done. */
    ANSWER_UNKNOWN = 5,   /* It may have been done. */
};

struct change_request {
    enum change_request_kind kind;
    uint64_t id, other;
    char address[REPLICA_ADDRESS_MAX];
    bool force, dry_run;
    bool again; /* It was sent before, and may be done. Set here. */
};

struct change_answer {
    enum change_code code;
    uint64_t id, index; /* Whom it was about; where in the log (0: nothing had to be written). */
    char text[MEMBER_CHANGES_TEXT_MAX];
};

struct asked {
    uint64_t ticket; /* 0: a free place. */
    struct change_request request;
    uint64_t deadline_ms, sent_ms, sent_term;
    bool was_sent, is_answered;
    struct change_answer answer;
};

struct served {
    uint64_t from, ticket; /* ticket 0: a free place. */
    struct change_request request;
    struct replica_change steps[MEMBER_CHANGES_STEPS_MAX];
    size_t n_steps, step;
    uint64_t round; /* Of reads, that is to prove that this node leads still; 0: it did. */
    uint64_t began_ms, term, index;
    uint64_t last_index; /* Of the log when the request arrived. */
    bool is_waiting;     /* The step was begun: for index to be applied, or for another to lead. */
    uint64_t id;
};

struct member_changes {
    struct replica *replica;
    uint64_t self, next_ticket;
    uint64_t (*now_ms)(void *ctx);
    void (*on_transferred)(void *ctx); /* A request for a transfer of leadership has succeeded. May be NULL. */
    void *ctx;
    /* Does that node answer at this address? NULL: nobody knows. */
    bool (*is_at)(void *ctx, uint64_t id, const char *address);
    void *is_at_ctx;
    struct asked asked[MEMBER_CHANGES_ASKED_MAX];
    struct served served[MEMBER_CHANGES_SERVED_MAX];
    size_t n_asked, n_served;
};

void member_changes_init(struct member_changes *x, struct replica *replica, uint64_t self, uint64_t start);
/* A ticket for the answer, which comes before deadline_ms. 0: too many are under way. */
uint64_t member_changes_ask(struct member_changes *x, const struct change_request *request, uint64_t deadline_ms);
/* NULL: not yet. This node has applied the change then, too. Borrowed until member_changes_forget(). */
const struct change_answer *member_changes_answer(const struct member_changes *x, uint64_t ticket);
/* Its asker has the answer, or has gone. */
void member_changes_forget(struct member_changes *x, uint64_t ticket);
/* What replica_read() was asked for is there. */
void member_changes_read_ready(struct member_changes *x, uint64_t ticket, bool ok);
/* Once a turn of the loop. */
void member_changes_flush(struct member_changes *x);
/* PEER_CHANGE and PEER_CHANGE_ANSWER. */
void member_changes_message(struct member_changes *x, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
