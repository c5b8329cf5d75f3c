/* login_advice.h - the next step after a node has rejected the login of a `holdfast setup` command, or would reject
 * that of the installed profile. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"

/* After this machine's node has rejected the login. Prints to standard output. */
void login_advise_node(const struct ctl *ctl, const struct layout *l, const struct machine *m);
/* After the cluster has rejected the login of a node that is to join. Prints to standard error. */
void login_advise_join(const struct ctl *ctl, const struct bundle *b);
/* Prints advice to standard output and returns true if the profile logs in as default, and that user is disabled. */
bool login_advise_profile(const struct layout *l, const struct machine *m);
