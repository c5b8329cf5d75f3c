/* work_move.c - tokens that move from key to key, and listings of them.
 *
 * Each token is a key "mvT:N". A move renames it to "mvT:N+1", which has an unrelated place in the order of a walk. A
 * listing is a KEYS over all tokens. It must contain every token exactly once, although moves are applied between its
 * slices, and no token may be at an earlier step than an earlier reply has shown. */
#include "tests/sim/clients.h"
#include "tests/sim/words.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOKENS 12
#define NAME_BYTES 32
#define READ_PERCENT 40

enum { CREATE, MOVE, LIST, PEEK /* A cheap read, whose reply must not overtake that of a listing. */ };

static struct token {
    uint64_t step;  /* The highest that a reply has shown. */
    uint64_t since; /* When, in the order of requests and replies. */
} tokens[TOKENS];
static bool created;
static uint64_t moves, listings;

static void begin(void)
{
    memset(tokens, 0, sizeof tokens);
    created = false;
    moves = listings = 0;
}

static void choose(struct op *op)
{
    op->is_write = !created || !percent(CHANCE_CLIENTS, READ_PERCENT);
    op->kind = !created ? CREATE : op->is_write ? MOVE : percent(CHANCE_CLIENTS, 50) ? LIST : PEEK;
    op->key = below(CHANCE_CLIENTS, TOKENS);
    op->value = tokens[op->key].step;
}

static struct bytes name_of(char name[NAME_BYTES], uint64_t token, uint64_t step)
{
    snprintf(name, NAME_BYTES, "mv%llu:%llu", (unsigned long long)token, (unsigned long long)step);
    return text_of(name);
}

/* An MSETNX with one key that never moves, so that it takes effect only once. */
static long encode_create(struct command_buf *buf)
{
    char names[TOKENS][NAME_BYTES];
    struct bytes args[2 * TOKENS + 2] = {text_of("tokens exist"), text_of("1")};
    for (size_t t = 0; t < TOKENS; t++) {
        args[2 * t + 2] = name_of(names[t], t, 0);
        args[2 * t + 3] = text_of("1");
    }
    return words_add(buf, OP_MSET, CMD_NX, NULL, 0, args, 2 * TOKENS + 2);
}

static long encode(const struct op *op, struct command_buf *buf)
{
    char from[NAME_BYTES], to[NAME_BYTES];
    const struct bytes glob = text_of("mv*");
    const struct bytes names[2] = {name_of(from, op->key, op->value), name_of(to, op->key, op->value + 1)};
    if (op->kind == CREATE)
        return encode_create(buf);
    if (op->kind == LIST)
        return words_add(buf, OP_KEYS, 0, NULL, 0, &glob, 1);
    if (op->kind == PEEK)
        return words_add(buf, OP_EXISTS, 0, NULL, 0, names, 1);
    return words_add(buf, OP_RENAME, 0, NULL, 0, names, 2);
}

static void note_step(uint64_t token, uint64_t step)
{
    if (step > tokens[token].step)
        tokens[token] = (struct token){step, clients_order()};
}

static void check_listing(const struct op *op, const uint8_t *outcome, size_t len)
{
    bool listed[TOKENS] = {false};
    struct outcome o;
    size_t at = outcome_next(outcome, len, &o);
    if (o.tag != OUTCOME_ARRAY || o.n != TOKENS)
        fail("a listing of %d tokens is '%c' with %lld keys", TOKENS, (int)o.tag, (long long)o.n);
    for (size_t i = 0; i < TOKENS; i++) {
        char name[NAME_BYTES] = "", *colon;
        at += outcome_next(outcome + at, len - at, &o);
        memcpy(name, o.bytes, o.len < NAME_BYTES ? o.len : NAME_BYTES - 1);
        uint64_t token = strtoull(name + 2, &colon, 10), step = strtoull(colon + 1, NULL, 10);
        if (token >= TOKENS || listed[token])
            fail("a listing has %s, which is no token or is there twice", name);
        if (step < tokens[token].step && tokens[token].since < op->ask_order)
            fail("a listing has %s, which had moved on before the listing was requested", name);
        listed[token] = true;
        note_step(token, step);
    }
    listings++;
}

static void answered(struct op *op, const uint8_t *outcome, size_t len)
{
    if (op->kind == CREATE)
        created = true;
    if (op->kind == LIST)
        check_listing(op, outcome, len);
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
    snprintf(text, bytes, "%llu moves, %llu listings", (unsigned long long)moves, (unsigned long long)listings);
}

const struct workload work_move = {"move", 3, begin, choose, encode, answered, ended, finish, describe};
