/* payload.h - values that come from an argument or from standard input. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/buf.h"

/* Appends the argument to *ret, or all of standard input if the argument is "-". On success ret->base is not NULL.
 * The input is bytes, unless --type says that it is JSON, a number or a boolean: those are read as text.
 * Without --type, a value that payload_check() rejects is a failure. The caller releases *ret, also after a
 * failure, which has been reported. */
enum ctl_exit payload_read(const struct ctl *ctl, const char *argument, struct buf *ret);
/* The same, but rejects a longer value as the cluster would. A node disconnects after a very large request. */
enum ctl_exit payload_read_at_most(const struct ctl *ctl, const char *argument, size_t len_max, struct buf *ret);
/* Appends all of standard input to *ret, whatever it is. */
enum ctl_exit payload_read_input(struct buf *ret);
/* Reads all of standard input as text (store/base/text_file.h), for a command that takes one value from each line. */
enum ctl_exit payload_read_lines(struct buf *ret);

/* Returns the type to store a value with: that of --type, or else "json" for an object or array, or else NULL. */
const char *payload_type(const struct ctl *ctl, struct bytes value);
/* Without --type, rejects a value that was probably meant as JSON, but would be stored as text. `what` names it.
 * The value must not change before payload_type() gets it. */
enum ctl_exit payload_check(const struct ctl *ctl, struct bytes value, const char *what);
