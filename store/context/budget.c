/* budget.c - see budget.h. */
#include "store/context/budget.h"
#include "store/context/footprint.h"
#include <stdlib.h>

#define BUDGET_BYTES_MIN (1u << 20)
#define UNTESTED_BYTES (1u << 20) /* Most scripts stay below this. */
#define TEST_STEP_BYTES (2u << 20)
#define SPARE_VALUES 3 /* Changing a row takes the new value, and the old one in two undo logs. */

size_t budget_bytes(const struct op_context *cx)
{
    size_t bytes = footprint_limit(cx) / 2 * 5;
    return bytes > BUDGET_BYTES_MIN ? bytes : BUDGET_BYTES_MIN;
}

/* The pages are never touched, so they cost address space only. */
static bool can_allocate(size_t bytes)
{
    void *volatile block = malloc(bytes);
    bool ok = block != NULL;
    free(block);
    return ok;
}

bool budget_allows(const struct op_context *cx, size_t more)
{
    struct budget *b = cx->nesting.budget;
    if (b == NULL)
        return true;
    size_t changed = cx->footprint.max != 0 ? rows_footprint(cx->rows) + rows_undo_bytes(cx->rows) : 0;
    size_t sum = b->script_bytes + changed + more;
    bool tests = sum > UNTESTED_BYTES && sum > b->tested_bytes;
    b->is_exceeded = sum > b->limit;
    b->lacks_memory =
        !b->is_exceeded && tests && !can_allocate(more + TEST_STEP_BYTES + SPARE_VALUES * cx->value_bytes_max);
    if (b->is_exceeded || b->lacks_memory)
        return false;
    if (tests)
        b->tested_bytes = sum + TEST_STEP_BYTES;
    return true;
}
