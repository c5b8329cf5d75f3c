/* loop.h - libuv for simulated processes. A node does all its network I/O and timing through libuv, so the simulator
 * defines the functions of libuv that a node uses, and the linker prefers them to the library's. loop.c has the loop
 * and its plain handles, and loop_tcp.c has the streams. */
#pragma once
#include "tests/sim/os/process.h"
#include <sys/queue.h>
#include <uv.h>

/* Delivers a signal. False: the process does not handle it through libuv at present. */
bool loop_signal(struct process *p, int signum);

/* ---- For loop_tcp.c ---- */

struct handle {
    TAILQ_ENTRY(handle) link;
    struct loop *loop;
    uv_handle_t *uv; /* NULL for a request of uv_queue_work(). */
    uv_handle_type type;
    bool is_active, is_closing, is_unreferenced;
    bool is_pending; /* An async handle was sent, a signal has arrived, or work is done. */
    uv_close_cb on_close;
    union {
        uv_idle_cb on_idle;
        uv_prepare_cb on_prepare;
        uv_check_cb on_check;
        uv_async_cb on_async;
        struct {
            uv_timer_cb on_timeout;
            uint64_t due_ms, repeat_ms, sequence;
        };
        struct {
            uv_signal_cb on_signal;
            int signum;
        };
        struct {
            uv_work_t *work;
            uv_work_cb run_work;
            uv_after_work_cb on_work_done;
        };
        struct {
            struct tcp *socket;
            uv_connection_cb on_connection;
            uv_alloc_cb on_alloc;
            uv_read_cb on_read; /* NULL: not reading. */
            uv_connect_t *connect;
            uv_write_t *write;
            uv_buf_t *unwritten; /* Of that write. */
            unsigned n_unwritten;
        };
    };
};

struct handle *handle_new(uv_loop_t *loop, void *uv, uv_handle_type type);
struct handle *handle_of(const void *uv);

bool loop_tcp_is_ready(const struct handle *h);
/* Calls the callbacks of a stream that is ready. */
void loop_tcp_serve(struct handle *h);
/* Closes the socket at once; loop_tcp_cancel() later fails the requests in progress. */
void loop_tcp_close(struct handle *h);
void loop_tcp_cancel(struct handle *h);
