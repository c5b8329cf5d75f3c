/* public_info.h - the part of a node's INFO that the web UI's findings may quote to a visitor without a login. */
#pragma once
#include "store/base/bytes.h"

/* Returns a C string for the caller to free, in printable ASCII; or NULL without memory. `info` may be any bytes. */
char *public_info(struct bytes info);
