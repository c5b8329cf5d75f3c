/* settings_state.h - the state behind settings.h, and the functions by which the node keeps it current. */
#pragma once
#include "node/server/member/settings/settings.h"
#include "node/settings/cluster/copy_file.h"

/* A peer, and its last report. */
struct settings_peer {
    uint64_t id; /* 0: the slot is free. */
    bool has_reported;
    bool is_old; /* It runs version 0.6, so the rest is only what that version reports. */
    bool is_new, is_shared;
    struct buf map, given;
};

struct settings_progress {
    uint64_t n_changes, term, members_index;
};

/* stored_copy.c */
struct stored_copy {
    struct settings_copy copy; /* What the file has, or is to have. */
    enum { COPY_CURRENT, COPY_WRITING, COPY_FAILED } state;
    int error;
    bool has_logged; /* That error. */
    uv_work_t work;
};

struct node_settings {
    struct buf map;
    uint64_t index;    /* The state had this map at that log index. 0: the map is the node's own. */
    uint64_t identity; /* Of that state. */
    struct buf given;  /* What the node's own settings give (edits.h). */
    struct buf enforced;
    struct settings_peer peers[REPLICA_MEMBERS_MAX];
    bool is_new;         /* The directory was empty, and the startup has not ended yet. */
    bool awaits_cluster; /* The node has joined, and no peer has reported yet. */
    bool awaits_password;
    uint64_t n_changes; /* Of the maps above. */

    struct {
        uint64_t hash;
        bool is_shared;
    } state;                           /* As of the last look. */
    struct settings_progress proposed; /* The leader has nothing to propose while that stays the same. */
    uint64_t proposed_index;           /* Its next entry waits for this one. */
    uint64_t refused_rise;             /* n_changes when the maps could not be merged, until the next housekeeping. */

    struct stored_copy stored;
    struct buf reported, logged;
    uint64_t logged_changes;
    bool has_removed_old_files, lacks_audit_file;
    bool has_users_mark, awaits_users;
    struct reload_outcome reload;
    void (*changed)(void *ctx);
    void *changed_ctx;
};

/* settings.c. Open after cluster_open(), follow in each iteration of the loop, and keep periodically. */
int node_open_settings(struct node *n, char error[256]);
void node_close_settings(struct node *n);
void node_follow_settings(struct node *n);
void node_keep_settings(struct node *n);
void node_settings_link_up(struct node *n, uint64_t peer);
/* The peer reports again when it reconnects. */
void node_settings_peer_lost(struct node *n, uint64_t peer);
/* For PEER_SETTINGS and PEER_PROTECTION. */
void node_hear_settings(struct node *n, uint64_t peer, uint8_t kind, struct bytes frame);

/* own.c */
void settings_read_own(const struct config *own, struct buf *ret);
/* `user` borrows from the store, so the result is valid until the next call of the store. */
struct edits settings_own_edits(struct node *n, struct user *user);
void settings_log_edits(struct node *n);

/* enforce.c */
void settings_enforce(struct node *n);
void settings_enforce_on_links(struct node *n);
/* Logs the differences between the map and the next one. */
void settings_audit(struct node *n, struct bytes next);

/* stored_copy.c */
int settings_load_copy(struct node *n, char error[256]);
void settings_store_copy(struct node *n);
/* The node must not close meanwhile. */
bool settings_are_being_stored(const struct node *n);

/* reports.c */
struct settings_peer *settings_find_peer(struct node *n, uint64_t id);
void settings_report_to(struct node *n, uint64_t peer);
void settings_report_changes(struct node *n);
/* Returns false if the frame is malformed. */
bool settings_read_report(struct node *n, struct bytes frame, struct settings_peer *p, uint64_t *ret_index,
                          uint64_t *ret_identity);

/* leader.c */
void settings_propose_edits(struct node *n);
/* For cluster.add_first_settings. */
bool settings_add_first(void *node, struct buf *batch);

/* level_six.c */
int settings_import_old_files(struct node *n, char error[256]);
/* Lets version 0.6 enforce what the node has inherited, after a rollback. Any thread. Sets errno on failure. */
[[nodiscard]] bool settings_write_old_files(const struct node *n, struct bytes map);
void settings_remove_old_files(struct node *n);
void settings_report_protection(struct node *n, uint64_t peer);
bool settings_read_protection(struct node *n, struct bytes frame, struct settings_peer *p);
/* Changes the node's own map after a report. */
void settings_inherit(struct node *n, const struct settings_peer *p, struct buf *map);

/* users_mark.c */
void node_read_users_mark(struct node *n);
void node_keep_users_mark(struct node *n);
