/* user_record.h - the record of the users in a cluster's directory. `holdfast user` writes it, the bundles of the nodes
 * carry it, and `setup install` applies it to recovered data. docs/internals/export-format.md has the format. A
 * function that fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/inventory.h"

/* The ACL rule that adds a password without revealing it. */
struct path user_record_hash(const char *password);
/* The same for the user's password file, or "" if the directory has none. */
struct path user_record_file_hash(const struct inventory *v, const char *user);

/* Sets *ret to an object with an entry for each recorded user, for the caller to release. */
enum ctl_exit user_record_read(const struct inventory *v, json_t **ret);
enum ctl_exit user_record_write(const struct inventory *v, json_t *users);
/* Records the first password file of a new directory. Any other password that the cluster stores is then newer. */
enum ctl_exit user_record_begin(const struct inventory *v);
/* As user_record_read(), with the current password files. This is the field `users` of a bundle. */
enum ctl_exit user_record_with_passwords(const struct inventory *v, json_t **ret);
/* The administrator that stands in for the user default, if that user may be disabled. Otherwise NULL. `users` is a
 * result of user_record_with_passwords(). The caller releases the result, which is the field `login` of a bundle. */
json_t *user_record_login(const struct inventory *v, const json_t *users);
