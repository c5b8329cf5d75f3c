/* budget.h - the limit on the memory that all copies of one request take together. From feature level 4.
 *
 * The budget is half of a node's memory. The limit on changes (footprint.h) is two fifths of it, so a command's rows and
 * their undo log fit. A read's reply may take half, because the connection copies it. A script has further copies, and
 * is stopped when their sum exceeds the budget. Only one node runs a script, so that sum need not be deterministic.
 *
 * In a cgroup, malloc() does not fail: the kernel kills the process. Under a resource limit it fails, and a failure
 * while a row changes is fatal. A growing script therefore tests whether the allocator has some memory to spare. */
#pragma once
#include "store/context/op.h"

/* Of a running script. */
struct budget {
    size_t limit;
    size_t script_bytes; /* The copies that the script knows of. The rows and undo logs are added here. */
    size_t tested_bytes; /* The allocator need not be tested again below this sum. */
    bool lacks_memory;   /* A test has failed. */
    bool is_exceeded;
};

/* In the log, the budget is that of the smallest node. For a read, it is this node's. */
size_t budget_bytes(const struct op_context *cx);
/* Do `more` bytes fit into cx->nesting.budget? True if that is NULL. Sets the flags of the budget to the result. */
bool budget_allows(const struct op_context *cx, size_t more);
