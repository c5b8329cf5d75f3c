/* client_install.h - `holdfast setup install` on a worker host. */
#pragma once
#include "node/cli/setup/bundle.h"

/* Reports a failure on standard error. */
enum ctl_exit client_install(const struct ctl *ctl, const struct bundle *b);
