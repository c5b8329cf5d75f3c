/* replica.h - one member of the cluster: libraft's core driven by our disk, links and clock.
 * Knows entries as opaque payloads; what they mean is the owner's business (node/). Loop thread only. */
#pragma once
#include "raft/io/io.h"
#include "raft/log/log.h"

struct replica;

enum replica_err {
    REPLICA_ENOMEM = -1,
    REPLICA_ENOTLEADER = -2, /* Not the leader, or not yet ready to lead, or handing over. */
    REPLICA_EIO = -3,
    REPLICA_ECORRUPT = -4,
    REPLICA_EVERSION = -5, /* The libraft loaded is not the one this was built for. */
    REPLICA_EINVAL = -6,
    REPLICA_EFOREIGN = -7,
    REPLICA_ENOSPC = -8,
    REPLICA_EBUSY = -9,
    REPLICA_EEXPELLED = -10,   /* Others have turned this directory away before. */
    REPLICA_EUNREADABLE = -11, /* The log has a bad sector. */
};

enum replica_role { REPLICA_FOLLOWER, REPLICA_CANDIDATE, REPLICA_LEADER };

#define REPLICA_MEMBERS_MAX 16
#define REPLICA_ADDRESS_MAX 256

struct replica_member {
    uint64_t id;
    char address[REPLICA_ADDRESS_MAX]; /* Of its peer listener, host:port. */
    bool voter;
};

/* What the owner provides. All are called on the loop thread; none may close the replica. */
struct replica_owner {
    void *ctx;
    /* Leader: put the clock into a batch that is about to be appended. */
    void (*stamp)(void *ctx, uint8_t *payload, size_t len);
    /* A committed entry, in order and without gaps, from the index after replica_options.applied on. */
    void (*apply)(void *ctx, uint64_t index, uint64_t term, enum log_type type, const uint8_t *payload, size_t len);
    /* Role, term, leader or readiness changed: look at replica_status(). */
    void (*changed)(void *ctx);
    /* A peer's frame of the owner's own kind (FRAME_OWNER and above), payload borrowed. */
    void (*message)(void *ctx, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
    /* The link on which we send to a peer came up or went down. */
    void (*link)(void *ctx, uint64_t peer, bool up);
    /* Reads with this ticket or an earlier one may be answered from the state as applied now; or, with ok false,
     * leadership was lost before it could be confirmed. */
    void (*read_ready)(void *ctx, uint64_t ticket, bool ok);
    /* A follower needs a snapshot: make REPLICA_SNAPSHOT_FILE off the loop, then call replica_snapshot_made(). */
    void (*snapshot_make)(void *ctx);
    /* REPLICA_INCOMING_FILE has arrived whole: check it off the loop, then call replica_snapshot_checked(). */
    void (*snapshot_check)(void *ctx);
    /* On an I/O thread: durably put the checked file in the place of the state's files. No entry is applied
     * meanwhile. */
    void (*snapshot_replace)(void *ctx);
    /* Afterward, unless the replica has stopped: switch to the new state. 0, or the node must stop. */
    int (*snapshot_install)(void *ctx);
    /* The replica cannot go on (disk, memory, or a broken promise of the library): the process must exit. */
    void (*failed)(void *ctx, const char *why);
    /* The cluster has removed this node, or does not take its disk for the one it knew: the process must exit. */
    void (*expelled)(void *ctx, const char *why);
    /* For the operator: level 0 error, 1 warning, 2 info, 3 debug. */
    void (*log)(void *ctx, int level, const char *text);
    /* True: apply no entry for now. The owner calls replica_apply() when that changes. May be NULL. */
    bool (*is_backlogged)(void *ctx);
};

#define REPLICA_SNAPSHOT_FILE "snapshot.db"
#define REPLICA_INCOMING_FILE "incoming.db"

struct replica_options {
    struct io *io;
    uint64_t id;
    uint8_t cluster_id[LOG_CLUSTER_ID_BYTES];
    char cluster_name[LOG_CLUSTER_NAME_BYTES]; /* "": not known. */
    /* The first, fixed set, which contains id. With `joins`: members of a cluster that has taken id in, to be asked for
     * the log; what it says replaces them. */
    const struct replica_member *members;
    size_t n_members;
    bool founded_otherwise; /* The cluster was begun with others than `members`: with these none is. */
    bool joins;
    const char *address; /* With `joins`: where others reach it, until the list that names it is here; NULL: unknown. */
    uint64_t joined_at;  /* Index of the list that first had id in it; 0: not known. */
    unsigned election_timeout_ms, heartbeat_ms;
    unsigned lease_ms; /* The same at all members. */
    unsigned apply_us; /* So long entries are applied in one turn of the loop; 0: one a turn. See replica_apply(). */
    uint64_t segment_bytes;
    size_t log_memory_bytes;
    size_t pending_bytes_max; /* Of entries that await fsync or apply; at least log_memory_bytes. 0: no limit. */
    uint64_t reserve_bytes;   /* Free disk space below which replica_has_reserve() says no. */
    uint64_t keep_entries, keep_bytes; /* Log kept behind a checkpoint for slow followers: whichever is less. */
    bool keeps_on_demand;              /* While no follower is down or behind, keep only an eighth of keep_bytes. */
    uint64_t snapshot_bytes_per_s;     /* 0: as fast as it goes. */
    /* Where the owner's state stands: 0 and NULL when it is empty. The configuration is what apply() was given last. */
    uint64_t applied, applied_term, conf_index;
    const uint8_t *conf;
    size_t conf_len;
    uint64_t identity;   /* The cluster identity in the state; 0: none. */
    uint64_t past_start; /* The last start of this node that the state has heard of. */
    uint64_t past_id;    /* The highest id of a node that the state has heard of: it is not given again. */
    struct replica_owner owner;
    bool (*logs_debug)(void); /* Does the owner want lines of level 3 now? NULL: never. */
};

/* Whose directory it is, since it was made. */
struct replica_whose {
    uint64_t id;
    uint8_t cluster_id[LOG_CLUSTER_ID_BYTES];
    char cluster_name[LOG_CLUSTER_NAME_BYTES]; /* "": not known. */
};
/* False: nobody's yet, or it cannot be read, which replica_open() tells. */
bool replica_whose(struct io *io, struct replica_whose *ret);
/* The same from the contents of the file "meta", padded with zeros. False comes with a sentence. */
#define REPLICA_META_BYTES 8192
bool replica_whose_from(const void *bytes, struct replica_whose *ret, char error[256]);

/* Open the log, recover, and take part. Callbacks begin with the first replica_timer(), which is asked for at once.
 * Errors come with a sentence. Everything in options is copied but io, which must outlive the replica. */
int replica_open(const struct replica_options *options, char error[256], struct replica **ret);
/* Take no further part: nothing is sent, stepped or called back from now on. Before replica_close() the loop must run
 * until replica_busy() is false, since a worker may still have a file of ours. */
void replica_stop(struct replica *r);
bool replica_busy(const struct replica *r);
void replica_close(struct replica *r); /* NULL is fine. */

/* What io and the links report. */
void replica_timer(struct replica *r);
void replica_receive(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
void replica_link(struct replica *r, uint64_t peer, bool up);
/* The peer's process is gone (its connection ended): when it led, the election starts now. */
void replica_lost(struct replica *r, uint64_t peer);
/* A part of a frame of this kind has come from the peer: a leader that is long about it is no silent one. */
void replica_hears_bytes(struct replica *r, uint64_t peer, uint8_t kind);
/* The same event, for the leader's quorum check: it must not step down because a large frame delays results. */
void replica_large_frame_arrives(struct replica *r, uint64_t peer, uint8_t kind);

/* The owner's loop has had no time to listen for so long, until now: that was no silence of the leader. */
void replica_was_busy(struct replica *r, uint64_t ms);

/* What the links ask at a greeting (link.h: introduce, judge, on_refused). why: FRAME_GREETING_TEXT_MAX bytes. */
struct frame_greeting;
void replica_introduce(const struct replica *r, struct frame_greeting *g);
unsigned replica_judge(struct replica *r, const struct frame_greeting *g, char *why);
void replica_refused(struct replica *r, uint64_t by, const struct frame_greeting *g);

/* The cluster identity; 0 while this node knows none. It is known even while the state is missing. */
uint64_t replica_identity(const struct replica *r);
/* The owner's state holds this committed identity (0: none). Stores it in the directory, or fails the replica. */
void replica_set_identity(struct replica *r, uint64_t identity);
/* The peer whose rejection keeps this node from voting and acknowledging (rejections.h); 0: none does. */
uint64_t replica_disputed_by(const struct replica *r);

/* Append 1 to REPLICA_PROPOSALS_MAX batches to the log, an entry each; only while replica_ready(). They share a frame
 * and a sync. The blobs are stamped, then shared: their bytes must not change any more. Referenced on success.
 * Errors: REPLICA_ENOTLEADER, REPLICA_ENOMEM; nothing was appended. */
#define REPLICA_PROPOSALS_MAX 8
int replica_propose(struct replica *r, struct blob *const *batches, size_t n);
/* The payload of an entry that is not applied yet, borrowed until the log changes. It is empty unless the entry holds a
 * batch. False: the entry is not in memory. */
bool replica_payload(const struct replica *r, uint64_t index, const uint8_t **ret, size_t *ret_len);
/* Somebody at a follower waits for what is in the log by now: nothing is to be held back (pace.h). */
void replica_hurry(struct replica *r);
/* Leads, has applied an entry of its own term, and is not handing over. */
bool replica_ready(const struct replica *r);
/* Entries proposed and not yet committed. */
uint64_t replica_uncommitted(const struct replica *r);
/* Ask for a read round: read_ready() will be called with *ret_ticket or a later one. REPLICA_ENOTLEADER. */
int replica_read(struct replica *r, uint64_t *ret_ticket);
/* Follower: about how many read rounds the leader has begun since the last call. */
uint64_t replica_take_leader_rounds(struct replica *r);
/* Follower: the term to send with a request for a read index. 0: this node must not count toward a majority. */
uint64_t replica_read_term(const struct replica *r);
/* Leader: does such a request from `peer` confirm that peer's reads without a round? */
bool replica_read_confirmed_by(const struct replica *r, uint64_t peer, uint64_t term);
/* Returns the commit index. A leader first sends `peer` what it needs to apply that index, unless the peer lags. */
uint64_t replica_share_commit(struct replica *r, uint64_t peer);
/* Changes these two options. */
void replica_set_timeouts(struct replica *r, unsigned election_timeout_ms, unsigned heartbeat_ms);
/* May it save rounds by a lease (lease.h)? Only when all who could lead wait for its end. */
void replica_use_lease(struct replica *r, bool use);
/* Apply what is committed and had no time when it was. Once each turn of the loop, when what has come is read. */
void replica_apply(struct replica *r);
/* Is this a leader that can do nothing with the result of its current log write until a follower replies? */
bool replica_awaits_followers(const struct replica *r);
/* Is pending_bytes_max exceeded? A leader should then propose nothing for clients. */
bool replica_log_is_full(struct replica *r);
/* Call this often during long work on the loop thread, even from inside the owner's apply(). At most once per heartbeat
 * interval it sends what prevents an election. True: it has, and the links are to be flushed. */
bool replica_keep_alive(struct replica *r);
/* Start the round that reads registered since the last call wait for, unless too many are under way. Once each
 * turn of the loop. */
void replica_reads_flush(struct replica *r);
/* Send a frame of the owner's to a peer; lost without a word when the link is down. */
void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n);
bool replica_link_up(const struct replica *r, uint64_t peer);
/* The owner's state is durable up to index (of term): the log behind it may go. */
void replica_checkpoint(struct replica *r, uint64_t index, uint64_t term);
/* Does the log want a checkpoint, because it has grown well past what is kept? */
bool replica_wants_checkpoint(const struct replica *r);
/* Hand leadership to a voter; 0: to the one that is furthest along. REPLICA_ENOTLEADER, REPLICA_EBUSY, REPLICA_EINVAL
 * (nobody there, or not a voter that can be reached). */
int replica_transfer(struct replica *r, uint64_t to);

/* ---- Changing the members (membership.c); the leader does it ---- */
enum change_kind { CHANGE_ADD, CHANGE_PROMOTE, CHANGE_DEMOTE, CHANGE_REMOVE, CHANGE_ADDRESS };
enum change_err {
    CHANGE_ENOMEM = -1,
    CHANGE_ENOTLEADER = -2, /* Ask the leader, or ask again soon. */
    CHANGE_EBUSY = -3,      /* Another change is under way. */
    CHANGE_ENOENT = -4,
    CHANGE_EEXISTS = -5, /* The id or the address is in use, or the id was. */
    CHANGE_EALREADY = -6,
    CHANGE_EBEHIND = -7,    /* Not caught up or not reachable; not with force. */
    CHANGE_EQUORUM = -8,    /* Too few of the voters then can be reached; not with force. */
    CHANGE_ELAST = -9,      /* The last voter. */
    CHANGE_EHANDOVER = -10, /* It leads itself: replica_transfer() first. */
    CHANGE_ELIMIT = -11,
    CHANGE_EINVAL = -12,
    CHANGE_ESETTLING = -13, /* The previous change is committed, but a reachable voter has not replicated it yet. */
};
#define CHANGE_WHY_MAX 400
/* A learner whose log is so close to the leader's has caught up. */
#define REPLICA_CAUGHT_UP_ENTRIES 64

struct replica_change {
    enum change_kind kind;
    uint64_t id;                       /* ADD: 0, the next free one. */
    char address[REPLICA_ADDRESS_MAX]; /* ADD (a learner), ADDRESS */
    bool force, dry_run;
    bool found;            /* ADDRESS: it is linked there already. */
    uint64_t needed_index; /* A voter counts toward the new quorum only if its log reaches this index. */
};
/* Append the change to the log. It is done when an entry of *ret_index has been applied with this term still current,
 * and undone when another leader truncates it. dry_run: only say whether it would be. Errors: a sentence in why. */
int replica_change(struct replica *r, const struct replica_change *change, uint64_t *ret_id, uint64_t *ret_index,
                   char why[CHANGE_WHY_MAX]);

/* The highest ID that a member has had, as far as this node knows. */
uint64_t replica_highest_id(const struct replica *r);
/* Is it a member, or may it have been one? Not when its id was never given. The leader knows. */
bool replica_had_member(const struct replica *r, uint64_t id);
/* By the latest list of members in this node's log. FUTURE also while this node knows no members. */
enum tenure { TENURE_FUTURE, TENURE_MEMBER, TENURE_ENDED };
enum tenure replica_tenure(const struct replica *r, uint64_t id);

/* Answers to snapshot_make and snapshot_check. */
struct replica_snapshot {
    uint64_t index, term, conf_index, bytes;
    const uint8_t *conf;
    size_t conf_len;
};
void replica_snapshot_made(struct replica *r, const struct replica_snapshot *s); /* NULL: it failed. */
void replica_snapshot_checked(struct replica *r, bool ok);
/* The last entry of the snapshot that is being checked, according to its sender. */
struct log_id replica_snapshot_announced(const struct replica *r);
/* True from before snapshot_replace until snapshot_install has returned. The owner must leave its files alone. */
bool replica_replaces_state(const struct replica *r);

/* The log begins behind where the owner's state stands: the replica waits for a state from another node, which it asks
 * the owner to check and to put in place as any snapshot. Until then it takes no part in anything, and the owner's
 * state is as good as empty. */
bool replica_awaits_state(const struct replica *r);
/* The log has lost fsynced entries, and no leader has sent or superseded them yet. The node does not campaign. */
bool replica_lacks_entries(const struct replica *r);
/* Was the node expelled because the others have committed another history? Its data may then be the right one. */
bool replica_stopped_at_conflict(const struct replica *r);
/* A member that has committed another history than this node, or 0. */
uint64_t replica_conflicts_with(const struct replica *r);
/* The corruption of the log that this process found at startup, or NULL. */
const char *replica_log_damage(const struct replica *r);
/* See log_note_truncated_file(). */
void replica_note_truncated_log(struct replica *r);
/* A state was installed, and the log on the disk does not begin behind it yet: whoever quarantines that state now has
 * lost what it acknowledged with it. */
bool replica_begins_log(const struct replica *r);
/* Of a peer's address: does it stand for any of the machine that dials it? Nodes elsewhere would find themselves. */
bool replica_address_is_any(const char *address);
/* Would another machine find itself there, or nobody? */
bool replica_address_is_here(const char *address);
/* It takes none for so long: the last ones were spoilt soon after they had come. */
void replica_rest(struct replica *r, uint64_t ms);
/* Is there no other member that could have a state? As far as the list of members says, and whom the only voter
 * has met; without a list, as far as any other was ever heard of. */
bool replica_is_alone(const struct replica *r);
/* The owner's state is wrong. Nothing is applied to it, given to others or cut from the log because of it any more, and
 * this node does not become the leader; leading, it proposes nothing and can but hand over. Until it ends. */
void replica_distrust(struct replica *r);
/* Stops applying before the entry `index`, until this is called with 0. Meanwhile the node does not campaign, because it
 * could not serve. It still votes, stores entries and installs snapshots. */
void replica_postpone(struct replica *r, uint64_t index);

/* A snapshot on its way. */
struct replica_stream {
    uint64_t peer; /* To or from this one; 0: none is. */
    uint64_t bytes, total;
};

struct replica_status {
    enum replica_role role;
    bool ready, installing, awaits_state;
    uint64_t id, term, leader, start;
    uint64_t commit, applied, last, last_term, first, durable;
    uint64_t behind; /* Entries that are committed, as far as this node has heard, and not applied here. */
    uint64_t log_bytes, syncs;
    uint64_t read_rounds_saved; /* By the lease. */
    uint64_t elections, read_rounds, snapshots_sent, snapshots_installed, states_fetched,
        guarded; /* states_fetched: states that were missing and came; guarded: messages that guards dropped */
    const char *awaits_words; /* Awaiting a state: what stands in the way, or "". */
    struct replica_stream sending, receiving;
    bool has_reserve, waits_for_space;
    uint64_t free_bytes;    /* Of the disk, as last looked up; UINT64_MAX: not known. */
    uint64_t members_index; /* Of the last list of members that is committed, */
    uint64_t change_index;  /* and of one that is not yet; 0: none. */
    size_t n_members;
    struct {
        struct replica_member member;
        uint64_t match; /* Leader only. */
        bool link_up;
        bool was_met; /* It has come to this node once. */
    } members[REPLICA_MEMBERS_MAX];
};

/* Returns NULL if the node is no member. */
static inline const struct replica_member *replica_status_member(const struct replica_status *s, uint64_t id)
{
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].member.id == id)
            return &s->members[i].member;
    return NULL;
}

void replica_status(const struct replica *r, struct replica_status *ret);
uint64_t replica_start(const struct replica *r);                     /* This process's start number. */
const struct histogram *replica_sync_times(const struct replica *r); /* Of the log, since the start. */
uint64_t replica_sync_us_median(const struct replica *r);            /* Of its last 64 syncs. */
uint64_t replica_leader(const struct replica *r);                    /* 0 when none is known. */
uint64_t replica_term(const struct replica *r);
uint64_t replica_last(const struct replica *r);                       /* Last log index, durable or not. */
uint64_t replica_durable_us(const struct replica *r, uint64_t index); /* log_durable_us() */
void replica_set_claim(struct replica *r, uint64_t bytes);            /* log_set_claim() */
bool replica_has_reserve(const struct replica *r); /* False: the disk is nearly full, refuse what takes space. */
bool replica_has_room_for(const struct replica *r, uint64_t bytes); /* Besides the reserve, as last looked up. */
void replica_poll_disk(struct replica *r);                          /* Call it a few times a second. */
bool replica_make_room_to_start(struct io *io);       /* The same, before anything in the directory is opened. */
bool replica_make_room(struct replica *r);            /* log_make_room() */
uint64_t replica_free_bytes(const struct replica *r); /* Of the disk, as last looked up; UINT64_MAX: not known. */
uint64_t replica_match(const struct replica *r, uint64_t peer);
