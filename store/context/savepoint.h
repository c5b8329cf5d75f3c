/* savepoint.h - lets a command roll back its changes of rows and its notifications. Savepoints do not nest. */
#pragma once
#include "store/context/family.h"
#include "store/rows/undo.h"

struct savepoint {
    struct undo undo;
    uint64_t expired_total;
    size_t feed_len;
};

void savepoint_begin(struct savepoint *s, struct family *f);
/* Keeps or rolls back the changes, and releases the savepoint. Sets f->out->failed if memory has run out. */
void savepoint_end(struct savepoint *s, struct family *f, bool rolls_back);
