/* old_users.h - closes the logins of a backup or an earlier state, each of which may have been revoked since. */
#pragma once
#include "store/store.h"

#define OLD_USERS_PASSWORD_FILE "default.password" /* In the recovered data directory. */
constexpr size_t OLD_USERS_PASSWORD_CHARS = 48;

/* Does the recovery disable this user? It never disables the user default. */
bool old_user_is_disabled(struct bytes name, const struct user *u);

/* Disables the users, and leaves each only its newest password. `users` is a list for handoff_next_user().
 * The user default becomes the operator's login. Unless it has all permissions and uses the password of the node's
 * settings, it gets all permissions and a new password, which is returned. Otherwise `ret_password` is empty.
 * False, with a message: the state cannot be changed. */
[[nodiscard]] bool old_users_disable(struct store *s, struct bytes users, char error[256],
                                     char ret_password[OLD_USERS_PASSWORD_CHARS + 1]);
