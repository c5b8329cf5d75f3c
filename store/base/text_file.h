/* text_file.h - the reader for every file that a user types, whichever editor or shell has saved it. Any thread.
 *
 * The input is UTF-8, or UTF-16 or UTF-32 with a byte order mark. The result is UTF-8, and its lines end in LF.
 * - CRLF ends a line. So does a CR alone, if the file has no LF.
 * - A byte order mark is removed from the start of every line, because `cat` joins files that have one.
 * - Invalid UTF-8 and the control bytes 0, 3 to 6 and 0x1a are errors, so the result is also a C string.
 * deploy/python/holdfast/_text_file.py has the same rules. */
#pragma once
#include "store/base/buf.h"
#include <stdio.h>

#define TEXT_FILE_BYTES_MAX ((size_t)1 << 20) /* Enough for settings and secrets. */
#define TEXT_FILE_WHY_MAX 160
#define TEXT_FILE_MARK "\xef\xbb\xbf" /* The byte order mark in UTF-8. */

/* Reads a file or a pipe of at most bytes_max bytes into *ret, which the caller releases after a success.
 * A failure sets errno, to EILSEQ if the file is not text, and `why`, which gives the line but not the path, and quotes
 * nothing from the file. Print it as "PATH: WHY". A NULL path stands for standard input. */
bool text_file_read(const char *path, size_t bytes_max, struct buf *ret, char why[TEXT_FILE_WHY_MAX]);
/* The same for bytes that have been read already. Replaces *text, which the caller releases in any case. */
[[nodiscard]] bool text_file_decode(struct buf *text, char why[TEXT_FILE_WHY_MAX]);

/* Returns "UTF-16" or "UTF-32" if `raw` begins with such a byte order mark, or else NULL. */
const char *text_file_wide_encoding(struct bytes raw);
/* As text_file_decode(), but accepts every byte except NUL. It is for secrets and paths, which any change would break. */
[[nodiscard]] bool text_file_normalize(struct buf *text, char why[TEXT_FILE_WHY_MAX]);
/* As text_file_read(), with `decode` in place of text_file_decode(). */
typedef bool text_file_decoder(struct buf *text, char why[TEXT_FILE_WHY_MAX]);
bool text_file_read_with(const char *path, size_t bytes_max, text_file_decoder *decode, struct buf *ret,
                         char why[TEXT_FILE_WHY_MAX]);

/* As text_file_read(), with a limit of 64 MiB. Returns the text for the caller to free, or NULL. */
char *text_file_load(const char *path, char why[TEXT_FILE_WHY_MAX]);

/* Reads a small file that a program keeps for itself and that an operator may have edited, with disk_read_file(). Stores
 * the start of the text, which is empty on failure. Sets errno on failure, to EILSEQ if the file is not text. */
bool text_file_read_state(const char *path, char *ret, size_t cap);

/* The lines of a decoded text. Set `rest`, and zero `number`. */
struct text_lines {
    struct bytes rest;
    size_t number; /* Of the line that was returned last, from 1. */
};

/* Returns the next line without its LF, or false at the end. The last line needs no LF. */
bool text_lines_next(struct text_lines *lines, struct bytes *ret);
