/* settings_file.h - a file of settings: lines of "name = value", read by store/base/text_file.h. A comment starts with
 * # or ; at the start of a line or after a blank. Quotes around a value are not part of it. */
#pragma once
#include "store/base/text_file.h"

#define SETTINGS_WHY_MAX TEXT_FILE_WHY_MAX

struct settings_file {
    char *text, *next;
    unsigned line;
    char why[SETTINGS_WHY_MAX]; /* Why the file could not be opened, or why settings_next() stopped; "": no error. */
};

/* One line that says something. What is pointed to lives as long as the file is open. */
struct settings_line {
    unsigned number;
    bool is_indented;
    char *all;      /* Without blanks around it, nor a comment. */
    char name[128]; /* "" and value NULL: it is not of that form. */
    char *value;
    bool is_unfinished; /* The file ends after the sign, without even a line break. */
    bool may_be_cut;    /* An unquoted value ended at a comment that could be part of it, as in "abc #def". */
};

/* Returns false, and sets errno and f->why, if the file cannot be read or is not text. */
bool settings_open(struct settings_file *f, const char *path);
/* False at the end, or at a line with something wrong in it. */
bool settings_next(struct settings_file *f, struct settings_line *ret);
void settings_close(struct settings_file *f);
/* Returns false, with a sentence, if the text begins or ends with a character such as a no-break space. settings_next()
 * checks names and unquoted values with this. deploy/python/holdfast/_profile.py has the same rule. */
[[nodiscard]] bool settings_check_edges(struct bytes text, char why[SETTINGS_WHY_MAX]);

/* A file of one line, taken as it is but for the line's end. False: why, which quotes nothing of it.
 * errno is then ENODATA if the file is empty or blank. */
bool settings_read_secret(const char *path, char *ret, size_t cap, char why[SETTINGS_WHY_MAX]);
