/* absences.h - requests that still wait in the cluster, although their connection has closed. Their client may have
 * died, or may be moving to another connection. After a grace period, they leave their queue. Loop thread. */
#pragma once
#include "store/base/min_heap.h"
#include "store/store.h"

#define ABSENCE_GRACE_MS_DEFAULT 2000
#define ABSENCE_GRACE_MS_MAX 600000

struct absences {
    struct store *store;
    /* Proposes an op, and repeats it through failovers. */
    void (*post)(void *ctx, enum command_op op, const int64_t *nums, uint8_t n_nums, struct bytes name);
    void *ctx;
    struct min_heap by_deadline;
};

/* A connection has closed while it waited. `name` is that of the lock, or empty for a list or a queue. grace_ms is the
 * connection's CLIENT LOCKGRACE. `session` is 0 unless this was the request's only connection. */
void absences_report(struct absences *a, struct bytes name, uint64_t token, unsigned grace_ms, uint64_t session);
/* A connection waits for this request of a lock. Call it when the wait begins, and after events were missed. */
void absences_attend(struct absences *a, struct bytes name, uint64_t token);
/* For STORE_LOCK_ABSENT, while an entry is applied. is_attended: a connection of this node waits for the request. */
void absences_note(struct absences *a, const struct store_event *event, bool is_attended);
/* `term` is 0 while no leader is known. */
void absences_expire(struct absences *a, uint64_t now_ms, uint64_t term, bool is_leader);
void absences_release(struct absences *a);
