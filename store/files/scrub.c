/* scrub.c - one pass over the state file. SQLite calls back every so many steps and pages: there it rests
 * (pacer.h), and there it is stopped.
 * The thread has everything between start and end but what is under the lock. */
#include "store/files/scrub.h"
#include "store/base/clock.h"
#include "store/files/check.h"
#include "store/files/pacer.h"
#include "store/rows/vfs.h"
#include "store/base/thread.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

/* Between two looks at the clock: steps of SQLite's machine, and reads of pages. On a busy machine each look may find
 * that it has had to wait, and rest for that. */
#define SCRUB_STEPS 2000
#define SCRUB_READS 64
#define SCRUB_WAL_BYTES_MIN ((uint64_t)64 << 20)
#define SCRUB_NICE 10
#define SCRUB_SUBJECT "the state file"

struct scrub {
    char *path, *wal_path;
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    uint64_t began_ms;
    struct pacer pacer;
    unsigned reads;
    atomic_uint_least64_t rows;

    struct thread thread;
    bool gentle; /* From here on under the lock. */
    struct scrub_report report;
};

static uint64_t bytes_of(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* With the lock. */
static void rest(struct scrub *s, uint64_t ms)
{
    uint64_t until_ms = clock_monotonic_ms() + ms;
    while (s->gentle && !s->thread.stopping && thread_wait_until(&s->thread, until_ms))
        ;
}

/* SQLite's progress handler: not 0 ends the statement. */
static int step_on(void *ctx)
{
    struct scrub *s = ctx;
    uint64_t rest_ms = pacer_rest_ms(&s->pacer, clock_monotonic_ms(), 0);
    thread_lock(&s->thread);
    if (rest_ms > 0)
        rest(s, rest_ms);
    bool stopping = s->thread.stopping;
    thread_unlock(&s->thread);
    if (rest_ms > 0)
        pacer_resume(&s->pacer, clock_monotonic_ms());
    return stopping;
}

/* Before 3.41, SQLite does not call the progress handler while it walks the pages, which is most of the work. */
static bool before_read(void *ctx)
{
    struct scrub *s = ctx;
    return ++s->reads % SCRUB_READS != 0 || !step_on(s);
}

/* ---- Looking ---- */

static void note_view(struct scrub *s, const struct meta *m)
{
    uint64_t of = 0;
    for (size_t i = 0; i < SPACE_N; i++)
        of += m->totals[i].count;
    thread_lock(&s->thread);
    s->report.of = of;
    s->report.applied = m->applied;
    s->report.hash = m->hash;
    thread_unlock(&s->thread);
}

/* All of it in one view: what is flushed meanwhile does not show. */
static int check_view(struct scrub *s, sqlite3 *db, char error[SCHEMA_ERROR_BYTES])
{
    struct meta m = {0};
    int rc = schema_run(db, "BEGIN");
    if (rc == 0)
        rc = schema_meta_load(db, &m);
    free(m.conf);
    if (rc != 0)
        return schema_explain(db, rc, "reading the meta table of the state file", error);
    note_view(s, &m);
    rc = check_pages(db, SCRUB_SUBJECT, error);
    if (rc == 0)
        rc = check_rows(db, &m, SCRUB_SUBJECT, &s->rows, error);
    return rc == 0 ? check_origins(db, SCRUB_SUBJECT, error) : rc;
}

static void finish(struct scrub *s, int rc, const char *error)
{
    thread_lock(&s->thread);
    s->report.state = rc == 0 ? SCRUB_SOUND : rc == STORE_ECORRUPT ? SCRUB_DAMAGED : SCRUB_FAILED;
    s->report.rc = rc;
    s->report.took_ms = clock_monotonic_ms() - s->began_ms;
    snprintf(s->report.error, sizeof s->report.error, "%s", rc == 0 ? "" : error);
    thread_unlock(&s->thread);
}

static void *scrub_main(void *arg)
{
    struct scrub *s = arg;
    sqlite3 *db;
    char error[SCHEMA_ERROR_BYTES] = "";
    setpriority(PRIO_PROCESS, (id_t)gettid(), SCRUB_NICE); /* Of this thread alone, as Linux has it. */
    int rc = schema_open(s->path, SCHEMA_READ, s->cluster_id, error, &db);
    if (rc == 0) {
        sqlite3_progress_handler(db, SCRUB_STEPS, step_on, s);
        vfs_set_hooks(db, (struct vfs_hooks){.before_read = before_read, .ctx = s});
        rc = check_view(s, db, error);
        sqlite3_close(db);
    }
    finish(s, rc, error);
    return NULL;
}

int scrub_start(const char *dir, const uint8_t *cluster_id, bool gentle, struct scrub **ret)
{
    struct scrub *s = calloc(1, sizeof *s);
    if (s == NULL)
        return STORE_ENOMEM;
    memcpy(s->cluster_id, cluster_id, sizeof s->cluster_id);
    thread_init(&s->thread);
    s->gentle = gentle;
    s->began_ms = clock_monotonic_ms();
    pacer_begin(&s->pacer, s->began_ms);
    if (asprintf(&s->path, "%s/%s", dir, STORE_FILE) == -1)
        s->path = NULL;
    if (asprintf(&s->wal_path, "%s/%s-wal", dir, STORE_FILE) == -1)
        s->wal_path = NULL;
    if (s->path == NULL || s->wal_path == NULL || !thread_start(&s->thread, scrub_main, s)) {
        scrub_end(s);
        return STORE_ENOMEM;
    }
    *ret = s;
    return 0;
}

/* The scrub's view keeps SQLite from emptying its WAL. So the scrub rests less as the WAL grows, and not at all once the
 * WAL is as large as the file. */
void scrub_set_pace(struct scrub *s, bool is_busy)
{
    uint64_t file_bytes = bytes_of(s->path);
    unsigned part =
        pacer_part(bytes_of(s->wal_path), file_bytes > SCRUB_WAL_BYTES_MIN ? file_bytes : SCRUB_WAL_BYTES_MIN);
    pacer_set(&s->pacer, is_busy, part * PACER_CATCH_UP / PACER_WHOLE);
}

void scrub_hurry(struct scrub *s)
{
    thread_lock(&s->thread);
    s->gentle = false;
    thread_wake(&s->thread);
    thread_unlock(&s->thread);
}

void scrub_report(struct scrub *s, struct scrub_report *ret)
{
    thread_lock(&s->thread);
    *ret = s->report;
    thread_unlock(&s->thread);
    ret->rows = atomic_load(&s->rows);
    if (ret->state == SCRUB_RUNNING)
        ret->took_ms = clock_monotonic_ms() - s->began_ms;
}

void scrub_end(struct scrub *s)
{
    if (s == NULL)
        return;
    thread_release(&s->thread);
    free(s->path);
    free(s->wal_path);
    free(s);
}
