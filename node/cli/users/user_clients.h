/* user_clients.h - the clients that still use the old password of a rotation, from ACL OLDLOGINS. */
#pragma once
#include "node/cli/cluster/members.h"

struct old_clients {
    bool is_known;               /* False below feature level 7. The rest is then empty. */
    json_t *list;                /* Of objects, as `user show --json` prints them. */
    int64_t wait_left_ms;        /* Until the old password has been unused for long enough on every node. */
    int64_t silent[MEMBERS_MAX]; /* The members that have not reported on the rotation. */
    size_t n_silent;
};

/* The caller frees ret->list with json_decref(), also after a failure. */
enum ctl_exit old_clients_get(const struct ctl *ctl, const char *user, struct old_clients *ret);
enum ctl_exit old_clients_print(const struct old_clients *c);
/* Refuses, and lists the clients, if ending the user's rotation now may cut one off. --force skips the check. */
enum ctl_exit old_clients_demand_none(const struct ctl *ctl, const char *user);
