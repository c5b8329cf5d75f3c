/* space.c - see space.h */
#include "raft/log/space.h"

#define SPACE_ASK_MS 50

static uint64_t wanted(const struct space *s)
{
    return s->reserve_bytes + s->claim_bytes;
}

bool space_is_low(struct space *s)
{
    const struct io_ops *ops = s->io->ops;
    uint64_t now_ms = ops->now_ms(s->io), want = wanted(s);
    if (ops->space == NULL)
        return false;
    if (s->asked_ms == 0 || now_ms >= s->asked_ms + SPACE_ASK_MS) {
        s->asked_ms = now_ms;
        if (ops->space(s->io, &s->bytes) != 0)
            s->bytes = UINT64_MAX;
    }
    s->low = s->bytes < (s->low ? want + want / 4 : want);
    return s->low;
}

bool space_has_beyond(const struct space *s, uint64_t bytes)
{
    return s->asked_ms == 0 || s->bytes >= wanted(s) + bytes;
}
