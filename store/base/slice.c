#include "store/base/slice.h"
#include <stddef.h>

uint64_t slice_check(struct slice *s)
{
    s->steps = 0;
    if (s->now_us == NULL)
        return 0;
    uint64_t now_us = s->now_us(s->ctx);
    if (s->begun_us == 0)
        s->begun_us = now_us;
    s->is_over = now_us - s->begun_us >= s->length_us;
    return now_us - s->begun_us;
}
