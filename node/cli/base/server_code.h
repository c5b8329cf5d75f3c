/* server_code.h - the work of the CLI that opens a node's data directory, and so needs libraft and the rest of the
 * server. node/cli/full provides it. In the client-only program, ctl->server is NULL. */
#pragma once
#include "node/cli/base/ctl.h"

struct bundle;

struct server_code {
    enum ctl_exit (*recover_plan)(struct ctl *ctl);
    enum ctl_exit (*recover_apply)(struct ctl *ctl);
    enum ctl_exit (*install_node)(const struct ctl *ctl, const struct bundle *b);
    enum ctl_exit (*start_node)(struct ctl *ctl); /* Also runs `setup restart`. */
    enum ctl_exit (*stop_node)(struct ctl *ctl);
    bool (*state_file_is_current)(const char *dir, char error[256]);
};

/* The end of an error message whose subject is the work that cannot be done. */
#define SERVER_CODE_NEEDED                                                                                             \
    "needs the server's code, but this is the client-only program; install the package 'holdfast', or build without "  \
    "HOLDFAST_CLIENT_ONLY"

/* Reports that the running verb needs the server's code, and returns CTL_USAGE. */
static inline enum ctl_exit server_code_reject(const struct ctl *ctl)
{
    return ctl_say(CTL_USAGE, "'%s %s' " SERVER_CODE_NEEDED, ctl->command->name, ctl->argv[0]);
}
