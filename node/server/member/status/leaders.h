/* leaders.h - who led when, as one node saw it since its start: the last stretches, those without a leader too. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define LEADERS_MAX 128

struct leadership {
    uint64_t leader; /* 0: none was known. */
    uint64_t term, since_ms;
};

/* Zero-initialise. */
struct leaders {
    struct leadership ring[LEADERS_MAX];
    uint64_t n;       /* Ever noted. */
    uint64_t last;    /* Who led last; 0: nobody yet. */
    uint64_t changes; /* How often another node than that took over. */
};

/* Who leads now; the same as before is no news. */
void leaders_note(struct leaders *l, uint64_t leader, uint64_t term, uint64_t now_ms);
/* The i-th stretch, newest first; NULL past the last. */
const struct leadership *leaders_at(const struct leaders *l, size_t i);
