/* user_rows.h - the calls of store/rows/rows.h for SPACE_KEYS. */
#pragma once
#include "store/rows/rows.h"

static inline const struct row *rows_get(struct rows *r, const void *key, size_t len)
{
    return rows_get_in(r, SPACE_KEYS, key, len);
}

static inline void rows_put(struct rows *r, const void *key, size_t len, uint8_t type, const void *value,
                            size_t value_len, uint64_t version, int64_t expire_ms, int64_t wall_ms)
{
    rows_put_in(r, SPACE_KEYS, key, len, type, value, value_len, version, expire_ms, wall_ms);
}

static inline void rows_set_expiry(struct rows *r, const void *key, size_t len, uint64_t version, int64_t expire_ms,
                                   int64_t wall_ms)
{
    rows_set_expiry_in(r, SPACE_KEYS, key, len, version, expire_ms, wall_ms);
}

static inline bool rows_delete(struct rows *r, const void *key, size_t len)
{
    return rows_delete_in(r, SPACE_KEYS, key, len);
}

static inline void rows_clear(struct rows *r)
{
    rows_clear_in(r, SPACE_KEYS);
}

static inline void rows_walk(struct rows *r, uint64_t from, bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    rows_walk_in(r, SPACE_KEYS, from, each, ctx);
}

static inline uint64_t rows_count(const struct rows *r)
{
    return rows_total(r, SPACE_KEYS).count;
}

static inline uint64_t rows_expiring(const struct rows *r)
{
    return rows_total(r, SPACE_KEYS).expiring;
}
