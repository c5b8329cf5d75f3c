/* test_node_value_text.c - what may be stored under which type. */
#include "node/values/value_text.h"
#include "store/codec/command.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static bool fits(enum value_type type, const char *text)
{
    return value_text_fits(type, (const struct bytes[]){bytes_of_text(text)});
}

TEST(texts_fit_their_types)
{
    static const struct {
        enum value_type type;
        const char *fit, *misfit; /* Parted by bars. */
    } rows[] = {
        {VALUE_INT, "0|-5|9223372036854775807|-9223372036854775808", "|x|1.5|07|9223372036854775808| 1|nan"},
        {VALUE_FLOAT, "0|1.5|-1e-300|1e+20|nan|-nan|inf|-inf|5e-324", "|x|1,5| 1|1.5x"},
        {VALUE_BOOL, "true|false", "|1|TRUE|yes"},
        {VALUE_JSON, "{}|[1,\"a\",null]|5|\"a\"| true |12345678901234567890", "|{|[1,]|'a'|{} x|undefined"},
        {VALUE_STR, "|anything", NULL},
        {VALUE_RAW, "|anything", NULL},
    };
    for (size_t i = 0; i < countof(rows); i++)
        for (int want = 0; want < 2; want++) {
            const char *all = want ? rows[i].fit : rows[i].misfit;
            char copy[128], *rest = copy;
            if (all == NULL)
                continue;
            strcpy(copy, all);
            for (char *text; (text = strsep(&rest, "|")) != NULL;)
                if (fits(rows[i].type, text) != want)
                    fail_msg("'%s' as %s", text, value_type_name(rows[i].type));
        }
}

TEST(long_json_is_taken_as_it_is)
{
    char *text = malloc(VALUE_TEXT_JSON_MAX + 1);
    memset(text, '[', VALUE_TEXT_JSON_MAX + 1);
    assert_false(value_text_fits(VALUE_JSON, (const struct bytes[]){bytes_at(text, VALUE_TEXT_JSON_MAX)}));
    assert_true(value_text_fits(VALUE_JSON, (const struct bytes[]){bytes_at(text, VALUE_TEXT_JSON_MAX + 1)}));
    free(text);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
