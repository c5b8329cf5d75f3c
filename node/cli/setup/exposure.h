/* exposure.h - the passwords that the bundles of a cluster's nodes have contained, as they did until version 0.6. Any
 * former machine may still have them. The file `exposed` in the cluster's directory lists their hashes. */
#pragma once
#include "node/cli/setup/bundle.h"

/* Call this before a bundle is replaced or deleted. A failure has been reported on standard error. */
enum ctl_exit exposure_record(const char *dir, const struct machines *list);
/* `rule` is "#" and the hash of a password. "#" alone stands for any password, and "" for none. */
bool exposure_has(const char *dir, const char *rule);
