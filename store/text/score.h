/* score.h - the scores of sorted sets as text. The results depend on neither the C library nor the node. */
#pragma once
#include "store/base/bytes.h"

#define SCORE_TEXT_BYTES_MAX 32

/* A score, an increment or a weight. Accepts the same texts as number_read_double(). */
[[nodiscard]] bool score_read(struct bytes text, double *ret);
/* One end of a range of scores, which "(" makes exclusive. Redis is more tolerant here than with scores: the number may
 * be empty (0), begin with white space, or lie outside the range of a double. */
[[nodiscard]] bool score_read_bound(struct bytes text, double *ret, bool *ret_exclusive);

/* Writes the text that Valkey 8 writes: 1798248000000000, 0.1, 1e-7, 1e+21, -0, inf. It always reads back equal, and it
 * is the shortest such text for all but a few doubles in a thousand. Not terminated; returns the length. */
size_t score_write(char out[SCORE_TEXT_BYTES_MAX], double score);
