/* landmarks.h - a few committed entries, by which two histories can be told apart after their logs were compacted.
 *
 * Terms never decrease along one history, and the first entry of a term has a random nonce. Two landmarks can therefore
 * prove a conflict, and a missing landmark never fakes one. docs/internals/disk-formats.md has the file's layout. */
#pragma once
#include "raft/log/log.h"

#define LANDMARKS_FILE "lineage"
#define LANDMARKS_MAX 512 /* Two for each election. The oldest are dropped. */
#define LANDMARK_BYTES 24
#define LANDMARKS_FILE_BYTES_MAX (16 + LANDMARKS_MAX * LANDMARK_BYTES)

struct landmark {
    uint64_t index, term; /* An index of 0 stands for no landmark. */
    uint64_t nonce;       /* 0: unknown. */
};

struct landmarks {
    struct landmark list[LANDMARKS_MAX]; /* The entries on both sides of each change of term, sorted by index. */
    size_t n;
    struct landmark commit; /* The last entry that is known to be committed. */
};

void landmark_encode(uint8_t ret[LANDMARK_BYTES], struct landmark m);
[[nodiscard]] struct landmark landmark_decode(const uint8_t bytes[LANDMARK_BYTES]);
bool landmark_contradicts(struct landmark a, struct landmark b);

/* Those of a data directory whose state ends with `applied`. A missing or corrupt file counts as empty. */
void landmarks_load(struct landmarks *ret, struct io *io, const struct log *log, struct log_id applied);
/* These two return whether the list has changed. */
bool landmarks_add(struct landmarks *all, struct landmark m);
bool landmarks_add_encoded(struct landmarks *all, const uint8_t *bytes, size_t len);
/* These two return the length. */
size_t landmarks_encode(const struct landmarks *all, uint8_t *ret);
size_t landmarks_encode_file(const struct landmarks *all, const struct log *log, uint8_t *ret);
/* Returns one that contradicts `other`, or none. */
struct landmark landmarks_find_contradiction(const struct landmarks *all, struct landmark other);
