/* redis_copy.c - copies Redis data files into a private directory, because a server appends to the files that it has
 * loaded. The copies are named "0", "1" and so on, with a new manifest, so the original names do not matter. A server
 * accepts an RDB file as the beginning of an AOF, so every source is presented as an AOF. */
#include "node/cli/import/redis.h"
#include "node/cli/transfer/cleanup.h"
#include "node/cli/transfer/draft.h"
#include "store/base/hex.h"
#include "store/base/text_file.h"
#include <ctype.h>
#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MANIFEST_PATTERN "*.manifest"
#define PATH_BYTES (PATH_MAX + NAME_MAX + 64)
#define COPY_BYTES (64u << 10)
#define RDB_END_BYTES 9 /* 0xff and the checksum. */
#define END_MARK_BYTES 40

/* ---- One file ---- */

/* `redis-cli --rdb -` cannot remove the random hexadecimal mark that ends a diskless transfer. */
static bool cut_end_mark(FILE *file)
{
    unsigned char tail[RDB_END_BYTES + END_MARK_BYTES];
    if (fseek(file, -(long)sizeof tail, SEEK_END) != 0 || fread(tail, sizeof tail, 1, file) != 1 || tail[0] != 0xff)
        return true;
    for (size_t i = RDB_END_BYTES; i < sizeof tail; i++)
        if (hex_value(tail[i]) < 0)
            return true;
    return ftruncate(fileno(file), ftell(file) - END_MARK_BYTES) == 0;
}

static bool copy_file(struct redis_copy *c, struct bytes head, FILE *from, const char *from_name, int number)
{
    char path[PATH_BYTES], buffer[COPY_BYTES];
    snprintf(path, sizeof path, "%s/%d", c->directory, number);
    FILE *to = fopen(path, "w+e");
    if (to == NULL)
        return draft_fail_temporary(c->job);
    bool ok = fwrite(head.base, 1, head.len, to) == head.len;
    while (ok && !feof(from) && !ferror(from)) {
        size_t n = fread(buffer, 1, sizeof buffer, from);
        job_tell(c->job, "copying %s", from_name);
        ok = fwrite(buffer, 1, n, to) == n;
    }
    ok = (!ferror(from) || job_fail_errno(c->job, JOB_INPUT, from_name)) &&
         ((ok && fflush(to) == 0 && cut_end_mark(to)) || draft_fail_temporary(c->job));
    fclose(to);
    rdb_header_read(path, c);
    return ok;
}

/* ---- A multi-part AOF ---- */

/* *at is after a backslash, and is moved to the last character of the escape sequence. */
static char unescape(char **at)
{
    static const char letters[] = "nrtab", meanings[] = "\n\r\t\a\b";
    char *c = *at;
    const char *letter = strchr(letters, c[0]);
    if (c[0] != 'x' || hex_number(c + 1, 2) < 0)
        return letter != NULL ? meanings[letter - letters] : c[0];
    *at += 2;
    return (char)hex_number(c + 1, 2);
}

/* Cuts the next word out of the line. Redis puts a name with special characters in double quotes. */
static const char *next_word(char **line)
{
    char *from = *line + strspn(*line, " \t\r\n"), *word = from, *to = from;
    bool is_quoted = *from == '"';
    for (from += is_quoted; *from != '\0' && (is_quoted ? *from != '"' : !isspace((unsigned char)*from)); from++) {
        bool is_escape = is_quoted && from[0] == '\\' && from[1] != '\0';
        from += is_escape;
        *to++ = is_escape ? unescape(&from) : *from;
    }
    *line = from + (*from != '\0');
    *to = '\0';
    return word;
}

/* A line is "file NAME seq N type T". Parts of type h are history, which the server no longer needs. */
static bool copy_part(struct redis_copy *c, const char *manifest, char *line, FILE *new_manifest)
{
    char path[PATH_BYTES];
    const char *name = NULL, *type = "", *word = next_word(&line);
    if (word[0] == '\0' || word[0] == '#')
        return true;
    for (; word[0] != '\0'; word = next_word(&line)) {
        const char *value = next_word(&line);
        name = strcmp(word, "file") == 0 ? value : name;
        type = strcmp(word, "type") == 0 ? value : type;
    }
    if (name == NULL || strchr(name, '/') != NULL || strlen(type) != 1 || strchr("bih", type[0]) == NULL)
        return job_fail(c->job, JOB_INPUT, "%s is corrupt or truncated: expected lines of 'file NAME seq N type T'",
                        manifest);
    if (type[0] == 'h')
        return true;
    snprintf(path, sizeof path, "%.*s%s", (int)(basename(manifest) - manifest), manifest, name);
    FILE *part = fopen(path, "re");
    if (part == NULL)
        return job_fail_errno(c->job, JOB_INPUT, path);
    fprintf(new_manifest, "file %d seq %d type %s\n", c->n_parts, c->n_parts + 1, type);
    bool ok = copy_file(c, bytes_of_text(""), part, path, c->n_parts++);
    fclose(part);
    return ok;
}

static bool copy_listed(struct redis_copy *c, const char *manifest, char *text, FILE *to)
{
    bool ok = true;
    while (ok && text != NULL && *text != '\0')
        ok = copy_part(c, manifest, strsep(&text, "\n"), to);
    return ok && (c->n_parts > 0 || job_fail(c->job, JOB_INPUT, "%s lists no file", manifest));
}

static bool copy_parts(struct redis_copy *c, const char *manifest)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/manifest", c->directory);
    char why[TEXT_FILE_WHY_MAX], *from = text_file_load(manifest, why);
    if (from == NULL)
        return job_fail(c->job, JOB_INPUT, "%s: %s", manifest, why);
    FILE *to = fopen(path, "we");
    bool ok = to != NULL && copy_listed(c, manifest, from, to);
    if (to == NULL || fclose(to) != 0)
        ok = draft_fail_temporary(c->job);
    free(from);
    return ok;
}

/* Redis writes a new manifest as temp-NAME, and macOS adds ._NAME to archives. */
static int is_manifest(const struct dirent *entry)
{
    return fnmatch(MANIFEST_PATTERN, entry->d_name, FNM_PERIOD) == 0 && fnmatch("temp-*", entry->d_name, 0) != 0;
}

static bool copy_directory(struct redis_copy *c)
{
    char path[PATH_BYTES];
    struct dirent **entries;
    int n = scandir(c->source, &entries, is_manifest, NULL);
    if (n < 0)
        return job_fail_errno(c->job, JOB_INPUT, c->source);
    for (int i = 0; i < n; i++) {
        snprintf(path, sizeof path, "%s/%s", c->source, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    if (n == 1)
        return copy_parts(c, path);
    return job_fail(c->job, JOB_INPUT,
                    "%s is not a Redis appendonlydir: expected exactly one .manifest file, but found %d. Name an "
                    "appendonlydir, a manifest, an AOF or an RDB file",
                    c->source, n);
}

/* ---- The copy ---- */

static bool copy_source(struct redis_copy *c, const struct source_file *f)
{
    if (f->is_directory)
        return copy_directory(c);
    if (f->is_manifest)
        return f->has_path
                   ? copy_parts(c, c->source)
                   : job_fail(c->job, JOB_INPUT, "an AOF manifest cannot be read from a pipe: name its directory");
    if (fnmatch("*.[0-9]*.@(incr|base).@(aof|rdb)", basename(c->source), FNM_EXTMATCH) == 0)
        return job_fail(c->job, JOB_INPUT, "%s is one part of a multi-part AOF: import its directory instead",
                        c->source);
    return copy_file(c, f->head, f->file, c->source, 0);
}

bool redis_copy_open(struct redis_copy *c, const struct source_file *file)
{
    return draft_make_directory(c->job, c->directory) && copy_source(c, file);
}

static bool link_file(const struct redis_copy *c, const char *name, const char *directory, const char *new_name)
{
    char from[PATH_BYTES], to[2 * PATH_BYTES];
    snprintf(from, sizeof from, "%s/%s", c->directory, name);
    snprintf(to, sizeof to, "%s/%s", directory, new_name);
    return symlink(from, to) == 0 || draft_fail_temporary(c->job);
}

bool redis_copy_link(const struct redis_copy *c, const char *directory)
{
    char parts[PATH_BYTES], name[16];
    snprintf(parts, sizeof parts, "%s/appendonlydir", directory);
    if (mkdir(directory, 0700) != 0 || (c->n_parts > 0 && mkdir(parts, 0700) != 0))
        return draft_fail_temporary(c->job);
    if (c->n_parts == 0)
        return link_file(c, "0", directory, "appendonly.aof");
    bool ok = link_file(c, "manifest", parts, "appendonly.aof.manifest");
    for (int i = 0; ok && i < c->n_parts; i++) {
        snprintf(name, sizeof name, "%d", i);
        ok = link_file(c, name, parts, name);
    }
    return ok;
}

void redis_copy_close(struct redis_copy *c)
{
    if (c->directory[0] == '\0')
        return;
    cleanup_remove_tree(c->directory);
    cleanup_forget_path(c->directory);
    c->directory[0] = '\0';
}
