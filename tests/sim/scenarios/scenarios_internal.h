/* scenarios_internal.h - the scenarios and the steps that they share.
 *
 * A scenario is sequential code: it injects a fault, and then runs the world until the event after which a condition
 * holds. It depends on the state of the nodes, never on lucky timing.
 *
 * A scenario returns early if the cluster takes another course, for example because an upgrade restarts a node. Only
 * expect() and settle() fail a run. */
#pragma once
#include "tests/sim/nodes.h"
#include "tests/sim/world.h"

#define RECOVERY_US 9000000 /* As long as other runs get after their faults have ended. */
#define RETRY_US 10000
#define RESTART_US_MAX 20000
#define SLOW_CLOCK_US 1500000 /* For this long, an isolated leader does not step down. */
#define HOLD_US 1500000       /* Clients pause for this long, which covers an election. */

/* What the conditions refer to. */
struct scene {
    int leader;       /* When the scenario began, or last settled the cluster. */
    uint64_t term;    /* That leader's term. */
    int follower;     /* The follower that the scenario is about. */
    uint64_t index;   /* Of the membership change that the leader proposed last. */
    uint64_t ticket;  /* Of the read that the leader was asked for last. */
    uint64_t missing; /* The first entry that the stopped follower lacks. */
    uint64_t killed_in_term[NODES_MAX];
};

extern struct scene scene;
extern const struct world_hooks *hooks;

/* ---- Steps: scenarios_steps.c ---- */

struct replica *replica_at(int i);
uint64_t id_of(int i);
int any_node_but(int i);
bool is_voter(int i);
int any_voter_but(int i);
bool await(bool (*holds)(void));
void expect(bool (*holds)(void), const char *failure);
void restart(int i);
void cut(int i, int k);
/* No frame passes between the leader and any node but `spared` (-1: none). */
void isolate_leader(int spared);
/* Stops as many voters as the cluster can lose, but neither the leader nor the follower. Every vote is then needed. */
void keep_bare_majority(void);
/* Returns whether the node has appended the change. It checks all the preconditions of an operator's request. */
bool propose(int i, const struct replica_change *change);
bool demote_follower(void);
bool old_leader_leads(void);
bool has_new_leader(void);
void settle(void);
/* Undoes whatever a scenario has done. */
void restore(void);

/* ---- Scenarios ---- */

/* scenarios_elections.c */
void newest_log_in_oldest_term(void);
void newest_log_on_learner(void);
void failover_on_slow_disks(void);

/* scenarios_members.c */
void undone_change(void);
void changes_during_snapshot(void);
void snapshot_without_room(void);

/* scenarios_reads.c */
void read_in_minority(void);
void read_among_new_followers(void);
void read_with_late_acks(void);
void restarts_during_reads(void);
void steady_reads_on_leader(void);

/* scenarios_disks.c */
void truncation_during_write(void);
void power_loss_after_failed_sync(void);
void power_loss_during_flush(void);
void resend_to_full_disk(void);

/* scenarios_jobs.c */
void outage_during_attempt(void);
void failover_during_sweep(void);
