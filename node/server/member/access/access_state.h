/* access_state.h - the state behind access.h, and the functions by which the node keeps it current. Loop thread. */
#pragma once
#include "node/server/member/access/access.h"

struct node_policy {
    struct config *running; /* NULL while the node has no client side. */
    char enforced[POLICY_TEXT_MAX], inherited[POLICY_TEXT_MAX];
    char stored_enforced[POLICY_TEXT_MAX], stored_inherited[POLICY_TEXT_MAX];
    bool store_failed, lacks_audit_file;
};

struct node_access {
    struct protection protection;
    struct protection_level stored, applied; /* What the file holds; what is enforced and reported. */
    uint64_t asks_certificates_since_ms;
    bool is_first_startup; /* The directory was empty. */
    bool awaits_cluster;   /* The node has joined, and has not had contact with a peer yet. */
    bool store_failed;
    const char *logged_missing; /* The last result of node_missing_setting(). */
    struct node_policy policy;
    bool has_users_mark, awaits_users;
};

/* node_protection.c. Load after cluster_open(); keep periodically. */
int node_load_protection(struct node *n, char error[256]);
void node_keep_protection(struct node *n);
void node_report_protection(struct node *n, uint64_t peer);
void node_hear_protection(struct node *n, uint64_t peer, struct bytes report);

/* node_policy.c */
int node_load_policy(struct node *n, char error[256]);
/* Call node_keep_protection() and node_keep_policy() afterward, which store the result in that order. */
void node_inherit_policy(struct node *n, struct bytes offer);
void node_keep_policy(struct node *n);

/* inherited.c. False while the node cannot tell which password to require. */
bool node_knows_protection(const struct node *n);

/* users_mark.c */
void node_read_users_mark(struct node *n);
void node_keep_users_mark(struct node *n);
