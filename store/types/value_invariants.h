/* value_invariants.h - checks the value of a key. */
#pragma once
#include "store/context/invariants.h"

void value_check_invariants(struct invariants *c, const struct row *row);
