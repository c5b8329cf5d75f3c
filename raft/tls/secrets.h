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
    struct tls_secret list[TLS_SECRETS_MAX];
    size_t n;
};

/* One a line, without the blanks around it. 0, or -1 with a sentence. */
int tls_secrets_load(const char *path, char why[TLS_WHY_MAX], struct tls_secrets *ret);
