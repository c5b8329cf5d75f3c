/* test_node_reply.c - outcomes as RESP2 and RESP3, malformed ones, and refusals. */
#include "node/server/dispatch/table.h"
#include "node/server/dispatch/reply.h"
#include "node/server/requests/requests_internal.h"
#include "store/codec/outcome.h"
#include "store/coordination/lock.h"
#include "store/coordination/session.h"
#include "store/coordination/wait.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

static_assert(SESSIONS_MAX == 200000 && SESSION_LOCKS_MAX == 1024, "reply.h states these limits");
static_assert(WAIT_QUEUE_MAX == 20000 && WAIT_KEYS_MAX == 1024, "reply.h states these limits");
static_assert(LOCK_QUEUE_MAX == 20000 && SESSION_ANSWERS_BYTES_MAX >> 20 == 1, "reply.h states these limits");

static void expect_reply(const struct outcome_buf *o, int proto, const char *want)
{
    struct buf b = {0};
    reply_outcome(&b, proto, o->base, o->len);
    assert_false(b.failed);
    assert_int_equal(b.len, strlen(want));
    assert_memory_equal(b.text, want, b.len);
    buf_release(&b);
}

TEST(every_tag_has_its_form)
{
    struct outcome_buf o = {0};
    outcome_array(&o, 7);
    outcome_nil(&o);
    outcome_ok(&o);
    outcome_int(&o, -5);
    outcome_bulk(&o, "a\0b", 3);
    outcome_simple(&o, "string");
    outcome_map(&o, 1);
    outcome_bulk(&o, "k", 1);
    outcome_array(&o, 0);
    outcome_refusal(&o, REFUSAL_WRONGTYPE, NULL, 0);
    assert_false(o.failed);
    static const char two[] = "*7\r\n$-1\r\n+OK\r\n:-5\r\n$3\r\na\0b\r\n+string\r\n*2\r\n$1\r\nk\r\n*0\r\n"
                              "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
    static const char three[] = "*7\r\n_\r\n+OK\r\n:-5\r\n$3\r\na\0b\r\n+string\r\n%1\r\n$1\r\nk\r\n*0\r\n"
                                "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
    struct buf b = {0};
    reply_outcome(&b, 2, o.base, o.len);
    assert_int_equal(b.len, sizeof two - 1);
    assert_memory_equal(b.text, two, b.len);
    b.len = 0;
    reply_outcome(&b, 3, o.base, o.len);
    assert_int_equal(b.len, sizeof three - 1);
    assert_memory_equal(b.text, three, b.len);
    buf_release(&b);
    outcome_buf_release(&o);
}

TEST(each_refusal_has_words)
{
    static const struct {
        enum refusal code;
        const char *want;
    } rows[] = {
        {REFUSAL_NOT_INTEGER, "-ERR value is not an integer or out of range\r\n"},
        {REFUSAL_NOT_FLOAT, "-ERR value is not a valid float\r\n"},
        {REFUSAL_OVERFLOW, "-ERR increment or decrement would overflow\r\n"},
        {REFUSAL_NAN_OR_INFINITY, "-ERR increment would produce NaN or Infinity\r\n"},
        {REFUSAL_NO_SUCH_KEY, "-ERR no such key\r\n"},
        {REFUSAL_VALUE_TOO_LONG, "-ERR string exceeds maximum allowed size (proto-max-bulk-len): the limit is because "
                                 "bytes (max_value_bytes)\r\n"},
        {REFUSAL_INVALID_CURSOR, "-ERR invalid cursor\r\n"},
        {REFUSAL_REPLY_TOO_LARGE,
         "-TOOLARGE the reply would be too large (limit: because bytes); request less at a time\r\n"},
        {REFUSAL_BATCH_TOO_LARGE, "-OVERLOADED the replies to earlier commands in the same log entry are too large "
                                  "(limit: 64 MiB); nothing was done, "
                                  "try again later\r\n"},
        {REFUSAL_GROWN_TOO_LARGE, "-TOOLARGE earlier commands have created too much data in this transaction or script "
                                  "(limit: because bytes); this command was not run\r\n"},
        {REFUSAL_TOO_COSTLY,
         "-TOOLARGE the transaction has reached the work limit of about half a second; this command was not run\r\n"},
        {(enum refusal)999, "-ERR refused (999): because\r\n"},
    };
    for (size_t i = 0; i < countof(rows); i++) {
        struct outcome_buf o = {0};
        outcome_refusal(&o, rows[i].code, "because", 7);
        expect_reply(&o, 2, rows[i].want);
        outcome_buf_release(&o);
    }
}

/* What a script calls a number is one for RESP3 only if clients can read it as one. */
TEST(numbers_that_are_none_are_text)
{
    static const struct {
        bool big;
        const char *text, *want;
    } rows[] = {
        {false, "1.5e+300", ",1.5e+300\r\n"},
        {false, "-inf", ",-inf\r\n"},
        {false, "nan", ",nan\r\n"},
        {false, "", "$0\r\n\r\n"},
        {false, "1.5x", "$4\r\n1.5x\r\n"},
        {false, "0x1", "$3\r\n0x1\r\n"},
        {false, " 1", "$2\r\n 1\r\n"},
        {true, "-12345678901234567890", "(-12345678901234567890\r\n"},
        {true, "", "$0\r\n\r\n"},
        {true, "-", "$1\r\n-\r\n"},
        {true, "1\r\n2", "$4\r\n1\r\n2\r\n"},
    };
    for (size_t i = 0; i < countof(rows); i++) {
        struct outcome_buf o = {0};
        (rows[i].big ? outcome_big_number : outcome_double)(&o, rows[i].text, strlen(rows[i].text));
        expect_reply(&o, 3, rows[i].want);
        outcome_buf_release(&o);
    }
}

/* Cut anywhere, or with any byte changed, an outcome gives one whole reply. */
TEST(malformed_outcomes_are_answered)
{
    struct outcome_buf o = {0};
    outcome_array(&o, 2);
    outcome_bulk(&o, "abc", 3);
    outcome_int(&o, 1);
    for (size_t cut = 0; cut < o.len; cut++) {
        struct buf b = {0};
        reply_outcome(&b, 2, o.base, cut);
        assert_true(b.len > 9);
        assert_memory_equal(b.text, "-UNKNOWN ", 9);
        buf_release(&b);
    }
    for (size_t at = 0; at < o.len; at++) {
        struct buf b = {0};
        uint8_t *bytes = test_malloc(o.len);
        memcpy(bytes, o.base, o.len);
        bytes[at] ^= 0x55;
        reply_outcome(&b, 2, bytes, o.len);
        assert_false(b.failed);
        assert_true(b.len > 0);
        buf_release(&b);
        test_free(bytes);
    }
    outcome_buf_release(&o);
}

TEST(unknown_commands_are_told_in_redis_words)
{
    char text[ENCODING_ERROR_MAX], many[400];
    memset(many, 'x', sizeof many);
    struct bytes args[] = {bytes_at(many, sizeof many), bytes_at("ab", 2), bytes_at(many, sizeof many),
                           bytes_at("c", 1)};
    reply_unknown_command(text, sizeof text, args, 4);
    assert_int_equal(strlen(text),
                     strlen("ERR unknown command '', with args beginning with: 'ab' '' ") + 128 + 128 - 5);
    reply_unknown_command(text, 40, args, 4);
    assert_int_equal(strlen(text), 39);
}

TEST(each_failure_has_its_code)
{
    static const char *const want[] = {
        [REQUEST_NO_LEADER] = "-CLUSTERDOWN no leader",
        [REQUEST_NO_QUORUM] = "-CLUSTERDOWN no quorum",
        [REQUEST_NO_LINK] = "-TRYAGAIN ",
        [REQUEST_UNKNOWN] = "-UNKNOWN ",
        [REQUEST_NO_SPACE] = "-MISCONF no space",
        [REQUEST_STOPPING] = "-CLUSTERDOWN ",
        [REQUEST_UNBLOCKED] = "-UNBLOCKED ",
        [REQUEST_UNBLOCKED_BY_CLIENT] = "-UNBLOCKED ",
        [REQUEST_OVERLOADED] = "-OVERLOADED ",
        [REQUEST_FLOODED] = "-OVERLOADED ",
        [REQUEST_QUEUE_FULL] = "-OVERLOADED ",
        [REQUEST_TOO_LARGE] = "-TOOLARGE ",
        [REQUEST_NO_MEMORY] = "-OVERLOADED ",
        [REQUEST_HEALING] = "-CLUSTERDOWN ",
        [REQUEST_DIVERGED] = "-CLUSTERDOWN ",
    };
    static const struct requests without_quota;
    for (size_t why = REQUEST_NO_LEADER; why < countof(want); why++) {
        struct buf b = {0};
        reply_failure(&b, &without_quota, (enum request_failure)why);
        assert_memory_equal(b.text, want[why], strlen(want[why]));
        buf_release(&b);
    }
}

int main(void)
{
    return unit_run(NULL, NULL);
}
