/* client_profile.h - writes the client profile in a directory, and keeps the lines that the operator has added.
 * A function that fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/file.h"

#define CLIENT_PROFILE_FILE "client.conf"
#define CLIENT_CA_FILE "ca.crt"
#define CLIENT_PASSWORD_FILE "password" /* Of the user default. */

struct path client_profile_path(const char *dir);
/* Makes the clients that this process opens later use the profile, and no other cluster from the environment. */
void client_profile_use(const char *dir);
/* The name of the file that holds a user's password, alongside the profile. */
struct path client_profile_password_name(const char *user);
/* The user that the profile logs in as. */
struct path client_profile_user(const char *dir);
/* The absolute or relative path of the file that a line names, or "". */
struct path client_profile_file(const char *dir, const char *name);
bool client_profile_lists_nodes(const char *dir, const struct bundle *b);
/* The names of the lines that differ from a profile for `b`, or "". A login whose password file begins with
 * `known_login` is left out, unless that is NULL. */
struct path client_profile_own_lines(const char *dir, const struct bundle *b, const char *known_login);

/* Sets all lines that a bundle determines. Other lines stay, and a file in which a line changes is saved first. */
enum ctl_exit client_profile_create(const char *dir, const struct bundle *b);
/* `previous` is the bundle that the list came from, or NULL. A list that the operator has changed stays until the
 * cluster's machines change, and is then saved. */
enum ctl_exit client_profile_update_nodes(const char *dir, const struct bundle *b, const struct bundle *previous);
enum ctl_exit client_profile_set_login(const char *dir, const char *user, const char *password_file);
/* Makes the certificate of the machine's node with this instance the profile's login. */
enum ctl_exit client_profile_set_node(const char *dir, unsigned instance);
