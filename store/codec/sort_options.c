#include "store/codec/sort_options.h"
#include "store/text/number.h"

/* The number of words in the option that begins with this word; 0: there is no such option. */
static size_t option_words(struct bytes word)
{
    if (bytes_is_word(word, "asc") || bytes_is_word(word, "desc") || bytes_is_word(word, "alpha"))
        return 1;
    if (bytes_is_word(word, "by") || bytes_is_word(word, "get") || bytes_is_word(word, "store"))
        return 2;
    return bytes_is_word(word, "limit") ? 3 : 0;
}

/* False: a number of LIMIT is not an integer. */
static bool take_option(const struct bytes *option, struct sort_options *o)
{
    if (bytes_is_word(*option, "limit"))
        return number_read_int(option[1].base, option[1].len, &o->offset) &&
               number_read_int(option[2].base, option[2].len, &o->count);
    if (bytes_is_word(*option, "by")) {
        bool has_star = memchr(option[1].base, '*', option[1].len) != NULL;
        o->by = &option[1];
        o->is_unsorted = o->is_unsorted || !has_star;
        o->by_reads_keys = o->by_reads_keys || has_star;
    } else if (bytes_is_word(*option, "get")) {
        o->n_gets++;
    } else if (bytes_is_word(*option, "store")) {
        o->store = &option[1];
    } else if (bytes_is_word(*option, "alpha")) {
        o->alpha = true;
    } else {
        o->descending = bytes_is_word(*option, "desc");
    }
    return true;
}

enum sort_options_result sort_options_parse(const struct bytes *words, size_t n, struct sort_options *ret)
{
    *ret = (struct sort_options){.count = -1};
    for (size_t i = 0, taken; i < n; i += taken) {
        taken = option_words(words[i]);
        if (taken == 0 || taken > n - i)
            return SORT_OPTIONS_BAD_SYNTAX;
        if (!take_option(&words[i], ret))
            return SORT_OPTIONS_BAD_INTEGER;
    }
    return SORT_OPTIONS_OK;
}

void sort_options_gets(const struct bytes *words, size_t n, struct bytes *ret_patterns)
{
    for (size_t i = 0; i < n; i += option_words(words[i]))
        if (bytes_is_word(words[i], "get"))
            *ret_patterns++ = words[i + 1];
}
