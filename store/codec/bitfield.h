/* bitfield.h - the subcommands of BITFIELD. The log holds them as the client wrote them: the encoder parses them to
 * report errors, and the op parses them again to run them. */
#pragma once
#include "store/base/bytes.h"

#define BITFIELD_OFFSET_MAX UINT32_MAX /* In bits. */

enum bitfield_verb { BITFIELD_GET, BITFIELD_SET, BITFIELD_INCRBY };
enum bitfield_overflow { BITFIELD_WRAP, BITFIELD_SAT, BITFIELD_FAIL };

struct bitfield {
    enum bitfield_verb verb;
    enum bitfield_overflow overflow;
    bool is_signed;
    unsigned bits;
    uint64_t offset;
    int64_t value; /* Or the increment. */
};

enum bitfield_result {
    BITFIELD_FOUND,
    BITFIELD_END,
    BITFIELD_BAD_SYNTAX,
    BITFIELD_BAD_OVERFLOW,
    BITFIELD_BAD_TYPE,
    BITFIELD_BAD_OFFSET,
    BITFIELD_BAD_VALUE,
};

/* Initialize `words` and `n`, and leave the rest zero. */
struct bitfield_parser {
    const struct bytes *words;
    size_t n;
    enum bitfield_overflow overflow;
};

/* Parses the next GET, SET or INCRBY. */
enum bitfield_result bitfield_next(struct bitfield_parser *p, struct bitfield *ret);

struct bitfield_summary {
    uint32_t n;         /* Of subcommands that have a reply. */
    size_t written_len; /* The length that the string needs for all writes; 0: there are none. */
};

/* Parses all subcommands. Returns BITFIELD_END, or the first error. */
enum bitfield_result bitfield_check(const struct bytes *words, size_t n, struct bitfield_summary *ret);
