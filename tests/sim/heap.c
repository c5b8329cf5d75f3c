/* heap.c - the simulator's own malloc(): a seventh of its time went into the system's, which has to think of threads
 * and of giving memory back. Here there is one thread, and every run asks for about what the one before it gave back.
 *
 * One reservation of address space is cut into spans, each with blocks of one size; blocks that were freed wait in a
 * list for each size, and spans keep theirs for ever. Sizes go up in steps of 16 bytes, then of a quarter or less. It
 * is left out of builds with a sanitizer, whose malloc() looks for mistakes. */
#include <errno.h>
#include <malloc.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define SPAN_BYTES ((size_t)1 << 16)
#define SPANS_MAX ((size_t)1 << 17) /* 8 GiB of addresses; memory is what is used of them. */
#define SMALL_MAX ((size_t)1024)
#define SMALL_SIZES (SMALL_MAX / 16)
#define SIZES 160

struct block {
    struct block *next;
};

static struct block *spare[SIZES]; /* Freed ones, */
static uint8_t *fresh[SIZES];      /* and those of a span that were never used: they are zero. */
static uint8_t *fresh_end[SIZES];
static uint8_t size_of_span[SPANS_MAX]; /* A size's number for each. */
static uint8_t *base, *top;

/* Sizes from 0 on: 16, 32 .. 1024, 1280, 1536, 1792, 2048, 2560 .. */
static unsigned size_number(size_t len)
{
    if (len <= SMALL_MAX)
        return len == 0 ? 0 : (unsigned)((len - 1) / 16);
    unsigned log = 63 - (unsigned)__builtin_clzll(len - 1);
    return (unsigned)SMALL_SIZES + (log - 10) * 4 + (unsigned)((len - 1) >> (log - 2) & 3);
}

static size_t size_bytes(unsigned number)
{
    if (number < SMALL_SIZES)
        return ((size_t)number + 1) * 16;
    unsigned log = (number - (unsigned)SMALL_SIZES) / 4 + 10, quarter = (number - (unsigned)SMALL_SIZES) % 4;
    return ((size_t)quarter + 5) << (log - 2);
}

static unsigned number_at(const void *p)
{
    return size_of_span[(size_t)((const uint8_t *)p - base) / SPAN_BYTES];
}

static bool reserve(void)
{
    const size_t bytes = SPANS_MAX * SPAN_BYTES;
    void *p =
        mmap(NULL, bytes + SPAN_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (p == MAP_FAILED)
        return false;
    madvise(p, bytes, MADV_HUGEPAGE);
    base = top = (uint8_t *)(((uintptr_t)p + SPAN_BYTES - 1) / SPAN_BYTES * SPAN_BYTES);
    return true;
}

/* Spans for blocks of this size: one, or as many as a large block takes. */
static bool add_span(unsigned number)
{
    size_t bytes = size_bytes(number), n = (bytes + SPAN_BYTES - 1) / SPAN_BYTES;
    if (base == NULL && !reserve())
        return false;
    if (n > SPANS_MAX - (size_t)(top - base) / SPAN_BYTES)
        return false;
    size_of_span[(size_t)(top - base) / SPAN_BYTES] = (uint8_t)number;
    fresh[number] = top;
    fresh_end[number] = top + (n > 1 ? bytes : SPAN_BYTES / bytes * bytes);
    top += n * SPAN_BYTES;
    return true;
}

static void *take_fresh(unsigned number)
{
    if (number >= SIZES || (fresh[number] == fresh_end[number] && !add_span(number))) {
        errno = ENOMEM;
        return NULL;
    }
    void *p = fresh[number];
    fresh[number] += size_bytes(number);
    return p;
}

static void *take(unsigned number)
{
    struct block *b = number < SIZES ? spare[number] : NULL;
    if (b == NULL)
        return take_fresh(number);
    spare[number] = b->next;
    __builtin_prefetch(b->next, 1); /* The next one asked for: it may not have been touched for long. */
    return b;
}

void *malloc(size_t len)
{
    return take(size_number(len));
}

void free(void *p)
{
    if (p == NULL)
        return;
    struct block *b = p;
    unsigned number = number_at(p);
    b->next = spare[number];
    spare[number] = b;
}

void *calloc(size_t n, size_t len)
{
    size_t bytes;
    if (ckd_mul(&bytes, n, len)) {
        errno = ENOMEM;
        return NULL;
    }
    unsigned number = size_number(bytes);
    if (number >= SIZES || spare[number] == NULL)
        return take_fresh(number);
    return memset(take(number), 0, bytes); /* Of malloc() the compiler would make a call of calloc(). */
}

size_t malloc_usable_size(void *p)
{
    return p == NULL ? 0 : size_bytes(number_at(p));
}

void *realloc(void *p, size_t len)
{
    size_t had = malloc_usable_size(p);
    if (p != NULL && len <= had && len >= had / 2)
        return p;
    void *new = malloc(len);
    if (new == NULL || p == NULL)
        return new;
    memcpy(new, p, len < had ? len : had);
    free(p);
    return new;
}

/* Blocks whose size is a power of two lie at multiples of it. */
void *aligned_alloc(size_t alignment, size_t len)
{
    size_t bytes = alignment;
    while (bytes < len)
        bytes *= 2;
    if (alignment <= SPAN_BYTES)
        return malloc(bytes);
    errno = ENOMEM;
    return NULL;
}

void *memalign(size_t alignment, size_t len)
{
    return aligned_alloc(alignment, len);
}

int posix_memalign(void **ret, size_t alignment, size_t len)
{
    void *p = aligned_alloc(alignment, len);
    if (p == NULL)
        return ENOMEM;
    *ret = p;
    return 0;
}
