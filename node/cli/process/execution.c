/* execution.c - connects the streams and the environment of a command, and hands the command to the supervisor. */
#include "node/cli/process/execution.h"
#include "node/cli/base/ctl.h"
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ERRORS_BYTES_MAX 2048
#define UTF8_CONTINUES(byte) (((unsigned char)(byte) & 0xc0) == 0x80)

static size_t count(char *const *strings)
{
    size_t n = 0;
    while (strings[n] != NULL)
        n++;
    return n;
}

static bool is_named_in(char *const *variables, const char *entry)
{
    size_t len = strcspn(entry, "=");
    for (; *variables != NULL; variables++)
        if (strcspn(*variables, "=") == len && memcmp(*variables, entry, len) == 0)
            return true;
    return false;
}

/* setenv() would keep every value forever. The caller frees the array, which borrows its strings. */
static char **environment_with(char *const *variables)
{
    char **all = calloc(count(environ) + count(variables) + 1, sizeof *all);
    size_t n = 0;
    for (char **entry = environ; all != NULL && *entry != NULL; entry++)
        if (!is_named_in(variables, *entry))
            all[n++] = *entry;
    for (; all != NULL && *variables != NULL; variables++)
        if (strchr(*variables, '=') != NULL)
            all[n++] = *variables;
    return all;
}

void execution_run(struct execution *e)
{
    bool keeps_output = e->output.limit_bytes > 0;
    char **environment = environment_with(e->variables);
    e->supervisor.is_strict = true;
    e->errors = (struct capture){.limit_bytes = ERRORS_BYTES_MAX, .echo_fd = STDERR_FILENO};
    bool has_errors = environment != NULL && e->input_fd >= 0 && capture_start(&e->errors);
    bool is_ready = has_errors && (!keeps_output || capture_start(&e->output));
    if (is_ready) {
        const int streams[3] = {e->input_fd, keeps_output ? e->output.fd : STDOUT_FILENO, e->errors.fd};
        e->status = supervisor_run(&e->supervisor, &(struct child_command){e->argv, environment, streams});
    } else {
        e->supervisor.child.error = errno;
        e->status = ctl_say(CTL_NOT_RUN, "cannot prepare the input and output of %s: %s", e->argv[0], strerror(errno));
    }
    if (is_ready && keeps_output)
        capture_finish(&e->output);
    if (has_errors)
        capture_finish(&e->errors);
    free(environment);
}

size_t execution_describe(const struct execution *e, const char *how, char ret[EXECUTION_FAILURE_BYTES])
{
    const size_t room = EXECUTION_FAILURE_BYTES - ERRORS_BYTES_MAX - sizeof ": ...";
    int signum = e->supervisor.child.ended_by;
    if (how != NULL)
        snprintf(ret, room, "%s", how);
    else if (signum != 0)
        snprintf(ret, room, "the command was terminated by signal %d", signum);
    else
        snprintf(ret, room, "the command exited with status %d", e->status);
    size_t len = strlen(ret), first = 0, end = e->errors.len;
    while (e->errors.is_truncated && first < 3 && UTF8_CONTINUES(e->errors.bytes[first]))
        first++;
    while (end > first && isspace((unsigned char)e->errors.bytes[end - 1]))
        end--;
    if (end == first)
        return len;
    len += (size_t)snprintf(ret + len, sizeof ": ...", e->errors.is_truncated ? ": ..." : ": ");
    memcpy(ret + len, e->errors.bytes + first, end - first);
    return len + end - first;
}

void execution_release(struct execution *e)
{
    capture_release(&e->output);
    capture_release(&e->errors);
}
