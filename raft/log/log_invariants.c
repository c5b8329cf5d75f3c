/* log_invariants.c - checks that the terms, the cache, the index of the files and the write position describe one log. */
#include "raft/log/log_internal.h"

static const char *check_terms(const struct terms *t)
{
    if (t->n == 0 || t->runs[t->n - 1].first > t->last)
        return "log: the terms end with the last entry";
    for (size_t i = 1; i < t->n; i++)
        if (t->runs[i].first <= t->runs[i - 1].first || t->runs[i].term <= t->runs[i - 1].term)
            return "log: terms grow with the index";
    return NULL;
}

static const char *check_cache(const struct log *l)
{
    size_t bytes = 0;
    if (l->cache.first < log_first(l) || l->cache.first > l->cache.next || l->cache.next != log_last(l) + 1)
        return "log: the cache is a suffix of the log";
    if (l->cache.first > log_first(l) && l->cache.first > l->durable + 1)
        return "log: every entry is durable or cached";
    for (uint64_t index = l->cache.first; index < l->cache.next; index++) {
        const struct log_entry *e = log_get(l, index);
        if (e->term != log_term_at(l, index))
            return "log: a cached entry has the term of its index";
        bytes += sizeof *e + e->len;
    }
    return bytes == l->cache.bytes ? NULL : "log: the cache counts its bytes";
}

static const char *check_segments(const struct log *l)
{
    const struct segments *s = &l->segments;
    for (size_t i = 1; i < s->n; i++)
        if (s->list[i].number != s->list[i - 1].number + 1)
            return "log: segments are numbered without gaps";
    for (size_t i = 0; i < s->n_points; i++) {
        const struct segments_point *p = &s->points[s->points_head + i];
        const struct segment *in = segments_find(s, p->segment);
        if (in == NULL || p->index <= in->base_index || p->index > l->durable || p->offset >= in->end)
            return "log: a file position belongs to a durable entry";
        if (i > 0 && (p->index <= p[-1].index || p->segment < p[-1].segment ||
                      (p->segment == p[-1].segment && p->offset <= p[-1].offset)))
            return "log: file positions grow with the index";
    }
    if (l->durable >= log_first(l) && segments_point(s, log_first(l)) == NULL)
        return "log: every durable entry can be found in a file";
    return NULL;
}

static const char *check_writes(const struct log *l)
{
    if (l->durable >= l->next_write || l->next_write > log_last(l) + 1)
        return "log: durable < next write <= last + 1";
    if (!l->writing && !meta_update_is_pending(l) && (l->reset_pending || l->durable != log_last(l)))
        return "log: a write is in progress until all entries are durable";
    return NULL;
}

const char *log_check_invariants(const struct log *l)
{
    const char *violated = check_terms(&l->terms);
    if (violated == NULL)
        violated = check_cache(l);
    if (violated == NULL && !l->failed)
        violated = check_writes(l);
    if (violated == NULL && !l->failed)
        violated = check_segments(l);
    return violated;
}
