/* operators.h - people at work on the cluster: they take nodes in, promote, demote, remove, replace and move them, hand
 * leadership over, two of them at once, and put things right where a disk was lost. They ask as MEMBER does
 * (node/server/cluster/member_changes.h), and new nodes are taken in as by --join. */
#pragma once
#include <stdint.h>

void operators_begin(void);
/* One of them does something, if his hands are free: `whom` and `what` decide. */
void operators_act(uint64_t whom, uint64_t what);
/* Node i loses its disk, as soon within for_us as the cluster is sure to survive that. */
void operators_lose_disk(int i, uint64_t for_us);
/* Its disk is copied now, and what it has become is replaced by the copy, for_us from now. */
void operators_restore_copy(int i, uint64_t for_us);
/* Nothing new; what is broken is still put right. */
void operators_cease(void);
/* May node i stay down while all others are well? */
bool operators_can_spare(int i);
/* From one to the other all is calm: unless an operator is busy, nobody has a reason to vote. */
void operators_watch(void);
void operators_look_back(void);
/* The end comes: who was never told that he is a member gives up. */
void operators_settle(void);
