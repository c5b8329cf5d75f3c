/* remains.c - state and log are judged apart: either may be of use without the other. */
#include "node/cli/recover/remains.h"
#include "node/server/guards/damage.h"
#include "raft/io_uv.h"
#include "raft/member_list.h"
#include "raft/peer_dirs.h"
#include "raft/rejections.h"
#include "store/store.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool look_at_state(struct remains *r, char error[256])
{
    int rc = copy_look(r->state_path, true, r->state_trouble, &r->copy);
    memcpy(error, r->state_trouble, 256);
    if (rc != 0)
        return rc != STORE_EVERSION && rc != STORE_ENOMEM;
    r->has_state = true;
    memcpy(r->cluster_id, r->copy.cluster_id, sizeof r->cluster_id);
    r->identity = r->copy.identity;
    struct snapshot_info end = r->copy.state;
    if (r->is_directory) {
        copy_follow_runs(r->path, &end);
        r->runs_index = end.applied;
        r->runs_term = end.applied_term;
    }
    r->n_members = member_list_decode(end.conf, end.conf_len, r->members);
    return true;
}

void remains_find_members(struct remains *r, uint64_t index)
{
    struct log_entry e;
    for (index = index >= log_first(r->log) ? index + 1 : log_first(r->log); log_read(r->log, index, &e) == 0;
         index++) {
        if (e.type == LOG_CHANGE)
            r->n_members = member_list_decode(e.blob->bytes + e.offset, e.len, r->members);
        blob_unref(e.blob);
    }
}

static bool assigns_identity(struct log *log, uint64_t index, uint64_t identity)
{
    struct log_entry e;
    struct batch_header h;
    if (log_read(log, index, &e) != 0)
        return false;
    bool assigns = e.type == LOG_COMMAND && batch_header_decode(e.blob->bytes + e.offset, e.len, &h) == 0 &&
                   h.identity == identity;
    blob_unref(e.blob);
    return assigns;
}

/* The state file may lag or be missing. The log's meta file has the identity as soon as it is committed. */
static void find_identity(struct remains *r)
{
    uint64_t identity = log_identity(r->log), index = log_first(r->log);
    if (r->identity.value != 0 || identity == 0)
        return;
    while (index <= log_last(r->log) && !assigns_identity(r->log, index, identity))
        index++;
    r->identity = (struct cluster_identity){identity, index};
}

static bool state_matches_log(const struct remains *r, const struct log_options *whose)
{
    uint64_t in_state = r->identity.value, in_log = log_identity(r->log);
    return memcmp(r->cluster_id, whose->cluster_id, sizeof r->cluster_id) == 0 &&
           (in_state == 0 || in_log == 0 || in_state == in_log);
}

static void on_read_failure(void *ctx, const char *why)
{
    struct remains *r = ctx;
    size_t len = strlen(why), cut = len < sizeof r->read_failure ? 0 : len - sizeof r->read_failure + 1;
    if (r->read_failure[0] == '\0')
        snprintf(r->read_failure, sizeof r->read_failure, "%s", why + cut); /* The end has the file and the error. */
}

static bool look_at_log(struct remains *r, char error[256])
{
    struct log_options whose;
    int rc = log_look(r->io, r->log_trouble, &whose, &r->log);
    if (rc == LOG_ENOENT)
        snprintf(r->log_trouble, sizeof r->log_trouble, "there are no log files");
    memcpy(error, r->log_trouble, 256);
    if (rc != 0)
        return rc != LOG_EVERSION && rc != LOG_ENOMEM;
    if (log_last(r->log) == 0 && log_read_error(r->log)[0] != '\0')
        on_read_failure(r, log_read_error(r->log)); /* More than a bad sector. */
    if (r->has_state && !state_matches_log(r, &whose)) {
        snprintf(error, 256,
                 "its state file and its log belong to different clusters: move the state file out of the directory, "
                 "and use either the file or the directory");
        return false;
    }
    memcpy(r->cluster_id, whose.cluster_id, sizeof r->cluster_id);
    r->node_id = whose.node_id;
    remains_find_members(r, r->has_state ? r->runs_index : 0);
    find_identity(r);
    return true;
}

/* Switches to a quarantined state file that is intact and further than the one in use. */
static bool look_at_quarantined(struct remains *r, char error[256])
{
    char name[STORE_QUARANTINE_NAME_MAX];
    struct damage damage;
    damage_load(r->path, &damage);
    const struct quarantine_search search = {.dir = r->path,
                                             .cluster_id = r->has_state ? r->cluster_id : NULL,
                                             .min_applied = r->runs_index + 1,
                                             .excluded = damage.never_reused,
                                             .identity = r->identity.value};
    int rc = store_find_quarantined(&search, error, name);
    if (rc != 0)
        return rc == STORE_EMISSING;
    snprintf(r->state_path, sizeof r->state_path, "%s/%s", r->path, name);
    r->has_state = false;
    r->state_trouble[0] = '\0';
    return look_at_state(r, error);
}

static bool has_file(const struct remains *r, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", r->path, name);
    return disk_exists(path);
}

static bool open_directory(struct remains *r, char error[256])
{
    snprintf(error, 256, "out of memory or file descriptors");
    r->is_directory = uv_loop_init(&r->loop) == 0;
    const struct io_uv_options o = {
        .directory = r->path, .only_reads = true, .loop = &r->loop, .on_disk_failure = on_read_failure, .ctx = r};
    int rc = r->is_directory ? io_uv_open(&o, error, &r->io) : IO_UV_ENOMEM;
    r->is_in_use = rc == IO_UV_EBUSY;
    if (r->is_in_use)
        snprintf(error, 256, "the data directory is in use by a running node: stop the node first");
    apply_failure_load(r->path, &r->failure);
    r->was_rejected = has_file(r, TURNED_AWAY_FILE) || has_file(r, DISPUTED_FILE);
    snprintf(r->state_path, sizeof r->state_path, "%s/%s", r->path,
             has_file(r, STORE_ACCEPTED) ? STORE_ACCEPTED : STORE_FILE);
    return rc == 0 && look_at_state(r, error) && look_at_quarantined(r, error) && look_at_log(r, error);
}

static bool is_beside_its_log(const char *path)
{
    char meta[PATH_MAX], real[PATH_MAX];
    if (realpath(path, real) != NULL)
        path = real;
    const char *name = basename(path);
    snprintf(meta, sizeof meta, "%.*smeta", (int)(name - path), path);
    return strcmp(name, STORE_FILE) == 0 && disk_exists(meta);
}

static bool open_path(struct remains *r, const char *path, char error[256])
{
    struct stat st;
    *r = (struct remains){.path = path};
    if (access(path, R_OK) != 0 || stat(path, &st) != 0) {
        snprintf(error, 256, "%s", strerror(errno));
        return false;
    }
    if (S_ISDIR(st.st_mode))
        return open_directory(r, error);
    snprintf(error, 256, "use its data directory instead, because the log there has later writes");
    snprintf(r->state_path, sizeof r->state_path, "%s", path);
    return !is_beside_its_log(path) && look_at_state(r, error);
}

/* An unreadable file may hold the latest writes. A plan that silently left it out would lose them. */
bool remains_open(struct remains *r, const char *path, char error[256])
{
    disk_on_failure(on_read_failure, r);
    bool opened = open_path(r, path, error);
    disk_on_failure(NULL, NULL);
    if (r->read_failure[0] == '\0')
        return opened;
    snprintf(error, 256, "%s. Retry, or copy the readable files to another disk and use the copy", r->read_failure);
    return false;
}

void remains_close(struct remains *r)
{
    log_close(r->log);
    if (!r->is_directory || r->is_joined)
        return;
    io_uv_close(r->io);
    uv_run(&r->loop, UV_RUN_DEFAULT);
    uv_loop_close(&r->loop);
}

bool remains_hold_anything(const struct remains *r)
{
    return r->has_state || r->log != NULL;
}

uint64_t remains_highest_id(const struct remains *r)
{
    char error[256];
    struct peer_dirs known;
    uint64_t id = (uint64_t)r->copy.highest_id;
    if (r->is_directory && !r->is_joined && peer_dirs_open(&known, r->io, error) == 0) {
        id = peer_dirs_highest(&known);
        peer_dirs_close(&known);
    }
    for (size_t i = 0; i < r->n_members; i++)
        id = r->members[i].id > id ? r->members[i].id : id;
    return id;
}

struct log_id remains_log_end(const struct remains *r)
{
    struct log_id last = {log_term_at(r->log, log_last(r->log)), log_last(r->log)};
    return log_id_max(last, log_lost(r->log));
}

bool remains_replace_state(struct remains *r, const char *path, char error[256])
{
    snprintf(r->state_path, sizeof r->state_path, "%.*s", PATH_MAX - 1, path);
    char trouble[sizeof r->state_trouble];
    memcpy(trouble, r->state_trouble, sizeof trouble);
    r->has_state = false;
    look_at_state(r, error);
    memcpy(r->state_trouble, trouble, sizeof trouble);
    if (r->has_state && r->log != NULL) {
        remains_find_members(r, r->runs_index);
        find_identity(r);
    }
    return r->has_state;
}

void remains_share_members(struct remains *all, size_t n)
{
    const struct remains *latest = all;
    for (const struct remains *r = all; r < all + n; r++)
        if (r->has_state && (!latest->has_state || r->copy.state.applied > latest->copy.state.applied))
            latest = r;
    for (struct remains *r = all; r < all + n; r++)
        if (r->n_members == 0 && r->log != NULL && latest->has_state)
            r->n_members = member_list_decode(latest->copy.state.conf, latest->copy.state.conf_len, r->members);
}
