/* write_probe.h - writes one key continuously from a thread, to measure the longest pause that clients see. */
#pragma once
#include "node/client/client.h"
#include "store/base/thread.h"

#define WRITE_PROBE_KEY "holdfast:rolling-restart"
#define WRITE_PROBE_TIMEOUT_MS 10000

struct write_probe {
    struct client *client; /* Set this, and zero the rest. Borrowed. */
    struct thread thread;
    /* Valid after write_probe_stop(). */
    int64_t longest_pause_ms;
    char error[400]; /* Of the first write that failed; "": none did. */
};

/* One write in the calling thread. With only_if_exists it creates no key. False: p->error says why. */
bool write_probe_once(struct write_probe *p, bool only_if_exists);
/* False: there is no thread, and write_probe_stop() must not follow. */
bool write_probe_start(struct write_probe *p);
/* With is_hurried, the write in flight is given up. */
void write_probe_stop(struct write_probe *p, bool is_hurried);
