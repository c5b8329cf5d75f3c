/* scan.h - the keys that match a pattern: walked, or deleted. */
#pragma once
#include "node/cli/base/ctl.h"

/* Anything but CTL_OK ends the walk. */
typedef enum ctl_exit (*scan_each)(const struct ctl *ctl, void *ctx, const struct resp_value *key);
enum ctl_exit scan_keys(const struct ctl *ctl, const char *pattern, scan_each each, void *ctx);
/* `del` with --prefix or --match. */
enum ctl_exit scan_delete(const struct ctl *ctl);
