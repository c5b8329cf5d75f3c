/* read_checks.h - checks that a leader confirms reads only at an index that covers everything that any node had applied
 * when the reads began. Unlike a check of the clients' histories, this does not need a read of a key that has changed. */
#pragma once

void read_checks_begin(void);
