/* tokens.h - secrets for joining, good for a while, at every member: the one that makes a token tells the others what
 * to know it by, and so does each to a member it gets a link to. They live in memory only; a token is forgotten when
 * all members that heard of it were started again. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define TOKENS_MAX 16 /* Good at once; the oldest goes first. */
#define TOKEN_CHARS 32
#define TOKEN_DIGEST_BYTES 32                      /* SHA-256 of the text: a token itself is told to its asker only. */
#define TOKEN_FRAME_BYTES (TOKEN_DIGEST_BYTES + 8) /* PEER_TOKEN: digest, u64 ms for which it is still good */

struct tokens {
    struct token {
        uint8_t digest[TOKEN_DIGEST_BYTES];
        uint64_t until_ms; /* 0: a free place. */
    } list[TOKENS_MAX];
    size_t next;
};

/* The text begins with TOKEN_CHARS characters that nobody can guess. False: no memory. */
[[nodiscard]] bool tokens_add(struct tokens *t, const char *text, uint64_t until_ms);
bool tokens_accept(const struct tokens *t, const char *text, size_t len, uint64_t now_ms);
/* Are they the same secret? Takes as long whether they are or not. */
bool tokens_same(const char *a, size_t a_len, const char *b, size_t b_len);
/* What to tell another member of the i-th token, i < TOKENS_MAX; false: there is none that is still good. */
bool tokens_tell(const struct tokens *t, size_t i, uint64_t now_ms, uint8_t frame[TOKEN_FRAME_BYTES]);
/* What another member told; nonsense is dropped. */
void tokens_hear(struct tokens *t, const uint8_t *frame, size_t len, uint64_t now_ms);
