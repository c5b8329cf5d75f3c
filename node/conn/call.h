/* call.h - a command that this node answers by itself, and what it may use. Loop thread. */
#pragma once
#include "node/conn/conn.h"
#include "node/dispatch/table.h"

/* A local command at work. */
struct call {
    struct conn *conn;
    struct conn_facts *facts;
    struct server *server;
    struct node *node;
    const struct command_row *row;
    const struct bytes *args; /* args[0] is the command's name. */
    size_t n;
    struct resp_buf *out;
    int proto;
    struct tx *tx;
    bool in_exec; /* A part of EXEC's reply: it must be written at once. */
};

/* The database that SELECT is to turn to; false, with the error, when it may not. */
bool select_target(const struct call *call, const struct bytes *arg, unsigned *ret, char error[ENCODING_ERROR_MAX]);
/* Has the cluster other databases than 0? Not while members of an earlier version are in it. False: error says so. */
bool databases_are_open(struct node *node, char error[ENCODING_ERROR_MAX]);
