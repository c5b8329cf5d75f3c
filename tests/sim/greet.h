/* greet.h - the handshake before a link carries frames, as raft/link/greet.c has it: in runs with operators, whose
 * nodes come, go, move and lose their disks. Whom a node dials is what its replica says (io_ops.peer); where that leads
 * is the address, and whether the two will talk is theirs to judge. */
#pragma once
#include <stdint.h>

void greet_begin(void);
/* struct io_ops.peer of node i. */
void greet_peer(int i, uint64_t peer, const char *address);
/* Does node i keep a link to k? */
bool greet_wants(int i, int k);
/* Has k taken the connection that i's frames come on? */
bool greet_accepts(int i, int k);
/* The address at which node i dials k; "" if it wants no link to k. */
const char *greet_address(int i, int k);
/* Node i, which wants k, has connected to what is at its address, and says who it is. */
void greet_hello(int i, int k);
/* Its process has ended. */
void greet_node_ended(int i);
