/* payload.h - values that come from an argument or from standard input. */
#pragma once
#include "node/ctl/ctl.h"
#include "node/resp/resp.h"

/* Appends the argument to *ret, or all of standard input if the argument is "-". On success ret->base is not NULL.
 * The caller releases *ret, also after a failure, which has been reported. */
enum ctl_exit payload_read(const char *argument, struct resp_buf *ret);
