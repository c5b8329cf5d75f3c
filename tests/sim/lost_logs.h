/* lost_logs.h - the segment files of a node lose fsynced entries, on one node at a time. */
#pragma once
#include <stdint.h>

void lost_logs_begin(void);
/* Stops the node and damages its log. Half of the time, the entries are first kept from a minority, and all other nodes
 * that have them stop too. The vote of the damaged node then decides whether the entries survive. */
void lost_logs_damage(int node, uint64_t down_us);
/* After each event of a node: it must not report damage that it does not have, or campaign without its entries. */
void lost_logs_check(int node);
void lost_logs_cease(void);
/* Every member must have its entries back. */
void lost_logs_finish(void);
