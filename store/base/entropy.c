/* entropy.c - uses getentropy(), because musl and glibc before 2.36 have no arc4random(). */
#include "store/base/entropy.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void entropy_fill(void *ret, size_t len)
{
    if (getentropy(ret, len) == 0)
        return;
    perror("cannot get random bytes from the kernel");
    abort();
}

uint32_t entropy_u32(void)
{
    uint32_t n;
    entropy_fill(&n, sizeof n);
    return n;
}
