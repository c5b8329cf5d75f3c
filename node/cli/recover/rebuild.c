/* rebuild.c - the state is copied into a folder of the new directory, the log is applied to it there, and it is made a
 * new cluster's. The result is a state file and a file `join`, as of a node that was given a snapshot. The folder goes
 * last, and no node starts while it is there. */
#include "node/cli/recover/rebuild.h"
#include "node/server/commands/scripts.h"
#include "node/server/member/identity/predecessors.h"
#include "raft/io_uv.h"
#include "raft/member_list.h"
#include "store/base/clock.h"
#include "store/base/entropy.h"
#include "store/base/file.h"
#include "store/base/minmax.h"
#include "store/base/minmax.h"
#include "store/codec/revision.h"
#include "store/dump/clean_copy.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define REBUILD_CACHE_BYTES (256u << 20)
#define REBUILD_PROGRESS_ENTRIES 1000
#define CLEAN_FILE "clean.db"
#define SERVICE_USER "holdfast"
#define PATH_BYTES (PATH_MAX + 300)
constexpr uint64_t SKIPPED_IDS = 100;

/* What a rebuild writes. Each may have a draft, whose name ends with ".new". */
static const char *const made_files[] = {
    STORE_FILE, JOIN_FILE, PREDECESSORS_FILE, HANDOFF_FILE, OLD_USERS_PASSWORD_FILE, NULL};

static bool failed(struct rebuild *b, const char *what, const char *path)
{
    snprintf(b->error, sizeof b->error, "%s %.160s: %s", what, path, strerror(errno));
    return false;
}

static const char *path_in(const char *dir, const char *name, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%.*s/%.255s", PATH_MAX, dir, name);
    return path;
}

/* ---- Files ---- */

/* Until one says no. */
static bool each_name(struct rebuild *b, const char *dir,
                      bool (*each)(struct rebuild *b, const char *dir, const char *name))
{
    DIR *d = opendir(dir);
    bool ok = true;
    if (d == NULL)
        return failed(b, "cannot list", dir);
    for (const struct dirent *e; ok && (e = readdir(d)) != NULL;)
        ok = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 || each(b, dir, e->d_name);
    closedir(d);
    return ok;
}

static const char *work_path(const struct rebuild *b, const char *name, char path[PATH_BYTES])
{
    char work[PATH_BYTES];
    return path_in(path_in(b->into, JOIN_RECOVERING, work), name, path);
}

static const char *draft_of(const char *name, char ret[PATH_BYTES])
{
    snprintf(ret, PATH_BYTES, "%s.new", name);
    return ret;
}

static bool is_no_obstacle(struct rebuild *b, const char *dir, const char *name)
{
    char path[PATH_BYTES];
    bool is_ours = strcmp(name, JOIN_RECOVERING) == 0;
    for (const char *const *made = made_files; *made != NULL; made++)
        is_ours |= strcmp(name, *made) == 0 || strcmp(name, draft_of(*made, path)) == 0;
    if (strcmp(name, "lock") == 0 || strcmp(name, "lost+found") == 0 ||
        (is_ours && access(work_path(b, "", path), F_OK) == 0))
        return true;
    snprintf(b->error, sizeof b->error, "%.150s is not empty (%.40s): move it away, or choose another directory", dir,
             name);
    return false;
}

static bool remove_file(struct rebuild *b, const char *dir, const char *name)
{
    char path[PATH_BYTES];
    return unlink(path_in(dir, name, path)) == 0 || errno == ENOENT || failed(b, "cannot remove", path);
}

/* Root recovers for the user whose directory it is. */
static bool give_to_owner(struct rebuild *b, const char *dir, const char *name)
{
    char path[PATH_BYTES];
    struct stat st;
    if (geteuid() != 0 || stat(dir, &st) != 0 || strcmp(name, "lost+found") == 0)
        return true;
    return lchown(path_in(dir, name, path), st.st_uid, st.st_gid) == 0 || failed(b, "cannot change the owner of", path);
}

/* A directory that root creates goes to the owner of the old data directory, or else to the user of the service. */
static bool choose_owner(struct rebuild *b)
{
    const struct remains *source = plan_source(b->plan);
    struct stat owner;
    if (!source->is_directory || stat(source->path, &owner) != 0 || owner.st_uid == 0) {
        const struct passwd *user = getpwnam(SERVICE_USER);
        if (user == NULL)
            return true;
        owner = (struct stat){.st_uid = user->pw_uid, .st_gid = user->pw_gid};
    }
    return lchown(b->into, owner.st_uid, owner.st_gid) == 0 || failed(b, "cannot change the owner of", b->into);
}

static bool copy_file(struct rebuild *b, const char *source, const char *name)
{
    char path[PATH_BYTES];
    return copy_bytes(source, work_path(b, name, path), b->error) == 0;
}

static bool copy_run(struct rebuild *b, const char *dir, const char *name)
{
    char path[PATH_BYTES];
    return strncmp(name, "run-", strlen("run-")) != 0 || copy_file(b, path_in(dir, name, path), name);
}

static bool copy_state(struct rebuild *b)
{
    const struct remains *from = b->plan->state;
    char wal[PATH_BYTES];
    if (from == NULL)
        return true;
    snprintf(wal, sizeof wal, "%s-wal", from->state_path);
    return copy_file(b, from->state_path, STORE_FILE) &&
           (access(wal, F_OK) != 0 || copy_file(b, wal, STORE_FILE "-wal")) &&
           (!b->plan->with_runs || each_name(b, from->path, copy_run));
}

/* ---- The state ---- */

static bool store_ok(struct rebuild *b, const struct store *s, int rc)
{
    if (rc != 0)
        snprintf(b->error, sizeof b->error, "%s", store_error(s));
    return rc == 0;
}

static bool apply_batch(struct rebuild *b, struct store *s, uint64_t index, uint64_t term, struct bytes batch)
{
    struct outcome_buf outcomes = {0};
    enum store_applied applied = STORE_APPLIED;
    int rc = store_apply(s, index, term, batch.base, batch.len, &outcomes, &applied);
    outcome_buf_release(&outcomes);
    if (rc == 0 && store_dirty_bytes(s) > REBUILD_CACHE_BYTES)
        rc = store_flush_now(s);
    return store_ok(b, s, rc == 0 ? store_poll(s, 0) : rc) &&
           skips_check_order(&b->skips, index, batch, applied == STORE_OUT_OF_ORDER, b->error);
}

static bool apply_entry(struct rebuild *b, struct store *s, uint64_t index, const struct log_entry *e)
{
    struct buf scratch = {0};
    struct bytes batch = bytes_at(e->blob->bytes + e->offset, e->type == LOG_COMMAND ? e->len : 0);
    bool ok = skips_edit(&b->skips, index, &batch, &scratch, b->error);
    if (ok && e->type == LOG_COMMAND)
        ok = apply_batch(b, s, index, e->term, batch);
    else if (ok)
        store_skip(s, index, e->term); /* The old members are of no concern. */
    buf_release(&scratch);
    return ok;
}

static bool replay(struct rebuild *b, struct store *s)
{
    const struct plan *p = b->plan;
    bool ok = true;
    if (store_applied(s) > p->index) {
        snprintf(b->error, sizeof b->error,
                 "the state is at index %" PRIu64 ", after the planned index %" PRIu64 ": check the disk for errors",
                 store_applied(s), p->index);
        return false;
    }
    store_use_mark(s, b->mark);
    for (uint64_t index = store_applied(s) + 1; ok && index <= p->index; index++) {
        struct log_entry e;
        if (p->log == NULL || log_read(p->log->log, index, &e) != 0) {
            snprintf(b->error, sizeof b->error, "entry %" PRIu64 " can no longer be read: check the disk for errors",
                     index);
            return false;
        }
        ok = apply_entry(b, s, index, &e);
        blob_unref(e.blob);
        if (index % REBUILD_PROGRESS_ENTRIES == 0)
            b->progress(b->ctx, index);
    }
    store_use_mark(s, NULL);
    return ok;
}

/* The entries after the plan's index, in one log after the other. */
struct later_entries {
    const struct rebuild *rebuild;
    size_t copy;
    uint64_t index; /* Of the last entry that was read from that copy, or 0. */
    struct log_entry entry;
};

static bool next_later_batch(void *ctx, struct bytes *ret)
{
    struct later_entries *at = ctx;
    const struct rebuild *b = at->rebuild;
    for (; at->copy < b->n_copies; at->copy++, at->index = 0) {
        struct log *log = b->copies[at->copy].log;
        while (log != nullptr &&
               (at->index = MAX(MAX(at->index, b->plan->index) + 1, log_first(log))) <= log_last(log)) {
            blob_unref(at->entry.blob);
            at->entry = (struct log_entry){};
            if (log_read(log, at->index, &at->entry) != 0 || at->entry.type != LOG_COMMAND)
                continue;
            *ret = bytes_at(at->entry.blob->bytes + at->entry.offset, at->entry.len);
            return true;
        }
    }
    return false;
}

static bool refound(struct rebuild *b, struct store *s)
{
    struct replica_member members[CONFIG_MEMBERS_MAX];
    struct blob *conf;
    uint64_t identity;
    entropy_fill(&identity, sizeof identity);
    for (size_t i = 0; i < b->join.n_members; i++) {
        members[i].id = b->join.members[i].id;
        members[i].voter = members[i].id == b->join.node_id;
        memcpy(members[i].address, b->join.members[i].address, sizeof members[i].address);
    }
    if (member_list_encode(members, b->join.n_members, b->error, &conf) != 0)
        return false;
    b->sessions = store_sessions(s);
    b->old_level = store_level(s);
    carried_settings_choose(&b->settings, s);
    const struct remains *source = plan_source(b->plan);
    int64_t made_ms = copy_made_ms(source->has_state ? source->state_path : source->path, &source->copy);
    struct later_entries later = {b};
    const struct refound r = {.revision = revision_after_restore(store_revision(s), made_ms, clock_wall_ms()),
                              .identity = identity | 1,
                              .conf = bytes_at(conf->bytes, conf->len),
                              .forgets_users = b->forgets_users,
                              .may_lack_writes = !b->plan->is_complete,
                              .next_later_batch = next_later_batch,
                              .ctx = &later};
    int rc = store_refound(s, &r, &b->holds);
    blob_unref(later.entry.blob);
    blob_unref(conf);
    return store_ok(b, s, rc);
}

/* A machine may have joined after the state's time, and been removed again. Its certificate would let it join a
 * cluster for which its ID is still free. */
static bool revoke_old_logins(struct rebuild *b, struct store *s)
{
    if (!b->handoff.has_old_users)
        return true;
    b->handoff.highest_id = MAX(b->highest_id, store_origin_highest(s));
    b->highest_id = b->handoff.highest_id + SKIPPED_IDS;
    snprintf(b->error, sizeof b->error, "out of memory");
    return handoff_record_users(&b->handoff, s) &&
           old_users_disable(s, buf_bytes(&b->handoff.users), b->error, b->password);
}

static bool write_settings(struct rebuild *b, struct store *s)
{
    snprintf(b->error, sizeof b->error, "out of memory");
    return carried_settings_adapt(&b->settings, s, b->join.node_id, plan_source(b->plan)->node_id) &&
           store_ok(b, s, store_refound_settings(s, buf_bytes(&b->settings.map)));
}

static bool make_state(struct rebuild *b, const char *work)
{
    const struct store_options o = {.dir = work,
                                    .cluster_id = plan_source(b->plan)->cluster_id,
                                    .cache_bytes = REBUILD_CACHE_BYTES,
                                    .checkpoint_bytes = REBUILD_CACHE_BYTES,
                                    .script_host = &scripts_host};
    struct store *s = NULL;
    bool ok = copy_state(b) && store_open(&o, b->error, &s) == 0 && replay(b, s) && refound(b, s) &&
              revoke_old_logins(b, s) && write_settings(b, s) && store_ok(b, s, store_flush_now(s));
    store_abandon(s);
    return ok;
}

static bool write_password(struct rebuild *b)
{
    char path[PATH_BYTES], line[sizeof b->password + 1];
    path_in(b->into, OLD_USERS_PASSWORD_FILE, path);
    if (b->password[0] == '\0') /* An interrupted recovery may have left the file. */
        return remove_file(b, b->into, OLD_USERS_PASSWORD_FILE);
    snprintf(line, sizeof line, "%s\n", b->password);
    return file_replace(path, bytes_of_text(line), 0600) || failed(b, "cannot write", path);
}

static bool put_in_place(struct rebuild *b)
{
    char made[PATH_BYTES], path[PATH_BYTES];
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    struct copy_info info;
    if (!successor_prepare(b->successor, plan_source(b->plan), b->into, cluster_id))
        return failed(b, "cannot write", path_in(b->into, PREDECESSORS_FILE, path));
    store_cluster_hex(cluster_id, b->join.cluster_id);
    if (copy_checkpoint(work_path(b, STORE_FILE, path), b->error) != 0 ||
        clean_copy_of_file(path, work_path(b, CLEAN_FILE, made), b->error) != 0 ||
        copy_hand_over(made, cluster_id, b->highest_id, b->error) != 0 || copy_look(made, true, b->error, &info) != 0)
        return false;
    b->keys = info.keys;
    b->jobs = info.jobs;
    if (chmod(made, 0600) != 0 || rename(made, path_in(b->into, STORE_FILE, path)) != 0)
        return failed(b, "cannot write", path);
    if (!handoff_write(b->into, &b->handoff))
        return failed(b, "cannot write", path_in(b->into, HANDOFF_FILE, path));
    return write_password(b) && join_store(b->into, &b->join, b->error) == 0 && each_name(b, b->into, give_to_owner);
}

/* ---- All of it ---- */

/* Callers see only EIO or SQLite's "disk I/O error". The real error is kept here. No other thread does I/O. */
static void on_disk_failure(void *ctx, const char *why)
{
    struct rebuild *b = ctx;
    size_t len = strlen(why), cut = len < sizeof b->disk_failure ? 0 : len - sizeof b->disk_failure + 1;
    if (b->disk_failure[0] == '\0')
        snprintf(b->disk_failure, sizeof b->disk_failure, "%s", why + cut); /* The end has the file and the error. */
}

static bool sync_directory(struct rebuild *b, struct io *io)
{
    return io->ops->sync_dir(io) == 0 || failed(b, "cannot fsync", b->into);
}

static bool build(struct rebuild *b, struct io *io)
{
    char work[PATH_BYTES], draft[PATH_BYTES];
    if (mkdir(path_in(b->into, JOIN_RECOVERING, work), 0700) != 0 && errno != EEXIST)
        return failed(b, "cannot create", work);
    bool ok = sync_directory(b, io) && each_name(b, work, remove_file) && make_state(b, work) && put_in_place(b) &&
              b->disk_failure[0] == '\0';
    for (const char *const *made = made_files; !ok && *made != NULL; made++)
        if (!remove_file(b, b->into, *made) || !remove_file(b, b->into, draft_of(*made, draft)))
            return false;
    return each_name(b, work, remove_file) && (rmdir(work) == 0 || failed(b, "cannot remove", work)) &&
           sync_directory(b, io) && ok;
}

/* It is looked into before it is locked, which leaves a file; and again, when nobody else can be at work there. */
bool rebuild_run(struct rebuild *b)
{
    uv_loop_t loop;
    struct io *io = NULL;
    bool is_new = access(b->into, F_OK) != 0;
    if (!is_new && !each_name(b, b->into, is_no_obstacle))
        return false;
    if (uv_loop_init(&loop) != 0)
        return failed(b, "cannot open", b->into);
    disk_on_failure(on_disk_failure, b);
    bool ok = io_uv_open(&(struct io_uv_options){.directory = b->into, .loop = &loop}, b->error, &io) == 0 &&
              each_name(b, b->into, is_no_obstacle) && (!is_new || geteuid() != 0 || choose_owner(b)) && build(b, io);
    disk_on_failure(NULL, NULL);
    if (!ok && b->disk_failure[0] != '\0')
        memcpy(b->error, b->disk_failure, sizeof b->error);
    io_uv_close(io);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return ok;
}
