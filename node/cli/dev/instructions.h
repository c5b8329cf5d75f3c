/* instructions.h - what `holdfast dev` prints once its cluster is ready. */
#pragma once
#include "node/cli/dev/dev_cluster.h"

/* Prints how to connect to the cluster from a shell, with the programs and Lua modules of this installation. */
void instructions_print(const struct dev_cluster *c);
