/* core_writes.h - every write to a field of libraft's struct raft, each with the reason why it is safe.
 * libraft has no API for these changes. They depend on version 0.22.1, which guard.c pins; review each of them before
 * another version is allowed. tests/lint/raft_writes.sh rejects such writes in other files. Loop thread only. */
#pragma once
#include <raft.h>
#include <stdint.h>

/* Remove the default tracer, which formats a string for every message.
 * Safety: the core checks for NULL, and tracing has no effect on its decisions. */
void core_disable_tracer(struct raft *r);

/* Make the election timeout of a follower or candidate count from start_ms, which is not in the future.
 * Safety: the timer decides when a node campaigns, never who wins. Raft's safety does not depend on timing, and a read
 * lease is protected by the new leader's wait (lease.h), not by this timer. A leader uses the same field to check its
 * quorum, so it must not be changed there. */
void core_set_election_timer(struct raft *r, uint64_t start_ms);

/* Make a follower forget its leader, so that it grants votes again. Returns that leader's id.
 * Safety: the core itself does this on a timeout, and a restart does it too. Term, vote and log stay as they are. */
uint64_t core_forget_leader(struct raft *r);

/* Make the next RAFT_TIMEOUT event start an election. A candidate starts again with a pre-vote.
 * Safety: an early timeout is always allowed. The core draws a new timeout and clears the votes that it has counted when
 * the election starts, so the caller must step the core with RAFT_TIMEOUT before any other event. */
void core_expire_election_timer(struct raft *r);

/* Return a candidate from a later pre-vote to the election of its current term, with no votes but its own.
 * Safety: a pre-vote changes neither the term nor the vote. The caller has checked that the node has been a candidate
 * ever since it requested the votes of this term, so its log and configuration are the ones that were voted on. */
void core_resume_election(struct raft *r);

/* Move a follower that is the only voter to the next term, with its own vote. The core would make it leader in its
 * current term, in which nodes with an older configuration may have elected another leader.
 * Safety: this is the first step of every election (thesis 3.4): the term only grows, and no vote was cast in the new
 * term. The caller must store term and vote before it steps the core again. */
void core_enter_next_term(struct raft *r);

/* Step the core with RAFT_START, and keep it a follower even if it is the only voter of its configuration.
 * Safety: not campaigning is always allowed. That step uses the node's id only to decide on this election. */
int core_start_as_follower(struct raft *r, struct raft_event *start, struct raft_update *update);

/* Raise a follower's or candidate's commit index to an entry that another node has applied. The caller has checked that
 * the local log holds that entry, with the same term, and that it is durable.
 * Safety: an applied entry is committed. By the Log Matching Property the local entries up to it are the committed
 * ones. The index only grows. */
void core_raise_commit_index(struct raft *r, uint64_t index);

/* G8. Any server may vote and stand for election, says Raft; the core refuses unless it believes itself a voter, which
 * can block every election while a promotion or a demotion is on its way. Makes us a voter for one step; if it is only
 * to vote (`asked`), then even if its list does not have us, as that of a snapshot from before we joined. Undo with
 * core_voter_end(), which also sees to it that the vote a candidate gives itself does not count.
 * Safety: a candidate counts only the votes of the voters in its own configuration (thesis 4.1), so an extra vote
 * elects nobody. The core still grants at most one vote per term, and only to an up-to-date log. The change is undone
 * before anything else reads the configuration. */
#define CORE_SERVERS_MAX 17
struct core_voter {
    struct raft_server *self; /* NULL: we are a voter, or are not in the list. */
    int role;                 /* It had. */
    bool is_added;            /* The core has the list `with_us` */
    struct raft_server *list; /* in place of its own, which is this one. */
    struct raft_server with_us[CORE_SERVERS_MAX];
};
void core_voter_begin(struct raft *r, bool asked, struct core_voter *ret);
void core_voter_end(struct raft *r, struct core_voter *v);
