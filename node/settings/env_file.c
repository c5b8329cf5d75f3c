/* env_file.c - follows systemd.exec(5). Unlike in a settings file, a comment must have a line of its own, and a byte
 * order mark is part of the first name. This is why text_file.h is not used: --check must see what systemd
 * will see. Entries are unquoted in place, because they never grow. */
#include "node/settings/env_file.h"
#include "store/base/file.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define BLANKS " \t"
#define LINE_ENDS "\r\n"
#define DIGITS "0123456789"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_" DIGITS

struct cursor {
    char *in, *out;
    unsigned line;
};

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static char take(struct cursor *c)
{
    c->line += *c->in == '\n';
    return *c->in != '\0' ? *c->in++ : '\0';
}

static void copy_quoted(struct cursor *c, char quote)
{
    for (char next; (next = take(c)) != '\0' && next != quote;) {
        bool is_escape = quote == '"' && next == '\\' && is_one_of(*c->in, "\"\\`$\n");
        if (is_escape)
            next = take(c);
        if (!is_escape || next != '\n')
            *c->out++ = next;
    }
}

/* Stops before the end of the line, and drops the blanks there. */
static void copy_unquoted(struct cursor *c)
{
    char *end = c->out;
    while (*c->in != '\0' && !is_one_of(*c->in, LINE_ENDS)) {
        bool is_escape = *c->in == '\\';
        c->in += is_escape;
        char next = take(c);
        if (next == '\0' || is_one_of(next, LINE_ENDS))
            continue;
        *c->out++ = next;
        if (is_escape || !is_one_of(next, BLANKS))
            end = c->out;
    }
    c->out = end;
}

/* Reads the line at the cursor, which has an equals sign. Returns NAME=VALUE. */
static char *take_assignment(struct cursor *c)
{
    char *entry = c->in;
    c->out = strchr(entry, '=');
    c->in = c->out + 1;
    while (c->out > entry && is_one_of(c->out[-1], BLANKS))
        c->out--;
    *c->out++ = '=';
    while (is_one_of(*(c->in += strspn(c->in, BLANKS)), "'\""))
        copy_quoted(c, take(c));
    copy_unquoted(c);
    take(c);
    *c->out = '\0';
    return entry;
}

static bool has_valid_name(const char *entry)
{
    return !is_one_of(entry[0], DIGITS "=") && entry[strspn(entry, NAME_CHARACTERS)] == '=';
}

/* The last assignment to a name counts. */
static bool add(struct env_file *f, char *entry)
{
    size_t i = 0;
    while (f->variables[i] != NULL && strncmp(f->variables[i], entry, strcspn(entry, "=") + 1) != 0)
        i++;
    if (i < ENV_FILE_VARIABLES_MAX)
        f->variables[i] = entry;
    return i < ENV_FILE_VARIABLES_MAX;
}

static bool parse(struct env_file *f)
{
    for (struct cursor c = {.in = f->text, .line = 1}; *c.in != '\0';) {
        if (is_one_of(*c.in, BLANKS LINE_ENDS)) {
            take(&c);
            continue;
        }
        unsigned line = c.line;
        bool is_comment = is_one_of(*c.in, "#;");
        char *entry = !is_comment && c.in[strcspn(c.in, "=" LINE_ENDS)] == '=' ? take_assignment(&c) : NULL;
        if (entry == NULL)
            c.in += strcspn(c.in, LINE_ENDS);
        bool is_valid = entry != NULL && has_valid_name(entry);
        if (is_valid && !add(f, entry))
            return false;
        if (!is_valid && !is_comment && f->ignored_line == 0)
            f->ignored_line = line;
    }
    return true;
}

bool env_file_read(struct env_file *f, const char *path)
{
    memset(f, 0, sizeof *f);
    ssize_t len = file_read_into(path, f->text, sizeof f->text);
    if (len < 0)
        return false;
    int error = memchr(f->text, '\0', (size_t)len) != NULL ? EILSEQ : 0;
    if (error == 0 && ((size_t)len > ENV_FILE_BYTES_MAX || !parse(f)))
        error = EFBIG;
    errno = error;
    return error == 0;
}
