/* commands.h - the table of subcommands, from which dispatch, help and completion work. */
#pragma once

#include "node/ctl/ctl.h"

struct command {
    const char *name, *usage, *help;
    const char *more; /* Shown by help NAME only. */
    uint64_t options; /* Besides those of every command. */
    int args_min, args_max;
    unsigned timeout_ms; /* 0: the client's default */
    bool is_local;       /* Talks to no node. */
    enum ctl_exit (*run)(struct ctl *ctl);
};

extern const struct command commands[];
extern const size_t n_commands;

/* Returns NULL, after printing an error, if there is no such command. */
const struct command *find_command(const char *name);
