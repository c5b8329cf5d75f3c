/* lineage.c - a source without a cluster identity was written below feature level 3. It may be an earlier copy of a
 * cluster that has an identity today, so the missing identity alone proves nothing. */
#include "node/cli/recover/lineage.h"
#include "raft/landmarks.h"
#include <string.h>

#define ENTRIES_COMPARED_MAX 1000 /* Entries carry the leader's clock, so two clusters differ within the first few. */

static bool entries_differ(struct log *a, struct log *b, uint64_t index)
{
    struct log_entry x = {0}, y = {0};
    bool differ = log_read(a, index, &x) == 0 && log_read(b, index, &y) == 0 && x.term == y.term &&
                  (x.len != y.len || memcmp(x.blob->bytes + x.offset, y.blob->bytes + y.offset, x.len) != 0);
    blob_unref(x.blob);
    blob_unref(y.blob);
    return differ;
}

/* Within one cluster, two entries with the same index and term are the same entry (Raft's Log Matching Property). */
static bool logs_conflict(struct log *a, struct log *b)
{
    uint64_t first = log_first(a) > log_first(b) ? log_first(a) : log_first(b);
    uint64_t last = log_last(a) < log_last(b) ? log_last(a) : log_last(b);
    for (uint64_t index = first; index <= last && index < first + ENTRIES_COMPARED_MAX; index++)
        if (entries_differ(a, b, index))
            return true;
    return false;
}

/* Would the state of `r` have the identity of `other`, if both were of one cluster? */
static bool misses_identity(const struct remains *r, const struct remains *other)
{
    return other->identity.value != 0 && r->has_state && r->copy.state.applied >= other->identity.index;
}

bool lineage_is_shared(const struct remains *a, const struct remains *b)
{
    if (memcmp(a->cluster_id, b->cluster_id, sizeof a->cluster_id) != 0)
        return false;
    if (a->identity.value != 0 && b->identity.value != 0)
        return a->identity.value == b->identity.value;
    if (misses_identity(a, b) || misses_identity(b, a))
        return false;
    if (a->has_state && b->has_state && !copy_may_precede(&a->copy, &b->copy) && !copy_may_precede(&b->copy, &a->copy))
        return false;
    return a->log == NULL || b->log == NULL || !logs_conflict(a->log, b->log);
}

static void load_landmarks(const struct remains *r, struct landmarks *ret)
{
    struct log_id applied = {r->copy.state.applied_term, r->has_state ? r->copy.state.applied : 0};
    if (r->log != NULL)
        landmarks_load(ret, r->io, r->log, applied);
    else
        *ret = (struct landmarks){.commit = {applied.index, applied.term}};
}

/* Versions up to 0.4 store no landmarks, so this also looks into the log, if that leads to the committed entry. */
static bool contradicts(const struct remains *r, const struct landmarks *own, struct landmark other)
{
    bool is_in_log = r->log != NULL && other.index <= own->commit.index && log_term_at(r->log, other.index) != 0 &&
                     log_term_at(r->log, own->commit.index) == own->commit.term;
    return landmarks_find_contradiction(own, other).index != 0 ||
           (is_in_log && log_term_at(r->log, other.index) != other.term);
}

bool lineage_has_forked(const struct remains *a, const struct remains *b)
{
    struct landmarks of_a, of_b;
    load_landmarks(a, &of_a);
    load_landmarks(b, &of_b);
    for (size_t i = 0; i < of_b.n; i++)
        if (contradicts(a, &of_a, of_b.list[i]))
            return true;
    return contradicts(a, &of_a, of_b.commit) || contradicts(b, &of_b, of_a.commit);
}
