/* wall.h - the wall clocks of the nodes. They show the virtual time, unless the run has a job or script workload. Then
 * they begin at a real date, and have one kind of fault. */
#pragma once
#include <stdint.h>

#define WALL_JUMP_S 460

enum wall_fault {
    WALL_RIGHT,
    WALL_ONE_WRONG, /* One node's clock jumps by up to an hour, again and again. */
    WALL_STEPS,     /* All clocks step together, to within a few seconds of the virtual time. */
    WALL_JUMP,      /* All clocks jump WALL_JUMP_S ahead, as after a long outage. */
    WALL_JUMP_BACK, /* The same, and they are repaired a few seconds later. */
    WALL_FAULTS
};

extern struct wall {
    enum wall_fault fault;
    bool holds_jump;         /* The workload is not ready for a jump ahead. */
    uint64_t jumped_from_ms; /* 0: the clocks have not jumped ahead. */
} wall;

/* No fault happens after fault_ms. */
void wall_begin(uint64_t fault_ms);
uint64_t wall_of_node_ms(int node);
uint64_t wall_of_majority_ms(void);
/* Steps the clock of one node. */
void wall_step(int node, int64_t ms);
/* What the majority would show now if it had never stepped back. The cluster's time runs on like this until a leader
 * has read the clocks again. */
uint64_t wall_highest_ms(void);
