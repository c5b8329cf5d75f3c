/* recovery_report.h - what a run of `holdfast recover` has found and done, and how it is printed. */
#pragma once
#include "node/cli/base/moment.h"
#include "node/cli/base/progress.h"
#include "node/cli/recover/rebuild.h"
#include "node/cli/recover/salvaged.h"
#include "node/cli/recover/timeline.h"

constexpr size_t SPANS_TEXT_BYTES = (size_t)TIMELINE_SPANS_MAX * (2 * MOMENT_TEXT_BYTES + 16);

struct recovery {
    const struct command_line *options;
    struct remains *all;
    size_t n;
    struct moment until; /* Zeros: the option is not given. */
    struct plan plan;
    struct timeline timeline;
    uint64_t unproven_index; /* The first entry after `until`, if it may never have been committed. Otherwise 0. */
    struct salvaged salvaged;
    bool has_loss; /* The result is known to be incomplete, or may be wrong. */
    struct rebuild rebuild;
    bool is_made;
    struct progress progress;
};

/* With --until and without --members, the result is meant as a source for `holdfast restore`. */
bool recovery_is_for_keys(const struct recovery *v);
const char *recovery_spans_text(const struct timeline *t, char ret[SPANS_TEXT_BYTES]);

void recovery_print_copy(const struct remains *r);
void recovery_print_plan(const struct recovery *v);
/* The new cluster, and what to do next. */
void recovery_print_result(const struct recovery *v);
enum ctl_exit recovery_print_json(const struct recovery *v);
