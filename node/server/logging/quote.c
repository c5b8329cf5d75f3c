/* quote.c - see quote.h. */
#include "node/server/logging/quote.h"
#include "store/base/utf8.h"
#include <stdio.h>

size_t quote_json(const char *text, char *to)
{
    size_t at = 0;
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\')
            to[at++] = '\\';
        to[at++] = *text;
    }
    return at;
}

void quote_percent(const void *bytes, size_t len, char *to)
{
    for (size_t at = 0; at < len;) {
        const uint8_t *c = (const uint8_t *)bytes + at;
        uint32_t code;
        bool is_special = *c < ' ' || strchr("\x7f\"\\%,=", *c) != NULL;
        size_t n = is_special ? 0 : utf8_decode(bytes_at(c, len - at), &code);
        memcpy(to, c, n);
        to += n > 0 ? n : (size_t)snprintf(to, sizeof "%XX", "%%%02X", *c);
        at += n > 0 ? n : 1;
    }
    *to = '\0';
}
