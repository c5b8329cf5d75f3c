/* wal_index.h - keeps a start from reading a long WAL that was committed. SQLite's index of it, which says where each
 * page stands, ends with the process, and is built anew from all frames. A copy in a file is a five-hundredth of that.
 *
 * The copy is used only while the WAL is the one it was made of, so it may be stale, torn or missing at any time: then
 * the start takes longer. That is why nothing here fails. */
#pragma once
#include <sqlite3.h>
#include <stdint.h>

/* db: of dir's state file, and its only writer. Its WAL is synced, and no transaction is open. */
void wal_index_save(const char *dir, sqlite3 *db);
void wal_index_remove(const char *dir);

struct wal_loan {
    sqlite3 *db;
    uint32_t frames; /* Nobody has checked them: see wal_check(). 0: there was no copy that holds. */
};

/* Before the first connection to dir's state file: hand SQLite the copy. Used or not, it is removed: after a start that
 * meets a damaged frame, the next one lets SQLite find it. Sync dir before the WAL is written. */
struct wal_loan wal_index_lend(const char *dir);
/* Once another connection has read the file, or failed to. */
void wal_index_end_loan(struct wal_loan *loan);
