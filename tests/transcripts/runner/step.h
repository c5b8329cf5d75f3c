/* step.h - the step of a transcript that is running: its words, and the lines that it prints. A case runs in a process
 * of its own, so a mistake in a step ends that process. */
#pragma once
#include "store/base/buf.h"

/* A word of a step, without its quotes and with its variables replaced. Its bytes are followed by a NUL. */
struct word {
    char *text;
    size_t len;
    bool is_quoted;
};

struct words {
    struct word *at;
    size_t n;
};

extern struct step {
    const char *file;
    unsigned line;
    struct buf output; /* Lines, each with its newline. */
} step;

/* Splits a line at blanks. Within double quotes, \n \r \t \xHH \" and \\ are escapes; single quotes have none. */
struct words words_parse(const char *line);
void words_free(struct words words);
/* The words from the nth on. */
struct words words_from(struct words words, size_t n);
/* Is it this text, without quotes? */
bool word_is(const struct word *w, const char *text);

[[gnu::format(printf, 1, 2)]] void step_print(const char *format, ...);
[[gnu::format(printf, 1, 2), noreturn]] void step_fail(const char *format, ...);
