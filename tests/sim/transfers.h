/* transfers.h - a compound fault: while commits are slow, the leader starts leadership transfers and has to abandon
 * them. Soon after one of them it loses its leadership. Independent faults almost never line up like this. */
#pragma once
#include <stdint.h>

/* Start the fault on this leader. It lasts for at most for_us. */
void transfers_disturb(int leader, uint64_t for_us);
/* End the fault, if there is one. */
void transfers_cease(void);
