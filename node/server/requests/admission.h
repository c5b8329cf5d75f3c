/* admission.h - which requests this node accepts.
 *
 * While the leader's disk is full or the data exceeds the quota, only commands that add no data are accepted
 * (op_adds_data()). The effect of a script is unknown until it runs, so a short script is accepted with CMD_NO_SPACE,
 * and the state machine undoes it if it would add data. quota.h applies such restrictions to single users. The leader
 * also pauses while its log is full, and on a full disk so that each merge fits into the remaining space. Loop thread. */
#pragma once
#include "node/server/requests/request.h"
#include "node/server/requests/requests.h"

struct shortage {
    bool admits_scripts;
    struct exceeded_quota quota;
};

struct admission {
    size_t pending_bytes; /* The memory of all pending requests. */
    bool is_log_full;     /* As of this iteration of the loop. */
    bool was_short;       /* At the last tick or batch. A batch is checked anyway, so a request rarely needs to be. */
    uint64_t lacks_space_since_ms; /* Since when the state file has been waiting for space; 0: it is not. */
    struct shortage shortage;      /* Why a write was last rejected for lack of space. */

    size_t user_bytes[REQUEST_USER_SLOTS]; /* Each user's part of pending_bytes. */
};

/* Why a client's new request is rejected, or REQUEST_OK. */
enum request_failure admission_judge(struct requests *q, struct request *r);
/* The same, if this node has no state that it can trust. */
enum request_failure admission_judge_node(const struct requests *q);
/* Is the state file so far behind that writes must wait? A load then goes on at the pace of the disk. */
bool admission_is_flooded(const struct requests *q);
/* Does this node lack space? Fills in *ret either way. */
bool admission_is_short(const struct requests *q, struct shortage *ret);
bool admission_allows(const struct shortage *s, struct bytes command);
/* Must be called for each batch that is accepted during a shortage. */
void admission_restrict(uint8_t *batch, size_t len);
void admission_restrict_command(uint8_t *command, size_t len);
void admission_tick(struct requests *q);
