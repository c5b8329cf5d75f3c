/* admission.h - asks the cluster whether a node with an empty data directory may start. The functions log in as this
 * process's environment says, and have reported a failure on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/server/joining/join.h"

/* Fails if a running node is too old to accept the certificate that replaces the machine's password. */
enum ctl_exit admission_check_versions(const struct ctl *ctl, const struct bundle *b);
/* For an initial member. Fails if another node reports that this ID has run before. Needs no running node. Sets
 * *ret_must_join if a recovered cluster has reserved the ID. */
enum ctl_exit admission_check_unused(const struct ctl *ctl, const struct bundle *b, bool *ret_must_join);
/* Adds the node as a learner, in place of the member that it replaces. Can be repeated until the node has started. */
enum ctl_exit admission_join(const struct ctl *ctl, const struct bundle *b, struct join *ret);
/* Prints how to replace the node, on standard error. */
void admission_advise_replacing(const struct machine *m);
/* Reports that the node has run before, and has no data now. */
enum ctl_exit admission_reject_used_id(const struct machine *m);
