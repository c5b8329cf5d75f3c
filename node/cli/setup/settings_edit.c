/* settings_edit.c - the settings' own parser finds the lines to change, so an edit sees what the node would see. */
#include "node/cli/setup/settings_edit.h"
#include "node/settings/config.h"
#include "node/settings/settings_file.h"
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* A setting has several spellings, such as tls-only and tls_only. */
static const struct config_setting *setting_named(const char *name)
{
    return config_setting_find(name, strlen(name));
}

static bool line_sets(const struct settings_line *line, const char *name)
{
    const struct config_setting *setting = setting_named(line->name);
    return line->value != NULL && strcasecmp(setting != NULL ? config_setting_name(setting) : line->name, name) == 0;
}

static const struct settings_edit *edit_for(const struct settings_line *line, const struct settings_edit *edits,
                                            size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (line_sets(line, edits[i].name))
            return &edits[i];
    return NULL;
}

enum ctl_exit settings_check_readable(const char *path)
{
    struct settings_file file;
    struct settings_line line;
    if (!settings_open(&file, path))
        return errno == ENOENT ? CTL_OK : ctl_say(CTL_INPUT, "cannot read %s: %s", path, file.why);
    while (settings_next(&file, &line))
        continue;
    settings_close(&file);
    return file.why[0] == '\0' ? CTL_OK : ctl_say(CTL_INPUT, "%s:%u: %s", path, file.line, file.why);
}

struct path settings_value(const char *path, const char *name)
{
    struct path value = {""};
    struct settings_file file;
    struct settings_line line;
    if (!settings_open(&file, path))
        return value;
    while (settings_next(&file, &line))
        if (line_sets(&line, name))
            value = path_format("%s", line.value);
    settings_close(&file);
    return value;
}

const char *settings_conflict(const char *path, const struct settings_edit *edits, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct path value = settings_value(path, edits[i].name);
        if (value.text[0] != '\0' && (edits[i].value == NULL || strcmp(edits[i].value, value.text) != 0))
            return edits[i].name;
    }
    return NULL;
}

/* ---- Rewriting ---- */

struct rewrite {
    const struct settings_edit *edits;
    size_t n;
    bool is_written[SETTINGS_EDITS_MAX];
    const char *rest; /* The original text, from the line with the number `line` on. */
    unsigned line;
    FILE *out;
};

static void write_edit(struct rewrite *w, const struct settings_edit *edit)
{
    bool *is_written = &w->is_written[edit - w->edits];
    if (!*is_written && edit->value != NULL) /* Each invisible character begins with one of the last four bytes. */
        fprintf(w->out, strpbrk(edit->value, " \t#;\xc2\xe2\xe3\xef") != NULL ? "%s = \"%s\"\n" : "%s = %s\n",
                edit->name, edit->value);
    *is_written = true;
}

static void pass_line(struct rewrite *w, bool is_kept)
{
    size_t len = strcspn(w->rest, "\r\n");
    if (is_kept)
        fprintf(w->out, "%.*s\n", (int)len, w->rest);
    w->rest += len + (strncmp(w->rest + len, "\r\n", 2) == 0 ? 2 : w->rest[len] != '\0');
    w->line++;
}

static void rewrite_lines(struct rewrite *w, struct settings_file *file)
{
    struct settings_line line;
    const struct settings_edit *last = NULL;
    while (settings_next(file, &line)) {
        bool continues_members =
            last != NULL && strcmp(last->name, "members") == 0 && line.is_indented && setting_named(line.name) == NULL;
        last = continues_members ? last : edit_for(&line, w->edits, w->n);
        while (w->line < line.number)
            pass_line(w, true);
        pass_line(w, last == NULL);
        if (last != NULL)
            write_edit(w, last);
    }
    while (*w->rest != '\0')
        pass_line(w, true);
}

/* Returns the new text, or NULL if memory ran out. */
static char *rewrite(const char *path, const char *original, const struct settings_edit *edits, size_t n)
{
    char *text = NULL;
    size_t len;
    struct settings_file file;
    struct rewrite w = {.edits = edits, .n = n, .rest = original, .line = 1, .out = open_memstream(&text, &len)};
    if (w.out == NULL)
        return NULL;
    for (size_t i = 0; i < n; i++)
        if (settings_value(path, edits[i].name).text[0] == '\0')
            write_edit(&w, &edits[i]);
    if (ftell(w.out) > 0 && original[0] != '\0')
        fputc('\n', w.out);
    if (settings_open(&file, path)) {
        rewrite_lines(&w, &file);
        settings_close(&file);
    }
    if (fclose(w.out) == 0)
        return text;
    free(text);
    return NULL;
}

enum ctl_exit settings_apply(const char *path, const struct settings_edit *edits, size_t n, struct file_access access)
{
    assert(n <= SETTINGS_EDITS_MAX);
    char why[TEXT_FILE_WHY_MAX], *original = text_file_load(path, why);
    if (original == NULL && errno != ENOENT)
        return ctl_say(CTL_INPUT, "cannot read %s: %s", path, why);
    char *text = rewrite(path, original != NULL ? original : "", edits, n);
    enum ctl_exit status = CTL_OK;
    if (text == NULL)
        status = ctl_say(CTL_OUTPUT, "cannot write %s: out of memory", path);
    else if (original == NULL || strcmp(original, text) != 0)
        status = file_write(path, text, access);
    free(original);
    free(text);
    return status;
}
