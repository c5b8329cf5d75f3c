/* quote.c - see quote.h. */
#include "node/server/logging/quote.h"
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* Of the character of several bytes that begins here; 0: none does (RFC 3629, 4). */
static size_t sequence_len(const unsigned char *c)
{
    size_t len = c[0] >= 0xf0 ? 4 : c[0] >= 0xe0 ? 3 : 2;
    unsigned low = c[0] == 0xe0 ? 0xa0 : c[0] == 0xf0 ? 0x90 : 0x80;
    unsigned high = c[0] == 0xed ? 0x9f : c[0] == 0xf4 ? 0x8f : 0xbf;
    if (c[0] < 0xc2 || c[0] > 0xf4 || c[1] < low || c[1] > high)
        return 0;
    for (size_t i = 2; i < len; i++)
        if ((c[i] & 0xc0) != 0x80)
            return 0;
    return len;
}

size_t quote_json(const char *text, char *to)
{
    size_t at = 0;
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0';) {
        size_t len = sequence_len(c);
        if (len > 0) {
            memcpy(to + at, c, len);
            at += len;
            c += len;
            continue;
        }
        if (*c == '"' || *c == '\\')
            to[at++] = '\\';
        to[at++] = (char)(*c >= 0x80 ? '?' : *c < 0x20 ? ' ' : *c);
        c++;
    }
    return at;
}

void quote_percent(const void *bytes, size_t len, char *to)
{
    for (size_t at = 0; at < len;) {
        unsigned char c[4] = {0};
        memcpy(c, (const char *)bytes + at, len - at < sizeof c ? len - at : sizeof c);
        bool is_plain = c[0] >= ' ' && c[0] <= '~' && strchr("\"\\%,=", c[0]) == NULL;
        size_t n = is_plain ? 1 : sequence_len(c);
        memcpy(to, c, n);
        to += n > 0 ? n : (size_t)snprintf(to, sizeof "%XX", "%%%02X", c[0]);
        at += n > 0 ? n : 1;
    }
    *to = '\0';
}
