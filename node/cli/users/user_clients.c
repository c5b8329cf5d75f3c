/* user_clients.c - a client that connects for each request may have no connection at the moment of the check. So a
 * client is live until it has been gone for LIVE_MS. The check waits that long for one that has just been stopped. */
#include "node/cli/users/user_clients.h"
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include "node/cli/setup/file.h"
#include "node/cli/users/role.h"
#include "node/client/leader_conn.h"
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>

constexpr int LIVE_MS = 3000;

/* The value of " NAME=" in a line, up to the next blank. */
static struct path field(const char *line, const char *name)
{
    const char *at = strstr(line, path_format(" %s=", name).text), *value = at != nullptr ? strchr(at, '=') + 1 : "";
    return path_format("%.*s", (int)strcspn(value, " "), value);
}

static json_int_t number(const char *line, const char *name)
{
    return strtoll(field(line, name).text, nullptr, 10);
}

static void take_line(struct old_clients *c, const char *line)
{
    if (field(line, "addr").text[0] != '\0') {
        json_array_append_new(c->list, json_pack("{s:s, s:I, s:I, s:I}", "address", field(line, "addr").text, "node",
                                                 number(line, "node"), "connections", number(line, "connections"),
                                                 "idle_ms", number(line, "idle-ms")));
        return;
    }
    if (number(line, "wait-left-ms") > c->wait_left_ms)
        c->wait_left_ms = number(line, "wait-left-ms");
    for (size_t i = 0; i < c->n_silent; i++)
        if (c->silent[i] == number(line, "node"))
            c->silent[i] = c->silent[--c->n_silent];
}

enum ctl_exit old_clients_get(const struct ctl *ctl, const char *user, struct old_clients *ret)
{
    struct resp_value *reply = nullptr;
    struct members members = {0};
    *ret = (struct old_clients){.list = json_array()};
    enum ctl_exit status = ctl_call(ctl, false, 3, (const char *const[]){"ACL", "OLDLOGINS", user}, nullptr, &reply);
    if (status == CTL_OK && !leader_conn_reply_is(reply, "ERR") && (status = ctl_reply(&reply)) == CTL_OK) {
        ret->is_known = true;
        status = members_get(ctl, &members);
    }
    for (; ret->n_silent < members.n; ret->n_silent++)
        ret->silent[ret->n_silent] = members.all[ret->n_silent].id;
    struct bytes rest = ret->is_known ? bytes_at(reply->bytes, reply->len) : bytes_of_text("");
    for (struct bytes line; role_next(&rest, '\n', &line);)
        take_line(ret, path_format(" %.*s", (int)line.len, line.base).text);
    resp_value_free(reply);
    return status;
}

static json_int_t number_at(const struct old_clients *c, size_t i, const char *name)
{
    return json_integer_value(json_object_get(json_array_get(c->list, i), name));
}

enum ctl_exit old_clients_print(const struct old_clients *c)
{
    struct table t = {.columns = (struct table_column[3]){{0}}, .n_columns = 3};
    if (json_array_size(c->list) > 0 && table_row(&t, SCREEN_PLAIN)) {
        fputs("client", table_cell(&t));
        fputs("node", table_cell(&t));
        fputs("old password", table_cell(&t));
    }
    for (size_t i = 0; i < json_array_size(c->list) && table_row(&t, SCREEN_PLAIN); i++) {
        json_int_t n = number_at(c, i, "connections"), idle_s = (number_at(c, i, "idle_ms") + 999) / 1000;
        fputs(json_string_value(json_object_get(json_array_get(c->list, i), "address")), table_cell(&t));
        fprintf(table_cell(&t), "%" JSON_INTEGER_FORMAT, number_at(c, i, "node"));
        if (n > 0)
            fprintf(table_cell(&t), "in use by %" JSON_INTEGER_FORMAT " connection%s", n, n == 1 ? "" : "s");
        else
            fprintf(table_cell(&t), "last used %s ago", duration_text(1000 * idle_s, false).text);
    }
    enum ctl_exit status = table_flush(&t);
    for (size_t i = 0; i < c->n_silent; i++)
        printf("Node %" PRId64 " has not reported, so its clients may still use the old password.\n", c->silent[i]);
    return status;
}

static bool has_live(const struct old_clients *c)
{
    for (size_t i = 0; i < json_array_size(c->list); i++)
        if (number_at(c, i, "idle_ms") < LIVE_MS)
            return true;
    return c->n_silent > 0;
}

enum ctl_exit old_clients_demand_none(const struct ctl *ctl, const char *user)
{
    struct old_clients c = {0};
    enum ctl_exit status = option_given(ctl->options, "force") ? CTL_OK : old_clients_get(ctl, user, &c);
    if (status == CTL_OK && has_live(&c)) {
        json_decref(c.list);
        poll(nullptr, 0, LIVE_MS + LIVE_MS / 4);
        status = old_clients_get(ctl, user, &c);
    }
    if (status == CTL_OK && has_live(&c)) {
        old_clients_print(&c);
        status = ctl_say(CTL_REFUSED,
                         "the current rotation of %s is still waiting for these clients, and nothing was changed; give "
                         "them the new password, or add --force to cut them off",
                         user);
    }
    json_decref(c.list);
    return status;
}
