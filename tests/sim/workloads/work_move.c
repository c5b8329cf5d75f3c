/* work_move.c - tokens that move from key to key, and listings of them.
 *
 * Each token is a key "mvT:N". A move renames it to "mvT:N+1", which has an unrelated place in the order of a walk. A
 * listing is a KEYS over all tokens. It must contain every token exactly once, although moves are applied between its
 * slices, and no token may be at an earlier step than an earlier reply has shown.
 *
 * A page of VLIST must be in order, and contain every token between its start and the start of the next page. Its
 * revision must be exact: a token that it shows may move on only at a later revision, or a watch would miss that. */
#include "tests/sim/clients.h"
#include "tests/sim/words.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOKENS 12
#define NAME_BYTES 32
#define READ_PERCENT 40

enum { CREATE, MOVE, LIST, PAGE, PEEK /* A cheap read, whose reply must not overtake that of a listing. */ };

static struct token {
    uint64_t step;                       /* The highest that a reply has shown. */
    uint64_t since;                      /* When, in the order of requests and replies. */
    uint64_t paged_step, paged_revision; /* From the page with the highest revision that has shown it. */
} tokens[TOKENS];
static bool created;
static uint64_t moves, listings, pages;

static void begin(void)
{
    memset(tokens, 0, sizeof tokens);
    created = false;
    moves = listings = pages = 0;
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

static struct bytes name_of(char name[NAME_BYTES], uint64_t token, uint64_t step)
{
    snprintf(name, NAME_BYTES, "mv%llu:%llu", (unsigned long long)token, (unsigned long long)step);
    return text_of(name);
}

/* ':' gives the least name that the token can have, and ';' a name after all of them. */
static struct bytes bound_of(char name[NAME_BYTES], uint64_t token, char end)
{
    snprintf(name, NAME_BYTES, "mv%llu%c", (unsigned long long)token, end);
    return text_of(name);
}

/* An MSETNX with one key that never moves, so that it takes effect only once. */
static long encode_create(struct buf *buf)
{
    char names[TOKENS][NAME_BYTES];
    struct bytes args[2 * TOKENS + 2] = {text_of("tokens exist"), text_of("1")};
    for (size_t t = 0; t < TOKENS; t++) {
        args[2 * t + 2] = name_of(names[t], t, 0);
        args[2 * t + 3] = text_of("1");
    }
    return words_add(buf, OP_MSET, CMD_NX, NULL, 0, args, 2 * TOKENS + 2);
}

static long encode(const struct op *op, struct buf *buf)
{
    char from[NAME_BYTES], to[NAME_BYTES];
    const struct bytes glob = text_of("mv*");
    const struct bytes names[2] = {name_of(from, op->key, op->value), name_of(to, op->key, op->value + 1)};
    if (op->kind == CREATE)
        return encode_create(buf);
    if (op->kind == LIST)
        return words_add(buf, OP_KEYS, 0, NULL, 0, &glob, 1);
    if (op->kind == PAGE)
        return words_add(buf, OP_VLIST, 0, (const int64_t[]){(int64_t)op->value, 0}, 2,
                         (const struct bytes[]){text_of("mv"), bound_of(from, op->key, ':')}, 2);
    if (op->kind == PEEK)
        return words_add(buf, OP_EXISTS, 0, NULL, 0, names, 1);
    return words_add(buf, OP_RENAME, 0, NULL, 0, names, 2);
}

static void note_step(uint64_t token, uint64_t step)
{
    if (step <= tokens[token].step)
        return;
    tokens[token].step = step;
    tokens[token].since = clients_order();
}

/* Returns the token of a listed key. */
static uint64_t check_key(const struct op *op, const struct outcome *key, bool listed[TOKENS], uint64_t *ret_step)
{
    char name[NAME_BYTES] = "", *colon;
    memcpy(name, key->bytes, key->len < NAME_BYTES ? key->len : NAME_BYTES - 1);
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

static void check_listing(const struct op *op, const uint8_t *outcome, size_t len)
{
    bool listed[TOKENS] = {false};
    struct outcome o;
    size_t at = outcome_next(outcome, len, &o);
    if (o.tag != OUTCOME_ARRAY || o.n != TOKENS)
        fail("a listing of %d tokens is '%c' with %lld keys", TOKENS, (int)o.tag, (long long)o.n);
    for (size_t i = 0; i < TOKENS; i++) {
        uint64_t step;
        at += outcome_next(outcome + at, len - at, &o);
        check_key(op, &o, listed, &step);
    }
    listings++;
}

static void check_revision(struct token *t, uint64_t step, uint64_t version, uint64_t revision)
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

static void check_complete(const struct op *op, const bool listed[TOKENS], const struct outcome *next)
{
    char from[NAME_BYTES], name[NAME_BYTES];
    for (uint64_t t = 0; t < TOKENS; t++) {
        bool is_before = bytes_compare(bound_of(name, t, ':'), bound_of(from, op->key, ':')) < 0;
        bool is_after =
            next->tag == OUTCOME_BULK && bytes_compare(bound_of(name, t, ';'), bytes_at(next->bytes, next->len)) > 0;
        if (listed[t] ? is_before : !is_before && !is_after)
            fail("a page from %s %s token %llu", from, listed[t] ? "has" : "lacks", (unsigned long long)t);
    }
}

static void check_page(const struct op *op, const uint8_t *outcome, size_t len)
{
    enum { HEAD, KEY, VALUE, TYPE, VERSION, TTL, N_FIELDS };
    bool listed[TOKENS] = {false};
    struct outcome o, entries, next, revision, fields[N_FIELDS];
    struct bytes last = {0};
    size_t at = outcome_next(outcome, len, &o);
    if (o.tag == OUTCOME_REFUSAL && o.n == REFUSAL_UNKNOWN_COMMAND)
        return; /* Below feature level 3. */
    if (o.tag != OUTCOME_ARRAY)
        fail("a VLIST was answered with '%c' %lld", (int)o.tag, (long long)o.n);
    size_t end = at + outcome_span(outcome + at, len - at);
    end += outcome_next(outcome + end, len - end, &next);
    outcome_next(outcome + end, len - end, &revision);
    at += outcome_next(outcome + at, len - at, &entries);
    for (int64_t left = entries.n; left > 0; left--) {
        uint64_t step;
        for (size_t i = 0; i < N_FIELDS; i++)
            at += outcome_next(outcome + at, len - at, &fields[i]);
        if (bytes_compare(last, bytes_at(fields[KEY].bytes, fields[KEY].len)) >= 0)
            fail("a page is not in order");
        last = bytes_at(fields[KEY].bytes, fields[KEY].len);
        uint64_t token = check_key(op, &fields[KEY], listed, &step);
        check_revision(&tokens[token], step, (uint64_t)fields[VERSION].n, (uint64_t)revision.n);
    }
    check_complete(op, listed, &next);
    pages++;
}

static void answered(struct op *op, const uint8_t *outcome, size_t len)
{
    if (op->kind == CREATE)
        created = true;
    if (op->kind == LIST)
        check_listing(op, outcome, len);
    if (op->kind == PAGE)
        check_page(op, outcome, len);
    if (op->kind != MOVE || outcome[0] != OUTCOME_OK)
        return; /* A move fails if the token has moved since it was last seen. */
    note_step(op->key, op->value + 1);
    moves++;
}

static void ended(struct op *op, enum op_end how)
{
    (void)op, (void)how;
}

/* Every listing has been checked when it came. */
static void finish(void)
{
}

static void describe(char *text, size_t bytes)
{
    snprintf(text, bytes, "%llu moves, %llu listings, %llu pages", (unsigned long long)moves,
             (unsigned long long)listings, (unsigned long long)pages);
}

const struct workload work_move = {"move", 3, begin, choose, encode, answered, ended, finish, describe};
