/* levels.c - what was heard may be old by the time the entry is committed. That costs no safety: an older program
 * cannot read that entry, and ends there. */
#include "node/server/cluster/levels.h"
#include "node/server/requests/frames.h"
#include "store/codec/level.h"
#include "store/base/little.h"

#define LEVELS_TELL_MS 1000
#define LEVELS_BELIEVED_MS 3000

void levels_limit(struct levels *l, unsigned most)
{
    l->own = most == 0 || most > LEVEL_NEWEST ? LEVEL_NEWEST : most;
    l->tell_ms = 0;
}

static bool holds(const struct levels *l)
{
    return l->own < LEVEL_NEWEST;
}

static void tell(struct levels *l, uint64_t peer)
{
    uint8_t head[32];
    little_put_u64(head, l->own);
    little_put_u64(head + 8, l->own_change_bytes);
    little_put_u64(head + 16, holds(l) ? l->self : l->remembered);
    little_put_u64(head + 24, l->ended);
    replica_send(l->replica, peer, PEER_LEVEL, head, sizeof head, NULL, 0);
}

/* The place of that peer, else the one heard from longest ago. */
static size_t place_of(const struct levels *l, uint64_t peer)
{
    size_t oldest = 0;
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (l->heard[i].peer == peer)
            return i;
        if (l->heard[i].until_ms < l->heard[oldest].until_ms)
            oldest = i;
    }
    return oldest;
}

/* ---- Holds ---- */

static bool is_member(const struct levels *l, uint64_t id)
{
    return replica_tenure(l->replica, id) == TENURE_MEMBER;
}

uint64_t levels_orphan(const struct levels *l)
{
    return l->remembered == 0 || is_member(l, l->remembered) ? 0 : l->remembered;
}

void levels_end_orphan(struct levels *l)
{
    if (levels_orphan(l) == 0)
        return;
    l->ended = l->remembered;
    l->remembered = 0;
    l->tell_ms = 0;
}

/* A peer may name a holder whose hold has ended since. */
static bool may_still_hold(const struct levels *l, uint64_t id)
{
    const struct level_heard *h = &l->heard[place_of(l, id)];
    if (id == l->self)
        return false;
    if (!is_member(l, id))
        return id != l->ended;
    return h->peer != id || !h->is_current || h->holder == id;
}

static void hear_hold(struct levels *l, uint64_t from, uint64_t holder, uint64_t ended)
{
    uint64_t before = l->remembered;
    if (l->remembered == from)
        l->remembered = 0;
    if (l->remembered == ended || (holder == from && is_member(l, from)))
        levels_end_orphan(l);
    if (l->remembered == 0 && may_still_hold(l, holder))
        l->remembered = holder;
    if (l->remembered != before)
        l->tell_ms = 0;
}

/* Of two holders, the one that is connected can report its hold again. */
static void prefer_silent_holder(struct levels *l, const struct level_heard *silent)
{
    const struct level_heard *known = &l->heard[place_of(l, l->remembered)];
    if (silent->holder == silent->peer && is_member(l, silent->peer) && known->peer == l->remembered &&
        known->is_current)
        l->remembered = silent->peer;
}

/* ---- Reports ---- */

static void update_change_bytes(struct levels *l)
{
    struct replica_status s;
    replica_status(l->replica, &s);
    l->change_bytes = l->own_change_bytes;
    for (size_t i = 0; i < s.n_members; i++) {
        const struct level_heard *h = &l->heard[place_of(l, s.members[i].member.id)];
        if (h->peer == s.members[i].member.id && h->change_bytes != 0 && h->change_bytes < l->change_bytes)
            l->change_bytes = h->change_bytes;
    }
}

/* Starts the clock for a member that has not reported yet. */
static void expect_report(struct levels *l, uint64_t peer, uint64_t now_ms)
{
    struct level_heard *h = &l->heard[place_of(l, peer)];
    if (h->peer != peer)
        *h = (struct level_heard){.peer = peer, .level = LEVEL_NEWEST, .until_ms = now_ms + LEVELS_BELIEVED_MS};
}

void levels_tick(struct levels *l, uint64_t now_ms)
{
    struct replica_status s;
    if (now_ms < l->tell_ms)
        return;
    if (holds(l))
        levels_end_orphan(l);
    if (is_member(l, l->ended)) /* The list of members was not current, for example while this node joined. */
        l->ended = 0;
    l->tell_ms = now_ms + LEVELS_TELL_MS;
    update_change_bytes(l);
    replica_status(l->replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id != s.id && s.members[i].was_met)
            expect_report(l, id, now_ms);
        if (id != s.id && s.members[i].link_up)
            tell(l, id);
    }
}

void levels_link(struct levels *l, uint64_t peer, bool up)
{
    struct level_heard *h = &l->heard[place_of(l, peer)];
    if (up) {
        tell(l, peer);
    } else if (h->peer == peer) {
        h->is_current = false;
        prefer_silent_holder(l, h);
    }
}

void levels_hear(struct levels *l, uint64_t from, const uint8_t *payload, size_t len, uint64_t now_ms)
{
    if (len < 8)
        return;
    uint64_t level = little_u64(payload), change_bytes = len >= 16 ? little_u64(payload + 8) : 0;
    /* Version 0.6 names no holder, and reports less than its highest level only if it has a limit. */
    uint64_t holder = len >= 32 ? little_u64(payload + 16) : level < LEVEL_SIXTH ? from : 0;
    l->heard[place_of(l, from)] =
        (struct level_heard){from, level, now_ms + LEVELS_BELIEVED_MS, true, change_bytes, holder};
    hear_hold(l, from, holder, len >= 32 ? little_u64(payload + 24) : 0);
    update_change_bytes(l);
}

static uint64_t allowed_by(const struct levels *l, uint64_t peer, uint64_t now_ms)
{
    const struct level_heard *h = &l->heard[place_of(l, peer)];
    if (h->peer == peer && h->holder != 0)
        return LEVEL_SERVED;
    return h->peer == peer && h->is_current && now_ms < h->until_ms ? h->level : LEVEL_SERVED;
}

unsigned levels_agreed(const struct levels *l, uint64_t now_ms)
{
    struct replica_status s;
    unsigned agreed = l->remembered != 0 ? LEVEL_SERVED : l->own;
    replica_status(l->replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id, allowed = allowed_by(l, id, now_ms);
        if (id != s.id && s.members[i].was_met && allowed < agreed)
            agreed = (unsigned)allowed;
    }
    return agreed > LEVEL_SERVED ? agreed : LEVEL_SERVED;
}

uint64_t levels_holder_below_served(const struct levels *l)
{
    struct replica_status s;
    replica_status(l->replica, &s);
    if (l->own < LEVEL_SERVED)
        return s.id;
    for (size_t i = 0; i < s.n_members; i++) {
        const struct level_heard *h = &l->heard[place_of(l, s.members[i].member.id)];
        if (h->peer == s.members[i].member.id && h->level < LEVEL_SERVED)
            return h->peer;
    }
    return 0;
}

bool levels_await_report(const struct levels *l, uint64_t now_ms)
{
    struct replica_status s;
    replica_status(l->replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        const struct level_heard *h = &l->heard[place_of(l, id)];
        if (id != s.id && s.members[i].was_met && (h->peer != id || (!h->is_current && now_ms < h->until_ms)))
            return true;
    }
    return false;
}

uint64_t levels_holder(const struct levels *l, unsigned level, uint64_t now_ms)
{
    struct replica_status s;
    if (level >= LEVEL_NEWEST)
        return 0;
    replica_status(l->replica, &s);
    if (l->own <= level)
        return s.id;
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        const struct level_heard *h = &l->heard[place_of(l, id)];
        if (h->peer == id && (h->level <= level || now_ms >= h->until_ms))
            return id;
    }
    return levels_orphan(l) != 0 ? s.id : 0;
}
