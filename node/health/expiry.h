/* expiry.h - certificates of nodes that are near their end. */
#pragma once
#include "node/health/health.h"

void expiry_judge(struct report *r);
/* Adds a note if the caller's own certificate, or a CA above it, expires soon. The cluster stays healthy. */
void expiry_judge_client(struct report *r, const char *file, int64_t expires_s, bool is_ca);
