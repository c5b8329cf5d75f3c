/* twins.h - handshakes with nodes of a twin cluster, one with the same members and so the same cluster id, and with
 * members that reject a node by mistake. Neither may stop a node or keep it from voting. Of the clusters that a
 * recovery creates, only a successor may stop a node. Also checks that all nodes agree on one cluster identity. */
#pragma once

void twins_begin(void);
