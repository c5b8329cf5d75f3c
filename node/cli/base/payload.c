/* payload.c - reads a value from an argument or from standard input. */
#include "node/cli/base/payload.h"
#include <stdio.h>
#include <string.h>

#define INPUT_BYTES_MAX (512u << 20) /* The cluster's own limits are lower. */

static enum ctl_exit read_input(struct resp_buf *ret)
{
    size_t n;
    do {
        if (ret->len > INPUT_BYTES_MAX || !resp_reserve(ret, BUFSIZ)) {
            return ctl_say(CTL_USAGE, "the value on standard input is too long to buffer (limit: %u MiB)",
                           INPUT_BYTES_MAX >> 20);
        }
        n = fread(ret->base + ret->len, 1, BUFSIZ, stdin);
        ret->len += n;
    } while (n > 0);
    if (!ferror(stdin))
        return CTL_OK;
    perror("holdfast: standard input");
    return CTL_USAGE;
}

enum ctl_exit payload_read(const char *argument, struct resp_buf *ret)
{
    if (strcmp(argument, "-") == 0)
        return read_input(ret);
    if (!resp_reserve(ret, strlen(argument) + 1))
        return ctl_say(CTL_UNAVAILABLE, "out of memory");
    resp_raw(ret, argument, strlen(argument));
    return CTL_OK;
}

enum ctl_exit payload_read_at_most(const char *argument, size_t len_max, struct resp_buf *ret)
{
    enum ctl_exit status = payload_read(argument, ret);
    if (status == CTL_OK && ret->len > len_max)
        return ctl_say(CTL_REFUSED, "TOOLARGE the value has %zu bytes (limit: %zu)", ret->len, len_max);
    return status;
}
