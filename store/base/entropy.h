/* entropy.h - unpredictable bytes from the kernel, for IDs and secrets. Replicated code must not use them. These
 * functions end the process if the kernel provides none. */
#pragma once
#include <stddef.h>
#include <stdint.h>

/* len is at most 256. */
void entropy_fill(void *ret, size_t len);
uint32_t entropy_u32(void);
