/* user_files.h - where `holdfast user` keeps passwords and bundles: in the cluster's directory, or else in any directory.
 * A function that fails has reported why on standard error.
 *
 * A new password is staged in a file before the cluster gets it, and is published afterward. A command that was
 * interrupted in between can therefore be repeated. */
#pragma once
#include "node/cli/setup/inventory.h"

struct user_files {
    bool has_inventory, is_locked;
    struct path dir;
    struct path login; /* The user of the options, the environment or the directory's profile, or else default. */
    struct inventory inventory; /* Without a cluster's directory, only the roster is used. */
    bool is_from_setup;         /* `holdfast setup` created the cluster. Known after user_files_open(). */
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1]; /* The chosen or staged one. */
};

/* Looks for the cluster's directory, and makes the clients that are opened later use its profile. */
enum ctl_exit user_files_find(struct user_files *u, const struct ctl *ctl);
/* Says on standard error what to do about a rejected login. */
void user_files_advise_login(const struct user_files *u);
/* Locks and reads the cluster's directory, unless that has been done. */
enum ctl_exit user_files_lock(struct user_files *u);
/* Prepares for writing the files of a new or an existing user. Without a cluster's directory, it needs ctl->client. */
enum ctl_exit user_files_open(struct user_files *u, const struct ctl *ctl, const char *name, bool is_new);
struct path user_files_password(const struct user_files *u, const char *name);
struct path user_files_bundle(const struct user_files *u, const char *name);

/* Reads a password that an earlier command has staged. False: there is none. */
bool user_files_resume(struct user_files *u, const char *name);
/* Takes the password of --password-file, or else the staged one, or else a random one. */
enum ctl_exit user_files_choose(struct user_files *u, const struct ctl *ctl, const char *name);
enum ctl_exit user_files_stage(const struct user_files *u, const char *name);
/* Call it when the cluster certainly does not have the staged password. */
void user_files_discard(const struct user_files *u, const char *name);
/* Makes the staged password the current one, and writes the bundles. The previous password is saved, because older
 * backups have it. */
[[nodiscard]] enum ctl_exit user_files_publish(struct user_files *u, const struct ctl *ctl, const char *name);
/* Deletes the user's files from the cluster's directory. Returns true if there were any. */
bool user_files_delete(const struct user_files *u, const char *name);
/* If the profile of the cluster's directory logs in as `name`, makes it log in as `successor`. A failure is
 * reported as a loss. */
void user_files_hand_over(const struct user_files *u, const char *name, const char *successor);
void user_files_print(const struct user_files *u, const char *name);
/* Does this reply to CONFIG GET cluster_name, which may be NULL, show a cluster that `holdfast setup` created? */
bool user_files_names_setup_cluster(const struct resp_value *setting);
