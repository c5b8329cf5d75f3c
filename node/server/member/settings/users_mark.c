/* users_mark.c - users are in the state, so a node that has lost its state, or is killed before the file has them, would
 * let in everybody until it meets another. An empty file beside it says that there are some. */
#include "node/server/member/settings/settings_state.h"
#include "node/server/member/node_state.h"
#include <fcntl.h>
#include <unistd.h>

void node_read_users_mark(struct node *n)
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, USERS_MARK_FILE, path);
    n->settings->has_users_mark = n->settings->awaits_users = disk_exists(path);
}

/* On a full disk it is tried again. */
void node_keep_users_mark(struct node *n)
{
    char path[NODE_PATH_BYTES];
    if ((n->settings->has_users_mark && !n->settings->awaits_users) || store_users_version(n->cluster.store) == 0)
        return;
    n->settings->awaits_users = false;
    node_path_in(n, USERS_MARK_FILE, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    n->settings->has_users_mark = fd >= 0 && close(fd) == 0;
}

bool node_knows_users(const struct node *n)
{
    return !n->settings->awaits_cluster && !node_awaits_password(n) &&
           store_revision(n->cluster.store) >= n->cluster.users_heard &&
           (!n->settings->awaits_users || store_users_version(n->cluster.store) != 0);
}
