/* wal_index.h - keeps a start from reading a long WAL that was committed. SQLite's index of it, which says where each
 * page stands, ends with the process, and is built anew from all frames. A copy in a file is a five-hundredth of that.
 *
 * The copy is used only while it says what SQLite would find, so it may be stale, torn or missing at any time: then the
 * start takes longer. That is why nothing here fails. */
#pragma once
#include <sqlite3.h>

/* db: of dir's state file, and its only writer. Its WAL is synced, and no transaction is open. */
void wal_index_save(const char *dir, sqlite3 *db);
void wal_index_remove(const char *dir);

/* Before the first connection to dir's state file: hand SQLite the copy. NULL: there is none that holds, and any
 * other is removed; sync dir before the WAL is written. */
sqlite3 *wal_index_lend(const char *dir);
/* Once another connection has read the file, or failed to. NULL is fine. */
void wal_index_end_loan(sqlite3 *loan);
