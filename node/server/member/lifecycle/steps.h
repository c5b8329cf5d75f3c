/* steps.h - the steps of opening, running and closing a node, for the files of this directory. */
#pragma once
#include "node/server/member/lifecycle/lifecycle.h"
#include "node/server/member/node_state.h"

/* cluster_owner.c, clock_file.c. Both return 0, or an exit status with a message. */
int node_open_cluster(struct node *n, const struct node_clients *clients, char error[256]);
int node_open_clock(struct node *n, char error[256]);

/* hold_file.c */
[[nodiscard]] int node_load_hold(struct node *n, char error[256]); /* Returns 0, or an exit status with a message. */
void node_keep_hold(struct node *n);

/* loop.c */
void node_start_loop(struct node *n);
void node_stop_loop(struct node *n);
void node_hurry_housekeeping(struct node *n);

/* repair.c. The first two functions are `die` and `damaged` of struct cluster_owner. */
void node_die(void *ctx, enum node_exit status, const char *why);
void node_condemn_state(void *ctx, const char *why);
void node_load_damage(struct node *n, struct cluster_options *o); /* Before cluster_open(). */
void node_record_startup_damage(struct node *n, bool is_open);    /* After it, even if it failed. */
void node_check_state(struct node *n); /* Periodically: scrubs the state file, and records the end of a resync. */
void node_quarantine(struct node *n);  /* The store must be closed. */
