/* descriptor.h - keeps the client's descriptors away from 0, 1 and 2. A program may have been started with those closed,
 * and whatever it prints would then be written to the client's descriptor. */
#pragma once

/* Returns fd, or a duplicate above 2 after closing fd. Returns -1 with errno if fd is -1 or cannot be duplicated. */
int descriptor_above_standard(int fd);
/* A non-blocking, close-on-exec eventfd above 2; or -1 with errno. */
int descriptor_open_event(void);
