/* settings_file.h - a file of settings as people, their editors and other systems save it: lines of "name = value", in
 * UTF-8 or UTF-16, with any line ends; comments behind # or ; at the start of a line or behind a blank; quotes around a
 * value are none of it. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

struct settings_file {
    char *text, *next;
    unsigned line;
    bool starts_with_nul; /* The file was therefore read as UTF-16 without a byte order mark. */
    char why[128];        /* What is wrong with the line that settings_next() stopped at; "": nothing. */
};

/* One line that says something. What is pointed to lives as long as the file is open. */
struct settings_line {
    unsigned number;
    bool is_indented;
    char *all;      /* Without blanks around it, nor a comment. */
    char name[128]; /* "" and value NULL: it is not of that form. */
    char *value;
    bool may_be_cut; /* An unquoted value ended at a comment that could be part of it, as in "abc #def". */
};

#define SETTINGS_NOT_TEXT "the file is not UTF-8 or UTF-16 text"
/* False: it cannot be read; errno says why, or 0 when it is no text. */
bool settings_open(struct settings_file *f, const char *path);
/* The same for a stream, which is read to its end and stays open. */
bool settings_open_stream(struct settings_file *f, FILE *file);
/* False at the end, or at a line with something wrong in it. */
bool settings_next(struct settings_file *f, struct settings_line *ret);
void settings_close(struct settings_file *f);

/* A file of one line, taken as it is but for the line's end. False: why, which quotes nothing of it.
 * errno is then ENODATA if the file is empty or blank. */
#define SETTINGS_WHY_MAX 80
bool settings_read_secret(const char *path, char *ret, size_t cap, char why[SETTINGS_WHY_MAX]);
