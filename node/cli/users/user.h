/* user.h - the verbs of `holdfast user`. */
#pragma once
#include "node/cli/users/account.h"
#include "node/cli/users/user_files.h"

/* An awaited host that never installs a bundle. It stands for the clients that feature level 6 cannot list. */
#define USER_HOST_UNSEEN "other-redis-clients"

/* What every verb works with. */
struct user_call {
    struct ctl *ctl; /* With a client. */
    struct user_files files;
    struct resp_value *users; /* The reply of ACL LIST. */
    const char *name;         /* The verb's argument, or NULL. */
    bool sets_permissions;    /* The verb replaces the user's permissions. */
};

enum ctl_exit user_list(struct user_call *call);
enum ctl_exit user_show(struct user_call *call);
enum ctl_exit user_rotate(struct user_call *call);
/* After an interrupted rotation of the caller's own password, only the staged password may still log in. */
void user_rotate_recover_login(struct user_call *call);
/* Warns of each user, other than `except`, whose staged password the cluster has. `except` may be NULL. */
void user_rotate_warn_interrupted(struct user_call *call, const char *except);

/* Returns NULL if the user and its files are what `user add` would make with these rules. Otherwise the result
 * continues the sentence "the user NAME exists". */
const char *user_find_difference(const struct user_call *call, const struct account *a, struct bytes rules);

/* Prints the role and its prefixes, or the rules of a user that has no role. */
void user_print_access(FILE *to, const struct account *a);
/* Prints the hosts in a reply of ACL HOSTS, which may be NULL. */
enum ctl_exit user_print_hosts(const struct resp_value *hosts);
void user_print_install(const char *host, const char *bundle);
