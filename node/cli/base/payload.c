/* payload.c - reads a value from an argument or from standard input. */
#include "node/cli/base/payload.h"
#include "store/base/file.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define INPUT_BYTES_MAX (512u << 20) /* The cluster's own limits are lower. */

static enum ctl_exit read_input(struct buf *ret)
{
    if (file_read_stream(stdin, INPUT_BYTES_MAX, ret))
        return CTL_OK;
    if (ferror(stdin))
        return ctl_say(CTL_USAGE, "standard input: %s", strerror(errno));
    return ctl_say(CTL_USAGE, "the value on standard input is too long to buffer (limit: %u MiB)",
                   INPUT_BYTES_MAX >> 20);
}

enum ctl_exit payload_read(const char *argument, struct buf *ret)
{
    if (strcmp(argument, "-") == 0)
        return read_input(ret);
    if (!buf_reserve(ret, strlen(argument) + 1))
        return ctl_say(CTL_UNAVAILABLE, "out of memory");
    buf_append(ret, argument, strlen(argument));
    return CTL_OK;
}

enum ctl_exit payload_read_at_most(const char *argument, size_t len_max, struct buf *ret)
{
    enum ctl_exit status = payload_read(argument, ret);
    if (status == CTL_OK && ret->len > len_max)
        return ctl_say(CTL_REFUSED, "TOOLARGE the value has %zu bytes (limit: %zu)", ret->len, len_max);
    return status;
}
