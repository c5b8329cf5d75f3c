/* test_node_account.c - what a peer sends as its account, sound and not. */
#include "node/server/web/account.h"
#include "store/base/little.h"
#include "tests/support/unit.h"
#include <stdlib.h>

#define N_SLOW_AT 32

static uint8_t frame[ACCOUNT_BYTES_MAX + 1];

static size_t encode_with_texts_of(size_t len)
{
    static const char letters[1000] = "abcdef";
    struct account a = {
        1, UINT64_MAX, 3, 4, bytes_at(letters, len), bytes_at(letters + 1, len), .n_slow = ACCOUNT_SLOW_MAX};
    for (size_t i = 0; i < a.n_slow; i++)
        a.slow[i] = (struct account_slow){5, i, {.us[PHASE_READ] = 6}, a.version, a.readyz, bytes_at(letters + 2, len)};
    memset(frame, 0, sizeof frame);
    return account_encode(&a, frame);
}

TEST(the_largest_arrives)
{
    struct account a;
    assert_true(account_decode(bytes_at(frame, encode_with_texts_of(900)), &a));
    assert_true(a.behind == 1 && a.disk_free_bytes == ACCOUNT_UNKNOWN && a.n_clients == 3 && a.n_blocked == 4);
    assert_true(a.version.base[0] == 'a' && a.readyz.base[0] == 'b');
    const struct account_slow *last = &a.slow[a.n_slow - 1];
    assert_true(last->wall_s == 5 && last->us == ACCOUNT_SLOW_MAX - 1 && last->phases.us[PHASE_READ] == 6);
    assert_true(last->command.base[0] == 'a' && last->address.base[0] == 'b' && last->name.base[0] == 'c');
    assert_int_equal(last->name.len, ACCOUNT_TEXT_MAX);
}

TEST(no_part_of_one_is_taken)
{
    struct account a;
    assert_false(account_decode(bytes_at(NULL, 0), &a));
    for (size_t len = encode_with_texts_of(3) - 1; len > 0; len--) {
        uint8_t *part = malloc(len); /* So that a sanitizer sees a read past its end. */
        assert_false(account_decode(bytes_at(memcpy(part, frame, len), len), &a));
        free(part);
    }
}

TEST(limits_hold)
{
    struct account a;
    struct bytes padded = bytes_at(frame, ACCOUNT_BYTES_MAX);
    encode_with_texts_of(3);
    assert_true(account_decode(padded, &a));
    assert_false(account_decode(bytes_at(frame, ACCOUNT_BYTES_MAX + 1), &a));
    little_put_u64(frame + N_SLOW_AT, ACCOUNT_SLOW_MAX + 1);
    assert_false(account_decode(padded, &a));
    encode_with_texts_of(3);
    little_put_u64(frame, ACCOUNT_UNKNOWN + 1);
    assert_false(account_decode(padded, &a));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
