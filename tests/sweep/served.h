/* served.h - a real node for the sweeps of clients. It is a child process, so nothing fails in it. */
#pragma once

#define SERVED_TIMEOUT_MS 60000 /* For clients: long enough on a loaded machine. */

/* Returns its address, as host:port, when it accepts writes. */
const char *served_start(void);
void served_stop(void);
