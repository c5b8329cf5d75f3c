/* wal_index.c - the file is a label, then the regions of SQLite's shared memory, in the byte order of the machine.
 *
 * The copy holds if the WAL has the same header and the same last frame, and none that follows it. The frames in between
 * are the same then, unless they were damaged: they were synced before the copy was made, and before SQLite writes over
 * one it syncs a header with other salts. A transaction that was under way does not seem to follow them (veil.h).
 *
 * Source: https://www.sqlite.org/walformat.html, section 2. */
#include "store/files/wal_index.h"
#include "store/files/wal.h"
#include "store/rows/schema.h"
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#define INDEX_MAGIC 0x3130306c61774648u /* "HFwal001" */
#define INDEX_VERSION 3007000           /* SQLite's number for what follows. */
#define REGION_BYTES 32768
#define REGION_FRAMES 4096
#define REGION_FIRST_FRAMES 4062
#define REGIONS_MAX 16384 /* A WAL of 256 GiB. */
#define READ_MARKS 5
#define READ_MARK_UNUSED UINT32_MAX
#define LOCKS_OF_RECOVERY 3 /* The first ones: to write, to checkpoint, to recover. */

struct index_header {
    uint32_t version, unused, changes;
    uint8_t is_built, big_endian;
    uint16_t page_bytes;
    uint32_t frames, pages, frame_checksum[2], salts[2], checksum[2];
};

/* What the first region begins with. */
struct index_top {
    struct index_header header, header_again;
    uint32_t copied, read_marks[READ_MARKS];
    uint8_t locks[SQLITE_SHM_NLOCK];
    uint32_t copied_at_most, unused;
};
_Static_assert(sizeof(struct index_top) == 136, "as SQLite has it");

/* Of a WAL up to some frame. */
struct ends {
    uint8_t header[WAL_HEADER_BYTES], last[WAL_HEAD_BYTES];
};

struct saved {
    uint64_t digest; /* xxh3 of all that follows. */
    uint64_t magic, sqlite_version;
    struct ends ends;
    union region {
        struct index_top top;
        uint8_t bytes[REGION_BYTES];
    } regions[];
};

static bool path_of(const char *dir, const char *name, char ret[PATH_MAX])
{
    return snprintf(ret, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

static int open_in(const char *dir, const char *name, int flags)
{
    char path[PATH_MAX];
    return path_of(dir, name, path) ? open(path, flags | O_CLOEXEC, 0600) : -1;
}

static size_t regions_for(uint32_t frames)
{
    return ((size_t)frames + 2 * REGION_FRAMES - REGION_FIRST_FRAMES - 1) / REGION_FRAMES;
}

static size_t saved_bytes(size_t regions)
{
    return sizeof(struct saved) + regions * REGION_BYTES;
}

static uint64_t digest_of(const struct saved *s, size_t bytes)
{
    return XXH3_64bits((const uint8_t *)s + sizeof s->digest, bytes - sizeof s->digest);
}

static sqlite3_file *file_of(sqlite3 *db)
{
    sqlite3_file *file = NULL;
    sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    return file;
}

/* NULL: it is not there, or cannot be made. */
static union region *map_region(sqlite3_file *file, size_t i, bool makes)
{
    volatile void *region = NULL;
    int rc = file->pMethods->xShmMap(file, (int)i, REGION_BYTES, makes, &region);
    return rc == SQLITE_OK ? (union region *)(uintptr_t)region : NULL;
}

/* False unless the WAL ends with a commit in that frame. */
static bool read_ends(const char *dir, uint32_t frames, struct ends *ret)
{
    uint8_t next[WAL_FRAME_BYTES];
    off_t end = WAL_HEADER_BYTES + (off_t)frames * WAL_FRAME_BYTES;
    int fd = open_in(dir, STORE_FILE "-wal", O_RDONLY);
    if (fd == -1)
        return false;
    bool whole = pread(fd, ret->header, WAL_HEADER_BYTES, 0) == WAL_HEADER_BYTES &&
                 pread(fd, ret->last, WAL_HEAD_BYTES, end - WAL_FRAME_BYTES) == WAL_HEAD_BYTES &&
                 pread(fd, next, 1, end - 1) == 1 && wal_head_commits(ret->last);
    ssize_t behind = whole ? pread(fd, next, WAL_FRAME_BYTES, end) : -1;
    close(fd);
    return behind != -1 && (behind < WAL_FRAME_BYTES || !wal_frame_follows(ret->header, ret->last, next));
}

/* ---- saving ---- */

static bool copy_regions(sqlite3_file *file, size_t n, struct saved *to)
{
    for (size_t i = 0; i < n; i++) {
        const union region *region = map_region(file, i, false);
        if (region == NULL)
            return false;
        memcpy(&to->regions[i], region, REGION_BYTES);
    }
    return true;
}

static void write_saved(const char *dir, struct saved *s, size_t bytes)
{
    s->magic = INDEX_MAGIC;
    s->sqlite_version = (uint64_t)sqlite3_libversion_number();
    s->digest = digest_of(s, bytes);
    wal_index_remove(dir);
    int fd = open_in(dir, STORE_WAL_INDEX, O_WRONLY | O_CREAT | O_EXCL);
    if (fd == -1)
        return;
    bool written = pwrite(fd, s, bytes, 0) == (ssize_t)bytes && fdatasync(fd) == 0;
    close(fd);
    if (!written)
        wal_index_remove(dir);
}

void wal_index_save(const char *dir, sqlite3 *db)
{
    sqlite3_file *file = file_of(db);
    const union region *first = map_region(file, 0, false);
    if (first == NULL)
        return;
    const struct index_header header = first->top.header;
    size_t n = regions_for(header.frames);
    if (header.version != INDEX_VERSION || header.page_bytes != WAL_PAGE_BYTES || header.frames == 0 || n > REGIONS_MAX)
        return;
    struct saved *s = malloc(saved_bytes(n));
    if (s != NULL && copy_regions(file, n, s) && read_ends(dir, header.frames, &s->ends))
        write_saved(dir, s, saved_bytes(n));
    free(s);
}

void wal_index_remove(const char *dir)
{
    char path[PATH_MAX];
    if (path_of(dir, STORE_WAL_INDEX, path))
        unlink(path);
}

/* ---- lending ---- */

static bool is_whole(const struct saved *s, size_t bytes)
{
    return s->digest == digest_of(s, bytes) && s->magic == INDEX_MAGIC &&
           s->sqlite_version == (uint64_t)sqlite3_libversion_number() &&
           bytes == saved_bytes(regions_for(s->regions[0].top.header.frames));
}

/* malloc'ed; NULL: there is none that is whole. */
static struct saved *read_saved(const char *dir)
{
    char path[PATH_MAX];
    struct stat st;
    if (!path_of(dir, STORE_WAL_INDEX, path) || stat(path, &st) != 0)
        return NULL;
    size_t bytes = (size_t)st.st_size;
    int fd = bytes < saved_bytes(1) || bytes > saved_bytes(REGIONS_MAX) ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd == -1)
        return NULL;
    struct saved *s = malloc(bytes);
    bool whole = s != NULL && pread(fd, s, bytes, 0) == (ssize_t)bytes && is_whole(s, bytes);
    close(fd);
    if (whole)
        return s;
    free(s);
    return NULL;
}

/* SQLite removes a WAL that stands beside an empty file. */
static bool holds(const char *dir, sqlite3_file *file, const struct saved *s)
{
    struct ends ends;
    sqlite3_int64 bytes = 0;
    return file->pMethods->xFileSize(file, &bytes) == SQLITE_OK && bytes > 0 &&
           read_ends(dir, s->regions[0].top.header.frames, &ends) && memcmp(&ends, &s->ends, sizeof ends) == 0;
}

/* As SQLite leaves it when it has built the index: nobody reads, and any frame may be in the file already, or none. The
 * header comes last, as it makes the rest count. */
static void fill_top(sqlite3_file *file, struct index_top *top, const struct index_header *header)
{
    top->copied = 0;
    top->copied_at_most = header->frames;
    top->read_marks[0] = 0;
    for (size_t i = 1; i < READ_MARKS; i++)
        top->read_marks[i] = i == 1 ? header->frames : READ_MARK_UNUSED;
    top->header_again = *header;
    file->pMethods->xShmBarrier(file);
    top->header = *header;
}

static bool fill_regions(sqlite3_file *file, union region *first, const struct saved *s)
{
    const struct index_header *header = &s->regions[0].top.header;
    for (size_t i = 1; i < regions_for(header->frames); i++) {
        union region *region = map_region(file, i, true);
        if (region == NULL)
            return false;
        memcpy(region, &s->regions[i], REGION_BYTES);
    }
    memcpy(first->bytes + sizeof first->top, s->regions[0].bytes + sizeof first->top, REGION_BYTES - sizeof first->top);
    fill_top(file, &first->top, header);
    return true;
}

/* Under the locks that SQLite builds it with. Another process, a shell, may have built it already. */
static bool fill(const char *dir, sqlite3_file *file, const struct saved *s)
{
    const sqlite3_io_methods *io = file->pMethods;
    union region *first = io->xLock(file, SQLITE_LOCK_SHARED) == SQLITE_OK ? map_region(file, 0, true) : NULL;
    if (first == NULL || io->xShmLock(file, 0, LOCKS_OF_RECOVERY, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) != SQLITE_OK)
        return false;
    bool filled = !first->top.header.is_built && holds(dir, file, s) && fill_regions(file, first, s);
    io->xShmLock(file, 0, LOCKS_OF_RECOVERY, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
    return filled;
}

struct wal_loan wal_index_lend(const char *dir)
{
    char path[PATH_MAX], error[SCHEMA_ERROR_BYTES];
    struct wal_loan loan = {0};
    struct saved *s = read_saved(dir);
    wal_index_remove(dir);
    if (s != NULL && path_of(dir, STORE_FILE, path) && schema_open(path, SCHEMA_UNREAD, NULL, error, &loan.db) == 0 &&
        fill(dir, file_of(loan.db), s))
        loan.frames = s->regions[0].top.header.frames;
    else
        wal_index_end_loan(&loan);
    free(s);
    return loan;
}

void wal_index_end_loan(struct wal_loan *loan)
{
    if (loan->db == NULL)
        return;
    sqlite3_file *file = file_of(loan->db);
    file->pMethods->xShmUnmap(file, 0);
    file->pMethods->xUnlock(file, SQLITE_LOCK_NONE);
    sqlite3_close(loan->db);
    loan->db = NULL;
}
