/* test_store_text_file.c - the reader of typed files. */
#include "store/base/text_file.h"
#include "tests/support/unit.h"
#include <errno.h>
#include <stdcountof.h>

#define RAW(literal) {(const uint8_t *)(literal), sizeof(literal) - 1}

struct example {
    struct bytes raw;
    const char *want;
};

TEST(every_encoding_gives_the_same_text)
{
    static const struct example examples[] = {
        {RAW(""), ""},
        {RAW("\xff\xfe"), ""},
        {RAW("x\r\ny\r\r\n\r\nz"), "x\ny\n\nz"},
        {RAW("x\ry\r"), "x\ny\n"},
        {RAW("x\ry\n"), "x\ry\n"},
        {RAW("\xef\xbb\xbfx\n\xef\xbb\xbfy\n"), "x\ny\n"},
        {RAW("x\ty\x1b\x1f\f"), "x\ty\x1b\x1f\f"},
        {RAW("\xff\xfex\0\r\0\n\0\xe9\0\x3d\xd8\x00\xde"), "x\n\u00e9\U0001f600"},
        {RAW("\xfe\xff\0x\0\n\x65\xe5"), "x\n\u65e5"},
        {RAW("\xff\xfe\0\0x\0\0\0\0\xf6\x01\0"), "x\U0001f600"},
        {RAW("\0\0\xfe\xff\0\0\0x"), "x"},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        struct buf text = {0};
        char why[TEXT_FILE_WHY_MAX];
        buf_append(&text, examples[i].raw.base, examples[i].raw.len);
        assert_true(text_file_decode(&text, why));
        assert_string_equal(text.text, examples[i].want);
        assert_int_equal(text.len, strlen(examples[i].want));
        buf_release(&text);
    }
}

TEST(an_error_gives_the_line)
{
    static const struct example examples[] = {
        {RAW("x\0y\0"), "line 1 has the control byte 0x00"},
        {RAW("\x3c\x04\x38\x04\x40\x04"), "line 1 has the control byte 0x04"},
        {RAW("first line\nsecond line\n\xff\xfex\0\n\0"), "line 3 has the control byte 0x00"},
        {RAW("x\rcaf\xe9\r"), "line 2 is not valid UTF-8"},
        {RAW("\xff\xfex\0\n\0y"), "line 2 is not valid UTF-16"},
        {RAW("\xff\xfe\x3d\xd8x\0"), "line 1 is not valid UTF-16"},
        {RAW("\xff\xfe\0\0\0\0\x11\0"), "line 1 is not valid UTF-32"},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        struct buf text = {0};
        char why[TEXT_FILE_WHY_MAX];
        buf_append(&text, examples[i].raw.base, examples[i].raw.len);
        assert_false(text_file_decode(&text, why));
        assert_int_equal(errno, EILSEQ);
        why[strcspn(why, ",;")] = '\0';
        assert_string_equal(why, examples[i].want);
        buf_release(&text);
    }
}

TEST(an_endless_file_stops_at_the_limit)
{
    struct buf text;
    char why[TEXT_FILE_WHY_MAX];
    assert_false(text_file_read("/dev/zero", 100, &text, why));
    assert_string_equal(why, "the file is too large (limit: 100 bytes)");
}

int main(void)
{
    return unit_run(NULL, NULL);
}
