/* replica.c - the step loop: each event goes into the core, and what the core asks for is carried out in the order that
 * makes it safe:
 *
 *     term and vote to the disk -> entries into the log -> messages out -> apply what is committed -> timer
 *
 * A vote leaves only after it is on disk (votes.h); entries are written while their copies are already under way to
 * followers, and the core counts our own copy only when on_durable says so. Events that follow from an update (a
 * committed configuration, a new leader's barrier) are fed when the update has been used up, since the next raft_step()
 * invalidates it.
 * Failure: a step that fails half-way leaves the core undefined, and a log that failed to write must not be written
 * again. Both end in replica_fail(): from then on nothing is stepped, sent or applied, and the owner exits. */
#include "raft/replica_internal.h"
#include "raft/core_writes.h"
#include "raft/guard.h"
#include "raft/heap.h"
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

static_assert(CORE_SERVERS_MAX > REPLICA_MEMBERS_MAX, "core_voter_begin() has no room for a list and us");

void replica_say(struct replica *r, int level, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    r->owner.log(r->owner.ctx, level, text);
}

void replica_fail(struct replica *r, const char *format, ...)
{
    if (r->failed)
        return;
    char why[400];
    va_list args;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    r->failed = true;
    r->owner.failed(r->owner.ctx, why);
}

uint64_t replica_now(const struct replica *r)
{
    return r->io->ops->now_ms(r->io);
}

/* ---- Carrying out an update ---- */

/* The payload of a term's first entry is a nonce, which tells two elections of the same term apart (lineage.h). */
static struct blob *new_barrier(struct replica *r)
{
    uint64_t nonce = r->io->ops->random(r->io);
    return blob_copy(&nonce, sizeof nonce);
}

/* The core's own barrier of a new leader: its memory is ours from now on. */
static void append_barrier(struct replica *r, uint64_t index, const struct raft_entry *e)
{
    struct blob *blob = new_barrier(r);
    raft_free(e->batch);
    if (blob == NULL) {
        replica_fail(r, "out of memory");
        return;
    }
    struct log_entry entry = {.term = e->term, .type = LOG_BARRIER, .blob = blob, .offset = 0, .len = blob->len};
    if (log_append(r->log, index, &entry, 1) != 0)
        replica_fail(r, "out of memory");
    blob_unref(blob);
}

static void append_entries(struct replica *r, const struct raft_update *u, struct batch *given)
{
    const struct raft_entry *b = u->entries.batch;
    if (b == &r->raft.barrier) {
        assert(u->entries.n == 1);
        append_barrier(r, u->entries.index, b);
        return;
    }
    assert(given != NULL);
    size_t at = (size_t)(b - given->entries);
    assert(at + u->entries.n <= given->n);
    if (log_append(r->log, u->entries.index, given->log + at, u->entries.n) != 0)
        replica_fail(r, "out of memory");
}

static void send_messages(struct replica *r, const struct raft_update *u)
{
    assert(log_term(r->log) == raft_current_term(&r->raft)); /* Or votes_hold() would let a promise pass. */
    assert(log_vote(r->log) == raft_voted_for(&r->raft));
    for (unsigned i = 0; i < u->messages.n && !r->failed; i++) {
        struct raft_message m = u->messages.batch[i];
        guard_prevote_refusal(&r->raft, &m);
        send_message(r, &m);
    }
}

static void configuration_committed(struct replica *r, uint64_t index, const struct log_entry *e)
{
    assert(index == r->applied);
    struct raft_buffer buf = {e->blob->bytes + e->offset, e->len};
    struct raft_event event = {.type = RAFT_CONFIGURATION};
    event.configuration.index = index;
    if (raft_configuration_decode(&buf, &event.configuration.conf) != 0) {
        replica_fail(r, "cannot decode the membership entry at log index %llu", (unsigned long long)index);
        return;
    }
    membership_committed(r, &event.configuration.conf);
    if (r->failed)
        raft_configuration_close(&event.configuration.conf);
    else
        replica_step(r, &event, NULL);
    if (!r->failed)
        replica_follow_members(r);
}

static void apply_entry(struct replica *r, uint64_t index)
{
    assert(r->applying);
    assert(index == r->applied + 1);
    assert(index <= raft_commit_index(&r->raft));
    assert(!r->raft.snapshot.installing);
    struct log_entry e;
    if (log_read(r->log, index, &e) != 0) {
        replica_fail(r, "cannot read committed entry %llu from the Raft log: %s", (unsigned long long)index,
                     io_error());
        return;
    }
    if (e.type == LOG_CHANGE && membership_must_wait(r, &e)) {
        blob_unref(e.blob);
        return;
    }
    lineage_apply(r, index, &e);
    r->applied = index;
    r->owner.apply(r->owner.ctx, index, e.term, (enum log_type)e.type, e.blob->bytes + e.offset, e.len);
    if (e.type == LOG_CHANGE && !r->failed)
        configuration_committed(r, index, &e);
    blob_unref(e.blob);
}

/* While a snapshot is being installed the commit index may already name entries that are only in it. The state must not
 * reach the disk before the term in which it was committed, or the node could later follow a leader that lacks it. */
static bool has_to_apply(const struct replica *r)
{
    return !r->failed && r->opened && !r->distrusted && !r->raft.snapshot.installing && log_vote_is_durable(r->log) &&
           r->applied < raft_commit_index(&r->raft) && r->applied < log_last(r->log) &&
           r->applied + 1 != r->postponed && peer_dirs_is_durable(&r->peer_dirs, r->unsaved_id) &&
           (r->owner.is_backlogged == NULL || !r->owner.is_backlogged(r->owner.ctx));
}

static uint64_t now_us(const struct replica *r)
{
    return r->io->ops->now_us(r->io);
}

/* For as long as a turn of the loop may take for it: a follower that was away would otherwise hear, vote and answer
 * nobody until it has caught up. */
static void apply_committed(struct replica *r)
{
    if (r->applying)
        return;
    r->applying = true;
    for (uint64_t since = now_us(r); r->apply_left_us > 0 && has_to_apply(r); since = now_us(r)) {
        apply_entry(r, r->applied + 1);
        uint64_t took = now_us(r) - since + 1;
        r->apply_left_us -= took < r->apply_left_us ? took : r->apply_left_us;
    }
    r->applying = false;
    if (!r->failed)
        log_applied(r->log, r->applied);
}

void replica_apply(struct replica *r)
{
    r->apply_left_us = r->apply_us;
    if (!has_to_apply(r))
        return;
    apply_committed(r);
    if (r->failed)
        return;
    read_index_applied(r);
    replica_tell_owner(r); /* It may be ready to lead now. */
    replica_arm(r);
}

void replica_arm(struct replica *r)
{
    uint64_t at = election_timer(r);
    uint64_t reads_at = read_index_timer(r);
    uint64_t snapshot_at = snapshot_send_timer(r);
    uint64_t send_at = send_timer(r);
    uint64_t pace_at = pace_timer(r);
    if (r->lease.wait_ms != 0 && r->lease.wait_ms < at)
        at = r->lease.wait_ms;
    if (pace_at < at)
        at = pace_at;
    if (reads_at < at)
        at = reads_at;
    if (send_at < at)
        at = send_at;
    if (snapshot_at < at)
        at = snapshot_at;
    if (has_to_apply(r) && replica_now(r) + 1 < at)
        at = replica_now(r) + 1; /* replica_apply() is called in every turn; let there be one. */
    if (r->armed_ms != 0 && r->armed_ms <= at)
        return;
    r->armed_ms = at;
    r->io->ops->timer(r->io, at);
}

static enum replica_role role_now(struct replica *r)
{
    int state = raft_state(&r->raft);
    return state == RAFT_LEADER ? REPLICA_LEADER : state == RAFT_CANDIDATE ? REPLICA_CANDIDATE : REPLICA_FOLLOWER;
}

static uint64_t leader_now(struct replica *r)
{
    raft_id id = 0;
    const char *address = NULL;
    raft_leader(&r->raft, &id, &address);
    return id;
}

void replica_meet(struct replica *r)
{
    if (!r->failed && log_met(r->log) != 0)
        replica_fail(r, "cannot persist that a peer has seen this startup: %s", io_error());
}

/* The own-term rule: a leader proposes nothing, reads nothing and changes no membership before it has committed an
 * entry of its own term. The core appends a barrier only if it has uncommitted entries; otherwise it is ours to add. */
static void begin_to_lead(struct replica *r, bool has_barrier)
{
    assert(raft_state(&r->raft) == RAFT_LEADER);
    assert(log_term(r->log) == raft_current_term(&r->raft));
    r->elections++;
    lease_elected(r);
    replica_meet(r);
    r->handing_over = false;
    r->own_index = raft_last_index(&r->raft);
    if (has_barrier)
        return;
    struct blob *blob = new_barrier(r);
    if (blob == NULL) {
        replica_fail(r, "out of memory");
        return;
    }
    struct raft_entry entry = {raft_current_term(&r->raft), RAFT_BARRIER, {blob->bytes, blob->len}, blob->bytes};
    struct log_entry in_log = {entry.term, LOG_BARRIER, blob, 0, blob->len};
    struct batch given = {&entry, &in_log, 1, false};
    struct raft_event event = {.type = RAFT_SUBMIT};
    event.submit.entries = &entry;
    event.submit.n = 1;
    r->own_index = raft_last_index(&r->raft) + 1;
    if (replica_step(r, &event, &given) != 0)
        replica_fail(r, "libraft rejected the first entry of this leader's term");
    blob_unref(blob);
}

void replica_tell_owner(struct replica *r)
{
    if (!r->opened || r->failed)
        return;
    enum replica_role role = role_now(r);
    bool ready = role == REPLICA_LEADER && r->applied >= r->own_index && !r->handing_over;
    ready = lease_is_waited_out(r) && ready;
    uint64_t term = raft_current_term(&r->raft), leader = leader_now(r);
    if (role == r->role && ready == r->ready && term == r->term && leader == r->leader)
        return;
    bool was_leader = r->role == REPLICA_LEADER && (role != REPLICA_LEADER || term != r->term);
    r->role = role;
    r->ready = ready;
    r->term = term;
    r->leader = leader;
    if (was_leader) {
        read_index_lost(r);
        snapshot_send_stop(r, 0);
    }
    replica_follow_members(r); /* A candidate or leader needs links to the members of an uncommitted list. */
    r->owner.changed(r->owner.ctx);
}

static void carry_out(struct replica *r, const struct raft_update *u, struct batch *given)
{
    if ((u->flags & (RAFT_UPDATE_ENTRIES)) && given != NULL && u->entries.batch != &r->raft.barrier)
        given->taken = true; /* Also when something below fails: the core frees only what it did not take. */
    if ((u->flags & (RAFT_UPDATE_CURRENT_TERM)) || (u->flags & (RAFT_UPDATE_VOTED_FOR)))
        votes_store(r);
    if (!r->failed && (u->flags & (RAFT_UPDATE_ENTRIES)))
        append_entries(r, u, given);
    if (!r->failed && (u->flags & (RAFT_UPDATE_MESSAGES)))
        send_messages(r, u);
}

static int step(struct replica *r, struct raft_event *event, struct batch *given)
{
    if (r->failed)
        return RAFT_SHUTDOWN;
    assert(!r->fetch.awaiting); /* A node without its state neither votes nor acknowledges. */
    struct raft_update u;
    bool led = raft_state(&r->raft) == RAFT_LEADER;
    uint64_t change_index = r->raft.configuration_uncommitted_index;
    event->time = replica_now(r);
    event->capacity = 0;
    struct core_voter voter;
    bool asked = event->type == RAFT_RECEIVE && event->receive.message->type == RAFT_REQUEST_VOTE;
    bool votes = election_needs_vote(r, event);
    if (votes) /* A node without a configuration is still joining, unless it has lost its log. */
        core_voter_begin(&r->raft, asked && (r->raft.configuration.n > 0 || replica_lacks_entries(r)), &voter);
    bool must_follow = event->type == RAFT_START && replica_lacks_entries(r);
    int rv = must_follow ? core_start_as_follower(&r->raft, event, &u) : raft_step(&r->raft, event, &u);
    if (votes)
        core_voter_end(&r->raft, &voter);
    if (rv != 0) {
        if (event->type == RAFT_SUBMIT || event->type == RAFT_TRANSFER)
            return rv;
        r->core_broken = rv == RAFT_NOMEM;
        replica_fail(r, "libraft failed on an event of type %d: %s", event->type, raft_strerror(rv));
        return rv;
    }
    for (unsigned i = 0; (u.flags & (RAFT_UPDATE_MESSAGES)) && i < u.messages.n; i++)
        guard_stale_answer(event, &u.messages.batch[i]);
    votes_follow_core(r);
    carry_out(r, &u, given);
    bool leads = raft_state(&r->raft) == RAFT_LEADER, has_entries = (u.flags & (RAFT_UPDATE_ENTRIES)) != 0;
    bool snapshot = (u.flags & (RAFT_UPDATE_SNAPSHOT)) != 0;
    struct raft_snapshot_metadata metadata = u.snapshot.metadata; /* Ours to give back with PERSISTED_SNAPSHOT. */
    bool commit = (u.flags & (RAFT_UPDATE_COMMIT_INDEX)) != 0;
    if (r->failed)
        return 0;
    if (has_entries && u.entries.index <= change_index) /* The uncommitted configuration was truncated. */
        replica_follow_members(r);
    if (leads && !led)
        begin_to_lead(r, has_entries);
    if (led && !leads)
        replica_tell_owner(r); /* Before it applies what its successor has said. */
    if (snapshot)
        snapshot_receive_update(r, &metadata);
    pace_committed(r);
    lineage_follow_core(r);
    if (commit)
        apply_committed(r);
    if (r->failed)
        return 0;
    if (commit)
        read_index_applied(r);
    replica_tell_owner(r);
    replica_arm(r);
    return 0;
}

int replica_step(struct replica *r, struct raft_event *event, struct batch *given)
{
    int rv = step(r, event, given);
    if (heap_was_short()) { /* What the event brought is whole; the next one may not be. */
        r->out_of_memory = true;
        replica_fail(r, "out of memory");
    }
    return rv;
}

/* ---- The log and the timer ---- */

void replica_log_is_durable(void *ctx, uint64_t index, uint64_t term)
{
    struct replica *r = ctx;
    if (r->fetch.awaiting)
        return;
    if (r->failed || !r->opened || guard_stale_persist(&r->raft, index) || log_term_at(r->log, index) != term)
        return;
    assert(index <= log_durable(r->log)); /* The core counts this copy toward a commit. */
    struct raft_event event = {.type = RAFT_PERSISTED_ENTRIES};
    event.persisted_entries.index = index;
    replica_step(r, &event, NULL);
    if (r->handing_over)
        transfer_continue(r);
}

void replica_begin(struct replica *r)
{
    r->opened = true;
    replica_follow_members(r);
    replica_log_is_durable(r, log_durable(r->log), log_term_at(r->log, log_durable(r->log)));
    apply_committed(r);
    replica_tell_owner(r);
    if (!r->failed)
        replica_arm(r);
}

void replica_timer(struct replica *r)
{
    if (r->failed)
        return;
    r->armed_ms = 0;
    if (r->fetch.awaiting) {
        state_fetch_timer(r);
        return;
    }
    if (!r->opened)
        replica_begin(r);
    if (!r->failed)
        election_tick(r);
    if (r->failed)
        return;
    if (r->lease.wait_ms != 0)
        replica_tell_owner(r);
    election_give_way(r);
    if (r->handing_over)
        transfer_continue(r);
    pace_tick(r);
    send_commits(r);
    snapshot_send_check(r);
    snapshot_receive_tick(r);
    identity_note(r);
    background_file_poll(&r->lineage.file);
    lost_entries_report(r);
    if (!r->failed)
        replica_arm(r);
}

/* ---- The owner's calls ---- */

int replica_propose(struct replica *r, struct blob *const *batches, size_t n)
{
    struct raft_entry entries[REPLICA_PROPOSALS_MAX];
    struct log_entry in_log[REPLICA_PROPOSALS_MAX];
    assert(n > 0 && n <= REPLICA_PROPOSALS_MAX);
    if (!replica_ready(r))
        return REPLICA_ENOTLEADER;
    for (size_t i = 0; i < n; i++) {
        struct blob *b = batches[i];
        r->owner.stamp(r->owner.ctx, b->bytes, b->len);
        entries[i] = (struct raft_entry){raft_current_term(&r->raft), RAFT_COMMAND, {b->bytes, b->len}, b->bytes};
        in_log[i] = (struct log_entry){entries[i].term, LOG_COMMAND, b, 0, b->len};
    }
    struct batch given = {entries, in_log, n, false};
    struct raft_event event = {.type = RAFT_SUBMIT};
    event.submit.entries = entries;
    event.submit.n = (unsigned)n;
    int rv = replica_step(r, &event, &given);
    if (rv == 0)
        send_withheld(r);
    return rv == 0 ? 0 : rv == RAFT_NOMEM ? REPLICA_ENOMEM : REPLICA_ENOTLEADER;
}

void replica_set_claim(struct replica *r, uint64_t bytes)
{
    log_set_claim(r->log, bytes);
}

bool replica_make_room(struct replica *r)
{
    return log_make_room(r->log);
}

void replica_postpone(struct replica *r, uint64_t index)
{
    r->postponed = index;
}

void replica_distrust(struct replica *r)
{
    r->distrusted = true;
    r->ready = false;
    snapshot_send_stop(r, 0);
}
