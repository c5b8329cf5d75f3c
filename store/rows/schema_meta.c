/* schema_meta.c - loads and saves the tables meta and origins of the state file. */
#include "store/base/buf.h"
#include "store/rows/schema_internal.h"
#include "store/rows/rows_internal.h"
#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* ---- meta ---- */

/* In the order of the versions that had them first. What a space of keys adds to the hash is what the others do not. */
static const struct meta_number {
    const char *name;
    size_t offset;
} meta_numbers[] = {
    {"applied", offsetof(struct meta, applied)},
    {"applied_term", offsetof(struct meta, applied_term)},
    {"clock_ms", offsetof(struct meta, clock_ms)},
    {"revision", offsetof(struct meta, revision)},
    {"keys", offsetof(struct meta, totals[SPACE_KEYS].count)},
    {"keys_with_ttl", offsetof(struct meta, totals[SPACE_KEYS].expiring)},
    {"configuration_index", offsetof(struct meta, conf_index)},
    {"sessions", offsetof(struct meta, totals[SPACE_SESSIONS].count)},
    {"sessions_with_ttl", offsetof(struct meta, totals[SPACE_SESSIONS].expiring)},
    {"sessions_hash", offsetof(struct meta, totals[SPACE_SESSIONS].hash)},
    {"locks", offsetof(struct meta, totals[SPACE_LOCKS].count)},
    {"locks_with_ttl", offsetof(struct meta, totals[SPACE_LOCKS].expiring)},
    {"locks_hash", offsetof(struct meta, totals[SPACE_LOCKS].hash)},
    {"scripts", offsetof(struct meta, totals[SPACE_SCRIPTS].count)},
    {"scripts_hash", offsetof(struct meta, totals[SPACE_SCRIPTS].hash)},
    {"parts", offsetof(struct meta, totals[SPACE_PARTS].count)},
    {"parts_hash", offsetof(struct meta, totals[SPACE_PARTS].hash)},
    {"trash", offsetof(struct meta, totals[SPACE_TRASH].count)},
    {"trash_with_ttl", offsetof(struct meta, totals[SPACE_TRASH].expiring)},
    {"trash_hash", offsetof(struct meta, totals[SPACE_TRASH].hash)},
    {"waits", offsetof(struct meta, totals[SPACE_WAITS].count)},
    {"waits_with_ttl", offsetof(struct meta, totals[SPACE_WAITS].expiring)},
    {"waits_hash", offsetof(struct meta, totals[SPACE_WAITS].hash)},
};
#define META_NUMBERS countof(meta_numbers)

/* How many of them a file of this version has. Returns 0 for an unknown version. */
static size_t meta_numbers_of(int64_t version)
{
    if (version < SCHEMA_VERSION_OLDEST || version > SCHEMA_VERSION_NEWEST)
        return 0;
    return version == 1 ? 7 : version == 2 ? 15 : META_NUMBERS;
}

/* With several databases: where they are, and of each space of them its total. In the file it is one value. */
#define META_DATABASES (1 + 3 * (DATABASES - 1))

static void databases_of(const struct meta *m, uint64_t ret[META_DATABASES])
{
    ret[0] = htole64(m->databases);
    for (size_t i = 0; i < DATABASES - 1; i++) {
        const struct rows_total *t = &m->totals[SPACE_MORE_KEYS + i];
        const uint64_t numbers[3] = {htole64(t->count), htole64(t->expiring), htole64(t->hash)};
        memcpy(ret + 1 + 3 * i, numbers, sizeof numbers);
    }
}

static bool load_databases(const void *bytes, size_t len, struct meta *ret)
{
    uint64_t n[META_DATABASES];
    if (len != sizeof n)
        return false;
    memcpy(n, bytes, len);
    ret->databases = le64toh(n[0]);
    for (size_t i = 0; i < DATABASES - 1; i++)
        ret->totals[SPACE_MORE_KEYS + i] =
            (struct rows_total){le64toh(n[1 + 3 * i]), le64toh(n[2 + 3 * i]), le64toh(n[3 + 3 * i])};
    return true;
}

static uint64_t *meta_number_at(struct meta *m, size_t i)
{
    return (uint64_t *)(void *)((char *)m + meta_numbers[i].offset);
}

/* Over all numbers and the state hash: a damaged `applied` would replay entries or skip them. */
static uint64_t meta_digest(struct meta *m, size_t n)
{
    uint64_t parts[META_NUMBERS + 1 + META_DATABASES + 10];
    for (size_t i = 0; i < n; i++)
        parts[i] = htole64(*meta_number_at(m, i));
    parts[n++] = htole64(m->hash);
    if (m->databases != 0) {
        databases_of(m, parts + n);
        n += META_DATABASES;
    }
    if (m->level != 0)
        parts[n++] = htole64(m->level);
    if (m->totals[SPACE_USERS].count != 0) {
        parts[n++] = htole64(m->totals[SPACE_USERS].count);
        parts[n++] = htole64(m->totals[SPACE_USERS].hash);
    }
    if (m->identity.value != 0) {
        parts[n++] = htole64(m->identity.value);
        parts[n++] = htole64(m->identity.index);
    }
    if (m->totals[SPACE_JOBS].count != 0) {
        parts[n++] = htole64(m->totals[SPACE_JOBS].count);
        parts[n++] = htole64(m->totals[SPACE_JOBS].expiring);
        parts[n++] = htole64(m->totals[SPACE_JOBS].hash);
    }
    if (m->totals[SPACE_SETTINGS].count != 0) {
        parts[n++] = htole64(m->totals[SPACE_SETTINGS].count);
        parts[n++] = htole64(m->totals[SPACE_SETTINGS].hash);
    }
    return XXH3_64bits(parts, n * sizeof parts[0]);
}

static bool load_hex(sqlite3_stmt *stmt, uint64_t *ret)
{
    const char *hex = (const char *)sqlite3_column_text(stmt, 1);
    return hex != NULL && sscanf(hex, "%" SCNx64, ret) == 1;
}

static int load_bytes(sqlite3_stmt *stmt, struct meta *ret)
{
    size_t len;
    const void *bytes = schema_column_bytes(stmt, 1, &len);
    uint8_t *copy = malloc(len + 1);
    if (copy == NULL)
        return STORE_ENOMEM;
    memcpy(copy, bytes, len);
    free(ret->conf);
    ret->conf = copy;
    ret->conf_len = len;
    return 0;
}

/* Take in one name and value; *found counts those every state file has. Other names are of no concern here. */
static int load_name(sqlite3_stmt *stmt, struct meta *ret, uint64_t *digest, size_t *found)
{
    const char *name = (const char *)sqlite3_column_text(stmt, 0);
    if (name == NULL)
        return STORE_ECORRUPT;
    if (strcmp(name, "configuration") == 0)
        return load_bytes(stmt, ret);
    if (strcmp(name, "databases") == 0) {
        size_t len;
        const void *bytes = schema_column_bytes(stmt, 1, &len);
        *found += load_databases(bytes, len, ret);
    }
    if (strcmp(name, "feature_level") == 0)
        ret->level = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "cluster_identity") == 0)
        load_hex(stmt, &ret->identity.value); /* The digest exposes a value that cannot be parsed. */
    if (strcmp(name, "cluster_identity_index") == 0)
        ret->identity.index = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "users") == 0)
        ret->totals[SPACE_USERS].count = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "users_hash") == 0)
        ret->totals[SPACE_USERS].hash = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "jobs") == 0)
        ret->totals[SPACE_JOBS].count = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "jobs_with_ttl") == 0)
        ret->totals[SPACE_JOBS].expiring = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "jobs_hash") == 0)
        ret->totals[SPACE_JOBS].hash = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "settings") == 0)
        ret->totals[SPACE_SETTINGS].count = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "settings_hash") == 0)
        ret->totals[SPACE_SETTINGS].hash = (uint64_t)sqlite3_column_int64(stmt, 1);
    if (strcmp(name, "state_hash") == 0)
        *found += load_hex(stmt, &ret->hash);
    if (strcmp(name, "meta_digest") == 0)
        *found += load_hex(stmt, digest);
    for (size_t i = 0; i < META_NUMBERS; i++) {
        if (strcmp(name, meta_numbers[i].name) != 0)
            continue;
        *meta_number_at(ret, i) = (uint64_t)sqlite3_column_int64(stmt, 1);
        *found += sqlite3_column_type(stmt, 1) == SQLITE_INTEGER;
    }
    return 0;
}

int schema_meta_load(sqlite3 *db, struct meta *ret)
{
    struct meta m = {0};
    sqlite3_stmt *stmt = NULL;
    uint64_t digest = 0;
    size_t found = 0, n;
    int64_t version = 0;
    int rc = schema_number(db, "PRAGMA user_version", &version);
    if (rc == 0)
        rc = schema_err(sqlite3_prepare_v2(db, "SELECT name, value FROM meta", -1, &stmt, NULL));
    int step = SQLITE_DONE;
    while (rc == 0 && (step = sqlite3_step(stmt)) == SQLITE_ROW)
        rc = load_name(stmt, &m, &digest, &found);
    if (rc == 0 && step != SQLITE_DONE)
        rc = schema_err(step);
    sqlite3_finalize(stmt);
    bool databases = version >= SCHEMA_VERSION_DATABASES;
    n = meta_numbers_of(version);
    if (rc == 0 &&
        (n == 0 || found != n + 2 + databases || databases != (m.databases != 0) || digest != meta_digest(&m, n)))
        rc = STORE_ECORRUPT;
    if (rc != 0) {
        free(m.conf);
        return rc;
    }
    m.totals[SPACE_KEYS].hash = m.hash;
    for (size_t i = SPACE_KEYS + 1; i < SPACE_N; i++)
        m.totals[SPACE_KEYS].hash -= m.totals[i].hash;
    *ret = m;
    return 0;
}

static int save_number(sqlite3_stmt *stmt, const char *name, uint64_t number)
{
    int rc = schema_bind_name(stmt, name);
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(stmt, 2, (int64_t)number));
    return rc != 0 ? rc : schema_run_prepared(stmt);
}

static int save_hex(sqlite3_stmt *stmt, const char *name, uint64_t number)
{
    char hex[17];
    snprintf(hex, sizeof hex, "%016" PRIx64, number);
    int rc = schema_bind_name(stmt, name);
    if (rc == 0)
        rc = schema_err(sqlite3_bind_text(stmt, 2, hex, -1, SQLITE_TRANSIENT));
    return rc != 0 ? rc : schema_run_prepared(stmt);
}

static int save_conf(sqlite3_stmt *stmt, const struct meta *m)
{
    int rc = schema_bind_name(stmt, "configuration");
    if (rc == 0)
        rc = schema_bind_bytes(stmt, 2, m->conf, m->conf_len);
    return rc != 0 ? rc : schema_run_prepared(stmt);
}

static int save_databases(sqlite3_stmt *stmt, const struct meta *m)
{
    uint64_t numbers[META_DATABASES];
    databases_of(m, numbers);
    int rc = schema_bind_name(stmt, "databases");
    if (rc == 0)
        rc = schema_bind_bytes(stmt, 2, numbers, sizeof numbers);
    return rc != 0 ? rc : schema_run_prepared(stmt);
}

/* An older program is to refuse the file from then on. */
static int save_level(struct schema_saver *s, const struct meta *m)
{
    static_assert(SCHEMA_VERSION_NEWEST - SCHEMA_VERSION_LEVEL == LEVEL_NEWEST - LEVEL_DATABASES,
                  "each level gets a format version of its own");
    if (m->level == 0 || (s->known && s->saved.level == m->level))
        return 0;
    char set_version[48];
    snprintf(set_version, sizeof set_version, "PRAGMA user_version = %d",
             SCHEMA_VERSION_LEVEL + (int)m->level - LEVEL_DATABASES);
    int rc = save_number(s->meta, "feature_level", m->level);
    return rc != 0 ? rc : schema_run(sqlite3_db_handle(s->meta), set_version);
}

static int save_identity(struct schema_saver *s, const struct meta *m)
{
    if (m->identity.value == 0 || (s->known && s->saved.identity.value == m->identity.value))
        return 0;
    int rc = save_hex(s->meta, "cluster_identity", m->identity.value);
    return rc != 0 ? rc : save_number(s->meta, "cluster_identity_index", m->identity.index);
}

static int save_users(struct schema_saver *s, const struct meta *m)
{
    const struct rows_total *users = &m->totals[SPACE_USERS];
    if (m->level == 0 || (s->known && s->saved.totals[SPACE_USERS].hash == users->hash))
        return 0;
    int rc = save_number(s->meta, "users", users->count);
    return rc != 0 ? rc : save_number(s->meta, "users_hash", users->hash);
}

static int save_jobs(struct schema_saver *s, const struct meta *m)
{
    const struct rows_total *jobs = &m->totals[SPACE_JOBS];
    if (m->level < LEVEL_THIRD || (s->known && s->saved.totals[SPACE_JOBS].hash == jobs->hash))
        return 0;
    int rc = save_number(s->meta, "jobs", jobs->count);
    if (rc == 0)
        rc = save_number(s->meta, "jobs_with_ttl", jobs->expiring);
    return rc != 0 ? rc : save_number(s->meta, "jobs_hash", jobs->hash);
}

static int save_settings(struct schema_saver *s, const struct meta *m)
{
    const struct rows_total *settings = &m->totals[SPACE_SETTINGS];
    if (m->level < LEVEL_SEVENTH || (s->known && s->saved.totals[SPACE_SETTINGS].hash == settings->hash))
        return 0;
    int rc = save_number(s->meta, "settings", settings->count);
    return rc != 0 ? rc : save_number(s->meta, "settings_hash", settings->hash);
}

static int save_numbers(struct schema_saver *s, struct meta *m)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < META_NUMBERS; i++)
        if (!s->known || *meta_number_at(&s->saved, i) != *meta_number_at(m, i))
            rc = save_number(s->meta, meta_numbers[i].name, *meta_number_at(m, i));
    return rc;
}

int schema_meta_save(struct schema_saver *s, const struct meta *m)
{
    struct meta copy = *m;
    int rc = save_numbers(s, &copy);
    if (rc == 0)
        rc = save_hex(s->meta, "state_hash", m->hash);
    if (rc == 0)
        rc = save_hex(s->meta, "meta_digest", meta_digest(&copy, META_NUMBERS));
    if (rc == 0 && m->databases != 0)
        rc = save_databases(s->meta, m);
    if (rc == 0)
        rc = save_level(s, m);
    if (rc == 0)
        rc = save_identity(s, m);
    if (rc == 0)
        rc = save_users(s, m);
    if (rc == 0)
        rc = save_jobs(s, m);
    if (rc == 0)
        rc = save_settings(s, m);
    if (rc == 0 && m->conf != NULL)
        rc = save_conf(s->meta, m);
    s->known = rc == 0;
    s->saved = copy;
    return rc;
}

/* Save everything, once. */
int schema_meta_save_all(sqlite3 *db, const struct meta *m)
{
    struct schema_saver s;
    int rc = schema_saver_init(&s, db);
    if (rc == 0)
        rc = schema_meta_save(&s, m);
    schema_saver_release(&s);
    return rc;
}

/* ---- origins ---- */

static int load_origin(sqlite3_stmt *stmt, struct origin **list, size_t *n, size_t *cap)
{
    if (!vec_reserve(list, cap, *n + 1))
        return STORE_ENOMEM;
    (*list)[(*n)++] = (struct origin){.node = (uint64_t)sqlite3_column_int64(stmt, 0),
                                      .start = (uint64_t)sqlite3_column_int64(stmt, 1),
                                      .seq = (uint64_t)sqlite3_column_int64(stmt, 2)};
    return 0;
}

int schema_origins_load(sqlite3 *db, struct origin **ret, size_t *ret_n)
{
    struct origin *list = NULL;
    size_t n = 0, cap = 0;
    sqlite3_stmt *stmt = NULL;
    int rc = schema_err(sqlite3_prepare_v2(db, "SELECT node, start, seq FROM origins", -1, &stmt, NULL));
    int step = SQLITE_DONE;
    while (rc == 0 && (step = sqlite3_step(stmt)) == SQLITE_ROW)
        rc = load_origin(stmt, &list, &n, &cap);
    if (rc == 0 && step != SQLITE_DONE)
        rc = schema_err(step);
    sqlite3_finalize(stmt);
    if (rc != 0) {
        free(list);
        return rc;
    }
    *ret = list;
    *ret_n = n;
    return 0;
}

int schema_origins_save(struct schema_saver *s, const struct origin *origins, size_t n)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < n; i++) {
        sqlite3_bind_int64(s->origin, 1, (int64_t)origins[i].node);
        sqlite3_bind_int64(s->origin, 2, (int64_t)origins[i].start);
        sqlite3_bind_int64(s->origin, 3, (int64_t)origins[i].seq);
        rc = schema_run_prepared(s->origin);
    }
    return rc;
}

/* ---- the saver ---- */

int schema_saver_init(struct schema_saver *s, sqlite3 *db)
{
    *s = (struct schema_saver){0};
    int rc = schema_prepare(db, "INSERT OR REPLACE INTO meta VALUES (?, ?)", &s->meta);
    return rc != 0 ? rc : schema_prepare(db, "INSERT OR REPLACE INTO origins VALUES (?, ?, ?)", &s->origin);
}

void schema_saver_release(struct schema_saver *s)
{
    sqlite3_finalize(s->meta);
    sqlite3_finalize(s->origin);
    *s = (struct schema_saver){0};
}

void schema_saver_forget(struct schema_saver *s)
{
    s->known = false;
}
