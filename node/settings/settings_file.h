/* settings_file.h - a file of settings: lines of "name = value", read by store/base/text_file.h. A comment starts with
 * # or ; at the start of a line or after a blank. Quotes around a value are not part of it. */
#pragma once
#include "store/base/text_file.h"

struct settings_file {
    char *text, *next;
    unsigned line;
    char why[TEXT_FILE_WHY_MAX]; /* Why the file could not be opened, or why settings_next() stopped; "": no error. */
};

/* One line that says something. What is pointed to lives as long as the file is open. */
struct settings_line {
    unsigned number;
    bool is_indented;
    char *all;      /* Without blanks around it, nor a comment. */
    char name[128]; /* "" and value NULL: it is not of that form. */
    char *value;
    bool may_be_cut;         /* An unquoted value ended at a comment that could be part of it, as in "abc #def". */
    bool has_invisible_edge; /* An unquoted value begins or ends with a character such as a no-break space. */
    char hint[72];           /* For any error about this line: names a character that is easy to overlook, or is "". */
};
#define SETTINGS_INVISIBLE_EDGE                                                                                        \
    "the value begins or ends with an invisible character: delete it, or put the whole value in quotes to keep it"

/* Returns false, and sets errno and f->why, if the file cannot be read or is not text. */
bool settings_open(struct settings_file *f, const char *path);
/* False at the end, or at a line with something wrong in it. */
bool settings_next(struct settings_file *f, struct settings_line *ret);
void settings_close(struct settings_file *f);
/* Returns a phrase such as "a no-break space" if the value begins or ends with a character that is easy to overlook,
 * or NULL. */
const char *settings_edge_lookalike(const char *value, uint32_t *ret_code);

/* A file of one line, taken as it is but for the line's end. False: why, which quotes nothing of it.
 * errno is then ENODATA if the file is empty or blank. */
#define SETTINGS_WHY_MAX TEXT_FILE_WHY_MAX
bool settings_read_secret(const char *path, char *ret, size_t cap, char why[SETTINGS_WHY_MAX]);
