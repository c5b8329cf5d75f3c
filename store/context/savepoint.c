/* savepoint.c - see savepoint.h. */
#include "store/context/savepoint.h"
#include "store/codec/feed.h"
#include <assert.h>

void savepoint_begin(struct savepoint *s, struct family *f)
{
    s->expired_total = *f->expired_total;
    s->feed_len = f->feed != NULL ? f->feed->len : 0;
    undo_begin(&s->undo, *f->revision);
    rows_set_undo(f->rows, &s->undo);
}

void savepoint_end(struct savepoint *s, struct family *f, bool rolls_back)
{
    assert(rolls_back || !f->must_roll_back);
    rows_set_undo(f->rows, NULL);
    f->must_roll_back = false;
    f->out->failed = f->out->failed || s->undo.failed;
    if (rolls_back && !f->out->failed) {
        s->undo.observer = f->work.observer;
        f->out->failed = undo_apply(&s->undo, f->rows, f->due) != 0;
        *f->revision = s->undo.since;
        *f->expired_total = s->expired_total;
        if (f->feed != NULL)
            f->feed->len = s->feed_len;
    }
    undo_release(&s->undo);
}
