/* job.c - progress is passed on ten times a second. */
#include "node/cli/transfer/job.h"
#include "node/client/channel.h"
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define JOB_TELL_MS 100

bool job_fail(struct job *j, enum job_fault fault, const char *format, ...)
{
    va_list args;
    if (j->fault != JOB_FINE)
        return false;
    j->fault = fault;
    va_start(args, format);
    vsnprintf(j->why, sizeof j->why, format, args);
    va_end(args);
    return false;
}

bool job_fail_reported(struct job *j, enum job_fault fault)
{
    return job_fail(j, fault, "%s", "");
}

bool job_fail_errno(struct job *j, enum job_fault fault, const char *path)
{
    return job_fail(j, fault, "%s: %s", path, strerror(errno));
}

bool job_add_advice(struct job *j, const char *advice)
{
    size_t len = strlen(j->why);
    snprintf(j->why + len, sizeof j->why - len, "; %s", advice);
    return false;
}

void job_tell(struct job *j, const char *format, ...)
{
    char text[200];
    va_list args;
    if (channel_now_ms() < j->told_ms + JOB_TELL_MS)
        return;
    j->told_ms = channel_now_ms();
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    j->progress(j->ctx, text);
}
