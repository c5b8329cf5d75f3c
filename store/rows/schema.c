/* schema.c - how the state lies in the file.
 *
 *     keys          one row a key, in the order of its 63-bit hash: that is also SCAN's order. digest is xxh3 over all
 *                   other columns, so that a damaged row is found when it is read; the state hash in meta is the sum of
 *                   all digests. The rowid is the hash, so that rows written or read in that order share pages; but for
 *                   rows of which an earlier version changed last, and keys that share a hash: these the index finds
 *     session_rows  the same for the other spaces, whose values are packed; the views sessions and locks show what is
 *     lock_rows     in them to whoever looks with a shell
 *     part_rows     the same for what large lists and hashes consist of (parts.c); trash_rows for deleted ones of which
 *     trash_rows    some parts are left, wait_rows for who waits for a list (wait.c)
 *     wait_rows
 *     more_keys     the keys of all databases but one: there, and the file of version 4, once a second one is used;
 *                   from version 5 on the users, too, and from version 10 on the settings
 *     job_rows      from version 6 on: queues, workflows and schedules, in the same form as part_rows
 *     origins       what each node's last applied batch was
 *     meta          names and values: how far the log is applied, the replicated clock, the revision, totals;
 *                   meta_digest is over the numbers, for the same reason
 *
 * Opening first reads and judges, and only then changes anything, settings of the file included. A file of an earlier
 * version is brought to this one in one transaction. */
#include "store/base/hex.h"
#include "store/rows/schema_internal.h"
#include "store/rows/rows_internal.h"
#include "store/rows/vfs.h"
#include <inttypes.h>
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SCHEMA_APPLICATION_ID 0x48466473 /* "HFds" */
#define SCHEMA_VERSION_PLAUSIBLE 1000
#define SCHEMA_PATH_MAX 4096
#define SCHEMA_SQL_MAX 1024
#define SCHEMA_BUSY_MS 10000
#define SCHEMA_MORE_KEYS "more_keys"

/* The tables of rows, by space; the spaces that are left out share one. */
static const struct {
    const char *table;
    int since; /* Schema version. */
} schema_spaces[SPACE_N] = {
    [SPACE_KEYS] = {"keys", 1},       [SPACE_SESSIONS] = {"session_rows", 2}, [SPACE_LOCKS] = {"lock_rows", 2},
    [SPACE_SCRIPTS] = {"scripts", 2}, [SPACE_PARTS] = {"part_rows", 3},       [SPACE_TRASH] = {"trash_rows", 3},
    [SPACE_WAITS] = {"wait_rows", 3}, [SPACE_JOBS] = {"job_rows", 6},
};

/* Columns: hash: xxh3 of the space and the key, upper 63 bits. type: 0 raw 1 int 2 float 3 bool 4 json 5 str 7 list 8
 * hash 9 limit 10 breaker, plus 128 for an ephemeral key; 0 in other tables than keys. expire_ms: on the replicated
 * clock (meta: clock_ms); NULL: never. No column has the flag `patchable`, because operators select strings by their
 * type. The digest shows whether it is set. */
#define SCHEMA_ROW_TABLE                                                                                               \
    "CREATE TABLE %s ("                                                                                                \
    " hash INTEGER NOT NULL,"                                                                                          \
    " key BLOB NOT NULL,"                                                                                              \
    " type INTEGER NOT NULL,"                                                                                          \
    " value BLOB NOT NULL,"                                                                                            \
    " version INTEGER NOT NULL,"                                                                                       \
    " expire_ms INTEGER,"                                                                                              \
    " wall_ms INTEGER NOT NULL,"                                                                                       \
    " digest INTEGER NOT NULL,"                                                                                        \
    " PRIMARY KEY (hash, key));"                                                                                       \
    "CREATE INDEX %s_by_expiry ON %s (expire_ms) WHERE expire_ms IS NOT NULL;"

static const char schema_tables[] =
    "CREATE TABLE origins (node INTEGER PRIMARY KEY, start INTEGER NOT NULL, seq INTEGER NOT NULL);"
    "CREATE TABLE meta (name TEXT PRIMARY KEY, value) WITHOUT ROWID;"
    "PRAGMA application_id = " TEXT_OF(SCHEMA_APPLICATION_ID) ";";
static const char schema_version[] = "PRAGMA user_version = " TEXT_OF(SCHEMA_VERSION) ";";

/* The same columns, and which space it is. */
static const char schema_more_keys[] = "CREATE TABLE " SCHEMA_MORE_KEYS " ("
                                       " space INTEGER NOT NULL,"
                                       " hash INTEGER NOT NULL,"
                                       " key BLOB NOT NULL,"
                                       " type INTEGER NOT NULL,"
                                       " value BLOB NOT NULL,"
                                       " version INTEGER NOT NULL,"
                                       " expire_ms INTEGER,"
                                       " wall_ms INTEGER NOT NULL,"
                                       " digest INTEGER NOT NULL,"
                                       " PRIMARY KEY (space, hash, key)) WITHOUT ROWID;"
                                       "CREATE INDEX " SCHEMA_MORE_KEYS "_by_expiry ON " SCHEMA_MORE_KEYS
                                       " (space, expire_ms) WHERE expire_ms IS NOT NULL;"
                                       "PRAGMA user_version = " TEXT_OF(SCHEMA_VERSION_DATABASES) ";";

/* Rows of a table with numbers packed in value: little-endian, column2 bytes from byte column1 (1-based) on. The SELECT
 * meets a row once for each hexadecimal digit of them; v is what that one adds. Short, as SQLite reads the views anew
 * for every connection. */
#define SQL_DIGITS_OF(table, numbers)                                                                                  \
    " FROM (SELECT *, instr('123456789ABCDEF', substr(hex(substr(value, column1, 8)), i + 1, 1))"                      \
    " << 4 * (i + 1 - i % 2 * 2) AS v FROM " table ", (VALUES " numbers "), digits WHERE i < 2 * column2)"             \
    " GROUP BY hash, key;"
#define SQL_NUMBER(at) "sum(v * (column1 = " #at "))"

/* The places are those of store/coordination/session.c and store/coordination/lock.c. */
#define SQL_ACKNOWLEDGED SQL_NUMBER(1)
#define SQL_LAST_SERIAL SQL_NUMBER(9)
#define SQL_OPENED_MS SQL_NUMBER(17)
#define SQL_ANSWERS SQL_NUMBER(25)
#define SQL_LOCKS SQL_NUMBER(29)
#define SQL_NAME_BYTES SQL_NUMBER(33)
#define SQL_SESSIONS SQL_DIGITS_OF("session_rows", "(1, 8), (9, 8), (17, 5), (25, 4), (29, 4), (33, 1)")
#define SQL_HOLDERS SQL_NUMBER(1)
#define SQL_WAITERS SQL_NUMBER(5)
#define SQL_PERMITS SQL_NUMBER(9)
#define SQL_HOLDER_SESSION SQL_NUMBER(17)
#define SQL_TOKEN SQL_NUMBER(25)
#define SQL_LOCK_ROWS SQL_DIGITS_OF("lock_rows", "(1, 4), (5, 4), (9, 4), (17, 8), (25, 8)")
static const char schema_views[] =
    "DROP VIEW IF EXISTS sessions; DROP VIEW IF EXISTS locks; DROP VIEW IF EXISTS digits;"
    "CREATE VIEW digits (i) AS"
    " WITH RECURSIVE d (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM d WHERE i < 15) SELECT i FROM d;"
    "CREATE VIEW sessions AS SELECT CAST(key AS TEXT) AS id,"
    " CAST(substr(value, 34, " SQL_NAME_BYTES ") AS TEXT) AS name, wall_ms AS ttl_ms, expire_ms, version,"
    " " SQL_OPENED_MS " AS opened_ms, " SQL_ACKNOWLEDGED " AS acknowledged, " SQL_LAST_SERIAL " AS last_serial,"
    " " SQL_ANSWERS " AS answers, " SQL_LOCKS " AS locks" SQL_SESSIONS
    "CREATE VIEW locks AS SELECT CAST(key AS TEXT) AS name,"
    " " SQL_HOLDERS " AS holders, " SQL_WAITERS " AS waiters, " SQL_PERMITS " AS permits,"
    " iif(" SQL_HOLDERS " > 0, " SQL_HOLDER_SESSION ", NULL) AS holder_session,"
    " iif(" SQL_HOLDERS " > 0, " SQL_TOKEN ", NULL) AS token, expire_ms AS next_due_ms, version" SQL_LOCK_ROWS;

int schema_err(int sqlite_rc)
{
    switch (sqlite_rc & 0xff) {
    case SQLITE_OK:
        return 0;
    case SQLITE_NOMEM:
        return STORE_ENOMEM;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_MISMATCH:
    case SQLITE_CONSTRAINT: /* What is written never breaks one in a sound file, */
    case SQLITE_ERROR:      /* and the statements fit the tables of one. */
        return STORE_ECORRUPT;
    case SQLITE_CANTOPEN:
    case SQLITE_READONLY:
    case SQLITE_PERM:
    case SQLITE_AUTH:
        return STORE_EDENIED;
    default:
        return STORE_EIO;
    }
}

void schema_flatten(char *text)
{
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < ' ')
            *text = ' ';
}

int schema_explain(sqlite3 *db, int rc, const char *what, char error[SCHEMA_ERROR_BYTES])
{
    snprintf(error, SCHEMA_ERROR_BYTES, "%s: %s%s", what, rc == STORE_ECORRUPT ? "the file is corrupt: " : "",
             db == NULL || rc == STORE_ENOMEM ? "out of memory" : sqlite3_errmsg(db));
    schema_flatten(error);
    return rc;
}

int schema_prepare(sqlite3 *db, const char *sql, sqlite3_stmt **ret)
{
    return schema_err(sqlite3_prepare_v3(db, sql, -1, SQLITE_PREPARE_PERSISTENT, ret, NULL));
}

static bool shares_table(enum space space)
{
    return schema_spaces[space].table == NULL;
}

const char *schema_table_of(enum space space)
{
    return shares_table(space) ? SCHEMA_MORE_KEYS : schema_spaces[space].table;
}

int schema_prepare_in(sqlite3 *db, const char *before, enum space space, const char *condition, sqlite3_stmt **ret)
{
    char sql[SCHEMA_SQL_MAX], own[32] = "";
    if (shares_table(space))
        snprintf(own, sizeof own, "space = %d", space);
    const char *where = *own != '\0' || condition != NULL ? " WHERE " : "";
    const char *and = *own != '\0' && condition != NULL ? " AND " : "";
    int len = snprintf(sql, sizeof sql, "%s %s%s%s%s%s", before, schema_table_of(space), where, own, and,
                       condition != NULL ? condition : "");
    assert(len > 0 && (size_t)len < sizeof sql);
    return schema_prepare(db, sql, ret);
}

int schema_run(sqlite3 *db, const char *sql)
{
    return schema_err(sqlite3_exec(db, sql, NULL, NULL, NULL));
}

int schema_run_prepared(sqlite3_stmt *stmt)
{
    int rc = sqlite3_step(stmt);
    sqlite3_reset(stmt);
    return rc == SQLITE_DONE ? 0 : schema_err(rc);
}

int schema_run_insert(sqlite3_stmt *insert, bool *ret_elsewhere)
{
    int rc = sqlite3_step(insert);
    sqlite3_reset(insert);
    *ret_elsewhere = (rc & 0xff) == SQLITE_CONSTRAINT;
    return rc == SQLITE_DONE || *ret_elsewhere ? 0 : schema_err(rc);
}

int schema_bind_bytes(sqlite3_stmt *stmt, int at, const void *bytes, size_t len)
{
    return schema_err(sqlite3_bind_blob64(stmt, at, len == 0 ? "" : bytes, len, SQLITE_STATIC));
}

/* ---- opening ---- */

int schema_number(sqlite3 *db, const char *sql, int64_t *ret)
{
    sqlite3_stmt *stmt = NULL;
    int rc = sqlite3_prepare_v2(db, sql, -1, &stmt, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_step(stmt);
    if (rc == SQLITE_ROW)
        *ret = sqlite3_column_int64(stmt, 0);
    else if (rc == SQLITE_DONE)
        *ret = -1;
    sqlite3_finalize(stmt);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? 0 : schema_err(rc);
}

const char *store_identity_hex(uint64_t identity, char hex[STORE_IDENTITY_HEX_BYTES])
{
    hex[0] = '\0';
    if (identity != 0)
        snprintf(hex, STORE_IDENTITY_HEX_BYTES, "%016" PRIx64, identity);
    return hex;
}

const char *store_cluster_hex(const uint8_t *cluster_id, char hex[STORE_CLUSTER_HEX_BYTES])
{
    *hex_encode(cluster_id, STORE_CLUSTER_ID_BYTES, hex) = '\0';
    return hex;
}

int schema_bind_name(sqlite3_stmt *stmt, const char *name)
{
    return schema_err(sqlite3_bind_text(stmt, 1, name, -1, SQLITE_STATIC));
}

/* Is meta.cluster_id this one? */
static int check_cluster(sqlite3 *db, const uint8_t *cluster_id, char error[SCHEMA_ERROR_BYTES])
{
    char hex[STORE_CLUSTER_HEX_BYTES], found[STORE_CLUSTER_HEX_BYTES] = "";
    sqlite3_stmt *stmt = NULL;
    int rc = sqlite3_prepare_v2(db, "SELECT value FROM meta WHERE name = 'cluster_id'", -1, &stmt, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_step(stmt);
    const char *text = rc == SQLITE_ROW ? (const char *)sqlite3_column_text(stmt, 0) : NULL;
    snprintf(found, sizeof found, "%s", text == NULL ? "" : text);
    sqlite3_finalize(stmt);
    if (rc != SQLITE_ROW && rc != SQLITE_DONE)
        return schema_explain(db, schema_err(rc), "reading the cluster ID", error);
    store_cluster_hex(cluster_id, hex);
    if (strcmp(hex, found) == 0)
        return 0;
    snprintf(error, SCHEMA_ERROR_BYTES,
             "the state belongs to cluster %s, but the settings cluster_name and members describe cluster %s", found,
             hex);
    return STORE_EFOREIGN;
}

/* Whatever its header says. */
static bool is_of_cluster(sqlite3 *db, const uint8_t *cluster_id)
{
    char words[SCHEMA_ERROR_BYTES];
    return check_cluster(db, cluster_id, words) == 0;
}

enum file_kind { FILE_EMPTY, FILE_OURS, FILE_EARLIER };

/* What kind of file is it? Reads only. */
static int judge(sqlite3 *db, char error[SCHEMA_ERROR_BYTES], enum file_kind *ret)
{
    int64_t app = 0, version = 0, tables = 0;
    int rc = schema_number(db, "SELECT count(*) FROM sqlite_master", &tables);
    if (rc == 0)
        rc = schema_number(db, "PRAGMA application_id", &app);
    if (rc == 0)
        rc = schema_number(db, "PRAGMA user_version", &version);
    if (rc != 0)
        return schema_explain(db, rc, "reading the state file", error);
    if (app == 0 && version == 0 && tables == 0) {
        *ret = FILE_EMPTY;
        return 0;
    }
    if (app != SCHEMA_APPLICATION_ID) {
        snprintf(error, SCHEMA_ERROR_BYTES,
                 "the file is an SQLite database but not a Holdfast state file (application ID %" PRId64 ")", app);
        return STORE_EFOREIGN;
    }
    if (version < 0 || version > SCHEMA_VERSION_PLAUSIBLE) {
        snprintf(error, SCHEMA_ERROR_BYTES, "the state file is corrupt: invalid format version %" PRId64, version);
        return STORE_ECORRUPT;
    }
    if (version < SCHEMA_VERSION_OLDEST || version > SCHEMA_VERSION_NEWEST) {
        snprintf(error, SCHEMA_ERROR_BYTES,
                 "the state file has format version %" PRId64 ", but this program supports versions %d to %d", version,
                 SCHEMA_VERSION_OLDEST, SCHEMA_VERSION_NEWEST);
        return STORE_EVERSION;
    }
    *ret = version >= SCHEMA_VERSION ? FILE_OURS : FILE_EARLIER;
    return 0;
}

static int settle_cluster_id(sqlite3 *db, const uint8_t *cluster_id)
{
    char hex[STORE_CLUSTER_HEX_BYTES];
    sqlite3_stmt *stmt = NULL;
    store_cluster_hex(cluster_id, hex);
    int rc = sqlite3_prepare_v2(db, "INSERT INTO meta VALUES ('cluster_id', ?)", -1, &stmt, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_bind_text(stmt, 1, hex, -1, SQLITE_STATIC);
    if (rc == SQLITE_OK)
        rc = sqlite3_step(stmt);
    sqlite3_finalize(stmt);
    return rc == SQLITE_DONE ? 0 : schema_err(rc);
}

/* The tables of rows that came after this version, and the views. */
static int create_spaces(sqlite3 *db, int64_t version)
{
    char sql[SCHEMA_SQL_MAX];
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < SPACE_MORE_KEYS; i++) {
        const char *table = schema_spaces[i].table;
        snprintf(sql, sizeof sql, SCHEMA_ROW_TABLE, table, table, table);
        if (schema_spaces[i].since > version)
            rc = schema_run(db, sql);
    }
    return rc == 0 ? schema_run(db, schema_views) : rc;
}

static int create(sqlite3 *db, const uint8_t *cluster_id)
{
    struct meta none = {0};
    int rc = schema_run(db, schema_tables);
    if (rc == 0)
        rc = create_spaces(db, 0);
    if (rc == 0)
        rc = settle_cluster_id(db, cluster_id);
    return rc == 0 ? schema_meta_save_all(db, &none) : rc;
}

/* The numbers that an earlier version did not have are 0. */
static int upgrade(sqlite3 *db)
{
    struct meta m;
    int64_t version = 0;
    int rc = schema_number(db, "PRAGMA user_version", &version);
    if (rc == 0)
        rc = schema_meta_load(db, &m);
    if (rc != 0)
        return rc;
    rc = create_spaces(db, version);
    if (rc == 0)
        rc = schema_meta_save_all(db, &m);
    free(m.conf);
    return rc;
}

/* Make an empty file or one of an earlier version ours, in one transaction. */
static int make_ours(sqlite3 *db, enum file_kind kind, const uint8_t *cluster_id, char error[SCHEMA_ERROR_BYTES])
{
    int rc = schema_run(db, "BEGIN IMMEDIATE");
    if (rc == 0)
        rc = kind == FILE_EMPTY ? create(db, cluster_id) : upgrade(db);
    if (rc == 0)
        rc = schema_run(db, schema_version);
    if (rc == 0)
        rc = schema_run(db, "COMMIT");
    if (rc == 0)
        return 0;
    schema_explain(db, rc, kind == FILE_EMPTY ? "creating the state file" : "upgrading the state file", error);
    if (sqlite3_get_autocommit(db) == 0)
        schema_run(db, "ROLLBACK");
    return rc;
}

/* A power loss may cost the last transactions, never the file: so NORMAL. Merges raise it to FULL (merge.c).
 * Overwriting what is deleted, as some builds of SQLite do, would write pages that hold nothing. */
static int set_up_writing(sqlite3 *db)
{
    return schema_run(db, "PRAGMA page_size = 4096;"
                          "PRAGMA journal_mode = WAL;"
                          "PRAGMA synchronous = NORMAL;"
                          "PRAGMA secure_delete = OFF;"
                          "PRAGMA wal_autocheckpoint = 0;");
}

static int open_flags(enum schema_open how)
{
    int flags = SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_URI;
    if (how == SCHEMA_CREATE)
        return flags | SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    return flags | (how == SCHEMA_WRITE ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY);
}

/* A path as SQLite's URI: only these characters mean themselves in any path. */
static bool uri_from_path(const char *path, bool immutable, char uri[SCHEMA_PATH_MAX])
{
    size_t n = (size_t)snprintf(uri, SCHEMA_PATH_MAX, "file:");
    for (const char *c = path; *c != '\0'; c++) {
        if (n + sizeof "%00?immutable=1" > SCHEMA_PATH_MAX)
            return false;
        bool plain = strchr("/._-", *c) != NULL || (*c >= '0' && *c <= '9') || (*c >= 'a' && *c <= 'z') ||
                     (*c >= 'A' && *c <= 'Z');
        n += (size_t)snprintf(uri + n, SCHEMA_PATH_MAX - n, plain ? "%c" : "%%%02X", (unsigned char)*c);
    }
    snprintf(uri + n, SCHEMA_PATH_MAX - n, "%s", immutable ? "?immutable=1" : "");
    return true;
}

/* The advice is for a node that opens its own state file. It does not apply to backups and snapshots. */
static void advise_on_version(char error[SCHEMA_ERROR_BYTES])
{
    size_t len = strlen(error);
    snprintf(error + len, SCHEMA_ERROR_BYTES - len,
             ". If no newer version has run here, the file is corrupt: move it away, and the node resyncs from the "
             "other nodes");
}

static int check_and_set_up(sqlite3 *db, enum schema_open how, const uint8_t *cluster_id,
                            char error[SCHEMA_ERROR_BYTES])
{
    enum file_kind kind = FILE_EMPTY;
    int rc = judge(db, error, &kind);
    if (rc == STORE_EFOREIGN && cluster_id != NULL && is_of_cluster(db, cluster_id)) {
        snprintf(error, SCHEMA_ERROR_BYTES,
                 "the state file is corrupt: its header does not identify it as a Holdfast file");
        return STORE_ECORRUPT;
    }
    if (rc == STORE_EVERSION && how == SCHEMA_CREATE)
        advise_on_version(error);
    if (rc != 0)
        return rc;
    if (kind == FILE_EMPTY && how != SCHEMA_CREATE) {
        snprintf(error, SCHEMA_ERROR_BYTES, "the state file is empty");
        return STORE_ECORRUPT;
    }
    if (kind == FILE_EARLIER && how == SCHEMA_WRITE) {
        snprintf(error, SCHEMA_ERROR_BYTES, "the state file has an older format version");
        return STORE_EVERSION;
    }
    if (kind != FILE_EMPTY && cluster_id != NULL && (rc = check_cluster(db, cluster_id, error)) != 0)
        return rc;
    if (kind == FILE_EMPTY) /* Its journal and their index will be as the file is. */
        chmod(sqlite3_db_filename(db, "main"), 0600);
    if (kind == FILE_EMPTY && (rc = schema_run(db, "PRAGMA auto_vacuum = INCREMENTAL")) != 0)
        return schema_explain(db, rc, "creating the state file", error);
    if ((how == SCHEMA_CREATE || how == SCHEMA_WRITE) && (rc = set_up_writing(db)) != 0)
        return schema_explain(db, rc, "setting up the state file", error);
    return how == SCHEMA_CREATE && kind != FILE_OURS ? make_ours(db, kind, cluster_id, error) : 0;
}

int schema_open(const char *path, enum schema_open how, const uint8_t *cluster_id, char error[SCHEMA_ERROR_BYTES],
                sqlite3 **ret)
{
    char uri[SCHEMA_PATH_MAX];
    sqlite3 *db = NULL;
    if (!uri_from_path(path, how == SCHEMA_SNAPSHOT, uri)) {
        snprintf(error, SCHEMA_ERROR_BYTES, "the path of the state file is too long");
        return STORE_EIO;
    }
    int rc = schema_err(sqlite3_open_v2(uri, &db, open_flags(how), vfs_name()));
    if (rc != 0) {
        schema_explain(db, rc, "opening the state file", error);
    } else {
        sqlite3_busy_timeout(db, SCHEMA_BUSY_MS);
        /* Closing must not checkpoint by itself: when to, and what a crash leaves, is decided by the flusher. */
        sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
        /* A missing or full temporary directory must not fail a command on every node. */
        schema_run(db, "PRAGMA temp_store = MEMORY");
        rc = check_and_set_up(db, how, cluster_id, error);
    }
    if (rc != 0) {
        sqlite3_close(db);
        return rc;
    }
    *ret = db;
    return 0;
}

int schema_has(sqlite3 *db, enum space space, bool *ret)
{
    int64_t version = 0;
    int rc = schema_number(db, "PRAGMA user_version", &version);
    if (rc == 0)
        *ret = (shares_table(space) ? SCHEMA_VERSION_DATABASES : schema_spaces[space].since) <= version;
    return rc;
}

int schema_add_databases(sqlite3 *db)
{
    return schema_run(db, schema_more_keys);
}

int schema_add_jobs(sqlite3 *db)
{
    char sql[SCHEMA_SQL_MAX];
    const char *table = schema_table_of(SPACE_JOBS);
    snprintf(sql, sizeof sql, SCHEMA_ROW_TABLE, table, table, table);
    return schema_run(db, sql);
}

/* ---- rows ---- */

int schema_prepare_change(sqlite3 *db, enum space space, sqlite3_stmt **ret)
{
    char sql[SCHEMA_SQL_MAX], place[48] = "rowid = ?1";
    if (shares_table(space))
        snprintf(place, sizeof place, "space = %d AND hash = ?1", space);
    snprintf(sql, sizeof sql,
             "UPDATE %s SET type = ?3, value = ?4, version = ?5, expire_ms = ?6, wall_ms = ?7, digest = ?8"
             " WHERE %s AND key = ?2",
             schema_table_of(space), place);
    return schema_prepare(db, sql, ret);
}

/* In the place of another key with the same hash it stands elsewhere: SQLite finds one. Not OR REPLACE, for which
 * SQLite copies each page that it changes into a temporary file. */
int schema_prepare_insert(sqlite3 *db, enum space space, sqlite3_stmt **ret)
{
    char sql[SCHEMA_SQL_MAX], first[SCHEMA_SQL_MAX / 4];
    if (shares_table(space))
        snprintf(first, sizeof first, "%d", space);
    else
        snprintf(first, sizeof first, "iif(EXISTS (SELECT 1 FROM %s WHERE rowid = ?1), NULL, ?1)",
                 schema_table_of(space));
    snprintf(sql, sizeof sql, "INSERT INTO %s (%s, " SCHEMA_ROW ") VALUES (%s, ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
             schema_table_of(space), shares_table(space) ? "space" : "rowid", first);
    return schema_prepare(db, sql, ret);
}

/* The index is asked only for what does not stand in its place. */
int schema_prepare_get(sqlite3 *db, enum space space, sqlite3_stmt **ret)
{
    char condition[SCHEMA_SQL_MAX / 2];
    if (shares_table(space))
        snprintf(condition, sizeof condition, "hash = ?1 AND key = ?2");
    else
        snprintf(condition, sizeof condition,
                 "rowid = ?1 AND key = ?2 UNION ALL SELECT " SCHEMA_ROW " FROM %s WHERE hash = ?1 AND key = ?2",
                 schema_table_of(space));
    return schema_prepare_in(db, "SELECT " SCHEMA_ROW " FROM", space, condition, ret);
}

/* A table scan finds the matches faster than the index does. It keeps only their hashes, so that the memory it needs
 * does not depend on the values. The shared table is in the right order already. */
int schema_prepare_filter(sqlite3 *db, enum space space, sqlite3_stmt **ret)
{
    static const char filter[] = "((?1 >> type) & 1 OR length(value) = ?2)";
    char condition[SCHEMA_SQL_MAX / 2];
    if (shares_table(space))
        snprintf(condition, sizeof condition, "%s ORDER BY hash, key", filter);
    else
        snprintf(condition, sizeof condition, "hash IN (SELECT hash FROM %s WHERE %s) ORDER BY hash, key",
                 schema_table_of(space), filter);
    return schema_prepare_in(db, "SELECT " SCHEMA_ROW " FROM", space, condition, ret);
}

int schema_prepare_from(sqlite3 *db, enum space space, sqlite3_stmt **ret)
{
    if (shares_table(space))
        return schema_prepare_in(db, "SELECT " SCHEMA_ROW ", hash FROM", space, "hash >= ?1 ORDER BY hash", ret);
    return schema_prepare_in(db, "SELECT " SCHEMA_ROW ", rowid FROM", space, "rowid >= ?1 ORDER BY rowid", ret);
}

const void *schema_column_bytes(sqlite3_stmt *stmt, int at, size_t *ret_len)
{
    const void *bytes = sqlite3_column_blob(stmt, at);
    *ret_len = (size_t)sqlite3_column_bytes(stmt, at);
    return bytes == NULL ? "" : bytes;
}

/* Sets the flag `patchable` if the digest is that of a patchable row. */
static bool match_digest(struct row *row, uint64_t digest)
{
    if (row->patchable)
        return false;
    if (digest == row_digest(row))
        return true;
    row->patchable = true;
    return row_is_patchable(row) && digest == row_digest(row);
}

int schema_row_read(sqlite3_stmt *stmt, enum space space, struct row *ret)
{
    int64_t type = sqlite3_column_int64(stmt, 2);
    size_t key_len;
    ret->space = (uint8_t)space;
    ret->deleted = false;
    ret->key_hash = (uint64_t)sqlite3_column_int64(stmt, 0);
    ret->key = schema_column_bytes(stmt, 1, &key_len);
    ret->key_len = (uint32_t)key_len;
    row_set_stored_type(ret, (uint8_t)type);
    ret->value = schema_column_bytes(stmt, 3, &ret->value_len);
    ret->version = (uint64_t)sqlite3_column_int64(stmt, 4);
    bool expires = sqlite3_column_type(stmt, 5) != SQLITE_NULL;
    ret->expire_ms = expires ? sqlite3_column_int64(stmt, 5) : ROW_NO_EXPIRY;
    ret->wall_ms = sqlite3_column_int64(stmt, 6);
    bool whole = type >= 0 && type <= UINT8_MAX && ret->key_hash == rows_hash_in(space, ret->key, ret->key_len) &&
                 match_digest(ret, (uint64_t)sqlite3_column_int64(stmt, 7));
    if (whole)
        return 0;
    /* A column that could not be read for want of memory looks damaged too. */
    return sqlite3_errcode(sqlite3_db_handle(stmt)) == SQLITE_NOMEM ? STORE_ENOMEM : STORE_ECORRUPT;
}

int schema_row_bind(sqlite3_stmt *stmt, const struct row *row, uint64_t digest)
{
    int rc = schema_err(sqlite3_bind_int64(stmt, 1, (int64_t)row->key_hash));
    if (rc == 0)
        rc = schema_bind_bytes(stmt, 2, row->key, row->key_len);
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(stmt, 3, row_stored_type(row) & ~ROW_PATCHABLE));
    if (rc == 0)
        rc = schema_bind_bytes(stmt, 4, row->value, row->value_len);
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(stmt, 5, (int64_t)row->version));
    if (rc == 0)
        rc = schema_err(row->expire_ms == ROW_NO_EXPIRY ? sqlite3_bind_null(stmt, 6)
                                                        : sqlite3_bind_int64(stmt, 6, row->expire_ms));
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(stmt, 7, row->wall_ms));
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(stmt, 8, (int64_t)digest));
    return rc;
}
