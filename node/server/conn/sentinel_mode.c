/* sentinel_mode.c - the rule is narrow, so that other programs keep the redis_mode that they have always read. */
#include "node/server/conn/sentinel_mode.h"
#include "node/server/dispatch/table.h"
#include <string.h>

static bool is_named(const struct command_row *row, const char *name)
{
    return strcmp(row->name, name) == 0;
}

static bool is_sentinel_command(const struct command_row *row)
{
    return strcmp(row->group, "sentinel") == 0 || is_named(row, "info") || is_named(row, "role") ||
           row->view == VIEW_SUBSCRIBE || (row->view == VIEW_UNSUBSCRIBE && !is_named(row, "reset"));
}

enum sentinel_mode sentinel_mode_after(enum sentinel_mode mode, const struct command_row *row)
{
    if (mode == SENTINEL_MODE_OFF || is_named(row, "auth") || is_named(row, "hello") || is_named(row, "ping"))
        return mode;
    bool is_on = mode == SENTINEL_MODE_ON ? is_sentinel_command(row) : is_named(row, "sentinel|masters");
    return is_on ? SENTINEL_MODE_ON : SENTINEL_MODE_OFF;
}
