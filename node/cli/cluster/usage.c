/* usage.c - the node decides which users the caller may see. Each node reports only its own connections. */
#include "node/cli/cluster/usage.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/json.h"
#include "node/cli/base/view.h"
#include "node/client/channel.h"
#include "node/health/near_limits.h"
#include "store/base/escape.h"
#include "store/codec/user.h"
#include <inttypes.h>
#include <string.h>

#define POLL_MS 50
#define NAMED_PERCENT 10 /* A user who holds less of what is in use is not the cause. */
#define NAME_BYTES 200

/* Returns 0 if the reply is missing, or is an error. */
static int64_t count_limits(const struct resp_value *reply)
{
    return reply != NULL && reply->type == RESP_ARRAY ? reply->n : 0;
}

static bool is_limit(const struct resp_value *limit, const char *name)
{
    return strcmp(view_text(limit, "limit"), name) == 0;
}

static const struct resp_value *largest_holder(const struct resp_value *limit)
{
    static const struct resp_value nobody = {.type = RESP_MAP};
    const struct resp_value *users = view_field(limit, "users");
    return users != NULL && users->type == RESP_ARRAY && users->n > 0 ? &users->parts[0] : &nobody;
}

/* ret[i] is for r->nodes[i], and has no reply if that node is down or is listed twice. `user` may be NULL. */
static void ask_usage(const struct ctl *ctl, const struct report *r, const char *user, struct ask ret[CLIENT_NODES_MAX])
{
    for (int i = 0; i < r->n_nodes; i++) {
        ret[i] = (struct ask){.address = r->nodes[i].address};
        if (r->nodes[i].up && report_node_by_id(r, r->nodes[i].id) == &r->nodes[i])
            ask_all(ctl, &ret[i], 1, user != NULL ? 3 : 2, (const char *const[]){"ACL", "USAGE", user});
    }
}

/* ---- The notes of `holdfast status` ---- */

static void add_note(struct report *r, const struct report_node *node, const struct resp_value *limit, json_t *list)
{
    char name[NAME_BYTES];
    const char *user = view_text(largest_holder(limit), "user");
    int64_t held = view_int(largest_holder(limit), "held"), used = view_int(limit, "used");
    int64_t max = view_int(limit, "max");
    bool is_local = is_limit(limit, "connections");
    if (!limit_is_near((double)used, (double)max) || (double)held * 100 < (double)used * NAMED_PERCENT)
        return;
    escape_line(bytes_of_text(user), name, sizeof name);
    report_find(r, FINDING_NOTE, "the user %s holds %" PRId64 " of the %" PRId64 " %s in use%s%s", name, held, used,
                view_text(limit, "limit"), is_local ? " on " : "", is_local ? node->name : "");
    if (is_limit(limit, "sessions"))
        report_advise(r, "if they have leaked, stop its programs, and run 'holdfast session kill %s'", name);
    else if (is_limit(limit, "data_bytes"))
        report_advise(r, "see 'holdfast user show %s' for what its data consists of", name);
    else if (is_local)
        report_advise(
            r, "if they have leaked, restart its programs, or run 'holdfast call --nodes %s CLIENT KILL USER %s'",
            node->address, name);
    else
        report_advise(r, "see 'holdfast user show %s', and correct its programs", name);
    json_array_append_new(
        list, json_pack("{s:o, s:o, s:I, s:I, s:o, s:I}", "limit", report_json_text(view_text(limit, "limit")), "node",
                        is_local ? json_integer(node->id) : json_null(), "used", (json_int_t)used, "max",
                        (json_int_t)max, "user", ctl_json_bytes(user, strlen(user)), "held", (json_int_t)held));
}

json_t *usage_add_notes(const struct ctl *ctl, struct report *r)
{
    struct ask asks[CLIENT_NODES_MAX];
    json_t *list = json_array();
    if (!r->has_near_limit)
        return list;
    ask_usage(ctl, r, NULL, asks);
    for (int i = 0; i < r->n_nodes; i++)
        for (int64_t l = 0; l < count_limits(asks[i].reply); l++)
            if (is_limit(&asks[i].reply->parts[l], "connections") ||
                (r->leader >= 0 && r->nodes[i].id == r->nodes[r->leader].id))
                add_note(r, &r->nodes[i], &asks[i].reply->parts[l], list);
    ask_release(asks, (size_t)r->n_nodes);
    return list;
}

/* ---- One user ---- */

static void add_holdings(json_t *holdings, const struct resp_value *reply)
{
    for (int64_t l = 0; l < count_limits(reply); l++) {
        const char *name = view_text(&reply->parts[l], "limit");
        int64_t held = view_int(largest_holder(&reply->parts[l]), "held");
        int64_t others = json_integer_value(json_object_get(holdings, name));
        bool is_local = strcmp(name, "connections") == 0;
        json_object_set_new(holdings, name, json_integer(is_local ? others + held : held > others ? held : others));
    }
}

json_t *usage_of_user(const struct ctl *ctl, const char *user)
{
    struct ask asks[CLIENT_NODES_MAX];
    struct report r;
    struct ctl briefly = *ctl;
    json_t *holdings = json_object();
    briefly.timeout_ms = effective_timeout_ms(ctl->options, QUICK_TIMEOUT_MS);
    if (report_gather(&briefly, &r) == 0) {
        ask_usage(&briefly, &r, user, asks);
        for (int i = 0; i < r.n_nodes; i++)
            add_holdings(holdings, asks[i].reply);
        ask_release(asks, (size_t)r.n_nodes);
    }
    report_release(&r);
    if (json_object_size(holdings) > 0)
        return holdings;
    json_decref(holdings);
    return NULL;
}

int64_t usage_count_sessions(const struct ctl *ctl, const char *user)
{
    struct resp_value *reply = NULL;
    client_call(ctl->client, false, 3, (const char *const[]){"ACL", "USAGE", user}, NULL, &reply);
    int64_t n = -1;
    for (int64_t l = 0; l < count_limits(reply); l++)
        if (is_limit(&reply->parts[l], "sessions"))
            n = view_int(largest_holder(&reply->parts[l]), "held");
    resp_value_free(reply);
    return n;
}

enum ctl_exit usage_await_no_sessions(const struct ctl *ctl, const char *user)
{
    int64_t n, fewest = INT64_MAX, deadline_ms = INT64_MAX;
    while ((n = usage_count_sessions(ctl, user)) > 0 && (n < fewest || channel_now_ms() < deadline_ms)) {
        if (n < fewest) {
            fewest = n;
            deadline_ms = channel_now_ms() + effective_timeout_ms(ctl->options, 0);
        }
        channel_pause(POLL_MS);
    }
    if (n < 0)
        return ctl_say(CTL_UNKNOWN, "cannot confirm that the sessions have ended; see 'holdfast session list %s'",
                       user);
    if (n > 0)
        return ctl_say(CTL_NO,
                       "the user %s still has %" PRId64 " session%s; if its programs open new ones, stop them or run "
                       "'holdfast user disable %s', and repeat this command",
                       user, n, n == 1 ? "" : "s", user);
    return CTL_OK;
}

void usage_note_locks(const struct ctl *ctl, const char *rules)
{
    struct user_pattern p;
    for (struct bytes rest = bytes_of_text(rules); user_next_pattern(&rest, ACCESS_WRITE, &p);) {
        char prefix[USER_BYTES_MAX];
        size_t len = glob_plain_head(p.glob).len;
        struct resp_value *list = NULL;
        snprintf(prefix, sizeof prefix, "%.*s", (int)p.glob.len, p.glob.base);
        if (len > 0 && len < sizeof prefix && strcmp(prefix + len, "*") == 0)
            client_call(ctl->client, false, 4, (const char *const[]){"LOCK", "LIST", "MATCH", prefix}, NULL, &list);
        if (list != NULL && list->type == RESP_ARRAY && list->n > 0) {
            prefix[len] = '\0';
            ctl_note("locks that start with '%s' and are still held: %" PRId64, prefix, list->n);
            fputs("If no other user needs them, run: holdfast lock break --prefix ", stderr);
            escape_print_shell_word(stderr, prefix);
            fprintf(stderr, "%s\n", namespace_opt_out());
        }
        resp_value_free(list);
    }
}

static void note_schedule(const struct resp_value *schedule, bool has_lost_login)
{
    bool is_stopped = view_int(schedule, "stopped") != 0;
    if (!is_stopped && !has_lost_login)
        return;
    fputs(is_stopped ? "One of its schedules has stopped. To take it over, run: holdfast schedule resume "
                     : "One of its schedules goes on until the upgrade ends. To stop it, run: holdfast schedule pause ",
          stdout);
    escape_print_shell_word(stdout, view_text(schedule, "name"));
    puts(namespace_opt_out());
}

void usage_note_schedules(const struct ctl *ctl, const char *user, bool has_lost_login)
{
    struct resp_value *page = nullptr;
    for (struct bytes from = bytes_of_text(""); from.base != nullptr;) {
        struct resp_value *previous = page;
        page = nullptr;
        client_call(ctl->client, false, 4, (const char *const[]){"SCHEDULE", "LIST", "FROM", (const char *)from.base},
                    (const size_t[]){strlen("SCHEDULE"), strlen("LIST"), strlen("FROM"), from.len}, &page);
        resp_value_free(previous);
        if (page == nullptr || page->type != RESP_ARRAY || page->n != 2) {
            ctl_note("cannot list the schedules of %s; see 'holdfast schedule list'", user);
            break;
        }
        for (int64_t i = 0; i < page->parts[1].n; i++)
            if (strcmp(view_text(&page->parts[1].parts[i], "user"), user) == 0)
                note_schedule(&page->parts[1].parts[i], has_lost_login);
        from = bytes_at(page->parts[0].type == RESP_BULK ? page->parts[0].bytes : nullptr, page->parts[0].len);
    }
    resp_value_free(page);
}
