/* test_store_terminal_text.c - the escaper for terminals. */
#include "store/base/escape.h"
#include "store/base/terminal.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stdlib.h>

static void expect(const char *text, enum escape_style style, size_t cap, const char *want)
{
    char got[100];
    struct bytes rest = bytes_of_text(text);
    assert_int_equal(escape_some(&rest, style, got, cap), strlen(want));
    assert_string_equal(got, want);
}

TEST(only_unsafe_characters_are_escaped)
{
    const char *plain = "\u00e9 \u05d0 \u65e5 \U0001f469\u200d\U0001f4bb \\x1b";
    expect(plain, ESCAPE_LINE, 100, plain);
    expect("\033[2J\r\n\t\x7f", ESCAPE_LINE, 100, "\\x1b[2J\\x0d\\x0a\\x09\\x7f");
    expect("\r\n\t", ESCAPE_LINES, 100, "\\x0d\n\t");
    expect("\xc2\x9b\xe2\x80\x8f", ESCAPE_LINE, 100, "\\xc2\\x9b\\xe2\\x80\\x8f");
    expect("\xc0\xaf\xed\xa0\x80\xe2\x80", ESCAPE_LINE, 100, "\\xc0\\xaf\\xed\\xa0\\x80\\xe2\\x80");
    expect("\"\x7f\xc2\x9b\xe2\x80\x8f\xff\"\n", ESCAPE_JSON, 100, "\"\\u007F\\u009B\\u200F\\uFFFD\"\n");
}

TEST(a_cut_falls_between_characters)
{
    expect("x\u65e5", ESCAPE_LINE, 4, "x");
    expect("x\033", ESCAPE_LINE, 5, "x");
    expect("x\033", ESCAPE_LINE, 6, "x\\x1b");
}

TEST(shell_words_are_quoted_as_simply_as_possible)
{
    static const char *const words[][2] = {
        {"a/b.c", "a/b.c"},       {"", "''"},
        {"a $b\\", "'a $b\\'"},   {"it's", "\"it's\""},
        {"it's!", "'it'\\''s!'"}, {"'\\\n", "$'\\'\\\\\\x0a'"},
    };
    for (size_t i = 0; i < countof(words); i++) {
        char *got;
        size_t len;
        FILE *to = open_memstream(&got, &len);
        escape_print_shell_word(to, words[i][0]);
        fclose(to);
        assert_string_equal(got, words[i][1]);
        free(got);
    }
}

static char written[100];
static bool is_control_split;

static void record_write(struct bytes text)
{
    char *part = written + strlen(written);
    memcpy(part, text.base, text.len);
    part[text.len] = '\0';
    for (const char *escape = part; (escape = strchr(escape, '\033')) != nullptr; escape++)
        is_control_split |= strpbrk(escape, "ml") == nullptr;
}

TEST(a_control_sequence_is_one_write_wherever_stdio_splits_it)
{
    FILE *unguarded = stderr;
    terminal_guard();
    terminal_redirect_errors(record_write);
    FILE *guarded = stderr;
    stderr = unguarded;

    char controls[2][TERMINAL_CONTROL_BYTES], text[100];
    size_t len = (size_t)snprintf(text, sizeof text, "a%s\033[1%s\u65e5", terminal_control("[1;31m", controls[0]),
                                  terminal_control("[?1049l", controls[1]));
    for (size_t split = 0; split <= len; split++) {
        written[0] = '\0';
        fwrite(text, 1, split, guarded);
        fwrite(text + split, 1, len - split, guarded);
        assert_string_equal(written, "a\033[1;31m\\x1b[1\033[?1049l\u65e5");
        assert_false(is_control_split);
    }
}

int main(void)
{
    return unit_run(NULL, NULL);
}
