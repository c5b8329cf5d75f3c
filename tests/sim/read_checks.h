/* read_checks.h - checks that a leader confirms reads only at an index that covers everything that any node had applied
 * when the reads began. Unlike a check of the clients' histories, this does not need a read of a key that has changed. */
#pragma once
#include <stdint.h>

void read_checks_begin(void);
/* For directed tests, or NULL: called with the result of each read round (replica_owner.read_ready). */
extern void (*read_checks_on_ready)(int node, uint64_t ticket, bool ok);
