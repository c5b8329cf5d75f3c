/* roll_call.h - how the first members of auto_join learn that there is no cluster yet. That nobody answers does not show
 * it: the others may be down, or their names not known yet. So each that has an empty directory says so to the others,
 * and founds only when it has heard the same of all. Blocking; before there is a loop. */
#pragma once
#include "node/settings/config.h"

struct roll_call {
    const struct config *config;
    const struct config_member *self; /* NULL: this node never founds. */
    int fd, family;                   /* fd -1: not bound yet. */
    bool is_empty[CONFIG_MEMBERS_MAX];
};

/* config is borrowed. */
void roll_call_open(struct roll_call *r, const struct config *config);
/* Call once, and take what has come. False: not yet; a first member's `why` then says what is missing. */
bool roll_call_all_empty(struct roll_call *r, char why[256]);
void roll_call_close(struct roll_call *r);
