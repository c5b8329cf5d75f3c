/* test_store_json_text.c - the JSON scanner, with Jansson as the reference. */
#include "store/text/json_text.h"
#include "tests/support/unit.h"
#include <jansson.h>
#include <stdlib.h>

#define JANSSON_FLAGS (JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL)

static json_t *parse(struct bytes text, size_t start, size_t end)
{
    return json_loadb((const char *)text.base + start, end - start, JANSSON_FLAGS, NULL);
}

static void assert_item(struct bytes text, size_t start, size_t end, const json_t *expected)
{
    json_t *item = parse(text, start, end);
    assert_true(json_equal(item, expected));
    json_decref(item);
}

static void assert_agrees_with_jansson(struct bytes text)
{
    struct json_text_array a;
    json_t *array = parse(text, 0, text.len);
    assert_int_equal(json_text_is_item(text), array != NULL);
    assert_int_equal(json_text_scan_array(text, &a), json_is_array(array));
    if (json_array_size(array) > 0) {
        assert_int_equal(a.n, json_array_size(array));
        assert_item(text, a.first_start, a.first_end, json_array_get(array, 0));
        assert_item(text, a.last_start, a.last_end, json_array_get(array, a.n - 1));
    }
    json_decref(array);
}

TEST(every_damaged_array_is_judged_as_by_jansson)
{
    static const char sample[] = " [ -10.5e+1,\"a\\\"],\\u0041\\n\",{\"k\" :[true,{}],\"\":null},[],"
                                 "\"\xc3\xa9\xe0\xa0\x80\xed\x9f\xbf\xf0\x90\x80\x80\xf4\x8f\xbf\xbf\",0,false ]\n";
    for (size_t len = 1; len < sizeof sample; len++) {
        uint8_t *text = memcpy(malloc(len), sample, len); /* An exact size lets a sanitizer see an overrun. */
        assert_agrees_with_jansson(bytes_at(text, len));
        free(text);
    }
    for (size_t at = 0; at < sizeof sample - 1; at++) {
        uint8_t text[sizeof sample];
        memcpy(text, sample, sizeof sample);
        for (text[at] = 1; text[at] != 0; text[at]++)
            assert_agrees_with_jansson(bytes_at(text, sizeof sample - 1));
    }
}

TEST(only_an_empty_object_counts_as_an_array)
{
    struct json_text_array a;
    assert_true(json_text_scan_array(bytes_of_text(" { } "), &a));
    assert_int_equal(a.n, 0);
    assert_false(json_text_scan_array(bytes_of_text("{\"a\":1}"), &a));
    assert_false(json_text_scan_array(bytes_of_text(""), &a));
    assert_false(json_text_scan_array(bytes_at("[1]\0", 4), &a));
}

TEST(an_item_is_one_level_below_the_array)
{
    char text[2 * (JSON_TEXT_DEPTH_MAX + 1)];
    struct json_text_array a;
    memset(text, '[', sizeof text / 2);
    memset(text + sizeof text / 2, ']', sizeof text / 2);
    assert_false(json_text_scan_array(bytes_at(text, sizeof text), &a));
    assert_true(json_text_scan_array(bytes_at(text + 1, sizeof text - 2), &a));
    assert_false(json_text_is_item(bytes_at(text + 1, sizeof text - 2)));
    assert_true(json_text_is_item(bytes_at(text + 2, sizeof text - 4)));
}

TEST(strings_are_escaped_as_by_jansson)
{
    char string[130];
    uint8_t quoted[6 * sizeof string];
    for (int i = 0; i < 128; i++)
        string[i] = (char)i;
    memcpy(string + 128, "\xc3\xa9", 2);
    json_t *json = json_stringn(string, sizeof string);
    char *expected = json_dumps(json, JSON_ENCODE_ANY);
    assert_int_equal(json_text_quote(NULL, bytes_at(string, sizeof string)), strlen(expected));
    assert_int_equal(json_text_quote(quoted, bytes_at(string, sizeof string)), strlen(expected));
    assert_memory_equal(quoted, expected, strlen(expected));
    free(expected);
    json_decref(json);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
