/* cmd_sql.h - the part of `holdfast export` that writes SQL tables. */
#pragma once
#include "node/cli/base/ctl.h"

/* Runs `holdfast export --sqlite FILE`. */
enum ctl_exit export_sqlite(struct ctl *ctl);
