/* teams.c - each account names the team with the smallest quota on its prefix. Any quota that covers a team is found
 * above that team's first prefix. */
#include "store/usage/teams.h"
#include "store/coordination/users.h"
#include <stdlib.h>

/* ---- Loading ---- */

static int compare_prefixes(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Sorts the list and removes duplicates, and optionally each prefix that begins with another. Returns the new count. */
static size_t sort_prefixes(struct bytes *list, size_t n, bool drops_nested)
{
    size_t kept = n > 0;
    if (n > 1)
        qsort(list, n, sizeof *list, compare_prefixes);
    for (size_t i = 1; i < n; i++)
        if (!(drops_nested ? bytes_have_prefix : bytes_equal)(list[i], list[kept - 1]))
            list[kept++] = list[i];
    return kept;
}

static struct bytes copy_text(uint8_t **to, struct bytes text)
{
    *to = mempcpy(*to, text.base, text.len);
    return bytes_at(*to - text.len, text.len);
}

static void add_team(void *ctx, struct bytes name, const struct user *u)
{
    struct teams *t = ctx;
    size_t n = user_prefixes(u->rights, NULL);
    if (n == 0)
        return;
    struct team *team = calloc(1, sizeof *team + n * sizeof *team->prefixes + name.len + u->rights.len);
    if (team == NULL || !hashtable_reserve(&t->by_user) ||
        !vec_reserve(&t->prefixes, &t->prefixes_cap, t->n_prefixes + n)) {
        t->has_failed = true;
        free(team);
        return;
    }
    uint8_t *text = (uint8_t *)(team->prefixes + n);
    struct bytes *own = t->prefixes + t->n_prefixes;
    team->user = copy_text(&text, name);
    team->quota = user_quota(u->text);
    team->is_reader = user_is_reader(u->rights);
    team->n_prefixes = sort_prefixes(own, user_prefixes(u->rights, own), true);
    for (size_t i = 0; i < team->n_prefixes; i++)
        own[i] = team->prefixes[i].text = copy_text(&text, own[i]);
    t->n_prefixes += team->n_prefixes;
    t->has_quota |= team->quota != 0;
    team->next = t->first;
    t->first = team;
    hashtable_add(&t->by_user, &team->link, hash_of(name));
}

bool teams_load(struct teams *t, struct rows *rows)
{
    teams_release(t);
    users_each(rows, add_team, t);
    t->n_prefixes = sort_prefixes(t->prefixes, t->n_prefixes, false);
    return !t->has_failed;
}

void teams_bind(struct teams *t, struct ledger *l)
{
    for (size_t i = 0; l != NULL && i < l->n_accounts; i++)
        l->accounts[i].limiter = NULL;
    for (struct team *team = t->first; team != NULL; team = team->next) {
        team->is_counted = l != NULL;
        for (size_t i = 0; team->is_counted && i < team->n_prefixes; i++) {
            team->prefixes[i].account = ledger_find(l, team->prefixes[i].text);
            team->is_counted = team->prefixes[i].account->prefix.len == team->prefixes[i].text.len;
        }
        for (size_t i = 0; team->is_counted && team->quota != 0 && i < team->n_prefixes; i++) {
            struct account *a = team->prefixes[i].account;
            if (a->limiter == NULL || team->quota < a->limiter->quota)
                a->limiter = team;
        }
    }
}

void teams_release(struct teams *t)
{
    for (struct team *team; (team = t->first) != NULL; free(team))
        t->first = team->next;
    hashtable_release(&t->by_user);
    free(t->prefixes);
    *t = (struct teams){0};
}

/* ---- Questions ---- */

const struct team *teams_find(const struct teams *t, struct bytes user)
{
    struct hashtable_link *link = hashtable_first(&t->by_user, hash_of(user));
    while (link != NULL && !bytes_equal(hashtable_entry(link, struct team, link)->user, user))
        link = hashtable_next(link);
    return hashtable_entry(link, struct team, link);
}

void team_bytes(const struct team *team, uint64_t ret[USAGE_KINDS])
{
    memset(ret, 0, USAGE_KINDS * sizeof *ret);
    for (size_t i = 0; team->is_counted && i < team->n_prefixes; i++)
        for (int kind = 0; kind < USAGE_KINDS; kind++)
            ret[kind] += team->prefixes[i].account->bytes[kind];
}

static uint64_t used_by(const struct team *team)
{
    uint64_t bytes[USAGE_KINDS];
    team_bytes(team, bytes);
    return usage_sum(bytes);
}

static bool covers(const struct team *outer, const struct team *inner)
{
    size_t at = 0;
    for (size_t i = 0; i < inner->n_prefixes; i++)
        while (at < outer->n_prefixes && !bytes_have_prefix(inner->prefixes[i].text, outer->prefixes[at].text))
            at++;
    return at < outer->n_prefixes;
}

const struct team *team_limiter(const struct team *team, uint64_t *ret_used)
{
    const struct team *tightest = team->quota != 0 ? team : NULL;
    *ret_used = tightest != NULL ? used_by(team) : 0;
    for (const struct account *a = team->is_counted ? team->prefixes[0].account : NULL; a != NULL; a = a->parent) {
        if (a->limiter == NULL || a->limiter == team || !covers(a->limiter, team))
            continue;
        uint64_t used = used_by(a->limiter);
        if (tightest == NULL || a->limiter->quota + *ret_used < tightest->quota + used) {
            tightest = a->limiter;
            *ret_used = used;
        }
    }
    return tightest;
}
