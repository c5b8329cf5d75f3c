/* live.c - one round of MEMBER LIST, so that a cluster that is down delays a command by one timeout. */
#include "node/cli/setup/live.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/setup/client_profile.h"
#include <stdlib.h>
#include <string.h>

bool live_is_off(const struct ctl *ctl)
{
    const char *value = getenv("HOLDFAST_OFFLINE");
    return option_given(ctl->options, "offline") || (value != NULL && value[0] != '\0' && strcmp(value, "0") != 0);
}

static void take_reply(struct live *l, const struct machine *m, const struct ask *ask)
{
    struct members list;
    if (ask->reply == NULL || !members_from_reply(ask->reply, &list)) {
        bool is_error = ask->reply != NULL && ask->reply->type == RESP_ERROR;
        if (l->why[0] == '\0' || is_error || ask_got_error(ask)) /* A rejection says more than silence. */
            snprintf(l->why, sizeof l->why, "%s (%.100s: %.200s)",
                     cause_is_denial(ask->cause) ? "the cluster rejects the login, so the directory may be outdated"
                                                 : "the cluster could not be reached",
                     ask->address, is_error ? ask->reply->bytes : ask->why);
        return;
    }
    bool has_leader = false, is_leader = false;
    for (const struct member *each = list.all; each < list.all + list.n; each++) {
        has_leader |= each->leader != 0;
        is_leader |= each->leader != 0 && strcmp(each->client_address, ask->address) == 0;
    }
    if (!l->is_known || is_leader || (has_leader && !l->has_leader))
        l->members = list;
    l->is_known = true;
    l->has_leader |= has_leader;
    l->respondents.all[l->respondents.n++] = *m;
}

void live_ask(const struct ctl *ctl, const struct inventory *v, const struct machine *other, struct live *ret)
{
    struct machines list = v->roster.machines;
    struct machine_text addresses[MACHINES_MAX];
    struct ask asks[MACHINES_MAX];
    *ret = (struct live){0};
    if (live_is_off(ctl)) {
        strcpy(ret->why, "--offline or HOLDFAST_OFFLINE is set");
        return;
    }
    if (other != NULL && list.n < MACHINES_MAX)
        list.all[list.n++] = *other;
    for (size_t i = 0; i < list.n; i++) {
        addresses[i] = machine_address(&list.all[i], PORT_CLIENT);
        asks[i] = (struct ask){.address = addresses[i].text};
    }
    struct command_line options = *ctl->options; /* With a timeout of its own, a slow name lookup cannot extend it. */
    struct ctl briefly = *ctl;
    options.timeout_ms = briefly.timeout_ms = effective_timeout_ms(ctl->options, QUICK_TIMEOUT_MS);
    briefly.options = &options;
    client_profile_use(v->dir);
    ask_all(&briefly, asks, list.n, 2, (const char *const[]){"MEMBER", "LIST"});
    for (size_t i = 0; i < list.n; i++)
        take_reply(ret, &list.all[i], &asks[i]);
    ask_release(asks, list.n);
}

bool live_is_at(const struct member *member, const struct machine *m)
{
    return strcmp(member->peer_address, machine_address(m, PORT_PEER).text) == 0;
}

const struct member *live_find_holder(const struct live *l, const struct machine *m)
{
    const struct member *found = members_find(&l->members, m->id);
    if (found == NULL)
        found = members_find_at(&l->members, machine_address(m, PORT_PEER).text);
    for (size_t i = 0; found == NULL && i < l->members.n; i++)
        if (machine_succeeds(m, l->members.all[i].id))
            found = &l->members.all[i];
    return found;
}
