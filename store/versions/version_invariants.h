/* version_invariants.h - checks the rows of versions (store/context/invariants.h). */
#pragma once
#include "store/context/invariants.h"

/* For any row of SPACE_JOBS. */
void versions_check_invariants(struct invariants *c, const struct row *row);
