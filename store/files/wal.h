/* wal.h - how SQLite's WAL lies in its file: a header, then frames, each a head and a page. A start believes frames up
 * to the first whose salts are not the header's, or whose checksum is wrong, and of those up to the last commit.
 * Source: https://www.sqlite.org/fileformat2.html, section 4.1. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define WAL_HEADER_BYTES 32
#define WAL_HEAD_BYTES 24
#define WAL_PAGE_BYTES 4096 /* As schema.c sets it. */
#define WAL_FRAME_BYTES (WAL_HEAD_BYTES + WAL_PAGE_BYTES)
#define WAL_HEAD_PAGES_AT 4 /* Of the file after a commit; 0 in all other frames. */
#define WAL_HEAD_SALTS_AT 8
#define WAL_SALTS_BYTES 8

static inline bool wal_head_commits(const uint8_t *head)
{
    return memcmp(head + WAL_HEAD_PAGES_AT, "\0\0\0", 4) != 0;
}

static inline bool wal_heads_share_salts(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a + WAL_HEAD_SALTS_AT, b + WAL_HEAD_SALTS_AT, WAL_SALTS_BYTES) == 0;
}

/* Is the frame one that SQLite believes, behind a frame with this head in a WAL with this header? */
bool wal_frame_follows(const uint8_t *header, const uint8_t *head_before, const uint8_t *frame);
/* Are so many frames at the beginning of the file as they were written? Errors: STORE_ENOMEM, STORE_EIO (errno says
 * why), STORE_ECORRUPT. */
int wal_check(int fd, uint32_t frames);
