/* work_move.c - tokens that move from key to key, and listings of them.
 *
 * Each token is a key "mvT:N". A move renames it to "mvT:N+1", which has an unrelated place in the order of a walk. A
 * listing is a KEYS over all tokens. It must contain every token exactly once, although moves are applied between its
 * slices, and no token may be at an earlier step than an earlier reply has shown.
 *
 * A page of VLIST must be in order, and contain every token between its start and the start of the next page. Its
 * revision must be exact: a token that it shows may move on only at a later revision, or a watch would miss that. */
#include "tests/sim/workloads/workload.h"

#define TOKENS 12
#define NAME_BYTES 32
#define READ_PERCENT 40

enum { CREATE, MOVE, LIST, PAGE, PEEK /* A cheap read, whose reply must not overtake that of a listing. */ };

static struct token_seen {
    uint64_t step;                       /* The highest that a reply has shown. */
    uint64_t since;                      /* When, in the order of requests and replies. */
    uint64_t paged_step, paged_revision; /* From the page with the highest revision that has shown it. */
} tokens[TOKENS];
static bool created;

static void begin(void)
{
    memset(tokens, 0, sizeof tokens);
    created = false;
}

static void choose(struct op *op)
{
    op->is_write = !created || !percent(CHANCE_CLIENTS, READ_PERCENT);
    op->kind = !created ? CREATE : op->is_write ? MOVE : percent(CHANCE_CLIENTS, 50) ? LIST : PEEK;
    op->key = below(CHANCE_CLIENTS, TOKENS);
    op->value = tokens[op->key].step;
    if (op->kind == LIST && percent(CHANCE_CLIENTS, 50)) {
        op->kind = PAGE;
        op->value = between(CHANCE_CLIENTS, 1, TOKENS); /* COUNT */
    }
}

/* ':' gives the least name that the token can have, and ';' a name after all of them. */
static struct bytes bound_of(char name[NAME_BYTES], uint64_t token, char end)
{
    snprintf(name, NAME_BYTES, "mv%llu%c", (unsigned long long)token, end);
    return bytes_of_text(name);
}

/* An MSETNX with one key that never moves, so that it takes effect only once. */
static long encode_create(struct buf *buf)
{
    char pairs[TOKENS * NAME_BYTES], *end = pairs;
    for (int t = 0; t < TOKENS; t++)
        end += sprintf(end, " mv%d:0 1", t);
    return words_format(buf, "MSETNX tokens\texist 1%s", pairs);
}

static long encode(const struct op *op, struct buf *buf)
{
    unsigned long long token = op->key, value = op->value;
    if (op->kind == CREATE)
        return encode_create(buf);
    if (op->kind == LIST)
        return words_format(buf, "KEYS mv*");
    if (op->kind == PAGE)
        return words_format(buf, "VLIST mv FROM mv%llu: COUNT %llu", token, value);
    if (op->kind == PEEK)
        return words_format(buf, "EXISTS mv%llu:%llu", token, value);
    return words_format(buf, "RENAME mv%llu:%llu mv%llu:%llu", token, value, token, value + 1);
}

static void note_step(uint64_t token, uint64_t step)
{
    if (step <= tokens[token].step)
        return;
    tokens[token].step = step;
    tokens[token].since = clients_order();
}

/* Returns the token of a listed key. */
static uint64_t check_key(const struct op *op, struct response key, bool listed[TOKENS], uint64_t *ret_step)
{
    char name[NAME_BYTES], *colon;
    response_copy_text(key, name, sizeof name);
    uint64_t token = strtoull(name + 2, &colon, 10), step = strtoull(colon + 1, NULL, 10);
    if (token >= TOKENS || listed[token])
        fail("a listing has %s, which is no token or is there twice", name);
    if (step < tokens[token].step && tokens[token].since < op->ask_order)
        fail("a listing has %s, which had moved on before the listing was requested", name);
    listed[token] = true;
    note_step(token, step);
    *ret_step = step;
    return token;
}

static void check_listing(const struct op *op, struct response keys)
{
    bool listed[TOKENS] = {false};
    uint64_t step;
    if (response_count(keys) != TOKENS)
        fail("a listing of %d tokens has %zu keys", TOKENS, response_count(keys));
    for (size_t i = 0; i < TOKENS; i++)
        check_key(op, response_take(&keys), listed, &step);
    tally("move: listings", 1);
}

static void check_revision(struct token_seen *t, uint64_t step, uint64_t version, uint64_t revision)
{
    if (version > revision)
        fail("a page of revision %llu has a key of version %llu", (unsigned long long)revision,
             (unsigned long long)version);
    if (step > t->paged_step && version <= t->paged_revision)
        fail("a page of revision %llu lacked the move of revision %llu", (unsigned long long)t->paged_revision,
             (unsigned long long)version);
    if (revision > t->paged_revision) {
        t->paged_step = step;
        t->paged_revision = revision;
    }
}

static void check_complete(const struct op *op, const bool listed[TOKENS], struct response next)
{
    char from[NAME_BYTES], name[NAME_BYTES];
    for (uint64_t t = 0; t < TOKENS; t++) {
        bool is_before = bytes_compare(bound_of(name, t, ':'), bound_of(from, op->key, ':')) < 0;
        bool is_after =
            next.head.tag == OUTCOME_BULK && bytes_compare(bound_of(name, t, ';'), response_bytes(next)) > 0;
        if (listed[t] ? is_before : !is_before && !is_after)
            fail("a page from %s %s token %llu", from, listed[t] ? "has" : "lacks", (unsigned long long)t);
    }
}

static void check_page(const struct op *op, struct response r)
{
    enum { KEY, VALUE, TYPE, VERSION };
    bool listed[TOKENS] = {false};
    struct response entries = response_at(r, 0);
    struct bytes last = {0};
    for (size_t left = response_count(entries); left > 0; left--) {
        struct response entry = response_take(&entries), key = response_at(entry, KEY);
        if (bytes_compare(last, response_bytes(key)) >= 0)
            fail("a page is not in order");
        last = response_bytes(key);
        uint64_t step, token = check_key(op, key, listed, &step);
        check_revision(&tokens[token], step, response_int(response_at(entry, VERSION)),
                       response_int(response_at(r, 2)));
    }
    check_complete(op, listed, response_at(r, 1));
    tally("move: pages", 1);
}

static void answered(struct op *op, struct response r)
{
    if (op->kind == CREATE)
        created = true;
    if (op->kind == LIST)
        check_listing(op, r);
    if (op->kind == PAGE)
        check_page(op, r);
    if (op->kind != MOVE || r.head.tag != OUTCOME_OK)
        return; /* A move fails if the token has moved since it was last seen. */
    note_step(op->key, op->value + 1);
    tally("move: moves", 1);
}

const struct workload work_move = {"move", 3, begin, choose, encode, answered};
