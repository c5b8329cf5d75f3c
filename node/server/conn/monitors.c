/* monitors.c - a command is formatted and checked for each monitor, with the permissions that its user has then.
 * All monitors share one max_output_bytes. That bounds their memory, and also the time that one large transaction can
 * spend on them. */
#include "node/server/conn/monitors.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/member/node.h"
#include "store/base/clock.h"
#include "store/base/hex.h"
#include <stdio.h>

#define REDACTED "(redacted)"

struct report {
    const struct command_row *row;
    const struct bytes *args;
    size_t n;
    const struct command_row *inner; /* The command inside ONCE or GUARD; otherwise `row`. */
    size_t inner_at;                 /* The position of its name. */
    size_t backlog_max;              /* The unread bytes that each monitor may have. */
    char head[128];                  /* The time, the database and the client's address. */
};

static size_t count_monitor(const struct conn *c)
{
    return c->facts.is_monitor;
}

bool monitors_add(struct conn *c)
{
    struct monitors *m = &c->server->monitors;
    if (!c->facts.is_monitor && shares_allow(c, count_monitor, m->n, MONITORS_MAX)) {
        m->conns[m->n++] = c;
        c->facts.is_monitor = true;
    }
    return c->facts.is_monitor;
}

void monitors_remove(struct conn *c)
{
    if (!c->facts.is_monitor)
        return;
    struct monitors *m = &c->server->monitors;
    size_t i = 0;
    while (m->conns[i] != c)
        i++;
    m->conns[i] = m->conns[--m->n];
    c->facts.is_monitor = false;
}

/* ---- The line ---- */

static void put_escaped(struct buf *out, uint8_t byte)
{
    static const char special[] = "\\\"\n\r\t\a\b", names[] = "\\\"nrtab";
    const char *at = memchr(special, byte, sizeof special - 1);
    if (at != NULL)
        buf_append(out, (char[]){'\\', names[at - special]}, 2);
    else if (byte < ' ' || byte > '~')
        buf_append(out, (char[]){'\\', 'x', HEX_DIGITS[byte >> 4], HEX_DIGITS[byte & 15]}, 4);
    else
        buf_append(out, &byte, 1);
}

/* Stops when the buffer has grown to `limit`. */
static void put_argument(struct buf *out, struct bytes arg, size_t limit)
{
    char rest[48];
    size_t i = 0;
    buf_append(out, " \"", 2);
    for (; i < arg.len && out->len < limit; i++)
        put_escaped(out, arg.base[i]);
    if (i < arg.len)
        buf_append(out, rest, (size_t)snprintf(rest, sizeof rest, "... (%zu more bytes)", arg.len - i));
    buf_append(out, "\"", 1);
}

/* The arguments from n_shown on are redacted. */
static void put_line(struct buf *out, const struct report *r, size_t n_shown)
{
    char rest[48];
    size_t i = 0, start = out->len, limit = start + MONITOR_LINE_BYTES_MAX;
    buf_append(out, r->head, strlen(r->head));
    for (; i < r->n && out->len < limit; i++)
        put_argument(out, i < n_shown ? r->args[i] : bytes_of_text(REDACTED), limit);
    if (i < r->n)
        buf_append(out, rest, (size_t)snprintf(rest, sizeof rest, " \"... (%zu more arguments)\"", r->n - i));
    buf_append(out, "\r\n", 2);
}

/* ---- Permissions ---- */

/* Any argument of a login may be a password, above all if the request is malformed. */
static size_t count_public_login_args(const struct report *r)
{
    if (strcmp(r->row->name, "hello") != 0 || r->n < 2 || !(arg_is(&r->args[1], "2") || arg_is(&r->args[1], "3")))
        return 1;
    return r->n > 2 && arg_is(&r->args[2], "auth") ? 3 : 2;
}

/* The arguments of a script, and of a command such as KEYS, can contain keys and values that no permission check sees. */
static bool names_its_targets(const struct command_row *row)
{
    return (row->flags & ROW_SCRIPTING) == 0 && (row->key_use != KEYS_NONE || row->reach != REACH_KEYS);
}

/* How many of the first arguments the user may see. 0: the command is not reported. */
static size_t count_visible_args(const struct report *r, const struct user *u)
{
    if ((r->row->flags & ROW_NO_AUTH) != 0)
        return count_public_login_args(r);
    if (user_may_all(u))
        return r->n;
    if (!rights_may_observe(u->rights, r->row, r->args, r->n))
        return 0;
    if (names_its_targets(r->inner) || user_may_read_all(u->rights))
        return r->n;
    return r->inner_at + (command_row_is_sub(r->inner) ? 2 : 1);
}

static void report_to(struct conn *c, const struct report *r)
{
    struct user u;
    if (!login_may_monitor(c, &u)) {
        conn_cut_off(c, "its user lost permission for MONITOR");
        return;
    }
    size_t n_shown = count_visible_args(r, &u);
    if (n_shown == 0)
        return;
    put_line(&c->out, r, n_shown);
    if (conn_output_bytes(c) > r->backlog_max) {
        server_stats(c->server)->output_cut_off++;
        conn_cut_off(c, "the monitor reads too slowly, and has used up its share of max_output_bytes");
        return;
    }
    conn_pushed(c);
}

void monitors_report(struct conn *from, unsigned database, const struct command_row *row, const struct bytes *args,
                     size_t n)
{
    struct monitors *m = &from->server->monitors;
    if (m->n == 0)
        return;
    struct report r = {
        .row = row, .args = args, .n = n, .backlog_max = server_config(from->server)->max_output_bytes / m->n};
    r.inner = command_row_innermost(row, args, n, &r.inner_at);
    if (r.inner == NULL || (r.inner->flags & (ROW_ADMIN | ROW_SECRET | ROW_SKIP_MONITOR)) != 0)
        return;
    long long us = clock_wall_us();
    snprintf(r.head, sizeof r.head, "+%lld.%06d [%u %s]", us / 1000000, (int)(us % 1000000), database,
             from->facts.address);
    for (size_t i = m->n; i-- > 0;) /* Backwards, because a monitor that is closed gives its place to the last. */
        if (m->conns[i] != from && m->conns[i]->life == CONN_OPEN)
            report_to(m->conns[i], &r);
}
