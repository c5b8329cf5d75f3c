/* descriptor.h - file descriptors inside a program that the client does not control.
 * The program may have been started without 0, 1 and 2, and whatever it prints would then be written to the client's
 * descriptor. A daemon closes all descriptors, and then opens its own files under the same numbers. The client therefore
 * knows each of its sockets by its inode, and checks that before it reads, writes or closes. */
#pragma once
#include <sys/types.h>

/* Returns fd, or a duplicate above 2 after closing fd. Returns -1 with errno if fd is -1 or cannot be duplicated. */
int descriptor_above_standard(int fd);
/* A non-blocking, close-on-exec eventfd above 2; or -1 with errno. */
int descriptor_open_event(void);
/* A non-blocking, close-on-exec socket above 2, and its inode; or -1 with errno. */
int descriptor_open_socket(int domain, int type, ino_t *ret_inode);
/* Does fd still refer to the socket with this inode? Safe in a signal handler. */
bool descriptor_is_socket(int fd, ino_t inode);
/* Closes fd only if it does. */
void descriptor_close_socket(int fd, ino_t inode);
