/* setup_recover.h - `holdfast setup recover`, which replaces all nodes, and gives one bundle an order to recover. */
#pragma once
#include "node/cli/setup/bundle.h"

extern const struct ctl_verb setup_recover_verb;

/* Asks the machines with this process's profile. Fails, and reports why, if the cluster may still serve clients, or if
 * another machine has later writes than `source` and the order's copies. `is_installing`: the roster has the new IDs,
 * so a node with such an ID shows that the order has been carried out. Sets *ret_committed to the highest index
 * that the running nodes may have acknowledged, or to 0. */
enum ctl_exit setup_recover_check(const struct ctl *ctl, const struct roster *r, const struct machine *source,
                                  const json_t *order, bool is_installing, int64_t *ret_committed);
/* True if this command or the order has --accept-loss. */
bool setup_recover_accepts_loss(const struct ctl *ctl, const json_t *order);
