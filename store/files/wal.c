/* wal.c - the checksum runs through the whole file: two sums of 32-bit words, which go on from the header's to each
 * frame's. Source: https://www.sqlite.org/fileformat2.html, section 4.2. */
#include "store/files/wal.h"
#include "store/rows/state_file.h"
#include <endian.h>
#include <stdlib.h>
#include <unistd.h>

#define HEADER_ORDER_AT 3 /* Its lowest bit: the words are big-endian. */
#define HEADER_SALTS_AT 16
#define HEADER_SUMS_AT 24
#define HEAD_SUMS_AT 16
#define CHECK_FRAMES 64 /* Read at a time. */

static uint32_t word_at(const uint8_t *at, bool big_endian)
{
    uint32_t word;
    memcpy(&word, at, sizeof word);
    return big_endian ? be32toh(word) : le32toh(word);
}

static void add_up(uint32_t sums[2], const uint8_t *from, size_t len, bool big_endian)
{
    uint32_t first = sums[0], second = sums[1];
    for (const uint8_t *at = from; at < from + len; at += 8) {
        first += word_at(at, big_endian) + second;
        second += word_at(at + 4, big_endian) + first;
    }
    sums[0] = first;
    sums[1] = second;
}

bool wal_frame_follows(const uint8_t *header, const uint8_t *head_before, const uint8_t *frame)
{
    const bool big_endian = (header[HEADER_ORDER_AT] & 1) != 0;
    uint32_t sums[2] = {word_at(head_before + HEAD_SUMS_AT, true), word_at(head_before + HEAD_SUMS_AT + 4, true)};
    add_up(sums, frame, WAL_HEAD_SALTS_AT, big_endian);
    add_up(sums, frame + WAL_HEAD_BYTES, WAL_PAGE_BYTES, big_endian);
    return memcmp(frame + WAL_HEAD_SALTS_AT, header + HEADER_SALTS_AT, WAL_SALTS_BYTES) == 0 &&
           sums[0] == word_at(frame + HEAD_SUMS_AT, true) && sums[1] == word_at(frame + HEAD_SUMS_AT + 4, true);
}

static int read_whole(int fd, uint8_t *to, size_t len, off_t at)
{
    for (ssize_t n; len > 0; to += n, at += n, len -= (size_t)n)
        if ((n = pread(fd, to, len, at)) <= 0)
            return n == 0 ? STORE_ECORRUPT : STORE_EIO;
    return 0;
}

int wal_check(int fd, uint32_t frames)
{
    uint8_t header[WAL_HEADER_BYTES] = {0}, before[WAL_HEAD_BYTES];
    uint8_t *piece = malloc((size_t)CHECK_FRAMES * WAL_FRAME_BYTES);
    int rc = piece == NULL ? STORE_ENOMEM : read_whole(fd, header, sizeof header, 0);
    memcpy(before, header + HEADER_SUMS_AT - HEAD_SUMS_AT, sizeof before); /* Its sums where a head has them. */
    for (size_t i = 0; rc == 0 && i < frames; i++) {
        const uint8_t *frame = piece + i % CHECK_FRAMES * WAL_FRAME_BYTES;
        size_t n = frames - i < CHECK_FRAMES ? frames - i : CHECK_FRAMES;
        if (frame == piece)
            rc = read_whole(fd, piece, n * WAL_FRAME_BYTES, WAL_HEADER_BYTES + (off_t)i * WAL_FRAME_BYTES);
        if (rc == 0 && !wal_frame_follows(header, before, frame))
            rc = STORE_ECORRUPT;
        if (rc == 0)
            memcpy(before, frame, sizeof before);
    }
    free(piece);
    return rc;
}
