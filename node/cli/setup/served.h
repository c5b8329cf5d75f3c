/* served.h - finds out which certificate a running node uses. */
#pragma once
#include "node/cli/setup/machine.h"

enum served { SERVED_UNKNOWN, SERVED_SAME, SERVED_OTHER };

/* Compares the certificate on the node's client port with the one in the file. Returns SERVED_UNKNOWN if the file is
 * unreadable or the node presents no certificate in time. */
enum served served_compare(const struct machine *m, const char *path, unsigned timeout_ms);
