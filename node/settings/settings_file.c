/* settings_file.c - see settings_file.h */
#include "node/settings/settings_file.h"
#include "store/base/utf8.h"
#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS " \t\f\v"

/* ---- The text ---- */

bool settings_open(struct settings_file *f, const char *path)
{
    struct buf text = {0};
    *f = (struct settings_file){0};
    bool ok = text_file_read(path, TEXT_FILE_BYTES_MAX, &text, f->why);
    f->text = f->next = text.text;
    return ok;
}

void settings_close(struct settings_file *f)
{
    free(f->text);
    f->text = f->next = NULL;
}

/* ---- Lines ---- */

/* A setting cannot contain a CR, so one that the reader has left ends the line too. */
static char *take_line(struct settings_file *f)
{
    char *line = f->next, *end = line + strcspn(line, "\r\n");
    f->next = end + (*end != '\0');
    *end = '\0';
    f->line++;
    return line;
}

static char *trim(char *text)
{
    text += strspn(text, BLANKS);
    size_t len = strlen(text);
    while (len > 0 && strchr(BLANKS, text[len - 1]) != NULL)
        len--;
    text[len] = '\0';
    return text;
}

/* The one that ends a value in quotes; NULL: it is in none, or does not end. */
static char *closing_quote(char *value)
{
    return value[0] == '"' || value[0] == '\'' ? strchr(value + 1, value[0]) : NULL;
}

/* Returns true if the comment could be part of an unquoted value: no blank follows its # or ;. */
static bool cut_comment(char *text)
{
    char *quoted = closing_quote(text);
    for (char *c = quoted != NULL ? quoted : text; *c != '\0'; c++)
        if ((*c == '#' || *c == ';') && (c == text || strchr(BLANKS, c[-1]) != NULL)) {
            *c = '\0';
            return quoted == NULL && c[1] != '\0' && strchr(BLANKS, c[1]) == NULL;
        }
    return false;
}

static bool unquote(struct settings_file *f, char **value)
{
    char *v = *value, *end = closing_quote(v);
    if (v[0] != '"' && v[0] != '\'')
        return true;
    if (end == NULL || end[1] != '\0') {
        snprintf(f->why, sizeof f->why, "the value starts with a quote (%c) but does not end with one", v[0]);
        return false;
    }
    *end = '\0';
    *value = v + 1;
    return true;
}

/* deploy/python/holdfast/_profile.py has the same invisible characters. */
static const char *const lookalikes[][2] = {
    {"a typographic quote", "\u2018\u201c"}, /* The only visible ones. */
    {"a no-break space", "\u00a0\u2007\u202f"},
    {"a zero-width character", "\u00ad\u200b\u200c\u200d\u2060\ufeff"},
    {"a typographic space", "\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2008\u2009\u200a\u205f\u3000"},
    {"a direction mark or separator", "\u200e\u200f\u2028\u2029\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"},
};

/* Reads the character at *text, and advances *text. Returns its row in `lookalikes`, or -1. */
static int read_lookalike(const char **text, uint32_t *ret_code)
{
    uint8_t utf8[UTF8_BYTES_MAX];
    *ret_code = (uint8_t)**text; /* A byte that is not UTF-8 counts as Latin-1. */
    size_t len = utf8_decode(bytes_at(*text, strnlen(*text, UTF8_BYTES_MAX)), ret_code);
    *text += len > 0 ? len : 1;
    for (int i = 0; *ret_code > 0x7f && i < (int)countof(lookalikes); i++)
        if (memmem(lookalikes[i][1], strlen(lookalikes[i][1]), utf8, utf8_encode(*ret_code, utf8)) != NULL)
            return i;
    return -1;
}

const char *settings_edge_lookalike(const char *value, uint32_t *ret_code)
{
    for (const char *c = value; *c != '\0';) {
        bool is_first = c == value;
        int i = read_lookalike(&c, ret_code);
        if (i >= 0 && (is_first || *c == '\0'))
            return lookalikes[i][0];
    }
    return NULL;
}

/* A comment after such a character is not recognized, so the character counts as the end of the value. */
static void find_lookalike(struct settings_line *line)
{
    bool is_bare = line->value != NULL && closing_quote(line->value) == NULL;
    for (const char *c = line->all; *c != '\0' && !line->has_invisible_edge;) {
        uint32_t code;
        bool is_first = c == line->value;
        int i = read_lookalike(&c, &code);
        if (i < 0)
            continue;
        bool is_last = *c == '\0' || (strchr("#;", *c) != NULL && c[1] == ' ');
        line->has_invisible_edge = i > 0 && is_bare && (is_first || is_last);
        snprintf(line->hint, sizeof line->hint, " (the line contains %s, U+%04X)", lookalikes[i][0], code);
    }
}

bool settings_next(struct settings_file *f, struct settings_line *ret)
{
    while (*f->next != '\0') {
        char *line = take_line(f), *text = trim(line), *sign = text + strcspn(text, "=:");
        bool has_sign = *sign != '\0' && text[0] != '[' && text[0] != '#' && text[0] != ';';
        *ret = (struct settings_line){.number = f->line, .is_indented = text != line, .all = text};
        if (has_sign) {
            ret->value = trim(sign + 1);
            ret->may_be_cut = cut_comment(ret->value);
            ret->value = trim(ret->value);
        } else {
            cut_comment(text);
            ret->all = trim(text);
        }
        if (ret->all[0] == '\0')
            continue;
        find_lookalike(ret);
        if (!has_sign)
            return true;
        snprintf(ret->name, sizeof ret->name, "%.*s", (int)(sign - text), text);
        trim(ret->name);
        return unquote(f, &ret->value);
    }
    return false;
}

bool settings_read_secret(const char *path, char *ret, size_t cap, char why[SETTINGS_WHY_MAX])
{
    struct buf file;
    if (!text_file_read_with(path, TEXT_FILE_BYTES_MAX, text_file_normalize, &file, why))
        return false;
    const char *text = file.text;
    size_t len = strcspn(text, "\r\n");
    bool ok = strspn(text, BLANKS) < len && len < cap && text[len + strspn(text + len, "\r\n \t")] == '\0';
    if (ok)
        snprintf(ret, cap, "%.*s", (int)len, text);
    else
        snprintf(why, SETTINGS_WHY_MAX, "the file must contain one line of 1 to %zu bytes", cap - 1);
    bool is_blank = text[strspn(text, BLANKS "\r\n")] == '\0';
    explicit_bzero(file.base, file.cap);
    buf_release(&file);
    errno = is_blank ? ENODATA : 0;
    return ok;
}
