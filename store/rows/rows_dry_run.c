/* rows_dry_run.c - changes of rows that are all taken back.
 *
 * An undo log restores single rows. It cannot hold a whole space, so clearing a space only hides the space's area
 * behind an empty one. Changes in the new area need no undo log, because that area is dropped at the end. */
#include "store/rows/rows_state.h"
#include "store/rows/state_file.h"
#include "store/rows/undo.h"
#include <assert.h>
#include <stdlib.h>

void rows_begin_dry_run(struct rows *r, struct undo *u)
{
    assert(r->dry_run.undo == NULL);
    r->dry_run = (struct rows_dry_run){.undo = u, .observers = r->observers, .meters = r->meters};
    r->observers = NULL;
    r->meters = NULL;
}

static void drop_area(struct rows *r, struct area *a)
{
    r->bytes -= a->bytes;
    for (size_t i = 0; i < HELD_N; i++) {
        r->held[i] -= a->held[i];
        r->discarded_bytes += a->held[i];
    }
    area_close(a, &r->trash);
}

int rows_hide_area(struct rows *r, enum space space)
{
    struct area *a = &r->areas[space], **hidden = &r->dry_run.hidden[space], empty = {0};
    if (area_open(&empty, a->db, space, &(struct rows_total){0}) != 0)
        return STORE_ENOMEM;
    if (*hidden != NULL) {
        drop_area(r, a);
    } else if ((*hidden = malloc(sizeof **hidden)) != NULL) {
        **hidden = *a;
    } else {
        area_close(&empty, &r->trash);
        return STORE_ENOMEM;
    }
    *a = empty;
    return 0;
}

int rows_end_dry_run(struct rows *r)
{
    const struct rows_dry_run d = r->dry_run;
    assert(r->undo == NULL);
    assert(r->observers == NULL);
    r->dry_run = (struct rows_dry_run){0};
    for (size_t i = 0; i < SPACE_N; i++) {
        if (d.hidden[i] == NULL)
            continue;
        drop_area(r, &r->areas[i]);
        r->areas[i] = *d.hidden[i];
        free(d.hidden[i]);
    }
    int rc = d.undo->failed ? STORE_ENOMEM : undo_apply(d.undo, r, NULL);
    r->observers = d.observers;
    r->meters = d.meters;
    return rc;
}
