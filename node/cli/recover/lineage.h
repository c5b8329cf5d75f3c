/* lineage.h - decides whether two sources of a recovery belong to one cluster. */
#pragma once
#include "node/cli/recover/remains.h"

/* Exact if both have a cluster identity. Otherwise false means that their histories contradict each other, and true
 * only that no contradiction was found. Both must hold a state or a log. */
bool lineage_is_shared(const struct remains *a, const struct remains *b);
/* Have two sources of one cluster committed different entries, because some disks were rolled back? */
bool lineage_has_forked(const struct remains *a, const struct remains *b);
