/* test_raft_crc32c.c - known vectors, and the library against the definition. */
#include <stddef.h>
#include <stdint.h>
#include "raft/log/crc32c.h"
#include "tests/support/unit.h"
#include <string.h>
#include <sys/mman.h>

static void check(const void *bytes, size_t len, uint32_t want)
{
    assert_int_equal(crc32c(0, bytes, len), want);
}

/* RFC 3720 appendix B.4, and the check value every catalogue gives. */
TEST(known_vectors)
{
    uint8_t bytes[32];
    memset(bytes, 0, sizeof bytes);
    check(bytes, sizeof bytes, 0x8a9136aa);
    memset(bytes, 0xff, sizeof bytes);
    check(bytes, sizeof bytes, 0x62a8ab43);
    for (uint8_t i = 0; i < 32; i++)
        bytes[i] = i;
    check(bytes, sizeof bytes, 0x46dd794e);
    for (uint8_t i = 0; i < 32; i++)
        bytes[i] = (uint8_t)(31 - i);
    check(bytes, sizeof bytes, 0x113fdb5c);
    check("123456789", 9, 0xe3069283);
    check("", 0, 0);
}

static uint32_t bit_by_bit(uint32_t crc, const uint8_t *bytes, size_t len)
{
    crc = ~crc;
    for (size_t i = 0; i < len; i++) {
        crc ^= bytes[i];
        for (int bit = 0; bit < 8; bit++)
            crc = crc & 1 ? crc >> 1 ^ 0x82f63b78 : crc >> 1;
    }
    return ~crc;
}

static void check_whole_and_in_two_pieces(const uint8_t *bytes, size_t len)
{
    uint32_t want = bit_by_bit(7, bytes, len);
    size_t cut = len * 5 / 9;
    assert_int_equal(crc32c(7, bytes, len), want);
    assert_int_equal(crc32c(crc32c(7, bytes, cut), bytes + cut, len - cut), want);
}

/* The library is written in assembly, where no sanitizer would notice a read outside the bytes. */
TEST(every_length_matches_the_definition_next_to_unreadable_pages)
{
    constexpr size_t page = 1 << 16;
    uint8_t *pages = mmap(nullptr, 3 * page, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), *bytes = pages + page;
    assert_int_equal(mprotect(bytes, page, PROT_READ | PROT_WRITE), 0);
    for (size_t i = 0; i < page; i++)
        bytes[i] = (uint8_t)(i * 167 + (i >> 3) + (i >> 9));
    for (size_t len = 0; len <= page; len += len < 3300 ? 1 : 997) {
        check_whole_and_in_two_pieces(bytes, len);
        check_whole_and_in_two_pieces(bytes + page - len, len);
    }
    munmap(pages, 3 * page);
}

TEST(a_length_may_exceed_int_max)
{
    constexpr size_t piece = 1 << 20;
    constexpr size_t len = 2049 * piece;
    uint8_t *bytes = mmap(nullptr, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    assert_ptr_not_equal(bytes, MAP_FAILED);
    bytes[0] = bytes[len / 2] = bytes[len - 1] = 1;
    uint32_t want = 0;
    for (size_t at = 0; at < len; at += piece)
        want = crc32c(want, bytes + at, piece);
    check(bytes, len, want);
    munmap(bytes, len);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
