/* pool.h - runs several copies of the calling process. */
#pragma once

#define POOL_MAX 256

/* Returns in each of n children, with the child's number from 0. The caller stays behind, forwards signals, and exits
 * when all children have exited. If a child fails, the others get GUARD_DRAIN, and the caller ends as that child did.
 * If the caller is killed, so are the children. Call this before threads are started. */
int pool_begin(int n);
