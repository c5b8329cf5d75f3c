/* forced_level.h - the hook that mutate.py puts into its copies of the replay code. */
#pragma once

/* Returns the level that a level test should see: `level`, or at least `threshold` if the environment variable
 * HOLDFAST_FORCED, a list of numbers, names the test. Prints "reached TEST" when a test first sees a lower level. */
unsigned forced_level(unsigned test, unsigned level, unsigned threshold);
