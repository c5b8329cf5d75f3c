/* workflow_marks.c - a mark is the text STEPS-EDITION-CREATED-STARTED. The two times reveal a run that has taken
 * another path after the cluster was restored from a backup. */
#include "store/workflows/workflow_marks.h"
#include "store/text/number.h"
#include <stdio.h>

static struct bytes mark_of(struct workflow *w, uint32_t n_steps, struct workflow_mark *ret)
{
    struct workflow_step last;
    int64_t started_ms = workflow_step(w, n_steps - 1, &last) ? last.started_ms : 0;
    snprintf(ret->text, sizeof ret->text, "%u-%llu-%lld-%lld", n_steps, (unsigned long long)w->run.edition,
             (long long)w->run.created_ms, (long long)started_ms);
    return bytes_of_text(ret->text);
}

struct bytes workflow_marks_create(struct workflow *w, struct workflow_mark *ret)
{
    return mark_of(w, w->run.n_steps, ret);
}

uint32_t workflow_marks_known_steps(struct workflow *w, struct bytes mark)
{
    struct workflow_mark expected;
    int64_t n_steps;
    const uint8_t *end = mark.len > 0 ? memchr(mark.base, '-', mark.len) : nullptr;
    if (end == nullptr || !number_read_int(mark.base, (size_t)(end - mark.base), &n_steps) || n_steps < 1 ||
        n_steps > w->run.n_steps)
        return 0;
    return bytes_equal(mark, mark_of(w, (uint32_t)n_steps, &expected)) ? (uint32_t)n_steps - 1 : 0;
}
