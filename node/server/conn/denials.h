/* denials.h - the wrong passwords and missing rights that this node has seen of late, for ACL LOG. Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "node/server/dispatch/rights.h"

#define DENIALS_MAX 128
#define DENIALS_HOSTS 1024
#define DENIALS_TEXT_BYTES 200

/* One for all that were alike, each within a minute of the one before. */
struct denials_entry {
    uint64_t id, count;
    int64_t first_ms, last_ms; /* Wall clock. */
    enum denial_reason reason;
    const char *context;
    char user[DENIALS_TEXT_BYTES], object[DENIALS_TEXT_BYTES], client[512];
};

/* Zero-initialise. */
struct denials {
    struct denials_entry entries[DENIALS_MAX]; /* The newest first. */
    size_t n;
    uint64_t next_id, warn_ms;
    uint64_t suspect_until_ms[DENIALS_HOSTS]; /* By a hash of the host. */
};

/* Count it, keep it, and tell the audit log. context: "toplevel", "multi" or "lua". */
void denials_note(struct conn *c, struct bytes user, const struct denial *d, const char *context);
/* The same of an error reply, if it is one of the state's about rights. */
void denials_note_reply(struct conn *c, struct bytes error);
/* Has a wrong password come from its host within the last second? */
bool denials_suspect(struct conn *c);
