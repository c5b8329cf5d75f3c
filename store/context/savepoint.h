/* savepoint.h - lets a command roll back its changes of rows and its notifications. Savepoints do not nest. */
#pragma once
#include "store/context/op.h"
#include "store/rows/undo.h"

struct savepoint {
    struct undo undo;
    uint64_t expired_total;
    size_t feed_len;
};

void savepoint_begin(struct savepoint *s, struct op_context *cx);
/* Keeps or rolls back the changes, and releases the savepoint. Sets cx->out->failed if memory has run out. */
void savepoint_end(struct savepoint *s, struct op_context *cx, bool rolls_back);
