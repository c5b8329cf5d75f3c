/* socket_owner.c - sock_diag(7) gives the inode of the other end, and /proc/PID/fd shows who holds that inode. */
#include "node/cli/test/socket_owner.h"
#include "node/cli/spawn/proc_stat.h"
#include <dirent.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr int ANCESTORS_MAX = 1000;

/* Returns 0 if there is none. The kernel also finds an IPv6 socket with a mapped address, as Java has. */
static uint32_t find_peer_inode(int fd)
{
    struct sockaddr_in own = {}, peer = {};
    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}) != 0 ||
        getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) != 0)
        return 0;
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                 {.sdiag_family = AF_INET,
                  .sdiag_protocol = IPPROTO_TCP,
                  .id = {.idiag_sport = peer.sin_port,
                         .idiag_dport = own.sin_port,
                         .idiag_src = {peer.sin_addr.s_addr},
                         .idiag_dst = {own.sin_addr.s_addr},
                         .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg body;
    } reply;
    int kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (kernel < 0)
        return 0;
    bool is_found = send(kernel, &request, sizeof request, 0) == sizeof request &&
                    recv(kernel, &reply, sizeof reply, 0) == sizeof reply &&
                    reply.head.nlmsg_type == SOCK_DIAG_BY_FAMILY;
    close(kernel);
    return is_found ? reply.body.idiag_inode : 0;
}

/* Returns the child of this process that `pid` is or descends from, or 0. */
static pid_t find_child_above(pid_t pid)
{
    for (int i = 0; i < ANCESTORS_MAX && pid > 1; i++) {
        pid_t parent = proc_stat_of(pid).parent;
        if (parent == getpid())
            return pid;
        pid = parent;
    }
    return 0;
}

static bool holds_socket(pid_t pid, uint32_t inode)
{
    char path[32], wanted[32], target[32];
    snprintf(path, sizeof path, "/proc/%d/fd", pid);
    int len = snprintf(wanted, sizeof wanted, "socket:[%u]", inode);
    DIR *fds = opendir(path);
    if (fds == nullptr)
        return false;
    bool holds = false;
    for (const struct dirent *e; !holds && (e = readdir(fds)) != nullptr;)
        holds =
            readlinkat(dirfd(fds), e->d_name, target, sizeof target) == len && memcmp(target, wanted, (size_t)len) == 0;
    closedir(fds);
    return holds;
}

/* The search begins with the highest ID, because the owner is usually among the newest processes. */
pid_t socket_owner_find_child(int fd)
{
    struct dirent **entries;
    uint32_t inode = find_peer_inode(fd);
    int n = inode != 0 ? scandir("/proc", &entries, nullptr, nullptr) : -1;
    if (n < 0)
        return 0;
    pid_t found = 0;
    while (n-- > 0) {
        pid_t pid = atoi(entries[n]->d_name), child = found == 0 ? find_child_above(pid) : 0;
        if (child != 0 && holds_socket(pid, inode))
            found = child;
        free(entries[n]);
    }
    free(entries);
    return found;
}
