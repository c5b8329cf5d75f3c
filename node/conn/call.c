/* call.c - which databases a connection may turn to: by SELECT, in a transaction, or with MOVE and its kin. */
#include "node/conn/call.h"
#include "node/dispatch/reply.h"
#include "node/member/node.h"
#include <stdio.h>

bool databases_are_open(struct node *node, char error[ENCODING_ERROR_MAX])
{
    uint64_t older = node_without_databases(node);
    if (node_config(node)->cluster_facade)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_DB_CLUSTER);
    else if (older != 0)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_DB_OLDER, (unsigned long long)older);
    return !node_config(node)->cluster_facade && older == 0;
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
