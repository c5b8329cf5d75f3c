/* fuzz_reply.h - whatever the state answers can be told to a client, in either protocol. */
#pragma once
#include "node/server/dispatch/reply.h"
#include "node/resp/value.h"
#include "store/codec/outcome.h"
#include "tests/fuzz/fuzz.h"

static inline void fuzz_reply_check(const struct outcome_buf *out)
{
    for (int proto = 2; proto <= 3; proto++) {
        struct buf reply = {0};
        struct resp_value *v = NULL;
        size_t used = 0;
        reply_outcome(&reply, proto, out->base, out->len);
        fuzz_must(resp_value_parse(reply.text, reply.len, &used, &v) == RESP_VALUE_DONE && used == reply.len,
                  "a reply is one whole value");
        resp_value_free(v);
        buf_release(&reply);
    }
}
