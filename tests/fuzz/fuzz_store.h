/* fuzz_store.h - a store of its own for each input, in memory as far as the kernel allows, and what must be true of it
 * whatever was applied. */
#pragma once
#include "store/store.h"
#include "tests/support/leader_apply.h"
#include "tests/fuzz/temp_dir.h"
#include <unistd.h>

static const uint8_t fuzz_cluster[STORE_CLUSTER_ID_BYTES] = "fuzz";

/* host: NULL, or what scripts are told. */
static inline struct store *fuzz_store_open(size_t cache_bytes, const struct script_host *host)
{
    struct store_options o = {.dir = fuzz_dir(),
                              .cluster_id = fuzz_cluster,
                              .cache_bytes = cache_bytes,
                              .script_host = host,
                              .checkpoint_bytes = 1 << 20};
    struct store *s = NULL;
    char error[256];
    int rc = store_open(&o, error, &s);
    if (rc != 0)
        fprintf(stderr, "%d: %s\n", rc, error);
    fuzz_must(rc == 0, "a store opens");
    return s;
}

/* A second store, which must never be flushed: its files are unlinked. Open it before the other one. */
static inline struct store *fuzz_store_open_twin(const struct script_host *host)
{
    struct store *s = fuzz_store_open(1 << 20, host);
    fuzz_dir_empty();
    return s;
}

/* Applies a valid batch as the next entry. */
static inline void fuzz_store_apply(struct store *s, const struct buf *batch, struct outcome_buf *out)
{
    enum store_applied became;
    int rc = leader_apply(s, store_applied(s) + 1, 1, batch->base, batch->len, out, &became);
    fuzz_must(rc == 0, store_error(s));
    fuzz_must(became == STORE_APPLIED, "the batch is applied");
    fuzz_must_hold(store_check_invariants(s));
}

/* Odd numbers choose the levels 1 to 4, and even numbers the later ones. A new level thus leaves the old inputs of the
 * corpus alone. Some of them end soon only under the work limit of their level. */
static inline unsigned fuzz_level(uint64_t n)
{
    if (n % 2 == 1)
        return LEVEL_FIRST + (unsigned)(n / 2 % LEVEL_FOURTH);
    return LEVEL_FIFTH + (unsigned)(n / 2 % (LEVEL_NEWEST - LEVEL_FOURTH));
}

/* Applies an empty entry, which raises the feature level if it is lower. */
static inline void fuzz_store_raise(struct store *s, unsigned level)
{
    struct buf b = {0};
    struct outcome_buf out = {0};
    batch_begin(&b, 0, 0, 0);
    if (level > LEVEL_FIRST)
        batch_set_level(b.base, level);
    if (level >= LEVEL_THIRD)
        batch_set_identity(b.base, 7);
    fuzz_store_apply(s, &b, &out);
    outcome_buf_release(&out);
    buf_release(&b);
}

/* What is on disk after a flush adds up, row by row, to what was counted on the way. */
static inline void fuzz_store_check(struct store *s)
{
    struct snapshot_info info;
    char error[256] = "";
    fuzz_must(store_flush_now(s) == 0, "a flush succeeds");
    fuzz_must_hold(store_check_invariants(s));
    int rc = snapshot_check(fuzz_file(STORE_FILE), fuzz_cluster, NULL, error, &info);
    if (rc != 0)
        fprintf(stderr, "%d: %s\n", rc, error);
    fuzz_must(rc == 0, "the file adds up to its state hash");
    fuzz_must(info.applied == store_applied(s) && info.hash == store_hash(s) && info.revision == store_revision(s),
              "and is the state in memory");
}

/* Exactly so many whole outcomes. */
static inline void fuzz_outcomes_check(const struct outcome_buf *b, uint32_t n)
{
    size_t at = 0;
    fuzz_must(!b->failed, "memory suffices");
    for (uint32_t i = 0; i < n; i++) {
        size_t span = outcome_span(b->base + at, b->len - at);
        fuzz_must(span > 0, "each command answers one whole value");
        at += span;
    }
    fuzz_must(at == b->len, "and nothing else");
}
