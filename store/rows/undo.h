/* undo.h - rows as they were before a script changed them, so that one that is stopped changes nothing.
 * While rows_set_undo() has given it to the rows, every change notes the row as it stood, unless the whole row was
 * noted since the undo log began: item_put_version() shows that. A patch notes only the patch that reverses it. Undoing
 * goes backwards, so the oldest note of a row has the last word. */
#pragma once
#include "store/base/work.h"
#include "store/rows/due.h"
#include "store/rows/rows.h"

struct undo {
    uint8_t *base;
    size_t len, cap;
    uint64_t since;                /* The revision when it began. */
    uint64_t written;              /* Bytes of the values that rows were given since. */
    bool failed;                   /* Memory ran out: what changed is not all known. */
    struct work_observer observer; /* Optional: for a long undo_apply(), which charges no meter. */
};

void undo_begin(struct undo *u, uint64_t revision);
/* For rows.c. old: NULL when there is no such row. patch: NULL unless the change is a patch. */
struct item;
void undo_note(struct undo *u, enum space space, const void *key, size_t len, const struct item *old,
               const struct row_patch *patch);
/* Put everything back; what is due is told again. The undo log must not be the rows' any more. 0 or STORE_ENOMEM. */
int undo_apply(const struct undo *u, struct rows *r, struct due *d);
void undo_release(struct undo *u);
