/* copy.c - the time of a backup is one more name in the table meta, which nodes pass over. */
#include "store/files/copy.h"
#include "store/base/disk.h"
#include "store/base/hex.h"
#include "store/rows/run.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_STEP_BYTES (64u << 20)

int copy_bytes(const char *source, const char *target, char error[256])
{
    int from = open(source, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : open(target, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t n = to < 0 ? -1 : 1;
    while (n > 0)
        n = sendfile(to, from, NULL, COPY_STEP_BYTES);
    int rc = n == 0 && disk_sync(to, target) ? 0 : STORE_EIO;
    if (rc != 0)
        snprintf(error, 256, "cannot copy %.90s to %.90s: %s", source, target, strerror(errno));
    if (to >= 0)
        close(to);
    if (from >= 0)
        close(from);
    return rc;
}

static bool has_journal(const char *path)
{
    char wal[PATH_MAX + 8];
    struct stat st;
    snprintf(wal, sizeof wal, "%s-wal", path);
    if (stat(wal, &st) == 0)
        return st.st_size > 0;
    return disk_report_eio("look up", wal) || (errno != ENOENT && errno != ENAMETOOLONG);
}

int copy_open(const char *path, char error[256], sqlite3 **ret)
{
    struct stat st;
    if (access(path, R_OK) != 0 || stat(path, &st) != 0) {
        snprintf(error, 256, "%s", strerror(errno));
        return disk_report_eio("look up", path) ? STORE_EIO : STORE_EMISSING;
    }
    if (!S_ISREG(st.st_mode)) {
        snprintf(error, 256, "not a regular file");
        return STORE_EFOREIGN;
    }
    int rc = schema_open(path, has_journal(path) ? SCHEMA_READ : SCHEMA_SNAPSHOT, NULL, error, ret);
    if (rc == STORE_ECORRUPT)
        snprintf(error + strlen(error), 256 - strlen(error),
                 " (the file is truncated, corrupt, compressed, or not a Holdfast backup)");
    return rc;
}

static int read_cluster_id(sqlite3 *db, uint8_t ret[STORE_CLUSTER_ID_BYTES])
{
    sqlite3_stmt *stmt = NULL;
    int rc = schema_prepare(db, "SELECT value FROM meta WHERE name = 'cluster_id'", &stmt);
    int step = rc == 0 ? sqlite3_step(stmt) : SQLITE_DONE;
    const char *hex = step == SQLITE_ROW ? (const char *)sqlite3_column_text(stmt, 0) : NULL;
    if (step != SQLITE_ROW && step != SQLITE_DONE)
        rc = schema_err(step);
    if (rc == 0 && (hex == NULL || strspn(hex, HEX_DIGITS) != 2 * STORE_CLUSTER_ID_BYTES))
        rc = STORE_ECORRUPT;
    for (size_t i = 0; rc == 0 && i < STORE_CLUSTER_ID_BYTES; i++)
        ret[i] = (uint8_t)hex_number(hex + 2 * i, 2);
    sqlite3_finalize(stmt);
    return rc;
}

/* The key of a record is a u64 0, the letter of its kind, and its name (store/records/job_rows.c). */
static int count_records(sqlite3 *db, char kind, int64_t *ret)
{
    char sql[160];
    snprintf(sql, sizeof sql, "SELECT count(*) FROM job_rows WHERE substr(key, 1, 9) = x'%016x%02x'", 0, kind);
    return schema_number(db, sql, ret);
}

static int count_jobs(sqlite3 *db, struct copy_jobs *ret)
{
    int rc = count_records(db, 'q', &ret->queues);
    if (rc == 0)
        rc = count_records(db, 'w', &ret->workflows);
    return rc != 0 ? rc : count_records(db, 's', &ret->schedules);
}

static int read_source_hash(sqlite3 *db, uint64_t own_hash, struct copy_info *ret)
{
    int64_t hash = 0;
    int rc = schema_number(db, "SELECT value FROM meta WHERE name = 'backup_source_hash'", &hash);
    ret->is_clean = hash != -1;
    ret->source_hash = ret->is_clean ? (uint64_t)hash : own_hash;
    return rc;
}

static int read_info(sqlite3 *db, struct copy_info *ret)
{
    struct meta m;
    int rc = schema_meta_load(db, &m);
    if (rc != 0)
        return rc;
    free(m.conf);
    ret->state.applied = m.applied;
    ret->state.applied_term = m.applied_term;
    ret->state.revision = m.revision;
    ret->clock_ms = m.clock_ms;
    ret->identity = m.identity;
    ret->level = m.level != 0 ? m.level : LEVEL_FIRST;
    for (size_t i = 0; i < SPACE_N; i++)
        ret->keys += space_has_keys((enum space)i) ? m.totals[i].count : 0;
    rc = schema_number(db, "SELECT ifnull(max(value), 0) FROM meta WHERE name = 'backup_time'", &ret->made_s);
    if (rc == 0)
        rc = schema_number(db, "SELECT ifnull(max(value), 0) FROM meta WHERE name = 'backup_highest_id'",
                           &ret->highest_id);
    if (rc == 0)
        rc = read_source_hash(db, m.hash, ret);
    return rc != 0 ? rc : read_cluster_id(db, ret->cluster_id);
}

int copy_look(const char *path, bool verifies, char error[256], struct copy_info *ret)
{
    sqlite3 *db;
    *ret = (struct copy_info){0};
    int rc = copy_open(path, error, &db);
    if (rc != 0)
        return rc;
    rc = read_info(db, ret);
    if (rc == STORE_ECORRUPT)
        snprintf(error, 256, "the file is corrupt: the meta table cannot be read");
    else if (rc != 0)
        snprintf(error, 256, "reading the meta table: %s", rc == STORE_ENOMEM ? "out of memory" : "disk I/O error");
    else if (verifies)
        rc = snapshot_check_open(db, has_journal(path), error, &ret->state);
    if (rc == 0 && verifies && ret->level >= LEVEL_THIRD && (rc = count_jobs(db, &ret->jobs)) != 0)
        schema_explain(db, rc, "counting the queues, workflows and schedules", error);
    sqlite3_close(db);
    return rc;
}

bool copy_may_precede(const struct copy_info *earlier, const struct copy_info *later)
{
    const struct snapshot_info *a = &earlier->state, *b = &later->state;
    if (memcmp(earlier->cluster_id, later->cluster_id, sizeof later->cluster_id) != 0 || a->applied > b->applied)
        return false;
    if (earlier->identity.value != 0)
        return earlier->identity.value == later->identity.value;
    if (later->identity.value != 0 && a->applied >= later->identity.index)
        return false;
    if (a->applied == b->applied)
        return a->applied_term == b->applied_term && a->revision == b->revision && earlier->clock_ms == later->clock_ms;
    return a->applied_term <= b->applied_term && a->revision <= b->revision && earlier->clock_ms <= later->clock_ms &&
           earlier->level <= later->level;
}

bool copy_is_superseded(const char *path, const struct copy_info *by, char error[256])
{
    struct copy_info old;
    int rc = copy_look(path, false, error, &old);
    if (rc != STORE_EIO && rc != STORE_ENOMEM && rc != STORE_EMISSING)
        error[0] = '\0';
    if (rc != 0 || old.made_s == 0 || old.level != by->level)
        return false;
    bool may_be_replacement = by->identity.value == 0 && by->keys == 0 && old.keys > 0; /* It may replace a lost one. */
    return !may_be_replacement && copy_may_precede(&old, by);
}

void copy_follow_runs(const char *dir, struct snapshot_info *state)
{
    struct run_base at = {state->applied, state->applied_term, state->revision, state->hash};
    struct run r;
    for (bool goes_on = true; goes_on && run_read(dir, at.applied, &r) == 0; run_release(&r)) {
        goes_on = memcmp(&at, &r.base, sizeof at) == 0 && r.meta.applied > at.applied;
        at = goes_on ? run_base_of(&r.meta) : at;
        if (goes_on && r.meta.conf != NULL && r.meta.conf_len <= sizeof state->conf) {
            memcpy(state->conf, r.meta.conf, r.meta.conf_len);
            state->conf_len = r.meta.conf_len;
        }
    }
    state->applied = at.applied;
    state->applied_term = at.applied_term;
}

static int change(const char *path, const char *sql, char error[256])
{
    sqlite3 *db;
    int rc = schema_open(path, SCHEMA_WRITE, NULL, error, &db);
    if (rc != 0)
        return rc;
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, NULL);
    rc = schema_run(db, "PRAGMA synchronous = FULL; PRAGMA journal_mode = DELETE");
    if (rc == 0)
        rc = schema_run(db, sql);
    if (rc != 0)
        schema_explain(db, rc, "writing to the copy", error);
    sqlite3_close(db);
    return rc;
}

int copy_checkpoint(const char *path, char error[256])
{
    char wal[PATH_MAX + 8];
    snprintf(wal, sizeof wal, "%s-wal", path);
    bool journal = has_journal(path);
    if (journal ? disk_rewrite(wal) : disk_sync_path(path))
        return journal ? change(path, "", error) : 0;
    snprintf(error, 256, "cannot fsync %.150s: %s", path, strerror(errno));
    return STORE_EIO;
}

int copy_stamp(const char *path, int64_t made_s, const char *policy, uint64_t highest_id, char error[256])
{
    char *sql = sqlite3_mprintf("INSERT OR REPLACE INTO meta VALUES ('backup_time', %lld), ('backup_policy', %Q),"
                                "('backup_highest_id', %lld)",
                                (long long)made_s, policy, (long long)highest_id);
    if (sql == NULL)
        snprintf(error, 256, "out of memory");
    int rc = sql != NULL ? change(path, sql, error) : STORE_ENOMEM;
    sqlite3_free(sql);
    return rc;
}

int copy_policy(const char *path, char error[256], char *ret, size_t cap)
{
    sqlite3 *db;
    sqlite3_stmt *stmt = NULL;
    int rc = copy_open(path, error, &db);
    if (rc != 0)
        return rc;
    rc = schema_prepare(db, "SELECT ifnull(max(value), '') FROM meta WHERE name = 'backup_policy'", &stmt);
    int step = rc == 0 ? sqlite3_step(stmt) : SQLITE_ERROR;
    if (step == SQLITE_ROW)
        sqlite3_snprintf((int)cap, ret, "%s", sqlite3_column_text(stmt, 0));
    else
        schema_explain(db, rc = schema_err(step), "reading the meta table", error);
    sqlite3_finalize(stmt);
    sqlite3_close(db);
    return rc;
}

int copy_hand_over(const char *path, const uint8_t *cluster_id, uint64_t highest_id, char error[256])
{
    char sql[400], hex[STORE_CLUSTER_HEX_BYTES];
    snprintf(sql, sizeof sql,
             "INSERT OR IGNORE INTO origins VALUES (%lld, 0, 0);"
             "DELETE FROM origins WHERE node <= 0 OR node < (SELECT max(node) FROM origins);"
             "UPDATE origins SET start = 0, seq = 0; DELETE FROM meta WHERE name GLOB 'backup_*';"
             "UPDATE meta SET value = '%s' WHERE name = 'cluster_id'",
             (long long)highest_id, store_cluster_hex(cluster_id, hex));
    return change(path, sql, error);
}

int copy_set_highest_id(const char *path, uint64_t highest_id, char error[256])
{
    char sql[80];
    snprintf(sql, sizeof sql, "UPDATE origins SET node = %lld", (long long)highest_id);
    return change(path, sql, error);
}

int64_t copy_made_ms(const char *path, const struct copy_info *info)
{
    struct stat st;
    struct timespec t = info->made_s == 0 && stat(path, &st) == 0 ? st.st_mtim : (struct timespec){info->made_s, 0};
    return t.tv_sec > 0 && t.tv_sec < INT64_MAX / 1000 ? t.tv_sec * 1000 + t.tv_nsec / 1000000 : 0;
}
