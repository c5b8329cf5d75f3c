/* kept_steps.h - keeps the steps of runs from one start to the next, as a worker does, and checks the replies to SINCE. */
#pragma once
#include "tests/support/workflow_words.h"

constexpr size_t KEPT_RUNS_MAX = 64;

static struct kept_run {
    char name[2 * FIELD_BYTES];
    char option[2 * FIELD_BYTES];
    char steps[COORD_TEXT_MAX]; /* As WORKFLOW GET has returned them after the last start. */
} kept_runs[KEPT_RUNS_MAX];
static size_t n_kept_runs;

static inline void kept_steps_forget(void)
{
    n_kept_runs = 0;
}

/* A new run replaces the oldest one. */
static inline struct kept_run *kept_run_of(const char *name)
{
    for (size_t i = 0; i < n_kept_runs && i < KEPT_RUNS_MAX; i++)
        if (strcmp(kept_runs[i].name, name) == 0)
            return &kept_runs[i];
    struct kept_run *kept = &kept_runs[n_kept_runs++ % KEPT_RUNS_MAX];
    snprintf(kept->name, sizeof kept->name, "%s", name);
    kept->option[0] = '\0';
    return kept;
}

/* " SINCE mark", or nothing. */
static inline const char *kept_steps_option(const char *name)
{
    return kept_run_of(name)->option;
}

/* The record at `step`. Until a step has finished, its time left and the counts of its map change without notice. */
static inline struct bytes lasting_part_of(const char *step)
{
    const char *end = strstr(step + 1, "{position: ");
    if (strstr(step, "finished-at: nil") == strstr(step, "finished-at: ") && !field_is(step, "state", "registered"))
        end = strstr(step, "due-in: ");
    return bytes_at(step, end != nullptr ? (size_t)(end - step) : strlen(step));
}

static inline void assert_same_steps(const char *kept, const char *real, long long n)
{
    for (long long position = 1; position <= n; position++) {
        kept = strstr(kept + 1, "{position: ");
        real = strstr(real + 1, "{position: ");
        if (kept == nullptr || real == nullptr || !bytes_equal(lasting_part_of(kept), lasting_part_of(real))) {
            fail_msg("step %lld is reported as known, but has changed from %s to %s", position, kept, real);
            return;
        }
    }
}

/* Call it after WORKFLOW START or WORKFLOW RESUME of that run. Overwrites the reply. */
static inline struct held kept_steps_check(struct coord *f, const char *name)
{
    char mark[FIELD_BYTES];
    struct held w = held_run(f->text);
    if (w.token == 0 || strstr(f->text, "mark: ") == nullptr)
        return w;
    struct kept_run *kept = kept_run_of(name);
    long long n_known = number_after(f->text, "known-steps: ");
    if (number_after(f->text, "step-count: ") > 0)
        assert_int_equal(number_after(f->text, " steps: [{position: "), n_known + 1);
    snprintf(kept->option, sizeof kept->option, " SINCE %s", field_of(f->text, "mark", mark));
    const char *steps = strstr(run(f, "WORKFLOW GET %s", w.name), " steps: [");
    assert_same_steps(kept->steps, steps, n_known);
    snprintf(kept->steps, sizeof kept->steps, "%s", steps);
    return w;
}
