/* buggy_ops.c - linked into the real programs, it makes a write to the key bug:KIND fail as a bug would. */
#include "store/context/op.h"
#include <assert.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

void __real_op_run(struct op_context *cx, const struct command *c);
void __wrap_op_run(struct op_context *cx, const struct command *c);

/* The key may be inside ONCE. An omitted command keeps its arguments. */
static bool writes(const struct op_context *cx, const struct command *c, const char *key)
{
    if (cx->batch.node == 0 || c->op == OP_NOP || c->n_args == 0 ||
        memmem(c->args[0].base, c->args[0].len, key, strlen(key)) == NULL)
        return false;
    prctl(PR_SET_DUMPABLE, 0);
    return true;
}

void __wrap_op_run(struct op_context *cx, const struct command *c)
{
    __real_op_run(cx, c);
    if (writes(cx, c, "bug:abort"))
        assert(!"a planted bug");
    if (writes(cx, c, "bug:fault"))
        *(volatile char *)mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) = 0;
    if (writes(cx, c, "bug:kill"))
        raise(SIGKILL);
    if (writes(cx, c, "bug:memory"))
        cx->out->failed = true;
    while (writes(cx, c, "bug:hang"))
        pause();
}
