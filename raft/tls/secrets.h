/* secrets.h - secrets that peers share, as pre-shared keys of TLS 1.3 (RFC 8446, 2.2): each end proves that it has the
 * key over the fresh random numbers of both, and it never travels. */
#pragma once
#include "raft/tls/context.h"

#define TLS_SECRETS_MAX 2 /* The old one and the new, while it is changed. */
#define TLS_SECRET_BYTES_MIN 16
#define TLS_SECRET_BYTES_MAX 512

struct tls_secret {
    char name[17]; /* Travels, and says which is meant. */
    uint8_t key[32];
};

/* The first is used for dialling; all are accepted. */
struct tls_secrets {
    struct tls_secret list[2 * TLS_SECRETS_MAX];
    size_t n;
};

/* Takes one secret from each line of `text`, without the blanks around it, and overwrites the text's line ends. With
 * `adds_marked`, each is followed by its form with a UTF-8 byte order mark, which a node of 0.6 offers if its file
 * begins with one. Returns 0, or -1 with a sentence. */
[[nodiscard]] int tls_secrets_parse(char *text, bool adds_marked, const char *path, char why[TLS_WHY_MAX],
                                    struct tls_secrets *ret);
bool tls_secrets_have(const struct tls_secrets *all, const struct tls_secret *secret);
