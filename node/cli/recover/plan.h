/* plan.h - of all that is left of a cluster, the state and the log that lead furthest together. */
#pragma once
#include "node/cli/recover/remains.h"

#define PLAN_WORDS_BYTES 600

struct plan {
    const struct remains *state; /* NULL: an empty one, as the log has all from the beginning. */
    bool with_runs;
    uint64_t from;                /* The index that it stands at. */
    const struct remains *log;    /* NULL: none goes on from there. */
    uint64_t index, term;         /* Where they lead. */
    uint64_t committed;           /* With `until`: the entries up to this index are known to be committed. */
    bool is_complete;             /* Every write that was acknowledged is in it. */
    bool has_loss;                /* It is known to lack data, beyond that which `until` gives up. */
    bool mixes_clusters;          /* There is no plan, because the copies belong to different clusters. */
    bool has_fork;                /* Another copy has committed different entries. */
    char words[PLAN_WORDS_BYTES]; /* What might be missing; or why there is no plan. */
};

/* Plans the state at exactly the index `until`, or the latest state if `until` is UINT64_MAX. Returns false if the
 * copies cannot provide that state; `words` then says why. */
bool plan_make(const struct remains *all, size_t n, uint64_t until, struct plan *ret);
/* Records a loss if the plan ends before `index`, which `witness` shows that the cluster had reached. */
void plan_expect(struct plan *p, uint64_t index, const char *witness);
/* The first consecutive indexes at or after `index` for which a plan exists. Zeros: there are none. */
struct index_range {
    uint64_t first, last;
};
struct index_range plan_next_range(const struct remains *all, size_t n, uint64_t index);
/* Returns a log that has this entry, or NULL. An entry that is known to have been overwritten does not count. */
struct log *plan_log_with(const struct remains *all, size_t n, uint64_t index);
/* The one whose last entry it ends with. */
const struct remains *plan_source(const struct plan *p);
