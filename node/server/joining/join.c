/* join.c - the file is written anew and renamed: a crash leaves all of it or nothing, and then the cluster is asked
 * once more; it knows the address again, and gives the learner that never came another id. */
#include "node/server/joining/join.h"
#include "raft/io/directory.h"
#include "raft/io/io.h"
#include "store/base/file.h"
#include "store/store.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

size_t join_format(const struct join *join, char text[JOIN_TEXT_MAX])
{
    size_t len = (size_t)snprintf(text, JOIN_TEXT_MAX, "cluster %s\nnode %" PRIu64 "\nvote %d\nreplaces %" PRIu64 "\n",
                                  join->cluster_id, join->node_id, join->wants_vote, join->replaces);
    if (join->since != 0)
        len += (size_t)snprintf(text + len, JOIN_TEXT_MAX - len, "since %" PRIu64 "\n", join->since);
    for (size_t i = 0; i < join->n_members; i++)
        len += (size_t)snprintf(text + len, JOIN_TEXT_MAX - len, "member %" PRIu64 " %s\n", join->members[i].id,
                                join->members[i].address);
    return len;
}

static bool parse_member(const char *value, struct join *ret)
{
    struct config_member *m = &ret->members[ret->n_members];
    char host[256], port[16];
    if (ret->n_members == CONFIG_MEMBERS_MAX || sscanf(value, "%" SCNu64 " %255s", &m->id, m->address) != 2 ||
        m->id == 0 || !config_split_address(m->address, host, sizeof host, port, sizeof port))
        return false;
    ret->n_members++;
    return true;
}

static bool parse_line(const char *line, struct join *ret)
{
    unsigned flag;
    if (strncmp(line, "member ", 7) == 0)
        return parse_member(line + 7, ret);
    if (sscanf(line, "cluster %32[0-9a-f]", ret->cluster_id) == 1)
        return strlen(ret->cluster_id) == 32;
    if (sscanf(line, "vote %u", &flag) == 1) {
        ret->wants_vote = flag != 0;
        return flag <= 1;
    }
    return sscanf(line, "node %" SCNu64, &ret->node_id) == 1 ||
           sscanf(line, "replaces %" SCNu64, &ret->replaces) == 1 || sscanf(line, "since %" SCNu64, &ret->since) == 1;
}

bool join_parse(const char *text, size_t len, struct join *ret)
{
    struct join join = {.node_id = 0};
    while (len > 0) {
        char line[320];
        const char *end = memchr(text, '\n', len);
        size_t n = end != NULL ? (size_t)(end - text) : len;
        if (end == NULL || n >= sizeof line)
            return false;
        memcpy(line, text, n);
        line[n] = '\0';
        if (!parse_line(line, &join))
            return false;
        text += n + 1;
        len -= n + 1;
    }
    if (join.node_id == 0 || join.cluster_id[0] == '\0' || join.n_members == 0)
        return false;
    *ret = join;
    return true;
}

/* ---- The file ---- */

static int say(char error[256], const char *what, const char *path)
{
    disk_report_eio("access", path);
    snprintf(error, 256, "%s %.160s: %s", what, path, strerror(errno));
    return -1;
}

int join_load(const char *data_dir, struct join *ret, char error[256])
{
    char path[4200], text[JOIN_TEXT_MAX + 2];
    snprintf(path, sizeof path, "%s/" JOIN_FILE, data_dir);
    if (!text_file_read_state(path, text, sizeof text) && errno != EILSEQ)
        return errno == ENOENT ? 0 : say(error, "cannot read", path);
    if (join_parse(text, strlen(text), ret))
        return 1;
    snprintf(error, 256, "the file %.160s is corrupt; it records the node ID and cluster of this data directory", path);
    return -1;
}

static int write_join(const char *data_dir, const struct join *join, char error[256])
{
    char path[4200], text[JOIN_TEXT_MAX];
    size_t len = join_format(join, text);
    snprintf(path, sizeof path, "%s/" JOIN_FILE, data_dir);
    if (!directory_create(data_dir, 0700))
        return say(error, "cannot create", data_dir);
    return file_replace(path, bytes_at(text, len), 0600) ? 0 : say(error, "cannot write", path);
}

/* A serving node calls this once in its life, when it becomes a voter. Its loop may wait for that. */
int join_store(const char *data_dir, const struct join *join, char error[256])
{
    disk_sync_bans--;
    io_sync_bans--;
    int rc = write_join(data_dir, join, error);
    disk_sync_bans++;
    io_sync_bans++;
    return rc;
}
