/* recovery_losses.h - every reason why the planned state of a recovery is incomplete, or may be wrong. A backup or a
 * minority's directory may lack later writes by nature, which is no such reason. */
#pragma once
#include "node/cli/full/recovery_report.h"

/* Reports all reasons, and sets v->has_loss. Returns CTL_REFUSED if there is one, unless --accept-loss is given. */
[[nodiscard]] enum ctl_exit recovery_losses_foresee(struct recovery *v);
