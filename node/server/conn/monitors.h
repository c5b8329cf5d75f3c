/* monitors.h - MONITOR: reports the commands of this node's clients to the connections that asked for them.
 * Loop thread. */
#pragma once
#include "node/server/conn/conn.h"

#define MONITORS_MAX 16
#define MONITOR_LINE_BYTES_MAX (64u << 10) /* Arguments past this are cut off. */

/* Zero-initialise. */
struct monitors {
    struct conn *conns[MONITORS_MAX];
    size_t n;
};

/* False: the node already has MONITORS_MAX, or the user has its share of them. */
bool monitors_add(struct conn *c);
/* Does nothing for a connection that is not a monitor. */
void monitors_remove(struct conn *c);
/* Report a command that the node has accepted. This may close monitors, but never `from`. */
void monitors_report(struct conn *from, unsigned database, const struct command_row *row, const struct bytes *args,
                     size_t n);
