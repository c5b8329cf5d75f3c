/* sweep.h - a scenario is run again and again, and each time the next call that can fail does: first that one alone,
 * then it and all after it. The scenario arms what is to fail with sweep_arm() where it likes and, once done with
 * sweep_disarm(), checks that nothing wrong was said or kept.
 * By default a sweep tries only a sample of the calls. HOLDFAST_FULL=1 runs the full sweep, and HOLDFAST_SWEEP=N/STEP
 * begins at call N and tries each STEP-th call. */
#pragma once
#include "store/codec/outcome.h"
#include "tests/support/failing.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static struct {
    enum failing_kind kind;
    uint64_t nth;
    bool on, hit;
} sweep_plan;

static inline void sweep_arm(void)
{
    failing_arm(sweep_plan.kind, sweep_plan.nth, sweep_plan.on);
}

static inline bool sweep_disarm(void)
{
    sweep_plan.hit = failing_disarm();
    return sweep_plan.hit;
}

/* Is this the error for a read whose reply could not be allocated? Only a failed allocation may cause it. */
static inline bool sweep_read_lacked_memory(const struct outcome_buf *out)
{
    static const char code[] = "OVERLOADED ";
    struct outcome o;
    return sweep_plan.kind == FAILING_MEMORY && outcome_next(out->base, out->len, &o) == out->len &&
           o.tag == OUTCOME_REFUSAL && o.len >= strlen(code) && memcmp(o.bytes, code, strlen(code)) == 0;
}

/* Where to begin, and how far apart the calls are that fail: *step as given, unless HOLDFAST_SWEEP says otherwise. */
static inline uint64_t sweep_first(uint64_t *step)
{
    uint64_t first = 0;
    const char *given = getenv("HOLDFAST_SWEEP");
    if (given != NULL)
        sscanf(given, "%" SCNu64 "/%" SCNu64, &first, step);
    return first;
}

static inline bool sweep_is_sample(void)
{
    return !test_is_full() && getenv("HOLDFAST_SWEEP") == NULL;
}

static inline void sweep_run(uint64_t nth, bool on, void (*scenario)(void))
{
    sweep_plan.nth = nth;
    sweep_plan.on = on;
    if (getenv("HOLDFAST_VERBOSE") != NULL) /* The last line is the one that failed. */
        fprintf(stderr, "call %" PRIu64 "%s\n", nth, on ? " and all after it" : "");
    scenario();
}

/* A run without a failure counts the calls. The other runs are spread evenly over them. */
static inline void sweep_sample(uint64_t n_runs, void (*scenario)(void))
{
    sweep_run(UINT64_MAX, false, scenario);
    uint64_t n_calls = failing_calls();
    assert_true(n_calls > 0);
    for (uint64_t i = 0; i < n_runs; i++)
        sweep_run((2 * i + 1) * n_calls / (2 * n_runs), i % 2 == 1, scenario);
    print_message("%" PRIu64 " runs for %" PRIu64 " calls\n", n_runs, n_calls);
}

/* The full sweep tries each step-th call. The sample has n_sampled runs. */
static inline void sweep(enum failing_kind kind, uint64_t step, uint64_t n_sampled, void (*scenario)(void))
{
    uint64_t first = sweep_first(&step);
    sweep_plan.kind = kind;
    if (sweep_is_sample()) {
        sweep_sample(n_sampled, scenario);
        return;
    }
    for (int on = 0; on <= 1; on++) {
        uint64_t n = 0;
        do
            sweep_run(first + n++ * step, on == 1, scenario);
        while (sweep_plan.hit);
        print_message("%" PRIu64 " runs, %s\n", n, on ? "a call and all after it fail" : "one call fails");
    }
}
