/* data_dir.c - the node's user controls the directory's contents, so root changes them only as that user. Otherwise, a
 * symbolic link there could make root overwrite any file. */
#include "node/cli/full/data_dir.h"
#include "node/cli/full/recovered_users.h"
#include "node/cli/recover/handoff.h"
#include "node/cli/recover/old_users.h"
#include "node/server/joining/bootstrap.h"
#include "node/server/member/identity/predecessors.h"
#include "raft/io_uv.h"
#include "raft/replica.h"
#include "store/base/file.h"
#include "store/base/time_text.h"
#include "store/store.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ASIDE_PREFIX "replaced-"

/* Returns the next name that belongs to a node's data, or NULL. A failed join_store() leaves a draft, which is no data. */
static const char *next_data(DIR *dir)
{
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        const char *name = e->d_name;
        if (name[0] != '.' && strcmp(name, "lock") != 0 && strcmp(name, "lost+found") != 0 &&
            strncmp(name, BOOTSTRAP_PERMIT_FILE, strlen(BOOTSTRAP_PERMIT_FILE)) != 0 &&
            strcmp(name, JOIN_FILE ".new") != 0 && strncmp(name, ASIDE_PREFIX, strlen(ASIDE_PREFIX)) != 0)
            return name;
    }
    return NULL;
}

static bool has_file(const struct layout *l, const char *name)
{
    return file_exists(path_format("%s/%s", l->data_dir.text, name).text);
}

static void read_meta(const struct layout *l, struct data_dir *d)
{
    char error[256];
    uv_loop_t loop;
    struct io *io = NULL;
    struct replica_whose whose;
    if (uv_loop_init(&loop) != 0)
        return;
    int rc = io_uv_open(&(struct io_uv_options){.directory = l->data_dir.text, .only_reads = true, .loop = &loop},
                        error, &io);
    d->is_locked = rc == IO_UV_EBUSY;
    if (rc == 0 && replica_whose(io, &whose)) {
        d->id = (int64_t)whose.id;
        snprintf(d->cluster, sizeof d->cluster, "%s", whose.cluster_name);
    }
    io_uv_close(io);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
}

enum ctl_exit data_dir_inspect(const struct layout *l, struct data_dir *ret)
{
    char error[256];
    struct join join;
    *ret = (struct data_dir){0};
    DIR *dir = opendir(l->data_dir.text);
    if (dir == NULL)
        return errno == ENOENT ? CTL_OK : ctl_say(CTL_INPUT, "cannot read %s: %s", l->data_dir.text, strerror(errno));
    ret->has_data = next_data(dir) != NULL;
    closedir(dir);
    ret->has_permit = has_file(l, BOOTSTRAP_PERMIT_FILE);
    read_meta(l, ret);
    if (join_load(l->data_dir.text, &join, error) == 1) {
        ret->id = (int64_t)join.node_id;
        ret->is_recovered = has_file(l, STORE_FILE) && !has_file(l, "meta");
    }
    return CTL_OK;
}

/* ---- Changes ---- */

/* The directory changes its owner last, so the user cannot interfere. */
static bool give_away(DIR *dir, const struct layout *l)
{
    int fd = dirfd(dir);
    if (fd < 0)
        return false;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (e->d_name[0] != '.' && fchownat(fd, e->d_name, l->user, l->group, AT_SYMLINK_NOFOLLOW) != 0)
            return false;
    return fchmod(fd, 0700) == 0 && fchown(fd, l->user, l->group) == 0;
}

/* A user who can write to a parent can replace the directory with a symbolic link to any other directory. */
static bool only_root_writes_parents(const char *path)
{
    for (const char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/'))
        if (slash[strspn(slash, "/")] != '\0' &&
            !file_only_root_writes(path_format("%.*s", (int)(slash - path), path).text))
            return false;
    return true;
}

enum ctl_exit data_dir_prepare(const struct layout *l)
{
    struct stat status;
    enum ctl_exit made = file_make_directory(l->data_dir.text, layout_for_user(l, 0700));
    if (made != CTL_OK || l->user == FILE_OWN || stat(l->data_dir.text, &status) != 0 || status.st_uid == l->user)
        return made;
    if (!only_root_writes_parents(l->data_dir.text))
        return ctl_say(CTL_OUTPUT,
                       "%s does not belong to the user " LAYOUT_USER ", and other users can replace it; check that it "
                       "is the node's data directory, and run 'chown -R " LAYOUT_USER ": %s'",
                       l->data_dir.text, path_quote(l->data_dir.text).text);
    DIR *dir = opendir(l->data_dir.text);
    if (dir == NULL || !give_away(dir, l))
        made = ctl_say(CTL_OUTPUT, "cannot give %s to the user " LAYOUT_USER ": %s", l->data_dir.text, strerror(errno));
    if (dir != NULL)
        closedir(dir);
    return made;
}

static bool act_as_user(const struct layout *l)
{
    return l->user == FILE_OWN || (setegid(l->group) == 0 && seteuid(l->user) == 0);
}

static void act_as_self(const struct layout *l)
{
    if (l->user != FILE_OWN && (seteuid(0) != 0 || setegid(getgid()) != 0))
        abort();
}

static bool move_data(DIR *dir, char *aside)
{
    if (mkdtemp(aside) == NULL)
        return false;
    for (const char *name; (name = next_data(dir)) != NULL;)
        if (renameat(dirfd(dir), name, AT_FDCWD, path_format("%s/%s", aside, name).text) != 0)
            return false;
    return fsync(dirfd(dir)) == 0;
}

enum ctl_exit data_dir_set_aside(const struct layout *l)
{
    struct time_text day = time_text_utc("%Y-%m-%d", time(NULL) * 1000);
    struct path aside = path_format("%s/" ASIDE_PREFIX "%s-XXXXXX", l->data_dir.text, day.text);
    DIR *dir = opendir(l->data_dir.text);
    bool ok = dir != NULL && act_as_user(l) && move_data(dir, aside.text);
    int error = errno;
    act_as_self(l);
    if (dir != NULL)
        closedir(dir);
    if (!ok)
        return ctl_say(CTL_OUTPUT, "cannot move the old data to %s: %s", aside.text, strerror(error));
    printf("Moved the old data to %s. Delete it when you no longer need it. After a recovery, it may have writes that "
           "the cluster lacks.\n",
           aside.text);
    return CTL_OK;
}

/* The file `join` marks recovered data as complete, so it comes last. */
enum ctl_exit data_dir_adopt(const struct layout *l, const char *draft)
{
    static const char *const names[] = {STORE_FILE, PREDECESSORS_FILE, HANDOFF_FILE, OLD_USERS_PASSWORD_FILE,
                                        JOIN_FILE};
    const size_t n = countof(names);
    bool ok = act_as_user(l);
    for (size_t i = 0; ok && i < n; i++) {
        struct path to = path_format("%s/%s", l->data_dir.text, names[i]);
        if (link(path_format("%s/%s", draft, names[i]).text, to.text) == 0)
            ok = file_sync_parent(to.text);
        else
            ok = errno == ENOENT && strcmp(names[i], OLD_USERS_PASSWORD_FILE) == 0;
    }
    int error = errno;
    for (size_t i = n; ok && i-- > 0;)
        unlink(path_format("%s/%s", draft, names[i]).text);
    unlink(path_format("%s/lock", draft).text);
    rmdir(draft);
    act_as_self(l);
    return ok ? CTL_OK : ctl_say(CTL_OUTPUT, "cannot move the recovered data out of %s: %s", draft, strerror(error));
}

enum ctl_exit data_dir_apply_users(const struct layout *l, const struct bundle *b)
{
    enum ctl_exit status = act_as_user(l) ? recovered_users_apply(l->data_dir.text, b)
                                          : ctl_say(CTL_OUTPUT, "cannot act as the user " LAYOUT_USER);
    act_as_self(l);
    return status;
}

enum ctl_exit data_dir_permit_bootstrap(const struct layout *l)
{
    struct path permit = path_format("%s/" BOOTSTRAP_PERMIT_FILE, l->data_dir.text);
    bool ok = act_as_user(l) && file_replace(permit.text, bytes_at("", 0), 0600);
    int error = errno;
    act_as_self(l);
    return ok ? CTL_OK : ctl_say(CTL_OUTPUT, "cannot write %s: %s", permit.text, strerror(error));
}

enum ctl_exit data_dir_store_join(const struct layout *l, const struct join *join)
{
    char error[256] = "cannot act as the user " LAYOUT_USER;
    bool ok = act_as_user(l) && join_store(l->data_dir.text, join, error) == 0;
    act_as_self(l);
    return ok ? CTL_OK : ctl_say(CTL_OUTPUT, "%s", error);
}
