/* socket_owner.h - finds the process at the other end of a TCP connection within this machine. */
#pragma once
#include <sys/types.h>

/* Returns the child of this process below which a process holds the other end of `fd`, an accepted IPv4 socket.
 * Returns 0 if that end is closed, or belongs to a process that is no descendant or that /proc hides. */
pid_t socket_owner_find_child(int fd);
