/* space.h - is there enough left of the disk? Asked for every write, looked up a few times a second. */
#pragma once
#include "raft/io/io.h"

struct space {
    struct io *io;
    uint64_t reserve_bytes; /* To be kept free, */
    uint64_t claim_bytes;   /* beside what was accepted and has yet to be written elsewhere. */
    uint64_t asked_ms;      /* When it was looked up last; 0: never. */
    uint64_t bytes;         /* What was found then; UINT64_MAX: not known. */
    bool low;
};

/* Once it is, it stays so until there is a good part more. */
bool space_is_low(struct space *s);
/* Is there so much beyond what is to be kept free, as last looked up? */
bool space_has_beyond(const struct space *s, uint64_t bytes);
