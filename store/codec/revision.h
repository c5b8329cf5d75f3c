/* revision.h - the revision with which a cluster continues after a restore or a recovery.
 *
 * Fencing tokens, key versions, session IDs and job IDs come from the revision. The lost cluster has used revisions
 * that its copy lacks, and so has any cluster that was made from the copy before. Only the wall clock orders them. */
#pragma once
#include <stdint.h>

#define REVISION_LEAP 1000000000u /* Replicated behavior depends on it (job_ids.c). */

/* The copy had `revision` at the Unix time made_ms (0: unknown). The result is at least REVISION_LEAP higher, and for
 * the same copy it grows with now_ms. */
uint64_t revision_after_restore(uint64_t revision, int64_t made_ms, int64_t now_ms);
/* The same, but without a second leap if the copy comes from a recovery. The cluster would otherwise get ahead of what
 * a later recovery from one of its older backups can reach. */
uint64_t revision_after_partial_restore(uint64_t revision, int64_t made_ms, int64_t now_ms);
