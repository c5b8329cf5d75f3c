/* account.c - the largest account fits its buffer, so writing checks nothing. Reading goes on with zeros after a fault,
 * and is judged at its end. */
#include "node/server/web/account.h"
#include "store/base/little.h"
#include <assert.h>

#define HEAD_BYTES_MAX (5 * 8 + 2 * (1 + ACCOUNT_TEXT_MAX))
#define SLOW_BYTES_MAX ((2 + PHASES_N) * 8 + 3 * (1 + ACCOUNT_TEXT_MAX))
static_assert(HEAD_BYTES_MAX + ACCOUNT_SLOW_MAX * SLOW_BYTES_MAX <= ACCOUNT_BYTES_MAX, "every account fits");
static_assert(PHASES_N == 8, "other versions read eight phases");

static void put_number(uint8_t **at, uint64_t n)
{
    little_put_u64(*at, n < ACCOUNT_UNKNOWN ? n : ACCOUNT_UNKNOWN);
    *at += 8;
}

static void put_text(uint8_t **at, struct bytes text)
{
    size_t len = text.len < ACCOUNT_TEXT_MAX ? text.len : ACCOUNT_TEXT_MAX;
    **at = (uint8_t)len;
    if (len > 0)
        memcpy(*at + 1, text.base, len);
    *at += 1 + len;
}

static void put_slow(uint8_t **at, const struct account_slow *s)
{
    put_number(at, s->wall_s);
    put_number(at, s->us);
    for (unsigned i = 0; i < PHASES_N; i++)
        put_number(at, s->phases.us[i]);
    put_text(at, s->command);
    put_text(at, s->address);
    put_text(at, s->name);
}

size_t account_encode(const struct account *a, uint8_t out[ACCOUNT_BYTES_MAX])
{
    assert(a->n_slow <= ACCOUNT_SLOW_MAX);
    uint8_t *at = out;
    put_number(&at, a->behind);
    put_number(&at, a->disk_free_bytes);
    put_number(&at, a->n_clients);
    put_number(&at, a->n_blocked);
    put_number(&at, a->n_slow);
    put_text(&at, a->version);
    put_text(&at, a->readyz);
    for (size_t i = 0; i < a->n_slow; i++)
        put_slow(&at, &a->slow[i]);
    return (size_t)(at - out);
}

struct reading {
    struct bytes left;
    bool failed;
};

static struct bytes take(struct reading *r, size_t len)
{
    r->failed |= len > r->left.len;
    if (r->failed)
        return bytes_of_text("");
    struct bytes taken = bytes_at(r->left.base, len);
    r->left = bytes_at(r->left.base + len, r->left.len - len);
    return taken;
}

static uint64_t take_number(struct reading *r, uint64_t max)
{
    struct bytes b = take(r, 8);
    uint64_t n = b.len == 8 ? little_u64(b.base) : 0;
    r->failed |= n > max;
    return r->failed ? 0 : n;
}

static struct bytes take_text(struct reading *r)
{
    struct bytes len = take(r, 1);
    return take(r, len.len == 1 ? len.base[0] : 0);
}

static void take_slow(struct reading *r, struct account_slow *s)
{
    s->wall_s = take_number(r, ACCOUNT_UNKNOWN);
    s->us = take_number(r, ACCOUNT_UNKNOWN);
    for (unsigned i = 0; i < PHASES_N; i++)
        s->phases.us[i] = take_number(r, ACCOUNT_UNKNOWN);
    s->command = take_text(r);
    s->address = take_text(r);
    s->name = take_text(r);
}

bool account_decode(struct bytes in, struct account *ret)
{
    struct reading r = {.left = in, .failed = in.len > ACCOUNT_BYTES_MAX};
    struct account a = {0};
    a.behind = take_number(&r, ACCOUNT_UNKNOWN);
    a.disk_free_bytes = take_number(&r, ACCOUNT_UNKNOWN);
    a.n_clients = take_number(&r, ACCOUNT_UNKNOWN);
    a.n_blocked = take_number(&r, ACCOUNT_UNKNOWN);
    a.n_slow = (size_t)take_number(&r, ACCOUNT_SLOW_MAX);
    a.version = take_text(&r);
    a.readyz = take_text(&r);
    for (size_t i = 0; i < a.n_slow; i++)
        take_slow(&r, &a.slow[i]);
    if (!r.failed)
        *ret = a;
    return !r.failed;
}
