/* descriptor.c - see descriptor.h. */
#include "node/client/descriptor.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

int descriptor_above_standard(int fd)
{
    if (fd < 0 || fd > STDERR_FILENO)
        return fd;
    int higher = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    int error = errno;
    close(fd);
    errno = error;
    return higher;
}

int descriptor_open_event(void)
{
    return descriptor_above_standard(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
}

static ino_t socket_inode(int fd)
{
    struct stat status;
    return fd >= 0 && fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

int descriptor_open_socket(int domain, int type, ino_t *ret_inode)
{
    int fd = descriptor_above_standard(socket(domain, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    *ret_inode = socket_inode(fd);
    return fd;
}

bool descriptor_is_socket(int fd, ino_t inode)
{
    return inode != 0 && socket_inode(fd) == inode;
}

void descriptor_close_socket(int fd, ino_t inode)
{
    if (descriptor_is_socket(fd, inode))
        close(fd);
}
