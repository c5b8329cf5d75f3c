/* loss.h - the one way to report that a result is wrong or incomplete. A command that has reported a loss cannot exit
 * with status 0, unless the operator has accepted that loss. Main thread only. */
#pragma once
#include "node/cli/base/ctl.h"

/* Call this before the first write, and in a dry run too. The message says what would be lost, without a full stop.
 * Returns CTL_OK if the command line has `option`, such as "partial". Otherwise the message names the option, and the
 * result is `refusal`. */
[[nodiscard, gnu::format(printf, 4, 5)]] enum ctl_exit loss_foresee(enum ctl_exit refusal, const struct command_line *o,
                                                                    const char *option, const char *format, ...);
/* For a loss that shows only after a write. The command may go on with its other work, and then exits with `status`. */
[[gnu::format(printf, 2, 3)]] void loss_report(enum ctl_exit status, const char *format, ...);
/* Returns the exit status of a command that has returned `status`. */
enum ctl_exit loss_final_status(enum ctl_exit status);
