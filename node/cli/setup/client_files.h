/* client_files.h - the client profile with its CA certificate and password. The nodes of a machine use the same two
 * files. A function that fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"

#define CLIENT_PROFILE_FILE "client.conf"
#define CLIENT_CA_FILE "ca.crt"
#define CLIENT_PASSWORD_FILE "password"

/* Fails if the layout holds the client files of another cluster. */
enum ctl_exit client_files_check(const struct layout *l, const struct bundle *b);
/* Installs the client files of any bundle, unless newer ones are installed. Files of another cluster are saved. */
enum ctl_exit client_files_install(const struct layout *l, const struct bundle *b);
/* Creates the profile in `dir`, or updates only its list of nodes. */
enum ctl_exit client_files_write_profile(const char *dir, const struct machines *machines);
