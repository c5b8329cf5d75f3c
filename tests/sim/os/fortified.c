/* fortified.c - _FORTIFY_SOURCE redirects some calls to checked variants in glibc, which would bypass the simulator.
 * These replacements make the same check, and then call the simulator. */
#include "tests/sim/os/wrap.h"
#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

WRAPPED(open);
WRAPPED(openat);
WRAPPED(pread);
WRAPPED(recv);
WRAPPED(poll);
WRAPPED(gethostname);

int __wrap___open_2(const char *path, int flags);
int __wrap___openat_2(int directory, const char *path, int flags);
ssize_t __wrap___pread_chk(int fd, void *ret, size_t len, off_t offset, size_t cap);
ssize_t __wrap___recv_chk(int fd, void *ret, size_t len, size_t cap, int flags);
int __wrap___poll_chk(struct pollfd *fds, nfds_t n, int timeout_ms, size_t fds_bytes);
int __wrap___gethostname_chk(char *ret, size_t len, size_t cap);

int __wrap___open_2(const char *path, int flags)
{
    assert(!(flags & O_CREAT));
    return __wrap_open(path, flags);
}

int __wrap___openat_2(int directory, const char *path, int flags)
{
    assert(!(flags & O_CREAT));
    return __wrap_openat(directory, path, flags);
}

ssize_t __wrap___pread_chk(int fd, void *ret, size_t len, off_t offset, size_t cap)
{
    assert(len <= cap);
    return __wrap_pread(fd, ret, len, offset);
}

ssize_t __wrap___recv_chk(int fd, void *ret, size_t len, size_t cap, int flags)
{
    assert(len <= cap);
    return __wrap_recv(fd, ret, len, flags);
}

int __wrap___poll_chk(struct pollfd *fds, nfds_t n, int timeout_ms, size_t fds_bytes)
{
    assert(n <= fds_bytes / sizeof *fds);
    return __wrap_poll(fds, n, timeout_ms);
}

int __wrap___gethostname_chk(char *ret, size_t len, size_t cap)
{
    assert(len <= cap);
    return __wrap_gethostname(ret, len);
}
