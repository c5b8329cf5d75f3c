/* tokens.c - see tokens.h. A token that is told carries the time left, so it never lasts longer elsewhere. */
#include "node/server/cluster/tokens.h"
#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#define TOKEN_MS_MAX ((uint64_t)8 * 86400 * 1000) /* More than any that is made. */

static bool digest_of(const char *text, size_t len, uint8_t digest[TOKEN_DIGEST_BYTES])
{
    unsigned size = 0;
    return EVP_Digest(text, len, digest, &size, EVP_sha256(), NULL) == 1 && size == TOKEN_DIGEST_BYTES;
}

static void keep(struct tokens *t, const uint8_t digest[TOKEN_DIGEST_BYTES], uint64_t until_ms)
{
    struct token *place = &t->list[t->next++ % TOKENS_MAX];
    memcpy(place->digest, digest, TOKEN_DIGEST_BYTES);
    place->until_ms = until_ms;
}

bool tokens_add(struct tokens *t, const char *text, uint64_t until_ms)
{
    uint8_t digest[TOKEN_DIGEST_BYTES];
    if (!digest_of(text, strlen(text), digest))
        return false;
    keep(t, digest, until_ms);
    return true;
}

bool tokens_same(const char *a, size_t a_len, const char *b, size_t b_len)
{
    return a_len == b_len && a_len > 0 && CRYPTO_memcmp(a, b, a_len) == 0;
}

bool tokens_accept(const struct tokens *t, const char *text, size_t len, uint64_t now_ms)
{
    uint8_t digest[TOKEN_DIGEST_BYTES];
    bool ok = false;
    if (!digest_of(text, len, digest))
        return false;
    for (size_t i = 0; i < TOKENS_MAX; i++)
        ok |= now_ms < t->list[i].until_ms && CRYPTO_memcmp(t->list[i].digest, digest, sizeof digest) == 0;
    return ok;
}

bool tokens_tell(const struct tokens *t, size_t i, uint64_t now_ms, uint8_t frame[TOKEN_FRAME_BYTES])
{
    const struct token *token = &t->list[i];
    if (now_ms >= token->until_ms)
        return false;
    uint64_t left_ms = htole64(token->until_ms - now_ms);
    memcpy(frame, token->digest, TOKEN_DIGEST_BYTES);
    memcpy(frame + TOKEN_DIGEST_BYTES, &left_ms, sizeof left_ms);
    return true;
}

void tokens_hear(struct tokens *t, const uint8_t *frame, size_t len, uint64_t now_ms)
{
    uint64_t left_ms;
    if (len != TOKEN_FRAME_BYTES)
        return;
    for (size_t i = 0; i < TOKENS_MAX; i++)
        if (t->list[i].until_ms > now_ms && memcmp(t->list[i].digest, frame, TOKEN_DIGEST_BYTES) == 0)
            return;
    memcpy(&left_ms, frame + TOKEN_DIGEST_BYTES, sizeof left_ms);
    left_ms = le64toh(left_ms);
    if (left_ms > 0 && left_ms <= TOKEN_MS_MAX)
        keep(t, frame, now_ms + left_ms);
}
