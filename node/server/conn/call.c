/* call.c - what a connection may not ask of this cluster: for its feature level, or as it poses as a Redis Cluster. */
#include "node/server/conn/call.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/reply.h"
#include "node/server/member/node.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/status/status.h"
#include <stdio.h>

/* command: NULL if only an option or argument needs the level. */
static void explain_level(struct node *node, const char *command, unsigned level, char error[ENCODING_ERROR_MAX])
{
    char subject[64] = "this command";
    if (command != NULL)
        snprintf(subject, sizeof subject, "the command '%s'", command);
    unsigned long long holder = node_level_holder(node);
    const char *setting;
    unsigned long long blocker = node_settings_blocker(node, &setting);
    if (holder != 0)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_LEVEL_HELD, subject, level, node_level(node), holder);
    else if (blocker != 0)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_LEVEL_BLOCKED, subject, level, node_level(node), blocker, setting);
    else
        snprintf(error, ENCODING_ERROR_MAX, REPLY_LEVEL_UNKNOWN, subject, level);
}

static bool databases_are_open(struct node *node, char error[ENCODING_ERROR_MAX])
{
    if (node_config(node)->cluster_facade)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_DB_CLUSTER);
    return !node_config(node)->cluster_facade;
}

enum prepared call_admit(struct node *node, enum prepared prepared, struct encoding *e, unsigned database)
{
    if (e->lacks_level != 0)
        explain_level(node, e->new_command, e->lacks_level, e->error);
    bool leaves = prepared == PREPARED_DATA && e->database != database;
    return leaves && !databases_are_open(node, e->error) ? PREPARED_REFUSED : prepared;
}

bool select_target(const struct call *call, const struct bytes *arg, unsigned *ret, char error[ENCODING_ERROR_MAX])
{
    int64_t database;
    bool is_number = arg_int(arg, &database), is_there = is_number && database >= 0 && database < DATABASES;
    if (!is_there)
        snprintf(error, ENCODING_ERROR_MAX, "%s", is_number ? REPLY_DB_INDEX : REPLY_NOT_INTEGER);
    if (!is_there || (database != 0 && !databases_are_open(call->node, error)))
        return false;
    *ret = (unsigned)database;
    return true;
}

struct bytes call_rights(const struct call *call)
{
    return call->conn != NULL ? login_rights(call->conn) : call->script_rights;
}
