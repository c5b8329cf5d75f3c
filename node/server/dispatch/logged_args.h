/* logged_args.h - which arguments of a request a log may show. A log outlives the keys and jobs that it names, so it must
 * not hold their values, members or payloads. */
#pragma once
#include "node/server/dispatch/table.h"

/* May args[i] be data? The request may be invalid, or cut short. */
bool logged_arg_is_hidden(const struct bytes *args, size_t n, size_t i);
