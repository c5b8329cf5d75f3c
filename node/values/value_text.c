/* value_text.c - see value_text.h. */
#include "node/values/value_text.h"
#include "store/codec/command.h"
#include "store/text/number.h"
#include <jansson.h>
#include <string.h>

static bool is_word(const struct bytes *text, const char *word)
{
    return text->len == strlen(word) && memcmp(text->base, word, text->len) == 0;
}

/* Lua has these, too. */
static bool is_no_number(const struct bytes *text)
{
    return is_word(text, "nan") || is_word(text, "-nan") || is_word(text, "inf") || is_word(text, "-inf");
}

/* Whole numbers with more digits than Jansson takes are numbers all the same, and read as fractions are. */
static bool is_json(const struct bytes *text)
{
    json_error_t error;
    if (text->len > VALUE_TEXT_JSON_MAX)
        return true;
    json_t *value = json_loadb((const char *)text->base, text->len, JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (value == NULL && json_error_code(&error) == json_error_numeric_overflow)
        value = json_loadb((const char *)text->base, text->len,
                           JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    json_decref(value);
    return value != NULL;
}

bool value_text_fits(int type, const struct bytes *text)
{
    int64_t n;
    double d;
    switch (type) {
    case VALUE_INT:
        return number_read_int(text->base, text->len, &n);
    case VALUE_FLOAT:
        return number_read_double(text->base, text->len, &d) || is_no_number(text);
    case VALUE_BOOL:
        return is_word(text, "true") || is_word(text, "false");
    case VALUE_JSON:
        return is_json(text);
    default:
        return true;
    }
}
