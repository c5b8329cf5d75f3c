/* pattern_index.c - each pattern is filed under one gram: up to PATTERN_GRAM_MAX consecutive literal bytes of it.
 * A text can match a pattern only if it contains the pattern's gram, so a search looks up the substrings of the text.
 * A new pattern takes its least used gram. Patterns therefore spread out whether they differ at the start, in the
 * middle or at the end. Patterns without literal bytes have the empty gram and are tried for every text. */
#include "node/server/events/pattern_index.h"
#include "store/text/glob.h"

#define USES_COUNTED_MAX 8     /* Grams that are used more often than this count as equally bad. */
#define PATTERN_BYTES_MAX 1024 /* Grams are taken from this many bytes of a pattern. */
#define TEXT_BYTES_MAX 1024    /* For a longer text, all patterns are tried. */
#define CALL_STEPS 8
#define QUICK_MATCH_STEPS 4000
#define COUNT_QUICK_STEPS 40000000 /* About 100 ms. */
#define COUNT_SLOW_STEPS 10000000

static const struct pattern_link *pattern_of(const struct hashtable_link *link)
{
    return (const struct pattern_link *)(const void *)((const char *)link - offsetof(struct pattern_link, by_gram));
}

/* ---- Adding ---- */

struct choice {
    struct bytes gram;
    unsigned uses;
};

static unsigned uses_of(const struct pattern_index *index, struct bytes gram)
{
    unsigned n = 0;
    for (const struct hashtable_link *x = hashtable_first(&index->by_gram, hash_of(gram));
         x != NULL && n < USES_COUNTED_MAX; x = hashtable_next(x))
        n++;
    return n;
}

/* Later grams win ties, because names usually differ near their end. */
static void consider_run(const struct pattern_index *index, struct bytes run, struct choice *best)
{
    size_t len = run.len < PATTERN_GRAM_MAX ? run.len : PATTERN_GRAM_MAX;
    for (size_t at = 0; len > 0 && at + len <= run.len; at++) {
        struct bytes gram = bytes_at(run.base + at, len);
        unsigned uses = uses_of(index, gram);
        if (uses < best->uses || (uses == best->uses && len >= best->gram.len))
            *best = (struct choice){gram, uses};
    }
}

/* How many bytes at this place are not a plain literal. Nothing after a class is used, wherever the class ends. */
static size_t special_len(const uint8_t *at, size_t left)
{
    if (*at == '[')
        return left;
    if (*at == '\\')
        return left < 2 ? left : 2;
    return *at == '*' || *at == '?';
}

static struct bytes choose_gram(const struct pattern_index *index, struct bytes pattern)
{
    struct choice best = {.uses = USES_COUNTED_MAX};
    size_t run = 0, at = 0;
    while (at < pattern.len && at < PATTERN_BYTES_MAX) {
        size_t special = special_len(pattern.base + at, pattern.len - at);
        if (special == 0) {
            at++;
            continue;
        }
        consider_run(index, bytes_at(pattern.base + run, at - run), &best);
        run = at += special;
    }
    consider_run(index, bytes_at(pattern.base + run, at - run), &best);
    return best.gram;
}

bool pattern_index_add(struct pattern_index *index, struct pattern_link *x, struct bytes pattern)
{
    if (!hashtable_reserve(&index->by_gram))
        return false;
    struct bytes gram = choose_gram(index, pattern);
    x->pattern = pattern;
    x->gram_len = gram.len;
    hashtable_add(&index->by_gram, &x->by_gram, hash_of(gram));
    index->n_of_len[gram.len]++;
    return true;
}

void pattern_index_remove(struct pattern_index *index, struct pattern_link *x)
{
    hashtable_remove(&index->by_gram, &x->by_gram);
    index->n_of_len[x->gram_len]--;
}

void pattern_index_release(struct pattern_index *index)
{
    hashtable_release(&index->by_gram);
    *index = (struct pattern_index){0};
}

/* ---- Searching ---- */

struct steps {
    uint64_t n, max;
};

static bool count_steps(void *ctx, uint64_t n)
{
    struct steps *steps = ctx;
    steps->n += n;
    return steps->n <= steps->max;
}

bool pattern_matches_within(struct bytes pattern, struct bytes text, uint64_t steps_max, uint64_t *ret_steps)
{
    struct steps steps = {0, steps_max};
    bool is_match = glob_match_metered(pattern, text, &(struct glob_meter){count_steps, &steps});
    *ret_steps = steps.n;
    return is_match;
}

bool pattern_matches(struct bytes pattern, struct bytes text)
{
    return pattern_matches_within(pattern, text, PATTERN_STEPS_MAX, &(uint64_t){0});
}

bool pattern_count_is_exhausted(const struct pattern_count *count)
{
    return count->quick_steps >= COUNT_QUICK_STEPS;
}

/* Slow patterns have a limit of their own, so that they do not keep ordinary patterns from being counted. */
void pattern_count_add(struct pattern_count *count, struct bytes pattern, uint32_t n)
{
    uint64_t steps;
    if (pattern_count_is_exhausted(count))
        return;
    bool is_match = pattern_matches_within(pattern, count->channel, QUICK_MATCH_STEPS, &steps);
    count->quick_steps += steps + CALL_STEPS;
    if (steps > QUICK_MATCH_STEPS && count->slow_steps < COUNT_SLOW_STEPS) {
        is_match = pattern_matches_within(pattern, count->channel, PATTERN_STEPS_MAX, &steps);
        count->slow_steps += steps;
    }
    count->n += is_match ? n : 0;
}

struct search {
    const struct pattern_index *index;
    struct bytes text;
    void (*each)(void *ctx, const struct pattern_link *x);
    void *ctx;
};

static void try_all(const struct search *s)
{
    for (size_t i = 0; i < s->index->by_gram.cap; i++)
        for (const struct hashtable_link *x = s->index->by_gram.list[i]; x != NULL; x = x->next)
            s->each(s->ctx, pattern_of(x));
}

static void try_hash(const struct search *s, size_t len, uint64_t hash)
{
    for (const struct hashtable_link *x = hashtable_first(&s->index->by_gram, hash); x != NULL; x = hashtable_next(x))
        if (pattern_of(x)->gram_len == len)
            s->each(s->ctx, pattern_of(x));
}

/* A gram may occur more than once in the text, and its patterns must be reported only once. */
static void try_grams(const struct search *s, size_t len)
{
    uint64_t tried[TEXT_BYTES_MAX];
    size_t n = 0;
    for (size_t at = 0; at + len <= s->text.len; at++) {
        uint64_t hash = hash_of(bytes_at(s->text.base + at, len));
        if (hashtable_first(&s->index->by_gram, hash) == NULL)
            continue;
        size_t i = 0;
        while (i < n && tried[i] != hash)
            i++;
        if (i < n)
            continue;
        tried[n++] = hash;
        try_hash(s, len, hash);
    }
}

void pattern_index_candidates(const struct pattern_index *index, struct bytes text,
                              void (*each)(void *ctx, const struct pattern_link *x), void *ctx)
{
    const struct search s = {index, text, each, ctx};
    if (text.len > TEXT_BYTES_MAX) {
        try_all(&s);
        return;
    }
    try_hash(&s, 0, hash_of((struct bytes){0}));
    for (size_t len = 1; len <= PATTERN_GRAM_MAX; len++)
        if (index->n_of_len[len] > 0)
            try_grams(&s, len);
}
