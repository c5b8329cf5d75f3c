/* request.h - what a client's request means for a crash test, and how to describe it to a person. */
#pragma once
#include "node/resp/resp.h"
#include "node/resp/value.h"

#define REQUEST_NAME_MAX 48
#define REQUEST_TEXT_MAX 512

struct request {
    char name[REQUEST_NAME_MAX]; /* Without ONCE and GUARD, such as "set" or "queue-complete". */
    bool is_write;               /* Not true of heartbeats and the like, nor of a command that MULTI only queues. */
    bool is_take;                /* It asks for work, and is a mere poll unless it gets some. */
    bool may_block;
    char text[REQUEST_TEXT_MAX]; /* For a write: a phrase that can follow "the worker". */
};

/* What the earlier requests of a worker, on any connection, say about its later ones. Zero-initialize. */
struct last_step {
    char run[REQUEST_TEXT_MAX], name[REQUEST_TEXT_MAX];
};

/* The state of one connection. Set the first two fields, and zero the rest. */
struct request_reader {
    const struct resp_value *commands; /* The node's reply to COMMAND. */
    struct last_step *last_step;
    bool is_in_multi;
    struct request transaction;
};

/* `n` is at least 1. */
void request_read(struct request_reader *r, const struct bytes *args, size_t n, struct request *ret);
bool request_is(const struct request *q, const char *name);
/* False if the reply shows that the write was rejected, or has found nothing. */
bool request_had_effect(const struct request *q, const struct resp_value *reply);
