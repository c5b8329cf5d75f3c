/* log.c - a line is formatted into one buffer, queued in a spool, and given to the kernel in one write(), so that lines
 * of several daemons with one file never mix. Standard error is shared with other processes, so its flags stay as they
 * are. Before log_begin(), and in programs that never call it, lines are written directly. */
#include "node/server/logging/log.h"
#include "node/server/logging/quote.h"
#include "node/server/logging/spool.h"
#include "store/base/clock.h"
#include "store/base/escape.h"
#include "store/base/terminal.h"
#include "store/base/time_text.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOG_MESSAGE_MAX 2048
#define LOG_FRAME_MAX 128 /* All that stands around a message. */
#define LOG_LINE_MAX (2 * LOG_MESSAGE_MAX + LOG_FRAME_MAX)

static struct {
    int fd; /* Of the log file; -1: it is a FIFO that has had no reader yet. */
    atomic_bool must_reopen;
    enum log_level level;
    bool is_json, has_journal;
    char path[4096]; /* "": the log goes to standard error. */
} out = {.fd = -1, .level = LOG_INFO};

static const char *const level_names[] = {
    [LOG_ERROR] = "error", [LOG_WARNING] = "warning", [LOG_INFO] = "info", [LOG_DEBUG] = "debug"};

int log_level_from_name(const char *name)
{
    for (size_t i = 0; i < countof(level_names); i++)
        if (strcasecmp(name, level_names[i]) == 0)
            return (int)i;
    return -1;
}

const char *log_level_name(enum log_level level)
{
    return level == LOG_AUDIT ? "audit" : level_names[level];
}

static int open_path(const char *path, int flags)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | flags, 0640);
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

void log_set_level(enum log_level level)
{
    out.level = level;
}

bool log_is_debug(void)
{
    return out.level >= LOG_DEBUG;
}

/* ---- Formatting ---- */

/* As syslog counts. */
static const char *priority(enum log_level level)
{
    static const char *const marks[] = {
        [LOG_ERROR] = "<3>", [LOG_WARNING] = "<4>", [LOG_INFO] = "<6>", [LOG_DEBUG] = "<7>"};
    return level == LOG_AUDIT ? "<5>" : marks[level];
}

static size_t put_line(char *line, size_t cap, enum log_level level, const char *message)
{
    struct time_text when = time_text_utc(TIME_TEXT_ISO, clock_wall_ms());
    const char *name = log_level_name(level);
    bool to_journal = out.has_journal && out.path[0] == '\0';
    if (out.is_json) {
        size_t len = (size_t)snprintf(line, cap, "%s{\"time\":\"%s\",\"level\":\"%s\",\"message\":\"",
                                      to_journal ? priority(level) : "", when.text, name);
        len += quote_json(message, line + len);
        return len + (size_t)snprintf(line + len, cap - len, "\"}\n");
    }
    if (to_journal)
        return (size_t)snprintf(line, cap, "%s%-7s %s\n", priority(level), name, message);
    return (size_t)snprintf(line, cap, "%s %-7s %s\n", when.text, name, message);
}

/* ---- Writing, on the thread of a spool ---- */

static bool write_all(int fd, struct bytes text)
{
    for (size_t at = 0; at < text.len;) {
        ssize_t n = write(fd, text.base + at, text.len - at);
        if (n < 0 && errno == EAGAIN)
            poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else if (n == 0 || (n < 0 && errno != EINTR))
            return false;
        at += n > 0 ? (size_t)n : 0;
    }
    return true;
}

static bool write_to_stderr(struct bytes line)
{
    return write_all(STDERR_FILENO, line);
}

static void reopen(void)
{
    int fd = open_path(out.path, 0);
    if (fd < 0 && out.fd >= 0)
        log_error("cannot reopen the log file %s: %s; logging continues in the old file", out.path, strerror(-fd));
    if (fd < 0)
        return;
    if (out.fd >= 0)
        close(out.fd);
    out.fd = fd;
}

static bool write_to_file(struct bytes line)
{
    if (atomic_exchange(&out.must_reopen, false) || out.fd < 0)
        reopen();
    return write_all(out.fd, line);
}

static struct bytes gap_line(uint64_t n, char ret[LOG_LINE_MAX])
{
    char message[128];
    snprintf(message, sizeof message, "dropped %" PRIu64 " log lines, because the output was blocked or failed", n);
    return bytes_at(ret, put_line(ret, LOG_LINE_MAX, LOG_WARNING, message));
}

static bool report_gap_to_stderr(uint64_t n)
{
    char line[LOG_LINE_MAX];
    return write_to_stderr(gap_line(n, line));
}

static bool report_gap_to_file(uint64_t n)
{
    char line[LOG_LINE_MAX];
    return write_to_file(gap_line(n, line));
}

/* ---- Queuing ---- */

void log_to_stderr(struct bytes text)
{
    struct spool *s = spool_get(SPOOL_STDERR);
    if (spool_is_running(s))
        spool_add(s, text);
    else
        write_to_stderr(text);
}

static void log_to_file(struct bytes line)
{
    struct spool *s = spool_get(SPOOL_LOG_FILE);
    if (spool_is_running(s))
        spool_add(s, line);
    else
        write_to_file(line);
}

void log_write(enum log_level level, const char *format, ...)
{
    if (level > out.level)
        return;
    char message[LOG_MESSAGE_MAX], escaped[LOG_MESSAGE_MAX], line[LOG_LINE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    escape_line(bytes_of_text(message), escaped, sizeof escaped); /* Text from outside must not forge a line. */
    struct bytes text = bytes_at(line, put_line(line, sizeof line, level, escaped));
    if (out.path[0] != '\0')
        log_to_file(text);
    else
        log_to_stderr(text);
}

void log_reopen(void)
{
    if (out.path[0] == '\0')
        return;
    out.must_reopen = true;
    log_to_file(bytes_of_text(""));
}

/* The audit file comes first, because its failures are logged. */
void log_flush(void)
{
    spool_flush(spool_get(SPOOL_AUDIT_FILE));
    spool_flush(spool_get(SPOOL_LOG_FILE));
    spool_flush(spool_get(SPOOL_STDERR));
}

uint64_t log_lines_dropped(void)
{
    return spool_dropped(spool_get(SPOOL_STDERR)) + spool_dropped(spool_get(SPOOL_LOG_FILE));
}

/* ---- Startup ---- */

static void start_stderr(void)
{
    spool_start(spool_get(SPOOL_STDERR), (struct spool_output){write_to_stderr, report_gap_to_stderr});
}

static void write_last_words(struct bytes text)
{
    log_to_stderr(text);
    log_flush();
}

void log_take_stderr(void)
{
    start_stderr();
    terminal_redirect_errors(write_last_words);
}

int log_begin(const char *path, enum log_level level)
{
    out.has_journal = stderr_is_journal();
    out.level = level;
    start_stderr();
    if (*path == '\0')
        return 0;
    if (strlen(path) >= sizeof out.path)
        return -ENAMETOOLONG;
    struct stat st;
    int fd = open_path(path, O_NONBLOCK);
    if (fd < 0 && !(fd == -ENXIO && stat(path, &st) == 0 && S_ISFIFO(st.st_mode)))
        return fd;
    strcpy(out.path, path);
    out.fd = fd >= 0 ? fd : -1;
    spool_start(spool_get(SPOOL_LOG_FILE), (struct spool_output){write_to_file, report_gap_to_file});
    return 0;
}
