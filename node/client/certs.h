/* certs.h - whether a client speaks TLS, and with which files. Copied by assignment. */
#pragma once
#include "node/client/client.h"
#include "raft/tls/context.h"

#define CERTS_PATH_MAX 1024

struct certs {
    char ca[CERTS_PATH_MAX], cert[CERTS_PATH_MAX], key[CERTS_PATH_MAX]; /* "": none. */
};

/* From options that include the environment. False, with a sentence: they make no sense, or cannot be read. */
bool certs_init(struct certs *c, const struct client_options *options, char why[TLS_WHY_MAX]);
/* Borrowed from c. ca NULL: no TLS. */
struct tls_files certs_files(const struct certs *c);
