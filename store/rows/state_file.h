/* state_file.h - the names of the state file, and the errors that all rooms of store/ answer with. */
#pragma once
#include <stdint.h>

enum store_err {
    STORE_ENOMEM = -1,
    STORE_EIO = -2,      /* The disk failed or is full; store_error() has the words. */
    STORE_ECORRUPT = -3, /* The file, or an entry, is damaged. */
    STORE_EVERSION = -4, /* Written by a version of Holdfast that this one cannot read. */
    STORE_EFOREIGN = -5, /* An SQLite file, but not ours, or of another cluster. */
    STORE_EMISSING = -6, /* No such snapshot file. */
    STORE_EDENIED = -7,  /* The file cannot be opened or written, though the disk does not complain. */
};

#define STORE_FILE "state.db"
#define STORE_INCOMING "incoming.db" /* A snapshot being received; see store_install(). */
#define STORE_CLUSTER_ID_BYTES 16
#define STORE_CLUSTER_HEX_BYTES (2 * STORE_CLUSTER_ID_BYTES + 1)
/* A whole snapshot that is to become the state; finished on open after a crash. */
#define STORE_ACCEPTED "install.db"

/* The cluster identity: a random number that tells apart two clusters with the same cluster id. The cluster id is a
 * digest of the settings, so clusters that were bootstrapped with the same settings share it. */
struct cluster_identity {
    uint64_t value; /* 0 below feature level 3. */
    uint64_t index; /* The log entry that assigned it. */
};

#define STORE_IDENTITY_HEX_BYTES 17
/* Returns hex, which is "" for the identity 0. */
const char *store_identity_hex(uint64_t identity, char hex[STORE_IDENTITY_HEX_BYTES]);
/* Returns hex. */
const char *store_cluster_hex(const uint8_t *cluster_id, char hex[STORE_CLUSTER_HEX_BYTES]);
