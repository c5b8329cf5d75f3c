/* reload.h - reading the settings again while the node runs. Loop thread. */
#pragma once
#include "node/settings/config.h"

struct node;

struct reload {
    char *const *argv;
    bool is_possible; /* The config file, if there is one, can be read twice: it is no pipe. */
    /* What file, environment and flags said: of a live setting when it was last taken, of others at the start. */
    struct config said;
};

/* config: as config_load() made it of argv, which is borrowed for good. */
void reload_init(struct reload *r, char *const *argv, const struct config *config);
/* Take the live settings that were edited, all or none, and name the others. What was not edited stays as CONFIG SET
 * left it: log rotators send the same signal. The outcome is logged, and INFO reports what is left undone. */
void reload_settings(struct reload *r, struct node *node);
