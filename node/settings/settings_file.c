/* settings_file.c - see settings_file.h */
#include "node/settings/settings_file.h"
#include "store/base/utf8.h"
#include <errno.h>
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

/* Spaces, marks without width and opening quotes, as a word processor or a web page adds them. */
static bool is_typographic(uint32_t code)
{
    return code == 0xa0 || code == 0xad || (code >= 0x2000 && code <= 0x200f) || code == 0x2018 || code == 0x201c ||
           (code >= 0x2028 && code <= 0x202f) || (code >= 0x205f && code <= 0x206f) || code == 0x3000 || code == 0xfeff;
}

/* A comment after such a character is not recognized, so the character counts as the end of the value. */
bool settings_check_edges(struct bytes text, char why[SETTINGS_WHY_MAX])
{
    for (size_t at = 0; at < text.len; at++) {
        uint32_t code = 0;
        size_t end = at + utf8_decode(bytes_at(text.base + at, text.len - at), &code);
        struct bytes rest = bytes_at(text.base + end, text.len - end);
        if (is_typographic(code) && (at == 0 || rest.len == 0 || bytes_begin(rest, "# ") || bytes_begin(rest, "; "))) {
            snprintf(why, SETTINGS_WHY_MAX,
                     "the invisible or typographic character U+%04X begins or ends a name or value; delete it, or, if "
                     "the value is in use, quote it in the settings file",
                     code);
            return false;
        }
    }
    return true;
}

/* The quotes of a value protect what is between them. */
static bool check_value(struct settings_file *f, char *value)
{
    const char *quote = closing_quote(value);
    return settings_check_edges(bytes_of_text(quote != nullptr ? quote : value), f->why);
}

bool settings_next(struct settings_file *f, struct settings_line *ret)
{
    while (*f->next != '\0') {
        bool has_line_break = strchr(f->next, '\n') != nullptr;
        char *line = take_line(f), *text = trim(line), *sign = text + strcspn(text, "=:");
        bool has_sign = *sign != '\0' && text[0] != '[' && text[0] != '#' && text[0] != ';';
        *ret = (struct settings_line){.number = f->line, .is_indented = text != line, .all = text};
        if (has_sign) {
            ret->value = trim(sign + 1);
            ret->is_unfinished = !has_line_break && ret->value[0] == '\0';
            ret->may_be_cut = cut_comment(ret->value);
            ret->value = trim(ret->value);
        } else {
            cut_comment(text);
            ret->all = trim(text);
        }
        if (ret->all[0] == '\0')
            continue;
        if (!has_sign)
            return settings_check_edges(bytes_of_text(ret->all), f->why);
        snprintf(ret->name, sizeof ret->name, "%.*s", (int)(sign - text), text);
        return settings_check_edges(bytes_of_text(trim(ret->name)), f->why) && check_value(f, ret->value) &&
               unquote(f, &ret->value);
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
