/* refused_peers.c - one place for each node; when all are taken, the one turned away longest ago loses its. */
#include "node/server/member/peers/refused_peers.h"
#include <stdio.h>

static struct refused_peer *place_of(struct refused_peers *r, uint64_t id)
{
    for (size_t i = 0; i < REFUSED_PEERS_MAX; i++)
        if (r->list[i].id == id)
            return &r->list[i];
    return NULL;
}

static struct refused_peer *oldest(struct refused_peers *r)
{
    struct refused_peer *found = &r->list[0];
    for (size_t i = 1; i < REFUSED_PEERS_MAX; i++)
        if (r->list[i].at_ms < found->at_ms)
            found = &r->list[i];
    return found;
}

void refused_peers_note(struct refused_peers *r, uint64_t id, const char *why, uint64_t now_ms)
{
    struct refused_peer *place = place_of(r, id);
    if (place == NULL)
        place = place_of(r, 0);
    if (place == NULL)
        place = oldest(r);
    place->id = id;
    place->at_ms = now_ms;
    place->is_foreign = false;
    snprintf(place->why, sizeof place->why, "%s", why);
}

void refused_peers_note_foreign(struct refused_peers *r, uint64_t id, const char *why, uint64_t now_ms)
{
    refused_peers_note(r, id, why, now_ms);
    place_of(r, id)->is_foreign = true;
}

void refused_peers_forget(struct refused_peers *r, uint64_t id)
{
    struct refused_peer *place = id != 0 ? place_of(r, id) : NULL;
    if (place != NULL)
        *place = (struct refused_peer){.id = 0};
}
