/* refused_peers.c - one place for each node; when all are taken, the one turned away longest ago loses its. */
#include "node/member/refused_peers.h"
#include <stdio.h>

static struct rebuff *place_of(struct rebuffs *r, uint64_t id)
{
    for (size_t i = 0; i < REBUFFS_MAX; i++)
        if (r->list[i].id == id)
            return &r->list[i];
    return NULL;
}

static struct rebuff *oldest(struct rebuffs *r)
{
    struct rebuff *found = &r->list[0];
    for (size_t i = 1; i < REBUFFS_MAX; i++)
        if (r->list[i].at_ms < found->at_ms)
            found = &r->list[i];
    return found;
}

void rebuffs_note(struct rebuffs *r, uint64_t id, const char *why, uint64_t now_ms)
{
    struct rebuff *place = place_of(r, id);
    if (place == NULL)
        place = place_of(r, 0);
    if (place == NULL)
        place = oldest(r);
    place->id = id;
    place->at_ms = now_ms;
    snprintf(place->why, sizeof place->why, "%s", why);
}

void rebuffs_forget(struct rebuffs *r, uint64_t id)
{
    struct rebuff *place = id != 0 ? place_of(r, id) : NULL;
    if (place != NULL)
        *place = (struct rebuff){.id = 0};
}
