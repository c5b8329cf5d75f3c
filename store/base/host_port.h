/* host_port.h - the syntax of network addresses. Callers supply the defaults and decide which hosts they accept. */
#pragma once
#include "store/base/bytes.h"

struct host_port {
    char host[256]; /* Without brackets. May be empty. */
    char port[16];  /* The digits of 0 to 65535, as given. Empty if the address has no port. */
};

/* Parses "HOST", "HOST:PORT", "[HOST]" or "[HOST]:PORT". A host with a colon needs the brackets. */
[[nodiscard]] bool host_port_parse(struct bytes text, struct host_port *ret);
/* Writes "HOST:PORT", with an IPv6 host in brackets. Truncates like snprintf(). */
void host_port_format(const char *host, unsigned port, char *ret, size_t cap);
