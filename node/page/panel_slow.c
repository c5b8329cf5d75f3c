/* panel_slow.c - of a request's words nothing is passed on: they only find its row, and the name is the table's. */
#include "node/conn/server.h"
#include "node/conn/slow.h"
#include "node/dispatch/table.h"
#include "node/page/panels.h"

static json_t *entry_json(uint64_t node, const struct slow_entry *e, struct bytes client, struct bytes name)
{
    json_t *phases = json_object();
    for (unsigned i = 0; i < PHASES_N; i++)
        if (e->phases.us[i] > 0)
            json_object_set_new(phases, phase_name((enum phase)i), json_integer((json_int_t)e->phases.us[i]));
    return json_pack("{sI sI sI ss so so so}", "node", (json_int_t)node, "time", (json_int_t)e->wall_s, "us",
                     (json_int_t)e->us, "command", e->row != NULL ? e->row->name : "?", "address", panel_text(client),
                     "name", panel_text(name), "phases", phases);
}

static json_t *own_json(uint64_t node, const struct slow_entry *e)
{
    struct bytes name = bytes_at(e->name_len > 0 ? e->bytes + e->args_len : NULL, e->name_len);
    return entry_json(node, e, bytes_of_text(e->client), name);
}

/* ---- What another has told ---- */

static struct bytes bytes_of(const struct resp_value *v)
{
    return v->type == RESP_BULK ? bytes_at(v->bytes, v->len) : bytes_of_text("");
}

/* Of a map in RESP2; an empty value unless it has this type. */
static const struct resp_value *field(const struct resp_value *map, const char *name, enum resp_type type)
{
    static const struct resp_value none;
    for (int64_t i = 0; map->type == RESP_ARRAY && i + 1 < map->n; i += 2)
        if (bytes_equal(bytes_of(&map->parts[i]), bytes_of_text(name)) && map->parts[i + 1].type == type)
            return &map->parts[i + 1];
    return &none;
}

static const struct command_row *row_of(const struct resp_value *words)
{
    if (words->n == 0)
        return NULL;
    struct bytes word = bytes_of(&words->parts[0]);
    const struct command_row *row = commands_find(word.base, word.len);
    if (row == NULL || (row->flags & ROW_CONTAINER) == 0 || words->n == 1)
        return row;
    word = bytes_of(&words->parts[1]);
    return commands_find_sub(row, word.base, word.len);
}

static json_t *told_json(uint64_t node, const struct resp_value *map)
{
    struct slow_entry e = {.wall_s = field(map, "time", RESP_INT)->n,
                           .us = (uint64_t)field(map, "us", RESP_INT)->n,
                           .row = row_of(field(map, "command", RESP_ARRAY))};
    for (unsigned i = 0; i < PHASES_N; i++)
        e.phases.us[i] = (uint64_t)field(map, phase_name((enum phase)i), RESP_INT)->n;
    return entry_json(node, &e, bytes_of(field(map, "client", RESP_BULK)), bytes_of(field(map, "name", RESP_BULK)));
}

json_t *panel_slow(struct server *s, const struct node_status *status, const struct peers_told *told)
{
    json_t *list = json_array();
    for (size_t i = 0; i < PEERS_SLOW_MAX && i < server_slow(s)->n; i++)
        json_array_append_new(list, own_json(status->id, slow_at(server_slow(s), i)));
    for (size_t m = 0; m < status->n_members; m++)
        for (int64_t i = 0; told->slow[m] != NULL && i < PEERS_SLOW_MAX && i < told->slow[m]->n; i++)
            json_array_append_new(list, told_json(status->members[m].id, &told->slow[m]->parts[i]));
    return list;
}
