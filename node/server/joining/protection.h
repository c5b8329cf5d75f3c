/* protection.h - keeps a node from serving with less protection than its cluster.
 *
 * A password and TLS requirements come from each node's own settings, so one node can lack them by mistake. Nodes
 * therefore report them to each other. A node *inherits* a requirement that its settings lack, and enforces it as if it
 * were set. A node inherits:
 *
 *     - every requirement that it enforced before its restart (the file "protection" in the data directory);
 *     - every requirement that a peer reports during the first startup of an empty directory;
 *     - a password that a peer reports during any startup. Other requirements may need a certificate that the node
 *       lacks, so a cluster that adopts them one node at a time must not impose them on a restarting member.
 *
 * An inherited requirement ends when all other voters are connected and no member has it in its settings. Operators
 * thus remove a requirement with a rolling restart. tls_client_certs also stays while all voters are *heirs*, which
 * have inherited it as new nodes and have never set it: otherwise it would end with the last of the old machines.
 *
 * This file has the rules; node_protection.c applies them. */
#pragma once
#include "raft/replica.h"
#include "store/codec/user.h"

/* These values appear in the file and in frames. */
enum protection_flag {
    PROTECT_PASSWORD = 1 << 0,     /* requirepass */
    PROTECT_TLS_ONLY = 1 << 1,     /* tls_only */
    PROTECT_CLIENT_CERTS = 1 << 2, /* tls_client_certs */
    PROTECT_METRICS_TLS = 1 << 3,  /* metrics_tls */
    PROTECT_PEER_PROOF = 1 << 4,   /* peer_tls or peer_secret_use is "require" */
    PROTECT_ALL = (1 << 5) - 1,
    PROTECT_HEIR = 1 << 5, /* Only in `required`. */
};

struct protection_level {
    unsigned own;                   /* In the node's settings. */
    unsigned required;              /* Own and inherited. */
    char hash[USER_HASH_CHARS + 1]; /* The required password's hash. Empty if none is required or known. */
};

struct protection {
    struct protection_level self;
    struct protection_peer {
        uint64_t id; /* 0: the slot is free. */
        struct protection_level level;
    } peers[REPLICA_MEMBERS_MAX]; /* The connected peers that have reported. */
};

static inline unsigned protection_inherited(const struct protection_level *level)
{
    return level->required & ~level->own;
}

/* The node's settings have these flags. hash is that of requirepass, or empty. */
void protection_set_own(struct protection *p, unsigned flags, const char *hash);
/* A peer has reported. Only the flags in may_inherit can be inherited from this report. Returns true if the peer
 * has been added to `peers`. */
bool protection_hear(struct protection *p, uint64_t peer, const struct protection_level *level, unsigned may_inherit);
void protection_forget(struct protection *p, uint64_t peer);
/* End the inherited requirements that no member has in its settings. voters lists all other voters. */
void protection_relax(struct protection *p, const uint64_t *voters, size_t n);

/* The file holds `required` and `hash`. Both functions return 0, or -1 with errno set. A missing file requires
 * nothing; a malformed one is EINVAL. A stored file is durable. */
#define PROTECTION_FILE "protection"
#define USERS_MARK_FILE "has-users" /* users_mark.c */
int protection_load(const char *data_dir, struct protection_level *ret);
int protection_store(const char *data_dir, const struct protection_level *level);
