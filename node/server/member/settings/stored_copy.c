/* stored_copy.c - keeps the node's copy of the map (node/settings/cluster/copy_file.h) current. */
#include "node/server/logging/log.h"
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "raft/io_uv.h"
#include <errno.h>
#include <stdio.h>

int settings_load_copy(struct node *n, char error[256])
{
    struct node_settings *s = n->settings;
    struct settings_copy *copy = &s->stored.copy;
    if (!settings_copy_read(n->config.data_dir, copy) && errno != ENOENT) {
        snprintf(error, 256,
                 "cannot read the file %s: %s; delete it, and check 'holdfast config show' when the node runs",
                 SETTINGS_COPY_FILE, errno == EILSEQ ? "it is corrupt" : strerror(errno));
        return NODE_EXIT_DATA_DIR;
    }
    buf_append(&s->map, copy->map.base, copy->map.len);
    s->index = copy->index;
    s->identity = copy->identity;
    return 0;
}

static bool has_values(struct bytes map)
{
    for (struct settings_entry e; settings_map_next(&map, &e);)
        if (bytes_begin(e.key, "value."))
            return true;
    return false;
}

static bool is_current(const struct node_settings *s)
{
    const struct settings_copy *copy = &s->stored.copy;
    if (copy->map.len == 0)
        return !has_values(buf_bytes(&s->map));
    return s->stored.state == COPY_CURRENT && bytes_equal(buf_bytes(&copy->map), buf_bytes(&s->map)) &&
           (copy->index != 0) == (s->index != 0);
}

/* Runs on any thread. A hung fsync of the directory can block the loop too, so the disk's watchdog must see it. */
static void write_copy(uv_work_t *work)
{
    struct node *n = work->data;
    struct stored_copy *stored = &n->settings->stored;
    io_uv_call_begins(n->io);
    errno = ENOMEM;
    bool is_written = !stored->copy.map.failed && settings_copy_write(n->config.data_dir, &stored->copy) &&
                      (stored->copy.index != 0 || settings_write_old_files(n, buf_bytes(&stored->copy.map)));
    stored->error = is_written ? 0 : errno;
    io_uv_call_ends(n->io);
}

/* If the write has failed, for example on a full disk, the next housekeeping writes a new file. */
static void on_written(uv_work_t *work, int)
{
    struct node *n = work->data;
    struct stored_copy *stored = &n->settings->stored;
    if (stored->error != 0 && !stored->has_logged)
        log_warning("cannot write the file " SETTINGS_COPY_FILE ": %s", strerror(stored->error));
    stored->has_logged = stored->error != 0;
    stored->state = stored->error == 0 ? COPY_CURRENT : COPY_FAILED;
}

/* What a new node has learned from its peers must be durable before its first log entry: after a restart, the node
 * would not wait for them again. For the same reason, it has no file until a peer has reported. Any other change can be
 * learned again, and must not stall the loop. */
void settings_store_copy(struct node *n)
{
    struct node_settings *s = n->settings;
    struct stored_copy *stored = &s->stored;
    if (stored->state == COPY_WRITING || n->closing || s->awaits_cluster || is_current(s))
        return;
    bool is_urgent = !n->serves || (s->is_new && (s->index == 0 || stored->copy.map.len == 0));
    buf_release(&stored->copy.map);
    stored->copy = (struct settings_copy){.index = s->index, .identity = s->identity};
    buf_append(&stored->copy.map, s->map.base, s->map.len);
    stored->work.data = n;
    stored->state = COPY_WRITING;
    if (!is_urgent && uv_queue_work(n->loop, &stored->work, write_copy, on_written) == 0)
        return;
    int bans = disk_sync_bans;
    disk_sync_bans = 0;
    write_copy(&stored->work);
    disk_sync_bans = bans;
    on_written(&stored->work, 0);
}

bool settings_are_being_stored(const struct node *n)
{
    return n->settings->stored.state == COPY_WRITING;
}
