/* audit_file.c - the file is opened for each line, so it may be moved away at any time. A line that it does not take
 * goes to the node's log. A spool writes the lines, and holds each as the file's path, a NUL and the line. */
#include "node/server/logging/audit_file.h"
#include "node/server/logging/log.h"
#include "node/server/logging/spool.h"
#include "store/base/buf.h"
#include "store/base/clock.h"
#include "store/base/escape.h"
#include "store/base/time_text.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define AUDIT_TEXT_BYTES 256

static int append(const char *path, const char *line, size_t len)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
    ssize_t written = fd < 0 ? -1 : len > 0 ? write(fd, line, len) : 0;
    int err = written < 0 ? errno : (size_t)written < len ? ENOSPC : 0;
    if (fd >= 0)
        close(fd);
    return err;
}

int audit_file_check(const struct config *config)
{
    const char *path = config->audit_file;
    return path[0] == '\0' || strcmp(path, "-") == 0 ? 0 : append(path, "", 0);
}

static void log_instead(const char *path, const char *why, const char *line, size_t len)
{
    log_error("audit_file: cannot write to %s (%s): %.*s", path, why, (int)len - 1, line);
}

static bool write_record(struct bytes record)
{
    const char *path = (const char *)record.base, *line = path + strlen(path) + 1;
    size_t len = record.len - (size_t)(line - path);
    int err = append(path, line, len);
    if (err != 0)
        log_instead(path, strerror(err), line, len);
    return err == 0;
}

static void queue_line(const char *path, const char *line, size_t len)
{
    struct spool *s = spool_get(SPOOL_AUDIT_FILE);
    struct buf record = {0};
    spool_start(s, (struct spool_output){.write = write_record});
    if (!buf_append(&record, path, strlen(path) + 1) || !buf_append(&record, line, len))
        log_instead(path, "out of memory", line, len);
    else if (!spool_is_running(s))
        write_record(buf_bytes(&record));
    else if (!spool_add(s, buf_bytes(&record)))
        log_instead(path, "the file is blocked", line, len);
    buf_release(&record);
}

json_t *audit_file_text(struct bytes text)
{
    char escaped[4 * AUDIT_TEXT_BYTES + 1];
    size_t len = text.len < AUDIT_TEXT_BYTES ? text.len : AUDIT_TEXT_BYTES;
    json_t *plain = json_stringn((const char *)text.base, len);
    return plain != NULL ? plain : json_string(escape_line(bytes_at(text.base, len), escaped, sizeof escaped));
}

static json_t *time_now(void)
{
    return json_string(time_text_utc(TIME_TEXT_ISO, clock_wall_ms()).text);
}

/* People read the file on terminals. The result is for the caller to free, or NULL. */
static char *dump_escaped(const json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    struct bytes rest = bytes_of_text(text != NULL ? text : "");
    size_t cap = ESCAPE_GROWTH_MAX * rest.len + 1;
    char *line = text != NULL ? malloc(cap) : NULL;
    if (line != NULL)
        escape_some(&rest, ESCAPE_JSON, line, cap);
    free(text);
    return line;
}

void audit_file_write(const struct config *config, const char *event, json_t *fields)
{
    json_t *all = json_pack("{so sI ss}", "time", time_now(), "node", (json_int_t)config->node_id, "event", event);
    char *line = json_object_update_new(all, fields) == 0 ? dump_escaped(all) : NULL;
    json_decref(all);
    if (line == NULL) {
        log_error("audit_file: out of memory; a '%s' event was not recorded", event);
        return;
    }
    size_t len = strlen(line);
    line[len] = '\n';
    if (strcmp(config->audit_file, "-") == 0)
        log_to_stderr(bytes_at(line, len + 1));
    else
        queue_line(config->audit_file, line, len + 1);
    free(line);
}
