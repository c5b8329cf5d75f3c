/* undo.h - `holdfast setup undo`: takes back a change of a cluster's directory that the cluster has not seen yet. */
#pragma once
#include "node/cli/base/ctl.h"

extern const struct ctl_verb undo_verb;
