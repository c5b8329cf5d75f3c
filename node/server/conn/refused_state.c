/* refused_state.c - see refused_state.h */
#include "node/server/conn/refused_state.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/member/node.h"
#include <stdio.h>

#define REFUSED_STATE_CLOSE_MS 5000

static bool is(const struct command_row *row, const char *name)
{
    return strcmp(row->name, name) == 0;
}

static bool logs_in(const struct command_row *row, const struct bytes *args, size_t n)
{
    for (size_t i = 2; is(row, "hello") && i < n; i++)
        if (arg_is(&args[i], "auth"))
            return true;
    return is(row, "auth");
}

static void note_select(struct conn *c, const struct bytes *arg)
{
    int64_t database;
    if (arg_int(arg, &database) && database >= 0 && database < DATABASES && database != c->facts.database)
        c->refused.select = true;
}

void refused_state_note_transaction(struct conn *c)
{
    for (const struct tx_command *queued = c->tx.first; queued != NULL; queued = queued->next)
        if ((queued->row->flags & ROW_SELECTS) != 0)
            note_select(c, &queued->args[1]);
}

void refused_state_note(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n)
{
    if ((row->flags & ROW_SELECTS) != 0 && n == 2)
        note_select(c, &args[1]);
    c->refused.login |= logs_in(row, args, n);
    c->refused.multi = is(row, "multi") ? !c->tx.queueing : c->refused.multi && !is(row, "exec") && !is(row, "discard");
    c->tx.watch_failed |= is(row, "watch") && !c->tx.queueing;
    if (is(row, "readwrite"))
        c->facts.readonly = false; /* The client expects linearizable reads from now on. */
    if (is(row, "discard"))
        tx_reset(&c->tx);
    refused_state_note_transaction(c);
}

void refused_state_selected(struct conn *c)
{
    c->refused.select = false;
}

static bool uses_database(const struct command_row *row)
{
    return row->encode != NULL || row->first_key > 0 || row->reach == REACH_PREFIX;
}

/* The refused command on which this request depends, or NULL. */
static const char *missing_command(const struct conn *c, const struct command_row *row)
{
    if ((row->flags & ROW_NO_AUTH) != 0)
        return NULL;
    if (c->refused.login)
        return "AUTH";
    if (c->refused.multi)
        return "MULTI";
    return c->refused.select && uses_database(row) ? "SELECT" : NULL;
}

bool refused_state_admits(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n,
                          char error[ENCODING_ERROR_MAX])
{
    struct refused_state *r = &c->refused;
    if (!r->select && !r->login && !r->multi) {
        r->close_ms = 0;
        return true;
    }
    r->select &= !is(row, "reset") && !node_config(c->node)->cluster_facade;
    r->login &= !is(row, "reset") && !logs_in(row, args, n);
    r->multi &= !is(row, "reset") && !is(row, "multi") && !is(row, "exec") && !is(row, "discard");
    const char *missing = missing_command(c, row);
    if (missing == NULL)
        return true;
    snprintf(error, ENCODING_ERROR_MAX,
             "ERR an earlier %s on this connection was rejected, so this command did not run; retry %s first", missing,
             missing);
    return false;
}

void refused_state_enforce(struct conn *c)
{
    if (c->refused.close_ms == 0)
        c->refused.close_ms = conn_now_ms(c) + REFUSED_STATE_CLOSE_MS;
    else if (conn_now_ms(c) >= c->refused.close_ms)
        conn_end_because(c, "the client did not retry a rejected command");
}
