/* plan.c - "furthest" is meant as in an election: the later term, then the higher index. Of enough voters to meet every
 * majority, the furthest has all that was committed. Its last entries may not have been: those are writes whose clients
 * got no answer, or UNKNOWN, and they are done now. */
#include "node/recover/plan.h"
#include "node/recover/lineage.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

const struct remains *plan_source(const struct plan *p)
{
    return p->log != NULL ? p->log : p->state;
}

static bool is_past(uint64_t term, uint64_t index, const struct plan *p)
{
    return term != p->term ? term > p->term : index > p->index;
}

/* Of two that lead as far: one with a log, which knows whose it is; then the one with less to replay. */
static void consider(const struct plan *p, struct plan *best)
{
    bool is_easier = (p->log != NULL) != (best->log != NULL) ? p->log != NULL : p->from > best->from;
    if (is_past(p->term, p->index, best) || (!is_past(best->term, best->index, p) && is_easier))
        *best = *p;
}

static bool goes_on(const struct log *log, uint64_t index, uint64_t term)
{
    return log != NULL && log_first(log) <= index + 1 && log_last(log) >= index && log_term_at(log, index) == term;
}

/* A state, alone and with each log. */
static void consider_from(struct plan p, const struct remains *all, size_t n, uint64_t until, struct plan *best)
{
    const uint64_t term = p.term;
    if (p.from > until)
        return;
    p.index = p.from;
    consider(&p, best);
    for (p.log = all; p.log < all + n; p.log++) {
        if (!goes_on(p.log->log, p.from, term))
            continue;
        p.index = log_last(p.log->log) < until ? log_last(p.log->log) : until;
        p.term = log_term_at(p.log->log, p.index);
        consider(&p, best);
    }
}

static bool are_of_one_cluster(const struct remains *all, size_t n, char words[PLAN_WORDS_BYTES])
{
    for (const struct remains *r = all; r < all + n; r++) {
        for (const struct remains *earlier = all; earlier < r; earlier++) {
            if (!remains_hold_anything(earlier) || !remains_hold_anything(r) || lineage_is_shared(earlier, r))
                continue;
            snprintf(words, PLAN_WORDS_BYTES,
                     "%.250s and %.250s belong to different clusters: use copies of one cluster only", earlier->path,
                     r->path);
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

static bool has_whole_log_of(const struct remains *all, size_t n, uint64_t id)
{
    for (const struct remains *r = all; r < all + n; r++)
        if (r->node_id == id && r->log != NULL && r->log_trouble[0] == '\0')
            return true;
    return false;
}

static void count_voters(const struct remains *all, size_t n, struct plan *p)
{
    const struct remains *source = plan_source(p);
    unsigned voters = 0, here = 0;
    for (size_t i = 0; i < source->n_members; i++) {
        voters += source->members[i].voter;
        here += source->members[i].voter && has_whole_log_of(all, n, source->members[i].id);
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

static void say_missing(const struct remains *all, size_t n, uint64_t until, struct plan *p)
{
    const struct remains *ahead = out_of_reach(all, n, p);
    if (p->index == until)
        snprintf(p->words, sizeof p->words, "all writes after index %" PRIu64 ", as requested with --until", until);
    else if (ahead != NULL)
        snprintf(p->words, sizeof p->words,
                 "all writes after index %" PRIu64
                 ": the log of %.250s has later entries, but requires a state at index %" PRIu64 " or later",
                 p->index, ahead->path, log_first(ahead->log) - 1);
    else
        count_voters(all, n, p);
}

bool plan_make(const struct remains *all, size_t n, uint64_t until, struct plan *ret)
{
    *ret = (struct plan){0};
    if (!are_of_one_cluster(all, n, ret->words))
        return false;
    for (const struct remains *r = all; r < all + n; r++) {
        const struct snapshot_info *s = &r->copy.state;
        if (r->has_state)
            consider_from((struct plan){.state = r, .from = s->applied, .term = s->applied_term}, all, n, until, ret);
        if (r->runs_index > s->applied)
            consider_from((struct plan){.state = r, .with_runs = true, .from = r->runs_index, .term = r->runs_term},
                          all, n, until, ret);
    }
    consider_from((struct plan){.state = NULL}, all, n, until, ret);
    if (ret->index != 0)
        say_missing(all, n, until, ret);
    else
        snprintf(ret->words, sizeof ret->words,
                 "the copies contain no intact state%s and no log that starts at the first entry: add a backup to the "
                 "copies",
                 until != UINT64_MAX ? " from before that index" : "");
    return ret->index != 0;
}
