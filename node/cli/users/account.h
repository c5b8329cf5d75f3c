/* account.h - a user as the cluster describes it. A function that fails has reported why on standard error. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/buf.h"

#define ACCOUNT_HASH_BYTES 66 /* "#", a SHA-256 in hexadecimal, and a terminator. */

/* Borrows from a line of ACL LIST. */
struct account {
    char name[129];
    bool is_enabled, takes_any_password;
    size_t n_passwords;
    uint64_t quota; /* 0: none. */
    struct bytes line, rules;
};

/* Sets *ret to the reply of ACL LIST, for the caller to free. */
enum ctl_exit account_list(const struct ctl *ctl, struct resp_value **ret);
[[nodiscard]] struct account account_parse(struct bytes line);
struct account account_at(const struct resp_value *list, int64_t i);
bool account_find(const struct resp_value *list, const char *name, struct account *ret);
/* The same, and reports a missing user. */
enum ctl_exit account_demand(const struct resp_value *list, const char *name, struct account *ret);

/* The rule that adds a password without revealing it. */
void account_hash(const char *password, char ret[ACCOUNT_HASH_BYTES]);
/* Compares as a login does. Returns the position among the user's passwords, from the oldest, or -1. */
int64_t account_find_password(const struct account *a, const char *password);
bool account_has_password(const struct account *a, const char *password);
/* Sets *ret to the reply of ACL HOSTS, for the caller to free. */
enum ctl_exit account_hosts(const struct ctl *ctl, const char *name, struct resp_value **ret);
/* Sends a write that consists of `head` and of the blank-separated words of `words`. */
enum ctl_exit account_change(const struct ctl *ctl, const char *const *head, const struct buf *words,
                             struct resp_value **ret);
