/* peek.h - the inside of a replica that the checks look at after every event, where replica_status() is too slow. */
#pragma once
#include "raft/log/log.h"

#define PEEK_MEMBERS_MAX 16
#define PEEK_ADDRESS_BYTES 16

struct peek_member {
    uint64_t id;
    bool voter;
    char address[PEEK_ADDRESS_BYTES];
};
struct peek_list {
    uint64_t index; /* In the log; 0: none. */
    size_t n;
    struct peek_member members[PEEK_MEMBERS_MAX];
};

struct replica;
struct log *peek_log(const struct replica *r);
bool peek_leads(const struct replica *r);
uint64_t peek_term(const struct replica *r);
uint64_t peek_vote(const struct replica *r); /* In that term; 0: none. */
uint64_t peek_durable_term(const struct replica *r);
unsigned peek_voters(const struct replica *r);
uint64_t peek_commit(const struct replica *r);
uint64_t peek_applied(const struct replica *r);
uint64_t peek_read_confirmed(const struct replica *r); /* The highest ticket of replica_read() that has ended. */

/* Indexes of the last list committed, and of the one on its way (0: none). */
uint64_t peek_list_committed(const struct replica *r);
uint64_t peek_list_uncommitted(const struct replica *r);
/* The list in force, and the last committed one. */
void peek_lists(const struct replica *r, struct peek_list *ret_now, struct peek_list *ret_committed);
/* As it stands in a log's entry. */
void peek_decode(const struct log_entry *e, uint64_t index, struct peek_list *ret);
/* The start of node `id` as this replica has met it last. False: it has not been met, or that is not durable yet. */
bool peek_met(const struct replica *r, uint64_t id, uint64_t *ret_start);
/* Has a peer rejected this node, and is the grace period before its exit still running? */
bool peek_is_in_grace_period(const struct replica *r);
bool peek_creates_snapshot(const struct replica *r);
bool peek_candidate(const struct replica *r);
bool peek_hears(const struct replica *r, uint64_t id);
/* Against entries of a later term its time alone must do. */
bool peek_has_lease(const struct replica *r, uint64_t term, uint64_t now_us);
