/* loaded.h - verifies that a running node uses the installed certificate and password. A function that fails has
 * reported why on standard error. */
#pragma once
#include "node/cli/full/service.h"
#include "node/cli/setup/bundle.h"

/* Waits a few seconds for a node that is reloading its files. */
enum ctl_exit loaded_check_certificate(const struct service *s, const struct machine *m);
/* True if the node rejects the installed password for the user `default`. */
bool loaded_rejects_password(const struct layout *l, const struct machine *m);
/* False also if the node does not reply. */
bool loaded_default_is_disabled(const struct machine *m);
/* True if any of the bundle's machines says so. */
bool loaded_cluster_has_disabled_default(const struct bundle *b);
/* True if this command logs in as another user than `default`. */
bool loaded_has_other_login(const struct ctl *ctl, const struct layout *l);
/* Reports the rejected password, and returns the exit status. */
enum ctl_exit loaded_report_password(const struct service *s, const struct machine *m);
