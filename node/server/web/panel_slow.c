/* panel_slow.c - what a member calls a command is not passed on: it only finds the row, and the name is the table's. */
#include "node/server/dispatch/table.h"
#include "node/server/member/status/status.h"
#include "node/server/web/panels.h"

static json_t *entry_json(uint64_t node, const struct account_slow *e)
{
    const struct command_row *row = commands_find(e->command.base, e->command.len);
    json_t *phases = json_object();
    for (unsigned i = 0; i < PHASES_N; i++)
        if (e->phases.us[i] > 0)
            json_object_set_new(phases, phase_name((enum phase)i), json_integer((json_int_t)e->phases.us[i]));
    return json_pack("{sI sI sI ss so so so}", "node", (json_int_t)node, "time", (json_int_t)e->wall_s, "us",
                     (json_int_t)e->us, "command", row != NULL ? row->name : "?", "address", panel_text(e->address),
                     "name", panel_text(e->name), "phases", phases);
}

json_t *panel_slow(const struct node_status *status, const struct peers_told *told)
{
    json_t *list = json_array();
    for (size_t m = 0; m < status->n_members; m++)
        for (size_t i = 0; told->accounts[m] != NULL && i < told->accounts[m]->n_slow; i++)
            json_array_append_new(list, entry_json(status->members[m].id, &told->accounts[m]->slow[i]));
    return list;
}
