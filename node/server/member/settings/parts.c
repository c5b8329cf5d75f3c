/* parts.c - gives the other files and modules access to the parts of struct node_settings. */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"

struct bytes node_settings_map(const struct node *n)
{
    return buf_bytes(&n->settings->map);
}

struct bytes node_settings_enforced(const struct node *n)
{
    return buf_bytes(&n->settings->enforced);
}

bool node_settings_are_shared(const struct node *n)
{
    return n->settings->index != 0;
}

bool node_awaits_password(const struct node *n)
{
    return n->settings->awaits_password;
}

void node_on_settings(struct node *n, void (*changed)(void *ctx), void *ctx)
{
    n->settings->changed = changed;
    n->settings->changed_ctx = ctx;
}

struct reload_outcome *node_reload_outcome(struct node *n)
{
    return &n->settings->reload;
}
