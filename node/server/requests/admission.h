/* admission.h - which writes the leader accepts while its disk is full or the data exceeds the quota.
 *
 * Commands that add no data are accepted (op_adds_data()). The effect of a script is unknown until it runs, so a short
 * script is accepted with CMD_NO_SPACE, and the state machine undoes it if it would add data. */
#pragma once
#include "node/server/requests/requests.h"
#include "store/base/bytes.h"

struct shortage {
    bool admits_scripts;
    struct exceeded_quota quota;
};

/* Does this node lack space? Fills in *ret either way. */
bool admission_is_short(const struct requests *q, struct shortage *ret);
bool admission_allows(const struct shortage *s, struct bytes command);
/* Must be called for each command that is accepted during a shortage. */
void admission_restrict(uint8_t *command, size_t len);
/* The leader pauses while its log is full, and on a full disk so that each merge fits into the remaining space. */
bool admission_must_pause(const struct requests *q);
/* To be called several times a second. */
void admission_tick(struct requests *q);
/* 0: no quota. */
void admission_set_quota(struct requests *q, uint64_t bytes);
