/* teams.h - the prefixes and the quota of each user, copied from the users' rows. Loop thread.
 *
 * A quota limits the bytes under its user's prefixes. It also applies to every other user whose prefixes all lie within
 * those, so a second login gives a team no more space. A user who can also write elsewhere is not limited by it. */
#pragma once
#include "store/base/buf.h"
#include "store/usage/ledger.h"

struct team {
    struct hashtable_link link;
    struct team *next;
    struct bytes user;
    uint64_t quota; /* 0: none. */
    bool is_reader;
    bool is_counted; /* The ledger has an account for each prefix. */
    size_t n_prefixes;
    struct team_prefix {
        struct bytes text;
        struct account *account;
    } prefixes[]; /* Sorted. None begins with another. */
};

/* Zero-initialize it. Users without prefixes have no team. */
struct teams {
    struct hashtable by_user;
    struct team *first;
    struct bytes *prefixes; /* Of all teams, as ledger_open() takes them. */
    size_t n_prefixes, prefixes_cap;
    bool has_quota, has_failed;
};

/* Replaces the teams, which must then be bound again. False: out of memory. */
bool teams_load(struct teams *t, struct rows *rows);
/* Finds the teams' accounts in a complete ledger, which may be NULL. */
void teams_bind(struct teams *t, struct ledger *l);
void teams_release(struct teams *t);

const struct team *teams_find(const struct teams *t, struct bytes user);
/* All 0 unless the team is counted. */
void team_bytes(const struct team *team, uint64_t ret[USAGE_KINDS]);
/* The team whose quota leaves this one the least space, which may be itself, and that team's bytes. NULL: none. */
const struct team *team_limiter(const struct team *team, uint64_t *ret_used);
