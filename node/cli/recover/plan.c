/* plan.c - "furthest" is meant as in an election: the later term, then the higher index. Of enough voters to meet every
 * majority, the furthest has all that was committed. Its last entries may not have been: those are writes whose clients
 * got no answer, or UNKNOWN, and they are done now. */
#include "node/cli/recover/plan.h"
#include "node/cli/recover/lineage.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define RANGES_BYTES 360
#define RANGE_BYTES 56 /* Two indexes with their separators, and the mark for more. */

const struct remains *plan_source(const struct plan *p)
{
    return p->log != NULL ? p->log : p->state;
}

static bool is_past(uint64_t term, uint64_t index, const struct plan *p)
{
    return term != p->term ? term > p->term : index > p->index;
}

/* Of two that lead as far: one with a log, which knows whose it is; then the one with less to replay. */
static bool is_better(const struct plan *p, const struct plan *best)
{
    bool is_easier = (p->log != NULL) != (best->log != NULL) ? p->log != NULL : p->from > best->from;
    return is_past(p->term, p->index, best) || (!is_past(best->term, best->index, p) && is_easier);
}

static bool goes_on(const struct log *log, uint64_t index, uint64_t term)
{
    return log != NULL && log_first(log) <= index + 1 && log_last(log) >= index && log_term_at(log, index) == term;
}

/* ---- Routes: a state, alone or with a log that continues it ---- */

struct search {
    const struct remains *all;
    size_t n;
    uint64_t target; /* The index that visit() looks for. */
    struct plan best;
    uint64_t found;
    void (*visit)(struct search *s, struct plan route);
};

/* Terms never fall along a log, so a history that has `term` at `index` excludes these entries. */
static bool excludes(uint64_t index, uint64_t term, uint64_t other_index, uint64_t other_term)
{
    return (index <= other_index && term > other_term) || (index >= other_index && term < other_term);
}

/* Does a state, or a log of a later leader, show that this entry of `log` was overwritten and never committed? */
static bool is_overwritten(const struct search *s, const struct log *log, uint64_t index)
{
    uint64_t term = log_term_at(log, index), last_term = log_term_at(log, log_last(log));
    for (const struct remains *r = s->all; r < s->all + s->n; r++) {
        if (r->has_state && excludes(r->copy.state.applied, r->copy.state.applied_term, index, term))
            return true;
        if (r->log == NULL || log_term_at(r->log, log_last(r->log)) <= last_term)
            continue;
        uint64_t nearest = index < log_first(r->log)  ? log_first(r->log) - 1
                           : index > log_last(r->log) ? log_last(r->log)
                                                      : index;
        if (excludes(nearest, log_term_at(r->log, nearest), index, term))
            return true;
    }
    return false;
}

struct log *plan_log_with(const struct remains *all, size_t n, uint64_t index)
{
    for (const struct remains *r = all; r < all + n; r++)
        if (r->log != NULL && log_first(r->log) <= index && index <= log_last(r->log) &&
            !is_overwritten(&(struct search){.all = all, .n = n}, r->log, index))
            return r->log;
    return NULL;
}

static void visit_routes_from(struct search *s, struct plan p)
{
    const uint64_t term = p.term;
    p.index = p.from;
    s->visit(s, p);
    for (p.log = s->all; p.log < s->all + s->n; p.log++) {
        if (!goes_on(p.log->log, p.from, term))
            continue;
        p.index = log_last(p.log->log);
        while (s->target != UINT64_MAX && p.index > p.from && is_overwritten(s, p.log->log, p.index))
            p.index--;
        p.term = log_term_at(p.log->log, p.index);
        s->visit(s, p);
    }
}

static void visit_routes(struct search *s)
{
    for (const struct remains *r = s->all; r < s->all + s->n; r++) {
        const struct snapshot_info *state = &r->copy.state;
        if (r->has_state)
            visit_routes_from(s, (struct plan){.state = r, .from = state->applied, .term = state->applied_term});
        if (r->runs_index > state->applied)
            visit_routes_from(
                s, (struct plan){.state = r, .with_runs = true, .from = r->runs_index, .term = r->runs_term});
    }
    visit_routes_from(s, (struct plan){.state = NULL});
}

static void keep_best(struct search *s, struct plan route)
{
    if (s->target != UINT64_MAX && (s->target < route.from || s->target > route.index))
        return;
    if (s->target < route.index) {
        route.index = s->target;
        route.term = log_term_at(route.log->log, route.index);
    }
    if (is_better(&route, &s->best))
        s->best = route;
}

/* ---- The indexes that --until can reach ---- */

static void find_lowest(struct search *s, struct plan route)
{
    uint64_t lowest = route.from > s->target ? route.from : s->target;
    if (lowest <= route.index && (s->found == 0 || lowest < s->found))
        s->found = lowest;
}

/* Returns the lowest index at or after `index` that a route reaches, or 0. */
static uint64_t next_reachable(const struct remains *all, size_t n, uint64_t index)
{
    struct search s = {.all = all, .n = n, .target = index, .visit = find_lowest};
    visit_routes(&s);
    return s.found;
}

static void find_highest(struct search *s, struct plan route)
{
    if (route.from <= s->target && route.index >= s->target && route.index > s->found)
        s->found = route.index;
}

struct index_range plan_next_range(const struct remains *all, size_t n, uint64_t index)
{
    uint64_t first = next_reachable(all, n, index);
    if (first == 0)
        return (struct index_range){0};
    struct search s = {.all = all, .n = n, .found = first - 1, .visit = find_highest};
    do {
        s.target = s.found + 1;
        visit_routes(&s);
    } while (s.found >= s.target);
    return (struct index_range){first, s.found};
}

static void list_ranges(const struct remains *all, size_t n, char ret[RANGES_BYTES])
{
    size_t len = 0;
    struct index_range r = {0};
    snprintf(ret, RANGES_BYTES, "none");
    while ((r = plan_next_range(all, n, r.last + 1)).first != 0 && len < RANGES_BYTES - RANGE_BYTES) {
        len += (size_t)snprintf(ret + len, RANGES_BYTES - len, "%s%" PRIu64, len > 0 ? ", " : "", r.first);
        if (r.last > r.first)
            len += (size_t)snprintf(ret + len, RANGES_BYTES - len, " to %" PRIu64, r.last);
    }
    if (r.first != 0)
        snprintf(ret + len, RANGES_BYTES - len, ", ...");
}

static const char *why_unreachable(const struct remains *all, size_t n, uint64_t until)
{
    bool has_corrupt_log = false;
    for (const struct remains *r = all; r < all + n; r++) {
        if (r->log != NULL && log_first(r->log) <= until && until <= log_last(r->log))
            return is_overwritten(&(struct search){.all = all, .n = n}, r->log, until)
                       ? "the entry at that index was never committed: check the index, or add the leader's log"
                       : "a log has that entry, but does not reach back to an earlier state: add a backup that was "
                         "made before that index and within that log";
        has_corrupt_log |= r->log != NULL && r->log_trouble[0] != '\0' && log_last(r->log) < until;
    }
    if (has_corrupt_log)
        return "a log is corrupt before that index: add the data directory of another node";
    return next_reachable(all, n, until) != 0
               ? "no log reaches back to that index: add a data directory whose log does, and an earlier backup"
               : "the copies end before that index: check the index, or add the data directory of another node";
}

static void say_unreachable(const struct remains *all, size_t n, uint64_t until, char words[PLAN_WORDS_BYTES])
{
    char ranges[RANGES_BYTES];
    list_ranges(all, n, ranges);
    snprintf(words, PLAN_WORDS_BYTES, "cannot reach index %" PRIu64 " (reachable: %s); %s", until, ranges,
             why_unreachable(all, n, until));
}

/* ---- What may be missing ---- */

static bool are_of_one_cluster(const struct remains *all, size_t n, char words[PLAN_WORDS_BYTES])
{
    for (const struct remains *r = all; r < all + n; r++) {
        for (const struct remains *earlier = all; earlier < r; earlier++) {
            if (!remains_hold_anything(earlier) || !remains_hold_anything(r) || r->is_joined ||
                lineage_is_shared(earlier, r))
                continue;
            snprintf(words, PLAN_WORDS_BYTES,
                     "%.230s and %.230s belong to different clusters: use copies of one cluster only, and none from "
                     "before an earlier recovery",
                     earlier->path, r->path);
            return false;
        }
    }
    return true;
}

/* One whose log has entries that no state leads to. */
static const struct remains *out_of_reach(const struct remains *all, size_t n, const struct plan *p)
{
    for (const struct remains *r = all; r < all + n; r++)
        if (r->log != NULL && is_past(log_term_at(r->log, log_last(r->log)), log_last(r->log), p))
            return r;
    return NULL;
}

/* A damaged log counts if the plan is as up to date as that log had been. */
static bool has_whole_log_of(const struct remains *all, size_t n, uint64_t id, const struct plan *p)
{
    for (const struct remains *r = all; r < all + n; r++)
        if (r->node_id == id && r->log != NULL && !r->is_joined && !r->was_rejected &&
            !is_past(remains_log_end(r).term, remains_log_end(r).index, p))
            return true;
    return false;
}

/* The damaged log that had reached furthest beyond the plan. A known end is preferred to an upper bound. */
static const struct remains *cut_short(const struct remains *all, size_t n, const struct plan *p)
{
    const struct remains *best = NULL;
    for (const struct remains *r = all; r < all + n; r++) {
        if (r->log == NULL || !is_past(remains_log_end(r).term, remains_log_end(r).index, p))
            continue;
        if (best == NULL || remains_log_end(best).index == LOG_INDEX_UNKNOWN ||
            (remains_log_end(r).index != LOG_INDEX_UNKNOWN && log_id_before(remains_log_end(best), remains_log_end(r))))
            best = r;
    }
    return best;
}

static void count_voters(const struct remains *all, size_t n, struct plan *p)
{
    const struct remains *source = plan_source(p);
    unsigned voters = 0, here = 0;
    for (size_t i = 0; i < source->n_members; i++) {
        voters += source->members[i].voter;
        here += source->members[i].voter && has_whole_log_of(all, n, source->members[i].id, p);
    }
    p->is_complete = voters > 0 && voters - here <= voters / 2;
    if (p->is_complete)
        snprintf(p->words, sizeof p->words,
                 "no acknowledged writes, provided that these directories are unchanged since their nodes stopped: "
                 "they contain the complete logs of %u of %u voters",
                 here, voters);
    else if (!source->is_directory)
        snprintf(p->words, sizeof p->words, "all writes after this copy was made");
    else
        snprintf(
            p->words, sizeof p->words,
            "writes after index %" PRIu64
            ", which other nodes may have acknowledged: the copies contain the complete logs of only %u of %u voters",
            p->index, here, voters);
}

/* A state holds only committed entries, so it vouches for a log that leads to it. A sole voter commits by itself. */
static uint64_t known_committed(const struct remains *all, size_t n, const struct plan *p)
{
    uint64_t known = p->from;
    if (p->log == NULL || (p->log->n_members == 1 && p->log->members[0].id == p->log->node_id))
        return p->index;
    for (const struct remains *r = all; r < all + n; r++) {
        const struct snapshot_info *s = &r->copy.state;
        if (r->has_state && s->applied > known && goes_on(p->log->log, s->applied, s->applied_term))
            known = s->applied;
        if (r->runs_index > known && goes_on(p->log->log, r->runs_index, r->runs_term))
            known = r->runs_index;
    }
    return known < p->index ? known : p->index;
}

/* A log that has lost only the record of its end may be complete. */
static bool has_lost_entries(const struct remains *r, const struct plan *p)
{
    struct log_id end = remains_log_end(r);
    if (end.index != LOG_INDEX_UNKNOWN)
        return is_past(end.term, end.index, p);
    return log_damage(r->log)[0] != '\0' && log_last(r->log) >= p->index;
}

void plan_expect(struct plan *p, uint64_t index, const char *witness)
{
    if (p->has_loss || index <= p->index)
        return;
    p->has_loss = true;
    p->is_complete = false;
    snprintf(p->words, sizeof p->words,
             "all writes after index %" PRIu64 ": according to %.400s, the log had reached index %" PRIu64, p->index,
             witness, index);
}

static void say_missing(const struct remains *all, size_t n, struct plan *p)
{
    const struct remains *ahead = out_of_reach(all, n, p);
    if (ahead != NULL) {
        p->has_loss = true;
        snprintf(p->words, sizeof p->words,
                 "all writes after index %" PRIu64
                 ": the log of %.250s has later entries, but requires a state at index %" PRIu64 " or later",
                 p->index, ahead->path, log_first(ahead->log) - 1);
        return;
    }
    count_voters(all, n, p);
    const struct remains *damaged = p->is_complete ? NULL : cut_short(all, n, p);
    if (damaged == NULL)
        return;
    for (const struct remains *r = all; r < all + n; r++)
        p->has_loss |= r->log != NULL && has_lost_entries(r, p);
    if (remains_log_end(damaged).index == LOG_INDEX_UNKNOWN)
        snprintf(p->words, sizeof p->words,
                 "all writes after index %" PRIu64
                 ": the log of %.250s is corrupt after that entry, or may have lost its end",
                 p->index, damaged->path);
    else
        snprintf(p->words, sizeof p->words,
                 "all writes after index %" PRIu64 ": the log of %.250s is corrupt after that entry. It had reached "
                 "index %" PRIu64 ", but no copy has an intact entry that continues from index %" PRIu64,
                 p->index, damaged->path, remains_log_end(damaged).index, p->index);
}

static void say_if_forked(const struct remains *all, size_t n, struct plan *p)
{
    const struct remains *chosen = plan_source(p);
    for (const struct remains *r = all; r < all + n && !p->has_fork && !chosen->is_joined; r++) {
        if (r == chosen || r->is_joined || !remains_hold_anything(r) || !lineage_has_forked(chosen, r))
            continue;
        p->has_fork = p->has_loss = true;
        p->is_complete = false;
        snprintf(p->words, sizeof p->words,
                 "the acknowledged writes that only %.250s has. Its history conflicts with this one, so use the "
                 "copies of one history only; see docs/operating/runbook.md#disks-were-rolled-back",
                 r->path);
    }
}

bool plan_make(const struct remains *all, size_t n, uint64_t until, struct plan *ret)
{
    struct search s = {.all = all, .n = n, .target = until, .visit = keep_best};
    *ret = (struct plan){0};
    ret->mixes_clusters = !are_of_one_cluster(all, n, ret->words);
    if (ret->mixes_clusters)
        return false;
    visit_routes(&s);
    *ret = s.best;
    if (ret->index != 0 && until != UINT64_MAX) {
        ret->committed = known_committed(all, n, ret);
        snprintf(ret->words, sizeof ret->words, "all writes after index %" PRIu64 ", as requested with --until", until);
    } else if (ret->index != 0) {
        say_missing(all, n, ret);
        say_if_forked(all, n, ret);
        for (const struct remains *r = all; r < all + n && !ret->is_complete; r++)
            if (r->log == NULL && r->is_directory)
                plan_expect(ret, log_look_end(r->io), r->path);
    } else if (until != UINT64_MAX)
        say_unreachable(all, n, until, ret->words);
    else
        snprintf(ret->words, sizeof ret->words,
                 "the copies contain no intact state and no log that starts at the first entry: add a backup to the "
                 "copies");
    return ret->index != 0;
}
