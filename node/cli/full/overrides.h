/* overrides.h - finds the operator's settings and variables that keep a bundle from taking effect. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"

/* Fails if the node would not load a certificate, key, CA or password that is new in the bundle, unless `is_forced`.
 * Also fails if the node would get another identity, or would ignore a line.
 * `previous` is the installed bundle of the same cluster, or NULL. Changes no file. */
enum ctl_exit overrides_check(const struct layout *l, const struct bundle *b, const struct bundle *previous,
                              bool is_forced);
/* Returns the value of a setting, from the environment file or else from the settings, or "". */
struct path overrides_effective(const struct layout *l, const char *name);
