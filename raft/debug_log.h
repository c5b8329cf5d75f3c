/* debug_log.h - the replica's debug lines. Nothing is formatted unless replica_options.logs_debug returns true. */
#pragma once

struct replica;
struct raft_message;

[[gnu::format(printf, 2, 3)]] void debug_log(struct replica *r, const char *format, ...);
/* These log vote requests, vote replies and leadership transfers, and ignore all other messages. */
void debug_log_sent(struct replica *r, const struct raft_message *m);
void debug_log_received(struct replica *r, const struct raft_message *m);
