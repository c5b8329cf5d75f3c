/* log.h - what the daemon tells its operator: one line an event, to standard error or a file.
 *
 *     2026-01-31T12:00:00.123Z info   listening for clients on 127.0.0.1:7401
 *
 * systemd's journal gets the priority in place of the time.
 * A stalled output blocks no caller: lines are then queued, and finally dropped (spool.h).
 * Process-wide, since there is one operator. Loop thread; log_write() may be called on any thread. */
#pragma once
#include "store/base/bytes.h"

/* LOG_AUDIT is written whatever the level is set to. */
enum log_level { LOG_AUDIT = -1, LOG_ERROR, LOG_WARNING, LOG_INFO, LOG_DEBUG };

/* The level for a word ("error", "warning", "info", "debug"), or -1. */
int log_level_from_name(const char *name);
const char *log_level_name(enum log_level level);

/* Sends the stream `stderr` through the log's queue, so that a fatal message or a failed assertion cannot block the
 * exit. Each write to the stream includes log_flush(). Call it after terminal_guard(). */
void log_take_stderr(void);
/* Call it once. path "" is standard error; a file is appended to. 0, or -errno (then the log stays where it was). */
int log_begin(const char *path, enum log_level level);
/* Lines are objects of time, level and message. Before there are threads. */
void log_set_json(bool is_json);
void log_set_level(enum log_level level);
bool log_is_debug(void);
/* Open the same path anew, for a log rotator that has moved the file (SIGHUP). */
void log_reopen(void);
/* Waits until the queued lines are written, but not for a stalled output. Call it before the process ends. */
void log_flush(void);
uint64_t log_lines_dropped(void);
/* Queues text for standard error, unchanged. */
void log_to_stderr(struct bytes text);

[[gnu::format(printf, 2, 3)]] void log_write(enum log_level level, const char *format, ...);

#define log_error(...) log_write(LOG_ERROR, __VA_ARGS__)
#define log_warning(...) log_write(LOG_WARNING, __VA_ARGS__)
#define log_info(...) log_write(LOG_INFO, __VA_ARGS__)
/* The arguments are evaluated only when the level is on. */
#define log_debug(...) ((void)(log_is_debug() && (log_write(LOG_DEBUG, __VA_ARGS__), true)))
