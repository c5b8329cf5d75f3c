/* bytes.h - bytes that somebody else owns: an argument of a request, a key, a value. Not terminated. */
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

struct bytes {
    const uint8_t *base;
    size_t len;
};

static inline struct bytes bytes_at(const void *base, size_t len)
{
    return (struct bytes){.base = base, .len = len};
}

/* Without its terminator. */
static inline struct bytes bytes_of_text(const char *text)
{
    return bytes_at(text, strlen(text));
}

static inline bool bytes_equal(struct bytes a, struct bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.base, b.base, a.len) == 0);
}

/* Ignores the case of ASCII letters. */
static inline bool bytes_is_word(struct bytes b, const char *word)
{
    return b.len == strlen(word) && strncasecmp((const char *)b.base, word, b.len) == 0;
}

/* The list ends with NULL. */
static inline bool text_is_one_of(const char *text, const char *const *list)
{
    while (*list != NULL && strcmp(*list, text) != 0)
        list++;
    return *list != NULL;
}

static inline bool bytes_begin(struct bytes b, const char *with)
{
    return b.len >= strlen(with) && memcmp(b.base, with, strlen(with)) == 0;
}

static inline bool bytes_have_prefix(struct bytes b, struct bytes prefix)
{
    return b.len >= prefix.len && bytes_equal(bytes_at(b.base, prefix.len), prefix);
}

/* By unsigned bytes; a prefix comes before the longer string. */
static inline int bytes_compare(struct bytes a, struct bytes b)
{
    size_t len = a.len < b.len ? a.len : b.len;
    int order = len == 0 ? 0 : memcmp(a.base, b.base, len);
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* The length of the longest common prefix. */
static inline size_t bytes_common(struct bytes a, struct bytes b)
{
    enum { WORD = 8 };
    size_t len = a.len < b.len ? a.len : b.len, at = 0;
    while (at + WORD <= len && memcmp(a.base + at, b.base + at, WORD) == 0)
        at += WORD;
    while (at < len && a.base[at] == b.base[at])
        at++;
    return at;
}
