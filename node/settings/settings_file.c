/* settings_file.c - see settings_file.h */
#include "node/settings/settings_file.h"
#include "store/base/file.h"
#include <errno.h>
#include <iconv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX ((size_t)1 << 20)
#define BLANKS " \t\f\v"

/* ---- The text ---- */

/* By its mark, or by the first letter, which is one that everybody has. NULL: it is in none of these. */
static const char *wide_encoding(const char *bytes, size_t len)
{
    if (len < 2)
        return NULL;
    if (memcmp(bytes, "\xff\xfe", 2) == 0 || (bytes[0] != '\0' && bytes[1] == '\0'))
        return "UTF-16LE";
    return memcmp(bytes, "\xfe\xff", 2) == 0 || (bytes[0] == '\0' && bytes[1] != '\0') ? "UTF-16BE" : NULL;
}

static char *narrow(char *bytes, size_t *len, const char *encoding)
{
    size_t left = *len, room = 2 * *len, cap = room;
    char *in = bytes, *text = malloc(cap + 2), *out = text;
    iconv_t with = iconv_open("UTF-8", encoding);
    bool done = text != NULL && with != (iconv_t)-1 && iconv(with, &in, &left, &out, &room) != (size_t)-1;
    if (with != (iconv_t)-1)
        iconv_close(with);
    free(bytes);
    if (!done) {
        free(text);
        errno = 0;
        return NULL;
    }
    *len = cap - room;
    return text;
}

bool settings_open_stream(struct settings_file *f, FILE *file)
{
    struct buf all = {0};
    *f = (struct settings_file){0};
    if (!file_read_stream(file, FILE_BYTES_MAX, &all)) {
        buf_release(&all);
        return false;
    }
    char *text = all.text;
    size_t len = all.len;
    const char *encoding = wide_encoding(text, len);
    f->starts_with_nul = encoding != NULL && text[0] == '\0';
    if (encoding != NULL)
        text = narrow(text, &len, encoding);
    if (text == NULL)
        return false;
    text[len] = '\0';
    f->text = text;
    f->next = text + (strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0);
    if (strlen(text) == len)
        return true;
    settings_close(f);
    errno = 0;
    return false;
}

bool settings_open(struct settings_file *f, const char *path)
{
    *f = (struct settings_file){0};
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    bool ok = settings_open_stream(f, file);
    int error = errno;
    fclose(file);
    errno = error;
    return ok;
}

void settings_close(struct settings_file *f)
{
    free(f->text);
    f->text = f->next = NULL;
}

/* ---- Lines ---- */

/* Ends at \n, \r\n or \r. */
static char *take_line(struct settings_file *f)
{
    char *line = f->next, *end = line + strcspn(line, "\r\n");
    f->next = end[0] == '\r' && end[1] == '\n' ? end + 2 : end[0] != '\0' ? end + 1 : end;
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
        if (!has_sign)
            return true;
        snprintf(ret->name, sizeof ret->name, "%.*s", (int)(sign - text), text);
        trim(ret->name);
        return unquote(f, &ret->value);
    }
    return false;
}

static bool is_ascii(const char *text)
{
    while (*text != '\0' && (unsigned char)*text < 0x80)
        text++;
    return *text == '\0';
}

bool settings_read_secret(const char *path, char *ret, size_t cap, char why[SETTINGS_WHY_MAX])
{
    struct settings_file f;
    if (!settings_open(&f, path)) {
        snprintf(why, SETTINGS_WHY_MAX, "%s", errno != 0 ? strerror(errno) : SETTINGS_NOT_TEXT);
        return false;
    }
    size_t len = strcspn(f.next, "\r\n");
    bool ok = strspn(f.next, BLANKS) < len && len < cap && f.next[len + strspn(f.next + len, "\r\n \t")] == '\0';
    bool is_binary = f.starts_with_nul && !is_ascii(f.next); /* Most bytes decode as some UTF-16 text. */
    if (is_binary)
        snprintf(why, SETTINGS_WHY_MAX, "the file starts with a NUL byte: save the secret as UTF-8 text");
    else if (ok)
        snprintf(ret, cap, "%.*s", (int)len, f.next);
    else
        snprintf(why, SETTINGS_WHY_MAX, "the file must contain one line of 1 to %zu bytes", cap - 1);
    bool is_blank = f.next[strspn(f.next, BLANKS "\r\n")] == '\0';
    explicit_bzero(f.next, len);
    settings_close(&f);
    errno = is_blank ? ENODATA : 0;
    return ok && !is_binary;
}
