/* secret_text.h - what belongs to a password or token, whichever source it came from.
 *
 * The reader of files removes a byte order mark and the final line break. A variable that was filled from the same file
 * keeps them, and released versions counted them. So a secret is stored and sent as it was given, and a node ignores
 * these characters when it compares two secrets. */
#pragma once
#include "store/base/bytes.h"

#define SECRET_MARK "\xef\xbb\xbf"

/* Returns the secret without those characters, unless it has no others. */
static inline struct bytes secret_trim(struct bytes given)
{
    struct bytes s = given;
    if (bytes_begin(s, SECRET_MARK))
        s = bytes_at(s.base + strlen(SECRET_MARK), s.len - strlen(SECRET_MARK));
    while (s.len > 0 && (s.base[s.len - 1] == '\n' || s.base[s.len - 1] == '\r'))
        s.len--;
    return s.len > 0 ? s : given;
}

/* Returns a phrase such as "ends with a line break" if the secret has a character that is easy to overlook, or NULL. */
static inline const char *secret_oddity(const char *secret)
{
    struct bytes s = secret_trim(bytes_of_text(secret));
    if (s.len == 0)
        return NULL;
    uint8_t first = s.base[0], last = s.base[s.len - 1];
    if (first == ' ' || first == '\t' || last == ' ' || last == '\t')
        return "begins or ends with a space or tab";
    if (s.len > 2 && first == last && (first == '"' || first == '\''))
        return "includes the quotes around it";
    if (s.base != (const uint8_t *)secret)
        return "begins with a byte order mark";
    return s.base[s.len] != '\0' ? "ends with a line break" : NULL;
}
