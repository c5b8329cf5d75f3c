/* collection.h - `holdfast get` for a list, a hash, a set, a sorted set or a stream. */
#pragma once
#include "node/cli/base/ctl.h"

/* Reads the whole value with one command and prints it. Returns CTL_NO, silently, if the key no longer exists. */
enum ctl_exit collection_print(const struct ctl *ctl, const char *key);
