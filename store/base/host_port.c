/* host_port.c - see host_port.h. */
#include "store/base/host_port.h"
#include <stdio.h>
#include <stdlib.h>

static bool copy_part(char *to, size_t cap, const uint8_t *from, const uint8_t *end)
{
    size_t len = (size_t)(end - from);
    if (len >= cap || memchr(from, '\0', len) != NULL)
        return false;
    memcpy(to, from, len);
    to[len] = '\0';
    return true;
}

static bool is_port(const char *text)
{
    return text[0] != '\0' && text[strspn(text, "0123456789")] == '\0' && strtoll(text, NULL, 10) <= UINT16_MAX;
}

bool host_port_parse(struct bytes text, struct host_port *ret)
{
    struct host_port a = {0};
    bool bracketed = bytes_begin(text, "[");
    const uint8_t *end = text.base + text.len, *host_end = memchr(text.base, bracketed ? ']' : ':', text.len);
    if (host_end == NULL && !bracketed)
        host_end = end;
    if (host_end == NULL || !copy_part(a.host, sizeof a.host, text.base + bracketed, host_end))
        return false;
    const uint8_t *rest = host_end + bracketed;
    if (rest < end && (*rest != ':' || !copy_part(a.port, sizeof a.port, rest + 1, end) || !is_port(a.port)))
        return false;
    *ret = a;
    return true;
}

void host_port_format(const char *host, unsigned port, char *ret, size_t cap)
{
    snprintf(ret, cap, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
}
