/* crc32c.c - ISA-L takes a length of type int, and does not invert the CRC before and after. */
#include "raft/log/crc32c.h"
#include <isa-l/crc.h>

static constexpr int PIECE_BYTES = 1 << 30;

uint32_t crc32c(uint32_t crc, const void *bytes, size_t len)
{
    unsigned char *next = (unsigned char *)bytes;
    crc = ~crc;
    for (; len > PIECE_BYTES; next += PIECE_BYTES, len -= PIECE_BYTES)
        crc = crc32_iscsi(next, PIECE_BYTES, crc);
    return ~crc32_iscsi(next, (int)len, crc);
}
