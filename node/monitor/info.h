/* info.h - INFO: what a node tells of itself, as sections of "key:value" lines.
 *
 * Sections: server holdfast clients memory persistence stats replication cpu commandstats latencystats errorstats
 * cluster keyspace marks. "default" (and no argument) is all but commandstats, latencystats and marks; "all" and
 * "everything" are all.
 *
 * The section "# Holdfast" is read by the command line and by client libraries; its names are stable:
 *
 *   holdfast_version     cluster_id (hex)   node_id   start (this start's number)
 *   cluster_identity     random, 16 hex digits; empty below feature level 3. Two clusters may share a cluster_id
 *   disputed_by          a peer that reports this data directory as lost or rolled back, so the node does not vote; 0: none
 *   other_cluster_ID     ms since a node of another cluster last used this member's id or address, and the message
 *   role                 leader, follower or candidate      leader_id (0: none known)
 *   leader_client_address   host:port of the leader for clients, "" when not known
 *   ready                1: this leader has applied an entry of its own term (followers: 0)
 *   readyz               what /readyz says, also where nothing listens for HTTP
 *   leaderless_ms        no leader has been known for so long; 0: one is
 *   draining installing wants_vote   1: about to end; taking in a snapshot; a learner that will ask for its vote
 *   change_index         of a change of members that is not committed yet; 0: none
 *   term commit_index applied_index last_index first_index durable_index checkpoint_index
 *   apply_lag            entries not applied yet that this node knows to be committed, and has
 *   behind               the same with those it has only heard of
 *   caught_up            1: since its start it once had them all, or nearly
 *   revision clock_ms state_hash (16 hex digits)
 *   keys keys_with_ttl cache_bytes dirty_bytes file_bytes log_bytes disk_reserve (1: there is)
 *   disk_reserve_bytes disk_free_bytes (no such line: not known)
 *   state_file_lost      1: state.db was deleted or moved while the node runs
 *   syncs sync_us_median batches_proposed batches_forwarded batches_resent batches_duplicate read_rounds
 *   read_rounds_saved
 *   snapshots_sent snapshots_installed elections writes_waiting reads_waiting
 *   snapshot_sending snapshot_receiving   node=,bytes=,total= while one is on its way (total 0: it is being made)
 *   members              how many; then for each, in the order of ids:
 *   member_ID            address=,client=,voter=,linked=,match=,last_heard_ms=   (last_heard_ms -1: never)
 *   unlinked_ID          why this node cannot send to the member; no such line: it can
 *   turned_away_ID       ms ago,why: this node refused that one at its greeting, and has not welcomed it since
 *
 * "# Marks": mark_INDEX:HASH, the state hash after round indexes of the log (compare.h), the last few. */
#pragma once
#include "node/resp/resp.h"

#define INFO_REDIS_VERSION "7.2.0" /* What clients may take this server for. */

struct server;

/* The sections named by args (n may be 0) into text. Unknown names give nothing. */
void info_write(struct server *s, const struct bytes *args, size_t n, struct resp_buf *text);
/* This process's resident memory, 0 when unknown. */
size_t info_resident_bytes(void);
