/* commands.h - the table of subcommands, from which dispatch, help, completion, the man page and docs/reference/cli.md
 * are made. */
#pragma once

#include "node/ctl/ctl.h"

/* The sections of `holdfast help`, in their order. */
enum command_group {
    GROUP_KEYS,
    GROUP_COORDINATION,
    GROUP_JOBS,
    GROUP_MONITORING,
    GROUP_ADMINISTRATION,
    GROUP_BACKUP,
    GROUP_OTHER,
    N_GROUPS,
};

struct command {
    const char *name;
    const char *usage; /* The arguments. Several forms are separated by newlines; NULL: it only has verbs. */
    enum command_group group;
    uint64_t options; /* Besides the global options. */
    int args_min, args_max;
    unsigned timeout_ms; /* 0: the client's default */
    bool is_local;       /* It opens its own clients, if it needs any. */
    bool writes_once;    /* Its client has a session, so that writes can be retried during a failover. */
    enum ctl_exit (*run)(struct ctl *ctl);
    const struct ctl_verb *verbs; /* NULL: none. */
    const char *choices;          /* Other words that completion offers as the first argument; NULL: none. */
    struct ctl_help help;
};

extern const struct command commands[];
extern const size_t n_commands;

/* Returns NULL, after printing an error, if there is no such command. */
const struct command *find_command(const char *name);
/* The options that the command or any of its verbs accepts, besides the global options. */
uint64_t command_options(const struct command *command);
/* Returns NULL if there is no such verb. `verbs` may be NULL. */
const struct ctl_verb *find_verb(const struct ctl_verb *verbs, const char *name);
