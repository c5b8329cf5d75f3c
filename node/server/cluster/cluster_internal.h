/* cluster_internal.h - functions that the files behind cluster.h share. Each ctx is the struct cluster. */
#pragma once
#include "node/server/cluster/cluster.h"

/* cluster.c */
uint64_t cluster_now_ms(const struct cluster *c);
uint64_t cluster_now_us(void *ctx);

/* timekeeping.c */
void timekeeping_follow_state(struct cluster *c);
void timekeeping_send(struct cluster *c, uint64_t peer);
void timekeeping_tick(struct cluster *c);
void timekeeping_receive(struct cluster *c, const uint8_t *payload, size_t len);
void timekeeping_stamp(void *ctx, uint8_t *payload, size_t len);
uint64_t timekeeping_now_ms(const struct cluster *c);

/* unix_time.c */
void unix_time_begin_term(struct cluster *c);
void unix_time_tick(struct cluster *c);
/* The wall clock for TIME in scripts. 0: this node leads, and has not read a majority of the clocks yet. */
uint64_t unix_time_for_scripts_us(struct cluster *c);
/* Appends the Unix time to entries that are about to be proposed (store/codec/batch_time.h). */
void unix_time_add_to_entries(void *ctx, struct blob *const *entries, size_t n);
void unix_time_message(struct cluster *c, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);

/* apply.c */
void apply_event(void *ctx, const struct store_event *e);
void apply_committed_entry(void *ctx, uint64_t index, uint64_t term, enum log_type type, const uint8_t *payload,
                           size_t len);

/* level_rise.c */
/* Returns the level that this node is to propose now, or 0. Ends the node if a member holds the level too low. */
unsigned level_rise_poll(struct cluster *c, uint64_t now_ms);

/* proposals.c */
void proposals_raise_level(struct cluster *c);
void proposals_tick(struct cluster *c); /* Proposes an entry that only advances the clock. */
/* Does this node serve as the leader, and has it applied the entries that it proposed by itself? */
bool proposals_may_add(const struct cluster *c);
/* Proposes OP_JOBS_TIME. False: it could not be proposed now. */
bool proposals_set_time(struct cluster *c, int64_t offset_ms);

/* slow_disk.c */
bool slow_disk_pauses_apply(void *ctx);
void slow_disk_tick(struct cluster *c);

/* disk_room.c */
void disk_room_note_snapshot(struct cluster *c, const char *error); /* NULL: the snapshot was created. */
void disk_room_tick(struct cluster *c);
void disk_room_give_way(struct cluster *c);

/* outages.c. To be called before each batch is applied, and before the leader proposes expiries. */
void outages_before_entry(struct cluster *c, uint64_t term, uint64_t stamp_ms);
void outages_sample(struct cluster *c, uint64_t clock_ms);
