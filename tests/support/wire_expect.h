/* wire_expect.h - cmocka assertions on the bytes that a connection to the testbed receives. */
#pragma once
#include "tests/sim/disks.h"
#include "tests/sim/testbed.h" /* Before cmocka.h, which makes fail() a macro. */
#include <stdarg.h>
#include <setjmp.h>
#include <cmocka.h>
#include <string.h>

#define WIRE_SETTLE_MS 5

/* Starts one node, with these flags of holdfastd up to a NULL. Returns a connection to it. */
#define BEGIN_NODE(...) begin_node((const char *const[]){__VA_ARGS__})

static inline struct wire *begin_node(const char *const *flags)
{
    testbed_begin(&(struct testbed_options){.seed = 1, .n_nodes = 1, .flags = flags});
    return wire_open(0);
}

/* A teardown function for cmocka. */
static inline int end_testbed(void **state)
{
    (void)state;
    testbed_end();
    return 0;
}

static inline void wire_send_text(struct wire *w, const char *text)
{
    wire_send(w, bytes_of_text(text));
}

struct wire_need {
    const struct wire *wire;
    size_t len;
};

static inline bool wire_has_enough(void *ctx)
{
    const struct wire_need *need = ctx;
    return need->wire->in.len >= need->len || need->wire->has_ended;
}

/* Waits until `in` has len bytes. False: the connection has ended, or the wait has given up. */
static inline bool wire_need(struct wire *w, size_t len)
{
    testbed_run_until(wire_has_enough, &(struct wire_need){w, len});
    return w->in.len >= len;
}

static inline void wire_consume(struct wire *w, size_t len)
{
    assert_true(len <= w->in.len);
    w->in.len -= len;
    memmove(w->in.base, w->in.base + len, w->in.len);
}

static inline void wire_expect(struct wire *w, const char *text)
{
    size_t len = strlen(text);
    if (!wire_need(w, len) || memcmp(w->in.base, text, len) != 0)
        fail_msg("expected: %.500s\nreceived: %.*s", text, w->in.len < 500 ? (int)w->in.len : 500, w->in.text);
    wire_consume(w, len);
}

static inline void wire_talk(struct wire *w, const char *requests, const char *replies)
{
    wire_send_text(w, requests);
    wire_expect(w, replies);
}

static inline void wire_expect_silence(struct wire *w)
{
    testbed_run_ms(WIRE_SETTLE_MS);
    assert_int_equal(w->in.len, 0);
    assert_false(w->has_ended);
}
