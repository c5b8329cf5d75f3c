/* store_read.h - one read with the full work limit. */
#pragma once
#include "store/base/work.h"
#include "store/store.h"

/* *ret_used: the bytes of the encoded command. */
static inline int store_read(struct store *s, const uint8_t *command, size_t len, uint64_t now_ms,
                             struct outcome_buf *ret, size_t *ret_used)
{
    struct store_read_result result = {0};
    int rc = store_read_within(s, command, len, now_ms, WORK_COMMAND_MAX, ret, &result);
    *ret_used = result.used;
    return rc;
}
