/* row_owner.h - which name a row belongs to, decided from that row alone. */
#pragma once
#include "store/codec/usage.h"
#include "store/rows/rows.h"

#define ROW_IDS_MAX 4

/* Rows that have neither a name nor an id belong to the cluster: sessions, scripts, users and indexes. */
struct row_owner {
    bool has_name;
    struct bytes name; /* Of a key, lock, queue, run or schedule. It points into the row. */
    enum usage_kind kind;
    /* With a name: the values or trees whose parts the row owns. Without one: the value or tree that it is a part of. */
    size_t n_ids;
    uint64_t ids[ROW_IDS_MAX];
};

void row_owner_read(const struct row *row, struct row_owner *ret);
