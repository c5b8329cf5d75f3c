/* pipes.h - the two pipes between the bridge and one Lua state: RESP requests come in, and bytes go out.
 * One thread at a time. Every wait also ends when `exit_fd` becomes readable, or the sentinel is gone. */
#pragma once
#include "node/resp/resp.h"
#include <sys/types.h>

#define PIPES_REQUEST_BYTES_MAX (256u << 20)
#define PIPES_PIECE_BYTES 3584 /* lua/state/transport/pipes.lua has the same number. */

struct pipes;

enum pipes_input {
    PIPES_INPUT, /* There is input. */
    PIPES_QUIET, /* The time has passed without input. */
    PIPES_ENDED, /* Lua has closed its end or sent invalid bytes, or its state or the host is gone. */
};

struct request {
    const struct bytes *args;
    size_t n; /* At least 1. */
};

/* NULL, with errno set. exit_fd is borrowed. */
struct pipes *pipes_open(int exit_fd);
void pipes_close(struct pipes *p);
/* Lua opens the pipes through these descriptors' entries in /proc. */
int pipes_request_fd(const struct pipes *p);
int pipes_reply_fd(const struct pipes *p);
/* How many bytes Lua can write at once without blocking. */
size_t pipes_capacity(const struct pipes *p);
/* From now on, the pipes end when the host closes this file (sentinel.h). Has no effect if the file is not found. */
void pipes_set_sentinel(struct pipes *p, pid_t host, const char *name);
/* From now on, the pipes do not end when the host closes its descriptors, so that Lua can open them again. */
void pipes_keep_open(struct pipes *p);

/* Waits for input without reading it. timeout_ms -1: no limit. */
enum pipes_input pipes_wait(struct pipes *p, int timeout_ms);
/* On PIPES_INPUT, *ret is the next request, which lives until the next call of this function. */
enum pipes_input pipes_receive(struct pipes *p, int timeout_ms, struct request *ret);
/* Parses a request that has arrived in parts. *ret replaces the result of pipes_receive(). False: it is invalid. */
[[nodiscard]] bool pipes_parse(struct pipes *p, const struct buf *whole, struct request *ret);
/* False: nobody will read the bytes. */
bool pipes_send(struct pipes *p, const void *bytes, size_t len);
/* As pipes_send(). The head and the first PIPES_PIECE_BYTES of the body enter the pipe atomically, and so does each
 * further piece. A signal therefore cannot interrupt Lua in the middle of a piece, where stdio would drop bytes. */
bool pipes_send_reply(struct pipes *p, const char *head, struct bytes body);
/* How many of the bytes sent are still in the pipe. */
size_t pipes_unread(const struct pipes *p);
