/* key_slot.c - CRC-16 of the key, or of its hash tag. */
#include "node/values/key_slot.h"

/* CRC-16/XMODEM, the hash of Redis Cluster's specification. */
static uint16_t crc16(const char *bytes, size_t len)
{
    uint16_t crc = 0;
    for (size_t i = 0; i < len; i++) {
        crc = (uint16_t)(crc ^ ((uint16_t)(unsigned char)bytes[i] << 8));
        for (int bit = 0; bit < 8; bit++)
            crc = (uint16_t)((crc & 0x8000) != 0 ? (crc << 1) ^ 0x1021 : crc << 1);
    }
    return crc;
}

/* The hash tag is the text between the first '{' and the next '}', unless that is empty. */
unsigned key_slot(struct bytes key)
{
    const char *end = (const char *)key.base + key.len;
    const char *open = memchr(key.base, '{', key.len);
    const char *close = open != NULL ? memchr(open, '}', (size_t)(end - open)) : NULL;
    if (close != NULL && close > open + 1)
        return crc16(open + 1, (size_t)(close - open - 1)) % KEY_SLOTS;
    return crc16((const char *)key.base, key.len) % KEY_SLOTS;
}
