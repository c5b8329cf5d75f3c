/* sort_options.h - the options of SORT. The log holds them as the client wrote them. The permission check, the encoder
 * and the op all use this parser, so they agree on which words are keys and patterns. */
#pragma once
#include "store/base/bytes.h"

/* The pointers point into the words; NULL: the option was not given. Of a repeated option, the last one counts. */
struct sort_options {
    const struct bytes *by, *store;
    bool is_unsorted;   /* Some BY pattern has no '*'. */
    bool by_reads_keys; /* Some BY pattern has one. */
    bool descending, alpha;
    int64_t offset, count; /* Of LIMIT; a negative count means all. */
    uint32_t n_gets;
};

enum sort_options_result { SORT_OPTIONS_OK, SORT_OPTIONS_BAD_SYNTAX, SORT_OPTIONS_BAD_INTEGER };

/* words: those after the key. After an error, *ret holds the options before it. */
[[nodiscard]] enum sort_options_result sort_options_parse(const struct bytes *words, size_t n,
                                                          struct sort_options *ret);
/* Copies the n_gets patterns of GET from words that were parsed without an error. */
void sort_options_gets(const struct bytes *words, size_t n, struct bytes *ret_patterns);
