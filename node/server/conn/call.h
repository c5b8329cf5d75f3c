/* call.h - a command that this node answers by itself, and what it may use. Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "node/server/dispatch/table.h"

/* A local command at work. */
struct call {
    struct conn *conn;
    struct conn_facts *facts;
    struct server *server;
    struct node *node;
    const struct command_row *row;
    const struct bytes *args; /* args[0] is the command's name. */
    size_t n;
    struct buf *out;
    int proto;
    struct tx *tx;
    bool in_exec;               /* A part of EXEC's reply: it must be written at once. */
    struct bytes script_rights; /* Only if conn is NULL: those of the script's caller. Empty: all. */
};

/* The rights by which a listing is filtered, whether a client or its script has called the command. */
struct bytes call_rights(const struct call *call);

/* The database that SELECT is to turn to; false, with the error, when it may not. */
bool select_target(const struct call *call, const struct bytes *arg, unsigned *ret, char error[ENCODING_ERROR_MAX]);
/* The last word on a request that was prepared in that database; a refusal is in e->error. */
enum prepared call_admit(struct node *node, enum prepared prepared, struct encoding *e, unsigned database);
