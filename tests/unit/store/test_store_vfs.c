/* test_store_vfs.c - every write that lacks space is reported as SQLITE_FULL, so that the merger waits instead of exiting. */
#include "store/rows/vfs.h"
#include "tests/support/unit.h"
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static size_t failing_len;
static int failing_errno;

static ssize_t failing_pwrite(int fd, const void *from, size_t len, off_t at)
{
    if (len != failing_len)
        return pwrite(fd, from, len, at);
    errno = failing_errno;
    return -1;
}

/* The transaction has so many pages that the WAL's index has to grow, which SQLite does with writes of one byte. */
static void commit_without_space(size_t len, int error)
{
    static const char insert[] = "BEGIN; INSERT INTO t VALUES (zeroblob(3000000)); COMMIT";
    char path[] = "/tmp/holdfast-vfs-XXXXXX";
    sqlite3 *db;
    sqlite3_vfs *system = sqlite3_vfs_find(NULL);
    system->xSetSystemCall(system, "pwrite", (sqlite3_syscall_ptr)failing_pwrite);
    system->xSetSystemCall(system, "pwrite64", (sqlite3_syscall_ptr)failing_pwrite);
    close(mkstemp(path));
    assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, vfs_name()), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(db,
                     "PRAGMA page_size = 512; PRAGMA cache_size = 10000; PRAGMA journal_mode = WAL; CREATE TABLE t (v)",
                     NULL, NULL, NULL),
        SQLITE_OK);
    failing_len = len;
    failing_errno = error;
    int rc = sqlite3_exec(db, insert, NULL, NULL, NULL);
    failing_len = 0;
    assert_int_equal(sqlite3_exec(db, insert, NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
    unlink(path);
    assert_int_equal(rc, SQLITE_FULL);
}

TEST(the_index_of_the_wal_cannot_grow)
{
    commit_without_space(1, ENOSPC);
}

TEST(the_quota_of_the_file_system_is_reached)
{
    commit_without_space(512, EDQUOT);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
