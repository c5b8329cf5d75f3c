/* panels.c - this node, the members, and who led. Points in time are on the loop's clock; the browser is told where
 * that stands. */
#include "node/server/web/panels.h"
#include "node/server/conn/server.h"
#include "node/server/member/peers/queries.h"
#include "node/server/member/status/onlooker.h"
#include "node/server/member/peers/round_trips.h"
#include "node/server/member/status/status.h"
#include <stdio.h>

#define MEMBER_SILENCE_MS 3000

static json_t *spell(struct bytes text, size_t len, bool ascii)
{
    char out[4 * PANEL_TEXT_MAX + sizeof "..."];
    size_t at = 0;
    for (size_t i = 0; i < len; i++) {
        uint8_t byte = text.base[i];
        if (byte < ' ' || (ascii && byte > '~'))
            at += (size_t)snprintf(out + at, sizeof out - at, "\\x%02x", byte);
        else
            out[at++] = (char)byte;
    }
    snprintf(out + at, sizeof out - at, "%s", len < text.len ? "..." : "");
    return json_string(out);
}

json_t *panel_text(struct bytes text)
{
    size_t len = text.len < PANEL_TEXT_MAX ? text.len : PANEL_TEXT_MAX;
    while (len < text.len && len > PANEL_TEXT_MAX - 3 && (text.base[len] & 0xc0) == 0x80)
        len--; /* Not within a character. */
    json_t *json = spell(text, len, false);
    return json != NULL ? json : spell(text, len, true);
}

json_int_t panel_age(uint64_t since, uint64_t now)
{
    return now > since ? (json_int_t)(now - since) : 0;
}

static json_t *words(const char *text)
{
    return panel_text(bytes_of_text(text));
}

static json_t *number_unless(uint64_t n, uint64_t unknown)
{
    return n == unknown ? json_null() : json_integer((json_int_t)n);
}

json_t *panel_node(struct server *s, const struct node_status *status)
{
    return json_pack("{sI so sI sI sI sI sI sI sI}", "id", (json_int_t)status->id, "cluster",
                     words(server_config(s)->cluster_name), "now_ms", (json_int_t)uv_now(server_loop(s)), "started_ms",
                     (json_int_t)server_started_ms(s), "leader", (json_int_t)status->leader, "term",
                     (json_int_t)status->raft.term, "keys", (json_int_t)status->keys, "sessions",
                     (json_int_t)status->sessions, "slow_us", (json_int_t)server_config(s)->slowlog_log_slower_than);
}

/* ---- Members ---- */

static json_t *account_json(const struct account *a)
{
    if (a == NULL)
        return json_null();
    return json_pack("{so sb so sI so sI sI}", "holdfast_version", panel_text(a->version), "ready",
                     bytes_begin(a->readyz, "ready"), "readyz", panel_text(a->readyz), "behind", (json_int_t)a->behind,
                     "disk_free_bytes", number_unless(a->disk_free_bytes, ACCOUNT_UNKNOWN), "connected_clients",
                     (json_int_t)a->n_clients, "blocked_clients", (json_int_t)a->n_blocked);
}

static json_t *member_json(const struct node_member *m, bool silent, const struct account *account)
{
    return json_pack("{sI so sb sb sb so so so so}", "id", (json_int_t)m->id, "address", words(m->client_address),
                     "voter", m->voter, "linked", m->linked, "silent", silent, "trouble", words(m->trouble), "heard_ms",
                     number_unless(m->last_heard_ms, UINT64_MAX), "round_trip_us", number_unless(m->round_trip_us, 0),
                     "says", account_json(account));
}

json_t *panel_members(struct server *s, const struct node_status *status, const struct peers_told *told)
{
    json_t *list = json_array();
    for (size_t i = 0; i < status->n_members; i++) {
        const struct node_member *m = &status->members[i];
        bool should_speak = status->leader == status->id || round_trips_reach(server_node(s), m->id);
        bool silent = should_speak && m->last_heard_ms > MEMBER_SILENCE_MS;
        json_array_append_new(list, member_json(m, silent, told->accounts[i]));
    }
    return list;
}

json_t *panel_leaders(struct server *s)
{
    json_t *list = json_array();
    const struct leadership *l;
    for (size_t i = 0; (l = leaders_at(node_leaders(server_node(s)), i)) != NULL; i++)
        json_array_append_new(list, json_pack("{sI sI sI}", "leader", (json_int_t)l->leader, "term",
                                              (json_int_t)l->term, "since_ms", (json_int_t)l->since_ms));
    return list;
}
