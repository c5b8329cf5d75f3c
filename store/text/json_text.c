/* json_text.c - a recursive descent scanner. Each skip function advances past one production, or returns false. */
#include "store/text/json_text.h"

struct scanner {
    const uint8_t *at, *end;
};

/* The next byte, or 0 at the end. A NUL byte is invalid everywhere in JSON. */
static uint8_t peek(const struct scanner *s)
{
    return s->at < s->end ? *s->at : 0;
}

static bool skip_byte(struct scanner *s, uint8_t byte)
{
    if (peek(s) != byte)
        return false;
    s->at++;
    return true;
}

static bool skip_range(struct scanner *s, uint8_t min, uint8_t max)
{
    if (peek(s) < min || peek(s) > max)
        return false;
    s->at++;
    return true;
}

static void skip_space(struct scanner *s)
{
    while (peek(s) == ' ' || peek(s) == '\n' || peek(s) == '\r' || peek(s) == '\t')
        s->at++;
}

/* Skips punctuation, and the space before it. */
static bool skip_token(struct scanner *s, uint8_t byte)
{
    skip_space(s);
    return skip_byte(s, byte);
}

static bool skip_word(struct scanner *s, const char *word)
{
    if (!bytes_begin(bytes_at(s->at, (size_t)(s->end - s->at)), word))
        return false;
    s->at += strlen(word);
    return true;
}

static bool skip_digits(struct scanner *s)
{
    const uint8_t *start = s->at;
    while (peek(s) >= '0' && peek(s) <= '9')
        s->at++;
    return s->at > start;
}

static bool skip_number(struct scanner *s)
{
    skip_byte(s, '-');
    if (!skip_byte(s, '0') && !skip_digits(s))
        return false;
    if (skip_byte(s, '.') && !skip_digits(s))
        return false;
    if (!skip_byte(s, 'e') && !skip_byte(s, 'E'))
        return true;
    if (!skip_byte(s, '+'))
        skip_byte(s, '-');
    return skip_digits(s);
}

/* Skips what follows a backslash. */
static bool skip_escape(struct scanner *s)
{
    if (skip_byte(s, 'u')) {
        for (int i = 0; i < 4; i++)
            if (!skip_range(s, '0', '9') && !skip_range(s, 'a', 'f') && !skip_range(s, 'A', 'F'))
                return false;
        return true;
    }
    return peek(s) != 0 && strchr("\"\\/bfnrt", peek(s)) != NULL && skip_byte(s, peek(s));
}

/* Skips a character of two to four bytes. Overlong forms and surrogates are invalid (RFC 3629, section 4). */
static bool skip_multibyte(struct scanner *s)
{
    uint8_t lead = peek(s);
    uint8_t min = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
    uint8_t max = lead == 0xed ? 0x9f : lead == 0xf4 ? 0x8f : 0xbf;
    return skip_range(s, 0xc2, 0xf4) && skip_range(s, min, max) && (lead < 0xe0 || skip_range(s, 0x80, 0xbf)) &&
           (lead < 0xf0 || skip_range(s, 0x80, 0xbf));
}

static bool is_plain_ascii(uint8_t byte)
{
    return byte >= 0x20 && byte < 0x80 && byte != '"' && byte != '\\';
}

static bool skip_string(struct scanner *s)
{
    if (!skip_token(s, '"'))
        return false;
    do {
        const uint8_t *at = s->at; /* A local pointer stays in a register. */
        while (at < s->end && is_plain_ascii(*at))
            at++;
        s->at = at;
        if (skip_byte(s, '"'))
            return true;
    } while (skip_byte(s, '\\') ? skip_escape(s) : skip_multibyte(s));
    return false;
}

static bool skip_value(struct scanner *s, unsigned depth);

/* Skips an array or an object, which is at this depth. */
static bool skip_container(struct scanner *s, unsigned depth)
{
    bool is_object = *s->at++ == '{';
    uint8_t close = is_object ? '}' : ']';
    if (depth > JSON_TEXT_DEPTH_MAX)
        return false;
    if (skip_token(s, close))
        return true;
    do {
        if (is_object && !(skip_string(s) && skip_token(s, ':')))
            return false;
        if (!skip_value(s, depth))
            return false;
    } while (skip_token(s, ','));
    return skip_byte(s, close);
}

/* depth: the number of containers around the value. */
static bool skip_value(struct scanner *s, unsigned depth)
{
    skip_space(s);
    switch (peek(s)) {
    case '"':
        return skip_string(s);
    case '[':
    case '{':
        return skip_container(s, depth + 1);
    case 't':
        return skip_word(s, "true");
    case 'f':
        return skip_word(s, "false");
    case 'n':
        return skip_word(s, "null");
    default:
        return skip_number(s);
    }
}

static bool is_at_end(struct scanner *s)
{
    skip_space(s);
    return s->at == s->end;
}

static void note_item(struct json_text_array *a, size_t start, size_t end)
{
    a->n++;
    if (a->n == 1) {
        a->first_start = start;
        a->first_end = end;
    } else if (a->n == 2) {
        a->second_start = start;
    }
    a->before_last_end = a->last_end;
    a->last_start = start;
    a->last_end = end;
}

bool json_text_scan_array(struct bytes text, struct json_text_array *ret)
{
    struct scanner s = {text.base, text.base + text.len};
    *ret = (struct json_text_array){0};
    if (skip_token(&s, '{'))
        return skip_token(&s, '}') && is_at_end(&s);
    if (!skip_byte(&s, '['))
        return false;
    if (skip_token(&s, ']'))
        return is_at_end(&s);
    do {
        skip_space(&s);
        size_t start = (size_t)(s.at - text.base);
        if (!skip_value(&s, 1))
            return false;
        note_item(ret, start, (size_t)(s.at - text.base));
    } while (skip_token(&s, ','));
    return skip_byte(&s, ']') && is_at_end(&s);
}

bool json_text_is_item(struct bytes text)
{
    struct scanner s = {text.base, text.base + text.len};
    return skip_value(&s, 1) && is_at_end(&s);
}

#define ESCAPE_BYTES_MAX 6

/* For a control character, a quotation mark or a backslash. Returns the length. */
static size_t escape(uint8_t byte, uint8_t *out)
{
    static const uint8_t letters[] = {['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r',
                                      ['\t'] = 't', ['"'] = '"',  ['\\'] = '\\'};
    out[0] = '\\';
    out[1] = letters[byte];
    if (out[1] != 0)
        return 2;
    memcpy(out + 1, "u00", 3);
    out[4] = (uint8_t)('0' + (byte >> 4));
    out[5] = (uint8_t)"0123456789ABCDEF"[byte & 0xf];
    return ESCAPE_BYTES_MAX;
}

size_t json_text_quote(uint8_t *out, struct bytes string)
{
    uint8_t discarded[ESCAPE_BYTES_MAX];
    size_t len = 1;
    for (size_t i = 0; i < string.len; i++) {
        uint8_t byte = string.base[i], *to = out != NULL ? out + len : discarded;
        *to = byte;
        len += byte >= 0x80 || is_plain_ascii(byte) ? 1 : escape(byte, to);
    }
    if (out != NULL)
        out[0] = out[len] = '"';
    return len + 1;
}
