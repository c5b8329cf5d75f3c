/* store_usage.c - keeps a ledger for the users' present prefixes. When they change, the old ledger stays in use until
 * the new one is complete, so that adding a user suspends no other user's quota. */
#include "store/store_usage.h"
#include "store/coordination/holdings.h"
#include "store/coordination/users.h"
#include "store/records/jobs.h"
#include "store/store_internal.h"

#define STEP_ROWS 2000
#define FIRST_STEP_ROWS 50000  /* A small state is counted before the node accepts another write. */
#define STEP_ROWS_UNTHREADED 5 /* So that entries are applied between the steps of a small simulated state. */
#define USERS_LOADED_A_MS 100  /* With many users, loading them after every change would take most of the time. */

/* ---- Keeping the counts ---- */

static bool is_counting(const struct store *s)
{
    return s->wants_size || s->usage.teams.n_prefixes > 0;
}

static void replace_ledger(struct usage *u, struct ledger *complete)
{
    ledger_close(u->ledger);
    u->ledger = complete;
    teams_bind(&u->teams, complete);
}

/* False: out of memory. */
static bool follow_users(struct store *s)
{
    struct usage *u = &s->usage;
    bool is_loaded = teams_load(&u->teams, s->rows);
    teams_bind(&u->teams, u->ledger);
    if (!is_loaded || ledger_has_prefixes(u->next, u->teams.prefixes, u->teams.n_prefixes))
        return is_loaded;
    ledger_close(u->next);
    u->next = NULL;
    if (!is_counting(s))
        replace_ledger(u, NULL);
    else if (!ledger_has_prefixes(u->ledger, u->teams.prefixes, u->teams.n_prefixes))
        return (u->next = ledger_open(s->rows, u->teams.prefixes, u->teams.n_prefixes)) != NULL;
    return true;
}

bool store_usage_is_outdated(const struct store *s, uint64_t now_ms)
{
    const struct usage *u = &s->usage;
    return s->rows != NULL && now_ms >= u->load_at_ms &&
           (!u->has_users || rows_total(s->rows, SPACE_USERS).hash != u->users_hash);
}

void store_count_usage(struct store *s, uint64_t now_ms)
{
    struct usage *u = &s->usage;
    bool is_threaded = s->flush_interval_ms > 0, has_memory = u->ledger == NULL || !u->ledger->has_failed;
    size_t n_rows = u->next == NULL ? FIRST_STEP_ROWS : STEP_ROWS;
    if (store_usage_is_outdated(s, now_ms)) {
        u->has_users = true;
        u->users_hash = rows_total(s->rows, SPACE_USERS).hash;
        u->load_at_ms = now_ms + rows_total(s->rows, SPACE_USERS).count / USERS_LOADED_A_MS;
        has_memory &= follow_users(s);
    }
    if (u->next != NULL)
        ledger_advance(u->next, is_threaded ? n_rows : STEP_ROWS_UNTHREADED);
    if (u->next != NULL && ledger_is_complete(u->next)) {
        replace_ledger(u, u->next);
        u->next = NULL;
    }
    if (u->next != NULL && is_threaded && s->notify != NULL)
        s->notify(s->notify_ctx); /* The next step follows in the next iteration of the loop. */
    if (!has_memory)
        store_fail(s, STORE_ENOMEM, "out of memory while counting the data");
    store_check_run(s, &(struct outcome_buf){0});
}

void store_release_usage(struct store *s)
{
    ledger_close(s->usage.ledger);
    ledger_close(s->usage.next);
    teams_release(&s->usage.teams);
    buf_release(&s->usage.writers);
    s->usage = (struct usage){0};
}

void store_set_quota(struct store *s, uint64_t bytes)
{
    s->quota_bytes = bytes;
    s->wants_size |= bytes != 0;
    s->usage.has_users = false;
}

/* ---- Questions ---- */

/* The settings are no data, and their size depends on the nodes' files. */
uint64_t store_data_bytes(const struct store *s)
{
    uint64_t bytes = 0;
    for (size_t i = 0; s->wants_size && s->usage.ledger != NULL && i < SPACE_N; i++)
        bytes += i != SPACE_SETTINGS ? s->usage.ledger->space_bytes[i] : 0;
    return bytes;
}

static void describe_team(const struct team *team, struct store_usage *ret)
{
    *ret = (struct store_usage){.user = team->user, .has_prefixes = true, .is_counted = team->is_counted};
    team_bytes(team, ret->bytes);
    const struct team *limiter = team_limiter(team, &ret->quota_used);
    if (limiter == NULL)
        return;
    ret->quota = limiter->quota;
    ret->quota_user = limiter->user;
}

bool store_usage(const struct store *s, struct bytes user, struct store_usage *ret)
{
    const struct ledger *l = s->usage.ledger;
    const struct team *team = teams_find(&s->usage.teams, user);
    if (team != NULL) {
        describe_team(team, ret);
        return true;
    }
    *ret = (struct store_usage){.user = user, .is_counted = l != NULL};
    if (l != NULL)
        memcpy(ret->bytes, user.len > 0 ? l->rest.bytes : l->all.bytes, sizeof ret->bytes);
    return is_counting(s);
}

size_t store_count_teams(const struct store *s)
{
    return s->usage.teams.by_user.n;
}

void store_each_team(const struct store *s, void (*each)(void *ctx, const struct store_usage *u), void *ctx)
{
    struct store_usage u;
    for (const struct team *team = s->usage.teams.first; team != NULL; team = team->next) {
        describe_team(team, &u);
        each(ctx, &u);
    }
}

bool store_has_user_quota(const struct store *s)
{
    return s->usage.teams.has_quota;
}

/* For reading between commands. */
static struct op_context idle_context(struct store *s, struct outcome_buf *unused)
{
    struct op_context cx = store_context(s, unused, s->clock_ms);
    cx.work.observer.progress = NULL;
    return cx;
}

static uint64_t held_by(struct store *s, enum holding kind, struct bytes user)
{
    struct outcome_buf unused = {0};
    struct op_context cx = idle_context(s, &unused);
    return holdings_of(&cx, kind, user);
}

static uint64_t average_bytes(const struct store *s, enum space space)
{
    uint64_t n = rows_total(s->rows, space).count;
    return n > 0 ? s->usage.ledger->space_bytes[space] / n : 0;
}

uint64_t store_share_of(struct store *s, const struct store_usage *u)
{
    if (!u->is_counted || !users_are_several(s->rows))
        return 0;
    uint64_t named = u->has_prefixes ? usage_sum(u->bytes) : store_unprefixed_bytes_of(s, u->user);
    return named + held_by(s, HOLDING_SESSIONS, u->user) * average_bytes(s, SPACE_SESSIONS) +
           held_by(s, HOLDING_SCRIPTS, u->user) * average_bytes(s, SPACE_SCRIPTS);
}

uint64_t store_write_room(struct store *s, struct bytes user)
{
    struct store_usage u;
    if (store_level(s) < LEVEL_SIXTH || !store_has_user_quota(s))
        return UINT64_MAX;
    store_usage(s, user, &u);
    if (u.quota == 0)
        return UINT64_MAX;
    uint64_t limit = u.quota + u.quota / 10;
    return limit > u.quota_used + STORE_SMALL_WRITE_BYTES ? limit - u.quota_used : STORE_SMALL_WRITE_BYTES;
}

uint64_t store_sessions_of(struct store *s, struct bytes user)
{
    return held_by(s, HOLDING_SESSIONS, user);
}

bool store_has_queue(struct store *s, struct bytes name)
{
    struct outcome_buf unused = {0};
    struct op_context cx = idle_context(s, &unused);
    return name.len > 0 && name.len <= JOB_NAME_BYTES_MAX && jobs_record(&cx, JOB_KIND_QUEUE, name) != NULL;
}
