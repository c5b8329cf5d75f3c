/* requests_fixture.h - one node's requests with a real store, a fake replica and fake connections. The replica keeps
 * the frames that are sent, and `told` lists the replies in their order. */
#pragma once
#include "node/server/requests/requests_internal.h"
#include "store/base/little.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#define SELF 1
#define LEADER 2
#define START 7
#define DEADLINE_MS 1000

struct conn {
    struct pipeline pipeline;
    char name;
    unsigned refs;
    unsigned answers;
};

struct replica {
    struct blob *sent;        /* The last batch that was forwarded. */
    unsigned n_sent, n_asked; /* Batches of writes and of reads, each time. */
    unsigned n_refused;       /* Batches of the other node. */
    bool leads;               /* This node does. */
    uint64_t ticket, uncommitted;
    uint64_t answered; /* Reads of the other node, in its last answer. */
    unsigned n_index_requests;
    uint64_t index; /* The last read index that was sent to the other node. */
    uint64_t commit_shared_with;
};

extern struct replica replica;
extern struct requests_owner owner;
extern struct requests *q;
extern struct conn a, b, c;
extern uint64_t time_ms;
extern uint64_t look_us; /* Passes with each reading of the finer clock. */
extern char told[256];

int setup(void **state);
int teardown(void **state);

uint64_t get_now_us(void *ctx);
/* Submits the command, which the caller has encoded into the buffer. Empties the buffer. */
void submit(struct conn *conn, enum request_path path, struct buf *command, uint64_t timeout_ms);
void ask_read(struct conn *conn);
/* The node receives a frame of the other node: these numbers, and then the bytes. */
void receive(uint8_t kind, const uint64_t *numbers, size_t n, struct bytes rest);
void add_notice(struct outcome_buf *out, enum refusal code, uint64_t detail);
