/* savepoint.c - see savepoint.h. */
#include "store/context/savepoint.h"
#include "store/codec/feed.h"
#include <assert.h>

void savepoint_begin(struct savepoint *s, struct op_context *cx)
{
    s->expired_total = *cx->keyspace.expired_total;
    s->feed_len = cx->listeners.feed != NULL ? cx->listeners.feed->len : 0;
    undo_begin(&s->undo, *cx->revision);
    rows_set_undo(cx->rows, &s->undo);
}

void savepoint_end(struct savepoint *s, struct op_context *cx, bool rolls_back)
{
    assert(rolls_back || !cx->footprint.must_roll_back);
    rows_set_undo(cx->rows, NULL);
    cx->footprint.must_roll_back = false;
    cx->out->failed = cx->out->failed || s->undo.failed;
    if (rolls_back && !cx->out->failed) {
        s->undo.observer = cx->work.observer;
        cx->out->failed = undo_apply(&s->undo, cx->rows, cx->keyspace.due) != 0;
        *cx->revision = s->undo.since;
        *cx->keyspace.expired_total = s->expired_total;
        if (cx->listeners.feed != NULL)
            cx->listeners.feed->len = s->feed_len;
    }
    undo_release(&s->undo);
}
