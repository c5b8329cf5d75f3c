/* credentials.h - checks a node's certificate, key and CA before they are installed. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"

/* Fails if the node would reject the files that it has after the installation, or would lose a name that the operator
 * has given it, and has then reported why on standard error. `previous` is the installed bundle of the same cluster, or
 * NULL. Changes no file. */
enum ctl_exit credentials_check(const struct layout *l, const struct bundle *b, const struct bundle *previous);
/* Makes the clients that this process opens later log in with the same files, which need not be installed yet, whatever
 * cluster and login the environment names. */
enum ctl_exit credentials_use(const struct layout *l, const struct bundle *b, const struct bundle *previous);
/* Prints a note if the bundle's certificate comes from a new CA. Call this before the installation. */
void credentials_warn(const struct layout *l, const struct bundle *b, const struct bundle *previous);
