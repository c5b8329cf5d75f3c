/* difference.h - prints how two values differ, line by line. */
#pragma once
#include "store/base/bytes.h"

/* Prints to stdout the lines that only `from` has after '-', those that only `to` has after '+', and some common lines
 * around them. A base of NULL means no value. JSON is compared with one item on each line. All text is escaped.
 * Returns false if memory runs out. */
bool difference_print(struct bytes from, struct bytes to);
