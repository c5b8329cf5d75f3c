/* utf8.h - decodes and encodes UTF-8 (RFC 3629). */
#pragma once
#include "store/base/bytes.h"

#define UTF8_BYTES_MAX 4

static inline bool utf8_can_encode(uint32_t code)
{
    return code <= 0x10ffff && (code < 0xd800 || code > 0xdfff);
}

/* Returns the length of the first character of `text`, which is not empty, or 0 if that is not valid UTF-8. */
[[nodiscard]] static inline size_t utf8_decode(struct bytes text, uint32_t *ret)
{
    static const uint32_t smallest[] = {[2] = 0x80, [3] = 0x800, [4] = 0x10000};
    uint8_t lead = text.base[0];
    size_t len = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : lead >= 0x80 ? 2 : 1;
    if (len > text.len || (lead & 0xc0) == 0x80 || lead > 0xf4)
        return 0;
    uint32_t code = len == 1 ? lead : lead & (0x7fu >> len);
    for (size_t i = 1; i < len; i++) {
        if ((text.base[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (text.base[i] & 0x3f);
    }
    if (code < smallest[len] || !utf8_can_encode(code))
        return 0;
    *ret = code;
    return len;
}

static inline bool utf8_is_valid(struct bytes text)
{
    uint32_t code;
    for (size_t at = 0, len; at < text.len; at += len)
        if ((len = utf8_decode(bytes_at(text.base + at, text.len - at), &code)) == 0)
            return false;
    return true;
}

/* Returns the length. */
static inline size_t utf8_encode(uint32_t code, uint8_t ret[UTF8_BYTES_MAX])
{
    static const uint8_t lead[] = {[2] = 0xc0, [3] = 0xe0, [4] = 0xf0};
    size_t len = code >= 0x10000 ? 4 : code >= 0x800 ? 3 : code >= 0x80 ? 2 : 1;
    for (size_t i = len - 1; i > 0; i--, code >>= 6)
        ret[i] = (uint8_t)(0x80 | (code & 0x3f));
    ret[0] = (uint8_t)(lead[len] | code);
    return len;
}
