/* damage.c - see damage.h. Written beside and renamed, so that it is never half a file. */
#include "node/server/guards/damage.h"
#include "store/base/file.h"
#include "store/store.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define DAMAGE_PATH_MAX 4200
#define DAMAGE_TEXT_MAX 4096
#define DAMAGE_SOON_MS (3600u * 1000) /* After healing: the new state has suffered from the same. */
#define DAMAGE_RELAPSES_FREE 3        /* Healed at once; an operator may be trying things out. */
#define DAMAGE_REST_MS (60u * 1000)   /* Before the next, twice that before the one after it, and so on, */
#define DAMAGE_REST_DOUBLINGS 8       /* up to 4 hours. */
#define DAMAGE_REUSES_MAX 3
#define DAMAGE_DIVERGED_IN_0_2 "most nodes had another state" /* Version 0.2 recorded only this text. */

static void take_text(const char *line, const char *name, char *ret, size_t cap)
{
    size_t len = strlen(name);
    if (strncmp(line, name, len) != 0 || line[len] != ' ')
        return;
    snprintf(ret, cap, "%s", line + len + 1);
}

static void take_line(const char *line, struct damage *d)
{
    sscanf(line, "found_ms %" SCNu64, &d->found_ms);
    sscanf(line, "healed_ms %" SCNu64, &d->healed_ms);
    sscanf(line, "healings %" SCNu64, &d->healings);
    sscanf(line, "relapses %" SCNu64, &d->relapses);
    sscanf(line, "condemned_at %" SCNu64, &d->condemned_at);
    sscanf(line, "reuses %" SCNu64, &d->reuses);
    d->diverged = d->diverged || strcmp(line, "diverged 1") == 0;
    take_text(line, "never_reused", d->never_reused, sizeof d->never_reused);
    take_text(line, "reused", d->reused, sizeof d->reused);
    take_text(line, "kept", d->kept, sizeof d->kept);
    take_text(line, "why", d->why, sizeof d->why);
}

static void upgrade_from_0_2(struct damage *d)
{
    if (d->diverged || strstr(d->why, DAMAGE_DIVERGED_IN_0_2) == NULL)
        return;
    d->diverged = true;
    if (d->kept[0] != '\0')
        memcpy(d->never_reused, d->kept, sizeof d->never_reused);
}

void damage_load(const char *data_dir, struct damage *ret)
{
    char path[DAMAGE_PATH_MAX], text[DAMAGE_TEXT_MAX] = "", *rest = text;
    *ret = (struct damage){0};
    snprintf(path, sizeof path, "%s/" DAMAGE_FILE, data_dir);
    if (disk_read_file(path, text, sizeof text - 1) < 0)
        return;
    while (rest != NULL)
        take_line(strsep(&rest, "\n"), ret);
    upgrade_from_0_2(ret);
}

bool damage_store(const char *data_dir, const struct damage *d)
{
    char path[DAMAGE_PATH_MAX], text[DAMAGE_TEXT_MAX];
    snprintf(path, sizeof path, "%s/" DAMAGE_FILE, data_dir);
    snprintf(text, sizeof text,
             "found_ms %" PRIu64 "\nhealed_ms %" PRIu64 "\nhealings %" PRIu64 "\nrelapses %" PRIu64
             "\ncondemned_at %" PRIu64 "\nkept %s\nwhy %s\ndiverged %d\nreuses %" PRIu64
             "\nnever_reused %s\nreused %s\n",
             d->found_ms, d->healed_ms, d->healings, d->relapses, d->condemned_at, d->kept, d->why, d->diverged,
             d->reuses, d->never_reused, d->reused);
    return file_replace(path, bytes_of_text(text), 0666);
}

static bool was_healed_long_ago(const struct damage *d, uint64_t now_ms)
{
    return d->healed_ms != 0 && now_ms - d->healed_ms >= DAMAGE_SOON_MS;
}

bool damage_allows_reuse(const struct damage *d, uint64_t now_ms)
{
    return d->condemned_at == 0 && (d->reuses < DAMAGE_REUSES_MAX || was_healed_long_ago(d, now_ms));
}

void damage_found(struct damage *d, uint64_t now_ms, const char *why, const char *kept)
{
    if (was_healed_long_ago(d, now_ms))
        d->reuses = 0;
    if (d->healed_ms != 0) /* Else it is the same case still. */
        d->relapses = now_ms - d->healed_ms < DAMAGE_SOON_MS ? d->relapses + 1 : 0;
    d->found_ms = now_ms;
    d->healed_ms = 0;
    d->reused[0] = '\0';
    snprintf(d->why, sizeof d->why, "%s", why);
    snprintf(d->kept, sizeof d->kept, "%s", kept);
}

/* By the wall clock, since the process that found it may have ended. One that was set back does not make it longer. */
uint64_t damage_rest_ms(const struct damage *d, uint64_t now_ms)
{
    if (!damage_is_open(d) || d->relapses <= DAMAGE_RELAPSES_FREE)
        return 0;
    uint64_t doublings = d->relapses - DAMAGE_RELAPSES_FREE - 1;
    uint64_t rest_ms = DAMAGE_REST_MS << (doublings < DAMAGE_REST_DOUBLINGS ? doublings : DAMAGE_REST_DOUBLINGS);
    uint64_t passed_ms = now_ms > d->found_ms ? now_ms - d->found_ms : 0;
    return passed_ms < rest_ms ? rest_ms - passed_ms : 0;
}

bool damage_is_open(const struct damage *d)
{
    return d->found_ms != 0 && d->healed_ms == 0;
}
