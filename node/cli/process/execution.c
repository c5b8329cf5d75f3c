/* execution.c - connects the streams and the environment of a command, and hands the command to the supervisor. */
#include "node/cli/process/execution.h"
#include "node/cli/base/ctl.h"
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define REASON_TAIL_BYTES_MAX 2048
#define ELLIPSIS_LEN 3
#define UTF8_CONTINUES(byte) (((unsigned char)(byte) & 0xc0) == 0x80)

void execution_run(struct execution *e)
{
    bool keeps_output = e->output.limit_bytes > 0;
    e->supervisor.is_strict = true;
    e->errors = (struct capture){.limit_bytes = EXECUTION_TRACE_BYTES, .echo_fd = STDERR_FILENO};
    bool has_errors = e->input_fd >= 0 && capture_start(&e->errors);
    bool is_ready = has_errors && (!keeps_output || capture_start(&e->output));
    if (is_ready) {
        const int streams[3] = {e->input_fd, keeps_output ? e->output.fd : STDOUT_FILENO, e->errors.fd};
        e->status =
            supervisor_run(&e->supervisor, &(struct spawn){e->argv, .variables = e->variables, .streams = streams});
    } else {
        e->supervisor.child.error = errno;
        e->status = ctl_say(CTL_NOT_RUN, "cannot prepare the input and output of %s: %s", e->argv[0], strerror(errno));
    }
    if (is_ready && keeps_output)
        capture_finish(&e->output);
    if (has_errors)
        capture_finish(&e->errors);
}

/* Copies the last max_len bytes, without trailing space or a partial character. "..." precedes them if there were more.
 * Returns the length. */
static size_t copy_tail(const struct capture *c, size_t max_len, char *ret)
{
    size_t cut = c->len > max_len ? c->len - max_len : 0, first = cut, end = c->len;
    while (cut > 0 && first < cut + 3 && UTF8_CONTINUES(c->bytes[first]))
        first++;
    while (end > first && isspace((unsigned char)c->bytes[end - 1]))
        end--;
    if (end == first)
        return 0;
    size_t len = cut > 0 ? ELLIPSIS_LEN : 0;
    memset(ret, '.', len);
    memcpy(ret + len, c->bytes + first, end - first);
    return len + end - first;
}

size_t execution_describe(const struct execution *e, const char *how, char ret[EXECUTION_FAILURE_BYTES])
{
    const size_t room = EXECUTION_FAILURE_BYTES - REASON_TAIL_BYTES_MAX - sizeof ": ...";
    int signum = e->supervisor.child.ended_by;
    if (how != NULL)
        snprintf(ret, room, "%s", how);
    else if (signum != 0)
        snprintf(ret, room, "the command was terminated by signal %d", signum);
    else
        snprintf(ret, room, "the command exited with status %d", e->status);
    size_t len = strlen(ret), tail_len = copy_tail(&e->errors, REASON_TAIL_BYTES_MAX, ret + len + 2);
    if (tail_len == 0)
        return len;
    ret[len] = ':';
    ret[len + 1] = ' ';
    return len + 2 + tail_len;
}

size_t execution_trace(const struct execution *e, char ret[EXECUTION_TRACE_BYTES])
{
    return copy_tail(&e->errors, EXECUTION_TRACE_BYTES - ELLIPSIS_LEN, ret);
}

void execution_release(struct execution *e)
{
    capture_release(&e->output);
    capture_release(&e->errors);
}
