/* scrubber.c - see scrubber.h. */
#include "node/server/guards/scrubber.h"
#include "node/server/logging/log.h"
#include <stddef.h>

#define SCRUBBER_FIRST_MS 5000 /* After the start, which may be after damage. */

void scrubber_init(struct scrubber *s, const char *dir, const uint8_t *cluster_id, uint64_t every_s, uint64_t now_ms)
{
    *s = (struct scrubber){.dir = dir, .cluster_id = cluster_id, .every_ms = every_s * 1000};
    s->at_ms = now_ms + SCRUBBER_FIRST_MS;
}

static bool begin(struct scrubber *s, bool gentle, uint64_t installs)
{
    s->installs = installs;
    return scrub_start(s->dir, s->cluster_id, gentle, &s->scrub) == 0;
}

/* True: it found damage. */
static bool take(struct scrubber *s, uint64_t now_ms, uint64_t installs)
{
    struct scrub_report r;
    scrub_report(s->scrub, &r);
    if (r.state == SCRUB_RUNNING)
        return false;
    scrub_end(s->scrub);
    s->scrub = NULL;
    if (r.state != SCRUB_SOUND && s->installs != installs) {
        s->at_ms = now_ms; /* The file was replaced under it: once more. */
        return false;
    }
    s->any = true;
    s->last = r;
    s->ended_ms = now_ms;
    s->passes += r.state != SCRUB_FAILED;
    s->found += r.state == SCRUB_DAMAGED;
    if (r.state == SCRUB_FAILED)
        log_warning("cannot verify the state file: %s", r.error);
    return r.state == SCRUB_DAMAGED;
}

bool scrubber_tick(struct scrubber *s, uint64_t now_ms, uint64_t installs, bool is_busy)
{
    if (s->scrub != NULL) {
        scrub_set_pace(s->scrub, is_busy);
        return take(s, now_ms, installs);
    }
    if (s->every_ms == 0 || now_ms < s->at_ms)
        return false;
    s->at_ms = now_ms + s->every_ms;
    begin(s, true, installs);
    return false;
}

bool scrubber_ask(struct scrubber *s, uint64_t installs)
{
    if (s->scrub == NULL)
        return begin(s, false, installs);
    scrub_hurry(s->scrub);
    return true;
}

bool scrubber_report(const struct scrubber *s, struct scrub_report *ret)
{
    if (s->scrub != NULL)
        scrub_report(s->scrub, ret);
    else if (s->any)
        *ret = s->last;
    return s->scrub != NULL || s->any;
}

void scrubber_end(struct scrubber *s)
{
    scrub_end(s->scrub);
    s->scrub = NULL;
}
