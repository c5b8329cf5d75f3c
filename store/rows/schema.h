/* schema.h - the tables of the state file, and what every connection to it is set to.
 * Only schema.c and schema_meta.c know SQLite's settings, the columns, and how SQLite's errors are reported. */
#pragma once
#include "store/rows/rows.h"
#include "store/rows/state_file.h"
#include <sqlite3.h>

#define SCHEMA_ERROR_BYTES 256
/* The columns that schema_row_read() reads, in its order. */
#define SCHEMA_ROW "hash, key, type, value, version, expire_ms, wall_ms, digest"

/* What the state is besides its rows; one transaction changes both. */
struct meta {
    uint64_t applied, applied_term;
    uint64_t clock_ms, revision;
    uint64_t databases; /* space_of_database() */
    uint64_t level;     /* The feature level; 0: it has never risen. Once it has, databases is not 0. */
    struct cluster_identity identity;
    struct rows_total totals[SPACE_N];
    uint64_t hash; /* The sum of theirs. */
    uint64_t conf_index;
    uint8_t *conf; /* Owned by whoever holds the struct; NULL: none (loading), or unchanged (saving). */
    size_t conf_len;
};

/* The last batch applied of one start of a node. */
struct origin {
    uint64_t node, start, seq;
    bool changed; /* Since the last flush began. */
};

/* The one translation of SQLite's result codes; 0 for SQLITE_OK. */
int schema_err(int sqlite_rc);
/* Whoever shows or keeps what SQLite says has room for one line; SQLite uses several, and quotes damaged bytes. */
void schema_flatten(char *text);
/* Words for the operator: "what: SQLite's message". Returns rc. */
int schema_explain(sqlite3 *db, int rc, const char *what, char error[SCHEMA_ERROR_BYTES]);

enum schema_open {
    SCHEMA_CREATE,   /* Read and write; a file that is new or empty becomes a state file of this cluster, one of an
                        earlier version one of this version. */
    SCHEMA_WRITE,    /* Read and write; must be one of this version already. */
    SCHEMA_READ,     /* Read only, beside others that write. */
    SCHEMA_SNAPSHOT, /* Read only a file that nobody writes; no file is created beside it. It may be of an earlier
                        version. */
};

/* Open a connection and check that the file is ours: application id, version, cluster. cluster_id NULL: of any cluster.
 * Anything found wrong leaves the file as it was. */
int schema_open(const char *path, enum schema_open how, const uint8_t *cluster_id, char error[SCHEMA_ERROR_BYTES],
                sqlite3 **ret);

const char *schema_table_of(enum space space);
int schema_prepare(sqlite3 *db, const char *sql, sqlite3_stmt **ret);
/* "BEFORE table-of-that-space WHERE condition"; NULL: all rows of the space. */
int schema_prepare_in(sqlite3 *db, const char *before, enum space space, const char *condition, sqlite3_stmt **ret);
/* Has this file a table for that space? One of an earlier version may not, nor one in which only database 0 is used. */
int schema_has(sqlite3 *db, enum space space, bool *ret);
/* In a transaction of the caller: from now on it has those of all databases. */
int schema_add_databases(sqlite3 *db);
/* Only in the transaction that saves feature level 3, which sets the version of the file. */
int schema_add_jobs(sqlite3 *db);
/* Run one statement that answers no rows. */
int schema_run(sqlite3 *db, const char *sql);
/* The same for one that is prepared and bound; it is ready for the next time then. */
int schema_run_prepared(sqlite3_stmt *stmt);
/* The first column of the first row as a number; -1 when there is no row. */
int schema_number(sqlite3 *db, const char *sql, int64_t *ret);
/* Bind a blob without copying it; an empty one is empty, not NULL. */
int schema_bind_bytes(sqlite3_stmt *stmt, int at, const void *bytes, size_t len);

/* The row a SELECT of SCHEMA_ROW stands at, borrowed until its next step. STORE_ECORRUPT when its digest is wrong. */
int schema_row_read(sqlite3_stmt *stmt, enum space space, struct row *ret);
/* Statements about one row. Two are for schema_row_bind(): one changes the row if it is in its place; the other puts a
 * new one there. The third selects SCHEMA_ROW by hash and key. */
int schema_prepare_change(sqlite3 *db, enum space space, sqlite3_stmt **ret);
int schema_prepare_insert(sqlite3 *db, enum space space, sqlite3_stmt **ret);
int schema_prepare_get(sqlite3 *db, enum space space, sqlite3_stmt **ret);
/* Selects SCHEMA_ROW, in the order of (hash, key), of at least the rows whose type is in the bit mask ?1 or whose value
 * has ?2 bytes. */
int schema_prepare_filter(sqlite3 *db, enum space space, sqlite3_stmt **ret);
/* Selects SCHEMA_ROW and the row's position, in the order of the table, from position ?1 on. It uses no index. */
int schema_prepare_from(sqlite3 *db, enum space space, sqlite3_stmt **ret);
/* Run the second, bound. ret_elsewhere: nothing was done, as there is such a row, but not in its place. */
int schema_run_insert(sqlite3_stmt *insert, bool *ret_elsewhere);
/* Bind ?1 to ?8: SCHEMA_ROW. */
int schema_row_bind(sqlite3_stmt *stmt, const struct row *row, uint64_t digest);

/* ret->conf is malloc'ed. STORE_ECORRUPT when a name is missing or the digest is wrong. */
int schema_meta_load(sqlite3 *db, struct meta *ret);
/* *ret is malloc'ed, NULL when there are none. */
int schema_origins_load(sqlite3 *db, struct origin **ret, size_t *ret_n);

/* Saves meta and origins through one connection, again and again, and of meta only what has changed since the last
 * time: nobody else may save through another connection meanwhile. */
struct schema_saver {
    sqlite3_stmt *meta, *origin;
    bool known;        /* What stands in the file is */
    struct meta saved; /* this; conf unused. */
};
int schema_saver_init(struct schema_saver *s, sqlite3 *db);
void schema_saver_release(struct schema_saver *s); /* One that was zeroed only is fine. */
/* In a transaction of the caller, who says so with schema_saver_forget() if that is not committed. */
[[nodiscard]] int schema_meta_save(struct schema_saver *s, const struct meta *m);
[[nodiscard]] int schema_origins_save(struct schema_saver *s, const struct origin *origins, size_t n);
void schema_saver_forget(struct schema_saver *s);
