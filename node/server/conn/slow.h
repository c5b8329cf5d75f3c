/* slow.h - the requests that took too long: the last of them whole, with where their time went, and counts of all.
 * Noting one uses the memory of the one it pushes out. Loop thread. */
#pragma once
#include "node/server/requests/phases.h"
#include "node/server/conn/latency.h"
#include "node/server/conn/slow_args.h"

struct command_row;

#define SLOW_CLIENT_BYTES 64

struct slow_entry {
    uint64_t id;
    int64_t wall_s;
    uint64_t us;
    struct phases phases;
    const struct command_row *row;
    char client[SLOW_CLIENT_BYTES];
    char *bytes; /* The arguments, then the client's name. */
    size_t args_len, name_len, cap;
};

struct slow {
    int64_t slower_than_us;     /* Negative: nothing is noted. */
    uint64_t latency_us;        /* Phases that take so long are events; UINT64_MAX: none are. */
    uint64_t floor_us;          /* The lesser of both: what took less is of no interest. */
    struct slow_entry *entries; /* A ring of cap: the newest is at (next_id - 1) % cap. */
    size_t n, cap, entries_max;
    uint64_t next_id;
    uint64_t total[PHASES_N]; /* All that were noted, by their longest phase. */
    struct latency latency;
};

/* What the settings say from now on. Entries past a smaller entries_max are dropped. */
void slow_set(struct slow *s, int64_t slower_than_us, size_t entries_max, uint64_t latency_ms);
void slow_release(struct slow *s);

/* What was slow; all is borrowed. */
struct slow_request {
    const struct command_row *row;
    uint64_t us;
    struct phases phases;
    struct bytes args;
    const char *client, *name; /* client: SLOW_CLIENT_BYTES of it */
};
void slow_note(struct slow *s, const struct slow_request *r);
/* The i-th entry, newest first; NULL past the last. */
const struct slow_entry *slow_at(const struct slow *s, size_t i);
struct bytes slow_entry_args(const struct slow_entry *e);
/* The command inside ONCE or GUARD, if the arguments were kept. Otherwise the entry's own row. */
const struct command_row *slow_entry_command(const struct slow_entry *e);
void slow_reset(struct slow *s);
