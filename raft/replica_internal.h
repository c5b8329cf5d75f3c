/* replica_internal.h - struct replica, for the files of this folder, which together drive the core; replica.c has the
 * step loop. Nobody else includes it. */
#pragma once
#include "raft/lease.h"
#include "raft/lineage.h"
#include "raft/link/frames.h"
#include "raft/pace.h"
#include "raft/receipts.h"
#include "raft/peer_dirs.h"
#include "raft/rejections.h"
#include "raft/replica.h"
#include "raft/snapshot_receive.h"
#include "raft/snapshot_send.h"
#include "raft/state_fetch.h"
#include "raft/votes.h"

/* Entries of one submit or one received message, as the core and as the log see them, side by side. */
struct batch {
    struct raft_entry *entries; /* What was passed to the core; an update's batch points into it. */
    struct log_entry *log;      /* The same entries with their blobs. */
    size_t n;
    bool taken; /* Set when the core took some of them into the log. */
};

#define READ_INDEX_ROUNDS_MAX 32 /* Under way at once, over a long link. */

struct read_round {
    uint64_t index; /* What was committed when the round began. Its reads run when that is applied. */
    uint64_t began_us;
    uint64_t acked[REPLICA_MEMBERS_MAX];
    size_t n_acked;
};

struct read_index {
    uint64_t round;     /* The round that began last; grows for ever. */
    uint64_t confirmed; /* Highest round known confirmed. The rounds above it are under way. */
    uint64_t wanted;    /* Highest round somebody waits for. */
    uint64_t term;      /* In which `round` was started. */
    uint64_t again_ms;  /* When it is to be asked again, of all. */
    uint64_t all_ms;    /* When all were asked last. */
    bool is_slow;       /* The last confirmed round took long. */
    uint64_t probed;    /* Follower: the round of the last probe. */
    uint64_t observed;  /* Follower: the leader's rounds since replica_take_leader_rounds(). */
    struct read_round last_confirmed;
    struct read_round rounds[READ_INDEX_ROUNDS_MAX]; /* By their number, modulo the size. */
};

/* Sent to one follower and not yet acknowledged. A distant follower gets at most this many per round trip, while the
 * leader may commit thousands per second with closer ones. */
#define REPLICA_INFLIGHT_ENTRIES 512
#define REPLICA_PEERS_MAX (2 * REPLICA_MEMBERS_MAX) /* Those of two lists of members. */

/* A node that our list of members does not name, but that has a newer one: it may have joined since, and may lead. */
struct guest {
    uint64_t id, configuration; /* The index of its list; when ours is there, that decides. 0: a free place. */
    char address[REPLICA_ADDRESS_MAX];
};

/* Entries that have left for a peer over the link it has now, and may still be on their way: those before `next`. */
struct sent {
    uint64_t term; /* In which we led then. */
    uint64_t first, next;
    uint64_t bytes, ms;
    uint64_t acked_bytes;      /* At least so many of `bytes` have been acknowledged, */
    uint64_t mark, mark_bytes; /* and so many will be when the follower has this index. */
    bool is_cut;               /* The entries from `next` were held back, although the core counts them as sent. */
    uint64_t damaged;          /* The follower needs this entry, which cannot be read from the log; 0: none. */
};

struct replica {
    struct raft raft;
    struct io *io;
    struct log *log;
    struct replica_owner owner;
    bool (*logs_debug)(void);
    uint64_t id, keep_entries, keep_bytes, reserve_bytes, snapshot_bytes_per_s;
    bool keeps_on_demand;
    char address[REPLICA_ADDRESS_MAX];
    unsigned election_timeout_ms, heartbeat_ms;
    bool listens;             /* A time is over, and the loop reads once more before that counts. */
    uint64_t leader_heard_ms; /* Its last word; 0: we have none. */
    uint64_t leader_heard_term;
    uint64_t gap_ms;             /* The longest time between two of them lately, */
    uint64_t gap_noted_ms;       /* and when that was. */
    uint64_t silent_leader;      /* The last one that was given up. */
    unsigned refusals;           /* Candidate: of this attempt. */
    bool yields, yielded_before; /* Candidate: leaves this attempt to a rival; did so in the previous attempt. */
    uint64_t may_stand_until_ms; /* Though we are no voter by our own list: ours is the newest log. */
    struct votes votes;

    uint64_t applied;
    uint64_t kept_alive_ms;                        /* When replica_keep_alive() last sent something. */
    struct raft_append_entries_result last_result; /* The last one sent to a leader. */
    uint64_t apply_us, apply_left_us;              /* A turn of the loop may take for it; of this one. */
    size_t pending_bytes_max;
    bool drops_entries;    /* backpressure.c */
    uint64_t heard_commit; /* The highest commit index that a leader has told of: our log may not reach so far. */
    bool opened;           /* The first timer ran: callbacks are allowed. */
    bool failed;
    bool core_broken;   /* No memory within a step: it may hold what it has freed, and is not closed. */
    bool out_of_memory; /* Why it failed. */
    bool applying;
    uint64_t armed_ms; /* What the timer is set to; 0: not. */

    /* Leadership as last told to the owner. */
    enum replica_role role;
    uint64_t term, leader;
    bool ready;
    uint64_t own_index; /* Leader: the first entry of its own term. */

    bool handing_over;
    uint64_t transfer_to, transfer_began_ms, transfer_asked_ms;

    uint64_t snapshot_given; /* Index of the last RAFT_SNAPSHOT, or of the one it started from. */
    struct read_index read_index;
    struct lease lease;
    struct pace pace;
    struct snapshot_receive receiving;
    struct snapshot_send sending;
    struct state_fetch fetch;
    uint64_t postponed;  /* Of replica_postpone(). */
    uint64_t unsaved_id; /* Of membership_must_wait(), or 0. */
    bool distrusted;     /* The owner's state is wrong: nothing is made of it any more. */
    bool has_reported_loss;
    struct peer_dirs peer_dirs;
    bool has_reported_peer_dirs; /* That they cannot be stored. */
    struct rejections rejections;
    struct lineage lineage;
    uint64_t identity; /* The cluster's. Until one is stored, it is that of a peer that accepted us. */

    bool up[REPLICA_PEERS_MAX]; /* By place in `peers`. */
    uint64_t heard_ms[REPLICA_PEERS_MAX];
    uint64_t peers[REPLICA_PEERS_MAX];
    struct sent sent[REPLICA_PEERS_MAX];
    struct receipts receipts[REPLICA_PEERS_MAX];
    uint64_t told[REPLICA_PEERS_MAX]; /* The commit index that the last entries or heartbeat brought it. */
    uint64_t tell_ms, tell_index; /* When who has not heard of this commit is told of it alone; 0: nobody has to be. */
    size_t n_peers;
    struct replica_member contacts[REPLICA_MEMBERS_MAX]; /* Whom a joining node was told of. */
    size_t n_contacts;
    bool joins; /* Not one of the first members. */
    uint64_t joined_at;
    bool is_member; /* By the last committed list. */
    struct guest guests[REPLICA_MEMBERS_MAX];
    char change_words[64]; /* The last change of members that was begun here. */

    uint64_t elections, read_rounds, snapshots_sent, snapshots_installed, states_fetched, guarded;
    struct io_slice *slices; /* Scratch of send.c, FRAME_ENTRIES_MAX. */
    struct frame_entry *table;
    uint8_t *head;
    struct raft_entry *entries; /* Scratch of receive.c, FRAME_ENTRIES_MAX. */
    struct log_entry *log_entries;
};

/* replica.c */
int replica_step(struct replica *r, struct raft_event *event, struct batch *given);
/* Sets the timer to what is due first. After a step and a timer that is done already. */
void replica_arm(struct replica *r);
/* Leadership, as far as it has changed. */
void replica_tell_owner(struct replica *r);
[[gnu::format(printf, 2, 3)]] void replica_fail(struct replica *r, const char *format, ...);
[[gnu::format(printf, 3, 4)]] void replica_say(struct replica *r, int level, const char *format, ...);
uint64_t replica_now(const struct replica *r);
/* The core has been started: take part. */
void replica_begin(struct replica *r);
/* Records on disk that a peer may have seen this start of the node. Call it before the node sends anything. */
void replica_meet(struct replica *r);
/* The log's on_durable callback. */
void replica_log_is_durable(void *ctx, uint64_t index, uint64_t term);

/* replica_open.c */
int replica_from_log(int rc); /* An error of the log as one of ours. */

/* replica_status.c */
bool replica_is_voter(const struct replica *r, uint64_t id);
/* A copy ("" for a stranger): the core may free the configuration it stands in while it still uses it. */
void replica_address_of(const struct replica *r, uint64_t id, char ret[REPLICA_ADDRESS_MAX]);

/* peers.c */
/* Its place in `peers`; n_peers: it has none. */
size_t replica_place(const struct replica *r, uint64_t peer);
/* A frame came from it. */
void replica_heard(struct replica *r, uint64_t peer);
/* Leader: does it answer? A process that is stopped, or a machine that hangs, keeps its links. */
bool replica_hears(const struct replica *r, uint64_t peer);

/* election.c */
void election_tick(struct replica *r);            /* By the timer, */
uint64_t election_timer(const struct replica *r); /* which is to ring then. */
void election_heard(struct replica *r);           /* A word of the leader, or a part of one, has come. */
/* Is the core to take us for a voter in this event, whatever our list of members says? */
bool election_needs_vote(const struct replica *r, const struct raft_event *event);
/* Before the core gets it: does it say that our leader leads no more? */
void election_weigh(struct replica *r, const struct raft_message *m);
/* Is this a granted pre-vote of an attempt in which this node yields to a rival? */
bool election_ignores(const struct replica *r, const struct raft_message *m);
/* The core has refused, or granted, this request for a vote. */
void election_asked(struct replica *r, const struct raft_request_vote *v);
void election_refused(struct replica *r, const struct raft_request_vote_result *v);
/* Was this the word that hands leadership to us, the only voter? The core would lead in its sender's term. */
bool election_handed_over(struct replica *r, const struct raft_message *m);
void election_vote_is_durable(struct replica *r);
/* Who leads and is no voter hands over. */
void election_give_way(struct replica *r);

/* lost_entries.c */
/* Must this message be dropped, because it could elect a leader that lacks the lost entries? */
bool lost_entries_forbid(const struct replica *r, const struct raft_message *m);
/* The last index of the log, including lost entries. A peer rejects only a node that is unaware of its loss. */
uint64_t lost_entries_last_index(const struct replica *r);
/* Logs when a loss begins and when it ends. */
void lost_entries_report(struct replica *r);

/* membership.c */
/* Keep a link to every member but ourselves, and to nobody else. */
void replica_follow_members(struct replica *r);
void membership_remember_peers(struct replica *r);
/* May we deal with this peer, who greets us? */
bool membership_admits(struct replica *r, const struct frame_greeting *g);
/* Is it a guest, or named by the list in force or by the last committed one? The former may yet be undone. */
bool membership_knows(const struct replica *r, uint64_t id);
/* The list that stands in the owner's state (NULL: none). */
void membership_start(struct replica *r, const struct raft_configuration *applied);
/* Once the state has applied a list without the highest ID, only the file "known" prevents the reuse of that ID.
 * Returns true if that file is not durable yet. The entry must then wait for the record of r->unsaved_id. */
bool membership_must_wait(struct replica *r, const struct log_entry *e);
/* A list of members is committed (or came with a snapshot); the core is told next. */
void membership_committed(struct replica *r, const struct raft_configuration *c);
int membership_copy(const struct raft_configuration *from, struct raft_configuration *ret); /* libraft's codes. */
/* The leader's log has a change of members behind this entry. It begins none before the last one is committed; the core
 * knows one list that may be undone, and would fall back to the one before the last, were this change undone. */
void membership_followed(struct replica *r, uint64_t prev_index, uint64_t prev_term);
/* A state has come from elsewhere, without the entries that led to it: the ids that it has heard of, up to this one,
 * and those of its members are not free. */
void membership_know(struct replica *r, uint64_t highest);
/* The highest id ever given, if whoever has it is no member now; else 0. */
uint64_t membership_highest_gone(const struct replica *r);

/* identity.c */
/* After the log is open: checks that the state and the log are of one cluster. REPLICA_EFOREIGN, REPLICA_EIO with a
 * message. */
int identity_open(struct replica *r, uint64_t state_identity, char error[256]);
/* Remember what is to be remembered of the others; now and then. */
void identity_note(struct replica *r);
/* Tell a peer whom we have met, and take in whom it has. */
void identity_tell(struct replica *r, uint64_t peer);
void identity_hear(struct replica *r, uint64_t from, const uint8_t *payload, size_t len);
/* The cluster will not have us: nothing is sent or stepped from now on, and the owner exits. */
[[gnu::format(printf, 2, 3)]] void replica_expel(struct replica *r, const char *format, ...);

/* start.c: recover the log, bring the core to life. */
int start_core(struct replica *r, const struct replica_options *o, char error[256]);

/* send.c */
void send_message(struct replica *r, const struct raft_message *m);
/* To a peer that is linked. */
void send_append(struct replica *r, uint64_t to, const struct raft_append_entries *m);
/* Sends new entries to the voters that are keeping up, if the core has not done so. */
void send_withheld(struct replica *r);
/* The peer has acknowledged entries: sends those that were held back for lack of an acknowledgment. */
void send_resume(struct replica *r, uint64_t peer);
/* A peer lacks entries: whatever has left for it is sent again. */
void send_again(struct replica *r, uint64_t peer);
/* Tell of a commit that nothing else has carried to the followers; */
void send_heartbeats(struct replica *r); /* Leader: to every linked peer, without the core. */
void send_commits(struct replica *r);
uint64_t send_timer(struct replica *r); /* at this time. UINT64_MAX: need not. */

/* read_index.c */
void read_index_lost(struct replica *r);    /* No longer leader. */
void read_index_applied(struct replica *r); /* Entries were applied, later than they were committed. */
void read_index_probe(struct replica *r, uint64_t from, const struct frame_probe *p);
void read_index_ack(struct replica *r, uint64_t from, const struct frame_probe *p);
uint64_t read_index_timer(struct replica *r); /* When to be called again, UINT64_MAX: need not. */

/* transfer.c */
void transfer_continue(struct replica *r);

/* backpressure.c. True: the message must be ignored. It has counted as contact with the leader. */
bool backpressure_drops(struct replica *r, uint64_t from, const struct raft_append_entries *m);
