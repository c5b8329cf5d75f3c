/* log.c - how a line gets out: formatted into one buffer and given to the kernel in one write(), so that lines
 * of several threads, or of several daemons with one file, never mix. A line that cannot be written is lost:
 * there is nobody else to tell. */
#include "node/server/logging/log.h"
#include "node/server/logging/quote.h"
#include "store/base/clock.h"
#include "store/base/escape.h"
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOG_MESSAGE_MAX 2048
#define LOG_FRAME_MAX 128 /* All that stands around a message. */

static struct {
    int fd;
    enum log_level level;
    bool is_json, has_journal;
    char path[4096];
} out = {.fd = STDERR_FILENO, .level = LOG_INFO};

static const char *const level_names[] = {
    [LOG_ERROR] = "error", [LOG_WARNING] = "warning", [LOG_INFO] = "info", [LOG_DEBUG] = "debug"};

int log_level_from_name(const char *name)
{
    for (size_t i = 0; i < sizeof level_names / sizeof *level_names; i++)
        if (strcasecmp(name, level_names[i]) == 0)
            return (int)i;
    return -1;
}

const char *log_level_name(enum log_level level)
{
    return level == LOG_AUDIT ? "audit" : level_names[level];
}

static int open_path(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
    return fd >= 0 ? fd : -errno;
}

/* The variable is inherited by processes whose output goes elsewhere: it names the stream that it means. */
static bool stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat st;
    char own[48];
    if (stream == NULL || fstat(STDERR_FILENO, &st) != 0)
        return false;
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    return strcmp(stream, own) == 0;
}

void log_set_json(bool is_json)
{
    out.is_json = is_json;
}

int log_begin(const char *path, enum log_level level)
{
    out.has_journal = stderr_is_journal();
    out.level = level;
    if (*path == '\0')
        return 0;
    if (strlen(path) >= sizeof out.path)
        return -ENAMETOOLONG;
    int fd = open_path(path);
    if (fd < 0)
        return fd;
    log_end();
    strcpy(out.path, path);
    out.fd = fd;
    return 0;
}

void log_set_level(enum log_level level)
{
    out.level = level;
}

bool log_is_debug(void)
{
    return out.level >= LOG_DEBUG;
}

void log_reopen(void)
{
    if (out.path[0] == '\0')
        return;
    int fd = open_path(out.path);
    if (fd < 0) {
        log_error("cannot reopen the log file %s: %s; logging continues in the old file", out.path, strerror(-fd));
        return;
    }
    /* dup2 keeps the number, so a thread in the middle of a write() is not surprised. */
    dup2(fd, out.fd);
    close(fd);
}

void log_end(void)
{
    if (out.fd != STDERR_FILENO)
        close(out.fd);
    out.fd = STDERR_FILENO;
    out.path[0] = '\0';
}

/* As syslog counts. */
static const char *priority(enum log_level level)
{
    static const char *const marks[] = {
        [LOG_ERROR] = "<3>", [LOG_WARNING] = "<4>", [LOG_INFO] = "<6>", [LOG_DEBUG] = "<7>"};
    return level == LOG_AUDIT ? "<5>" : marks[level];
}

static size_t put_line(char *line, size_t cap, enum log_level level, const char *message)
{
    char when[CLOCK_TEXT_BYTES];
    const char *name = log_level_name(level);
    bool to_journal = out.has_journal && out.fd == STDERR_FILENO;
    clock_wall_text(when);
    if (out.is_json) {
        size_t len = (size_t)snprintf(line, cap, "%s{\"time\":\"%s\",\"level\":\"%s\",\"message\":\"",
                                      to_journal ? priority(level) : "", when, name);
        len += quote_json(message, line + len);
        return len + (size_t)snprintf(line + len, cap - len, "\"}\n");
    }
    if (to_journal)
        return (size_t)snprintf(line, cap, "%s%-7s %s\n", priority(level), name, message);
    return (size_t)snprintf(line, cap, "%s %-7s %s\n", when, name, message);
}

void log_write(enum log_level level, const char *format, ...)
{
    if (level > out.level)
        return;
    char message[LOG_MESSAGE_MAX], escaped[LOG_MESSAGE_MAX], line[2 * LOG_MESSAGE_MAX + LOG_FRAME_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    escape_line(bytes_of_text(message), escaped, sizeof escaped); /* Text from outside must not forge a line. */
    ssize_t written = write(out.fd, line, put_line(line, sizeof line, level, escaped));
    (void)written;
}
