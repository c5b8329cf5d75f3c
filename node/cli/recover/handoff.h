/* handoff.h - the file in which a recovery leaves `setup install` what it has changed as a precaution. The cluster's
 * directory may show that the precaution was not needed. */
#pragma once
#include "store/store.h"

#define HANDOFF_FILE "recovered"

/* Zero-initialize. */
struct handoff {
    bool has_old_users;     /* The users come from a backup or an earlier state, and not from a survivor. */
    uint64_t highest_id;    /* Of any node that the copies know. 0: the recovery has skipped no IDs. */
    uint64_t users_version; /* store_users_version(), */
    struct buf users;       /* and the users, for handoff_next_user(). Empty: the recovery has changed no user. */
};

/* Sets the last two fields. False: out of memory. */
[[nodiscard]] bool handoff_record_users(struct handoff *h, struct store *s);
/* Takes the first user off `users`. Both results are followed by a zero byte. */
bool handoff_next_user(struct bytes *users, struct bytes *ret_name, struct user *ret);

/* Both return false and set errno on failure. Without the file, as after a recovery by version 0.4, the users count as
 * old. */
[[nodiscard]] bool handoff_write(const char *dir, const struct handoff *h);
[[nodiscard]] bool handoff_read(const char *dir, struct handoff *ret);
void handoff_release(struct handoff *h);
