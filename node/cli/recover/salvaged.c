/* salvaged.c - the files are at different indexes, so a row that one of them has lost may be stale in all others. The
 * work therefore goes from the earliest file to the latest. Each result is replayed to the index of the next file. An
 * exact result then replaces that file, and any other result is one more donor for it. */
#include "node/cli/recover/salvaged.h"
#include "node/cli/recover/joined.h"
#include "node/cli/transfer/cleanup.h"
#include "node/server/commands/scripts.h"
#include "node/server/guards/damage.h"
#include "store/base/buf.h"
#include "store/salvage/salvage.h"
#include "store/store.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CACHE_BYTES (256u << 20)
#define STEP_PATH_BYTES (PATH_MAX + 64)

struct file {
    struct remains *owner;
    char path[PATH_MAX];
    bool is_corrupt; /* And its index is known. */
    struct log_id applied;
    int64_t made_ms;
};

struct work {
    struct salvaged *result;
    struct remains *all;
    size_t n;
    char *error;
    struct file *files; /* The latest first. */
    size_t n_files, files_cap;
    struct remains *listed;
    bool is_out_of_memory;
    const struct file *at; /* The result so far has this file's index. NULL: there is none. */
    char dir[STEP_PATH_BYTES], path[STEP_PATH_BYTES + sizeof STORE_FILE]; /* Of that result. */
    bool is_replayed;
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
};

/* ---- The files ---- */

static bool is_foreign(const struct remains *r, const struct copy_info *info)
{
    return remains_hold_anything(r) &&
           (memcmp(r->cluster_id, info->cluster_id, sizeof r->cluster_id) != 0 ||
            (r->identity.value != 0 && info->identity.value != 0 && r->identity.value != info->identity.value));
}

static void add_path(struct work *w, const char *path)
{
    struct file f = {.owner = w->listed};
    struct copy_info info;
    char ignored[256];
    snprintf(f.path, sizeof f.path, "%s", path);
    if (copy_look(path, false, ignored, &info) == 0) {
        for (size_t i = 0; i < w->n; i++)
            if (is_foreign(&w->all[i], &info))
                return;
        f.is_corrupt = !f.owner->has_state || strcmp(path, f.owner->state_path) != 0;
        f.applied = (struct log_id){info.state.applied_term, info.state.applied};
        f.made_ms = copy_made_ms(path, &info);
        memcpy(w->cluster_id, info.cluster_id, sizeof w->cluster_id);
    }
    if (vec_reserve(&w->files, &w->files_cap, w->n_files + 1))
        w->files[w->n_files++] = f;
    else
        w->is_out_of_memory = true;
}

static void add_name(void *ctx, const char *name)
{
    struct work *w = ctx;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", w->listed->path, name);
    add_path(w, path);
}

static int latest_first(const void *a, const void *b)
{
    uint64_t x = ((const struct file *)a)->applied.index, y = ((const struct file *)b)->applied.index;
    return (x < y) - (x > y);
}

static bool list_files(struct work *w)
{
    for (w->listed = w->all; w->listed < w->all + w->n; w->listed++) {
        struct damage damage;
        if (!w->listed->is_directory) {
            add_path(w, w->listed->path);
            continue;
        }
        add_name(w, STORE_FILE);
        damage_load(w->listed->path, &damage);
        if (store_each_quarantined(w->listed->path, damage.never_reused, add_name, w, w->error) != 0)
            return false;
    }
    if (w->n_files > 0)
        qsort(w->files, w->n_files, sizeof *w->files, latest_first);
    snprintf(w->error, 256, "out of memory");
    return !w->is_out_of_memory;
}

static bool make_temporary_directory(struct salvaged *s, char error[256])
{
    const char *tmp = getenv("TMPDIR");
    struct job job = {0};
    if (s->dir[0] != '\0')
        return true;
    snprintf(s->dir, sizeof s->dir, "%s/holdfast-recover-XXXXXX", tmp != NULL && tmp[0] != '\0' ? tmp : "/tmp");
    if (cleanup_start(&job) && mkdtemp(s->dir) != NULL) {
        cleanup_add_path(s->dir);
        return true;
    }
    snprintf(error, 256, "cannot create %.150s: %s", s->dir, strerror(errno));
    s->dir[0] = '\0';
    cleanup_stop();
    return false;
}

/* ---- Replaying the result so far ---- */

static int apply_entry(struct store *s, struct log *log, uint64_t index)
{
    const struct log_entry *e = log_get(log, index);
    const uint8_t *payload = e->blob->bytes + e->offset;
    struct outcome_buf outcomes = {0};
    enum store_applied applied;
    int rc = 0;
    if (e->type == LOG_COMMAND)
        rc = store_apply(s, index, e->term, payload, e->len, &outcomes, &applied);
    else if (e->type == LOG_CHANGE)
        rc = store_configure(s, index, e->term, payload, e->len);
    else
        store_skip(s, index, e->term);
    outcome_buf_release(&outcomes);
    return rc == 0 && store_dirty_bytes(s) > CACHE_BYTES ? store_flush_now(s) : rc;
}

static bool replay(struct work *w, struct log *log, uint64_t until)
{
    const struct store_options o = {.dir = w->dir,
                                    .cluster_id = w->cluster_id,
                                    .cache_bytes = CACHE_BYTES,
                                    .checkpoint_bytes = CACHE_BYTES,
                                    .script_host = &scripts_host};
    struct store *s;
    int rc = store_open(&o, w->error, &s);
    if (rc != 0)
        return false;
    while (rc == 0 && store_applied(s) < until)
        rc = apply_entry(s, log, store_applied(s) + 1);
    if (rc != 0 || (rc = store_flush_now(s)) != 0)
        snprintf(w->error, 256, "%s", store_error(s));
    store_abandon(s);
    return rc == 0;
}

/* Does nothing if the logs do not lead there. */
static bool advance_to(struct work *w, const struct file *f)
{
    struct log *log = NULL;
    bool ok = f->applied.index == w->at->applied.index || joined_log(w->all, w->n, w->at->applied, w->error, &log);
    if (log != NULL && log_term_at(log, f->applied.index) == f->applied.term) {
        ok = replay(w, log, f->applied.index);
        w->at = f;
        w->is_replayed = true;
    }
    log_close(log);
    return ok;
}

/* ---- Salvaging ---- */

static int salvage_into(struct work *w, const struct file *base, const char *target, struct losses *ret)
{
    struct salvage_donor *donors = calloc(w->n_files + 1, sizeof *donors);
    size_t n = 0;
    snprintf(w->error, 256, "out of memory");
    if (donors == NULL)
        return STORE_ENOMEM;
    if (w->at != NULL && w->is_replayed)
        donors[n++] = (struct salvage_donor){w->path, .is_approximate = w->result->losses.n > 0};
    for (const struct file *f = w->files; f < w->files + w->n_files; f++)
        if (f != base)
            donors[n++] = (struct salvage_donor){.path = f->path};
    int rc = salvage_state(base->path, donors, n, target, w->error, &w->result->corrected, ret);
    free(donors);
    return rc;
}

/* A file that is too corrupt to be the base leaves the result as it is. */
static bool salvage_file(struct work *w, const struct file *base)
{
    char dir[sizeof w->dir], path[sizeof w->path];
    struct losses losses;
    if (!make_temporary_directory(w->result, w->error))
        return false;
    snprintf(dir, sizeof dir, "%s/%td", w->result->dir, base - w->files);
    snprintf(path, sizeof path, "%s/" STORE_FILE, dir);
    mkdir(dir, 0700); /* A failure shows when the file is created. */
    int rc = salvage_into(w, base, path, &losses);
    if (rc == STORE_ECORRUPT)
        snprintf(w->result->trouble, sizeof w->result->trouble, "%.140s: %.250s", base->path, w->error);
    if (rc != 0)
        return rc == STORE_ECORRUPT;
    if (w->at != NULL)
        cleanup_remove_tree(w->dir);
    losses_release(&w->result->losses);
    w->result->losses = losses;
    w->at = base;
    w->is_replayed = false;
    memcpy(w->dir, dir, sizeof dir);
    memcpy(w->path, path, sizeof path);
    return true;
}

static bool salvage_files(struct work *w, uint64_t after, uint64_t until)
{
    for (size_t i = w->n_files; i-- > 0;) {
        const struct file *f = &w->files[i];
        if (!f->is_corrupt || !f->owner->is_directory || f->applied.index <= after || f->applied.index > until)
            continue;
        if (w->at != NULL && !advance_to(w, f))
            return false;
        bool is_done = w->at != NULL && w->at->applied.index == f->applied.index && w->result->losses.n == 0;
        if (!is_done && !salvage_file(w, f))
            return false;
    }
    return true;
}

/* The age of a state decides how far the fencing tokens jump, so the result keeps the time of its source. */
static bool use_result(struct work *w)
{
    const struct timespec made = {w->at->made_ms / 1000, w->at->made_ms % 1000 * 1000000};
    utimensat(AT_FDCWD, w->path, (struct timespec[]){made, made}, 0);
    w->result->owner = w->at->owner;
    memcpy(w->result->source, w->at->path, sizeof w->result->source);
    return remains_replace_state(w->at->owner, w->path, w->error);
}

bool salvaged_make(struct salvaged *s, struct remains *all, size_t n, uint64_t after, uint64_t until, char error[256])
{
    struct work w = {.result = s, .all = all, .n = n, .error = error};
    bool ok = list_files(&w) && salvage_files(&w, after, until) && (w.at == NULL || use_result(&w));
    if (ok && w.n_files > 0) {
        memcpy(s->latest, w.files[0].path, sizeof s->latest);
        s->latest_index = w.files[0].applied.index;
    }
    free(w.files);
    return ok;
}

void salvaged_release(struct salvaged *s)
{
    losses_release(&s->losses);
    losses_release(&s->corrected);
    if (s->dir[0] == '\0')
        return;
    cleanup_remove_tree(s->dir);
    cleanup_stop();
}
