/* bitfield.c - the checks are made in Redis's order, which decides which error a client sees. */
#include "store/codec/bitfield.h"
#include "store/text/number.h"
#include <stdcountof.h>

static bool read_overflow(struct bytes word, enum bitfield_overflow *ret)
{
    static const char *const names[] = {[BITFIELD_WRAP] = "wrap", [BITFIELD_SAT] = "sat", [BITFIELD_FAIL] = "fail"};
    for (size_t i = 0; i < countof(names); i++) {
        if (bytes_is_word(word, names[i])) {
            *ret = (enum bitfield_overflow)i;
            return true;
        }
    }
    return false;
}

/* i1 to i64, or u1 to u63. */
static bool read_type(struct bytes word, struct bitfield *field)
{
    int64_t bits;
    if (word.len < 2 || (word.base[0] != 'i' && word.base[0] != 'u'))
        return false;
    field->is_signed = word.base[0] == 'i';
    if (!number_read_int(word.base + 1, word.len - 1, &bits) || bits < 1 || bits > 63 + field->is_signed)
        return false;
    field->bits = (unsigned)bits;
    return true;
}

/* "#3" is the offset of the fourth field of this width. */
static bool read_offset(struct bytes word, struct bitfield *field)
{
    size_t is_index = bytes_begin(word, "#");
    int64_t n;
    if (!number_read_int(word.base + is_index, word.len - is_index, &n) || n < 0 || n > BITFIELD_OFFSET_MAX)
        return false;
    field->offset = (uint64_t)n * (is_index ? field->bits : 1);
    return field->offset <= BITFIELD_OFFSET_MAX;
}

enum bitfield_result bitfield_next(struct bitfield_parser *p, struct bitfield *ret)
{
    for (; p->n >= 2 && bytes_is_word(p->words[0], "overflow"); p->words += 2, p->n -= 2)
        if (!read_overflow(p->words[1], &p->overflow))
            return BITFIELD_BAD_OVERFLOW;
    if (p->n == 0)
        return BITFIELD_END;
    const struct bytes *words = p->words;
    *ret = (struct bitfield){.verb = BITFIELD_GET, .overflow = p->overflow};
    if (bytes_is_word(words[0], "set"))
        ret->verb = BITFIELD_SET;
    else if (bytes_is_word(words[0], "incrby"))
        ret->verb = BITFIELD_INCRBY;
    else if (!bytes_is_word(words[0], "get"))
        return BITFIELD_BAD_SYNTAX;
    size_t n = ret->verb == BITFIELD_GET ? 3 : 4;
    if (p->n < n)
        return BITFIELD_BAD_SYNTAX;
    if (!read_type(words[1], ret))
        return BITFIELD_BAD_TYPE;
    if (!read_offset(words[2], ret))
        return BITFIELD_BAD_OFFSET;
    if (ret->verb != BITFIELD_GET && !number_read_int(words[3].base, words[3].len, &ret->value))
        return BITFIELD_BAD_VALUE;
    p->words += n;
    p->n -= n;
    return BITFIELD_FOUND;
}

enum bitfield_result bitfield_check(const struct bytes *words, size_t n, struct bitfield_summary *ret)
{
    struct bitfield_parser p = {words, n};
    struct bitfield field;
    enum bitfield_result result;
    *ret = (struct bitfield_summary){0};
    for (; (result = bitfield_next(&p, &field)) == BITFIELD_FOUND; ret->n++) {
        size_t len = (field.offset + field.bits + 7) / 8;
        if (field.verb != BITFIELD_GET && len > ret->written_len)
            ret->written_len = len;
    }
    return result;
}
