/* minmax.h - the smaller and the larger of two numbers. This is the only header of store/ that raft/ may include.
 *
 * Each argument is evaluated once, and the result has the type of their sum. If that type is unsigned, an argument that
 * could be negative does not compile. */
#pragma once
/* libuv includes this header, whose MIN and MAX evaluate an argument twice. Included later, it would replace ours. */
#include <sys/param.h>
#undef MIN
#undef MAX

#define MIN(a, b) MINMAX_EXPAND(a, <, b, __COUNTER__)
#define MAX(a, b) MINMAX_EXPAND(a, >, b, __COUNTER__)

/* `id` makes the names unique, so that nested calls shadow nothing. */
#define MINMAX_EXPAND(a, op, b, id) MINMAX_PICK(a, op, b, id)
#define MINMAX_PICK(a, op, b, id)                                                                                      \
    ({                                                                                                                 \
        typeof((a) + (b)) first_##id = (a), second_##id = (b);                                                         \
        static_assert(MINMAX_IS_SIGNED(first_##id) || (MINMAX_IS_NATURAL(a) && MINMAX_IS_NATURAL(b)),                  \
                      "MIN or MAX would convert a signed argument to an unsigned type");                               \
        first_##id op second_##id ? first_##id : second_##id;                                                          \
    })

#define MINMAX_IS_SIGNED(x)                                                                                            \
    _Generic(+(x), unsigned: false, unsigned long: false, unsigned long long: false, default: true)
#define MINMAX_IS_NATURAL(x) __builtin_choose_expr(__builtin_constant_p(x), (x) > 0 || (x) == 0, (typeof(x))-1 > 0)
