/* session_row.h - parses the row of a session, for session.c and its checker. session.c describes the format. */
#pragma once
#include "store/base/little.h"
#include "store/rows/rows.h"
#include <assert.h>

enum {
    AT_ACKNOWLEDGED = 0,
    AT_LAST_SERIAL = 8,
    AT_OPENED = 16,
    AT_N_ANSWERS = 24,
    AT_N_LOCKS = 28,
    AT_NAME_LEN = 32,
    AT_NAME = 33,
};
#define ANSWER_HEAD_BYTES 12
#define OWNER_HEAD_BYTES 20
#define LOCK_HEAD_BYTES 2
#define OPENED_BITS 40
#define OPENED_MASK ((UINT64_C(1) << OPENED_BITS) - 1)

/* A value taken apart; the parts lie in the row. */
struct session {
    uint64_t acknowledged, last_serial, opened_ms, owner, owner_created;
    uint32_t n_answers, n_locks;
    struct bytes name, locks, owner_name, answers;
};

static inline struct bytes lock_at(const uint8_t *at)
{
    return (struct bytes){.base = at + LOCK_HEAD_BYTES, .len = little_u16(at)};
}

static inline bool is_spread(const struct session *s)
{
    return s->n_locks > 0 && lock_at(s->locks.base).len == 0;
}

[[nodiscard]] static inline struct session session_parse(const struct row *row)
{
    const uint8_t *v = row->value, *end = v + row->value_len;
    assert(row->value_len >= AT_NAME && row->value_len >= (size_t)AT_NAME + v[AT_NAME_LEN]);
    struct session s = {.acknowledged = little_u64(v + AT_ACKNOWLEDGED),
                        .last_serial = little_u64(v + AT_LAST_SERIAL),
                        .opened_ms = little_u64(v + AT_OPENED) & OPENED_MASK,
                        .owner = little_u64(v + AT_OPENED) >> OPENED_BITS,
                        .n_answers = little_u32(v + AT_N_ANSWERS),
                        .n_locks = little_u32(v + AT_N_LOCKS),
                        .name = {.base = v + AT_NAME, .len = v[AT_NAME_LEN]}};
    const uint8_t *at = s.name.base + s.name.len;
    s.locks.base = at;
    for (uint32_t i = 0; i < s.n_locks; i++) {
        assert(end - at >= LOCK_HEAD_BYTES && (size_t)(end - at) >= LOCK_HEAD_BYTES + lock_at(at).len);
        at += LOCK_HEAD_BYTES + lock_at(at).len;
        if (is_spread(&s))
            break;
    }
    s.locks.len = (size_t)(at - s.locks.base);
    if (end - at >= OWNER_HEAD_BYTES && little_u64(at) == 0) {
        s.owner_created = little_u64(at + 12);
        s.owner_name = bytes_at(at + OWNER_HEAD_BYTES, little_u32(at + 8));
        assert(s.owner_name.len <= (size_t)(end - s.owner_name.base));
        at = s.owner_name.base + s.owner_name.len;
    }
    s.answers = (struct bytes){.base = at, .len = (size_t)(end - at)};
    return s;
}

struct answer {
    uint64_t serial;
    struct bytes outcome;
};

/* The answer at *at; false at the end. */
static inline bool answer_next(struct bytes answers, size_t *at, struct answer *ret)
{
    if (*at == answers.len)
        return false;
    const uint8_t *head = answers.base + *at;
    assert(answers.len - *at >= ANSWER_HEAD_BYTES);
    *ret = (struct answer){.serial = little_u64(head),
                           .outcome = {.base = head + ANSWER_HEAD_BYTES, .len = little_u32(head + 8)}};
    assert(answers.len - *at - ANSWER_HEAD_BYTES >= ret->outcome.len);
    *at += ANSWER_HEAD_BYTES + ret->outcome.len;
    return true;
}

static inline bool find_answer(const struct session *s, uint64_t serial, struct answer *ret)
{
    size_t at = 0;
    while (answer_next(s->answers, &at, ret))
        if (ret->serial == serial)
            return true;
    return false;
}
