/* record.h - one key with its value, on its way from a source (sources.h) to JSON or a cluster. */
#pragma once
#include "node/resp/resp.h"
#include "node/transfer/job.h"
#include "store/language/command.h"

/* For "%.*s": as much of a key as a sentence has room for. */
#define RECORD_SHOWN(key) (int)((key).len < 100 ? (key).len : 100), (const char *)(key).base

struct record {
    unsigned database;
    enum value_type type;
    int64_t ttl_ms;         /* 0: it stays. */
    struct resp_buf pieces; /* The key; then the value, the elements, or fields and values in turn. */
};

void record_begin(struct record *r, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms);
struct bytes record_key(const struct record *r);
/* "string" for VALUE_RAW, "list", "hash", or the word of VSET; and back, -1 for any other. */
const char *record_type_name(enum value_type type);
int record_type_from_name(const char *name);

/* Pieces of bytes, one after another. Want of memory shows in pieces->failed. */
void pieces_add(struct resp_buf *pieces, struct bytes piece);
/* *at: 0 at first. */
bool pieces_next(const struct resp_buf *pieces, size_t *at, struct bytes *ret);

/* Where a source puts its records, and which it is to. */
struct sink {
    struct job *job;
    const char *prefix, *match; /* NULL: any key. */
    int database;               /* -1: any. */
    bool skips;                 /* What Holdfast cannot hold is left out, instead of failing. */
    bool (*put)(void *ctx, const struct record *r);
    bool (*put_script)(void *ctx, struct bytes source); /* NULL: they are not wanted. */
    void *ctx;

    struct record record; /* The source's to fill, the owner's to release. */
    uint64_t n, n_skipped;
};

bool sink_wants(const struct sink *s, unsigned database, struct bytes key);
/* Pass s->record on, if it is wanted, and no list or hash without anything in it. */
bool sink_put(struct sink *s);
/* A key that is wanted and cannot be held. why: "is a set". */
bool sink_skip(struct sink *s, struct bytes key, const char *why);
