/* temp_dir.h - the temporary directory of a fuzz target, which is removed when the process exits. It is in TMPDIR, or
 * else in memory if there is /dev/shm. */
#pragma once
#include "tests/fuzz/fuzz.h"

const char *fuzz_dir(void);
/* The path of a file in the directory. It is valid until the next call. */
const char *fuzz_file(const char *name);
void fuzz_dir_empty(void);
