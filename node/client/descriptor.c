/* descriptor.c - see descriptor.h. */
#include "node/client/descriptor.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/eventfd.h>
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
