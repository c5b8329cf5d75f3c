/* damaged_logs.h - the logs of all nodes are damaged at once, each in another place. */
#pragma once
#include <stdint.h>

void damaged_logs_begin(void);
/* Damages entries that the state files hold, which must cost nothing. The nodes either stop, or meet the damage while
 * they run. Also damages later entries in copies of the disks, whose joined logs must have every committed entry. */
void damaged_logs_damage(uint64_t down_us);
bool damaged_logs_has_damaged(int node);
/* After each event of a node: it must not have lost entries. */
void damaged_logs_check(int node);
