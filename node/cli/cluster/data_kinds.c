/* data_kinds.c - a user's full quota is only a note, because the cluster still serves everyone else. */
#include "node/cli/cluster/data_kinds.h"
#include "node/cli/base/view.h"
#include "node/cli/cluster/ask.h"
#include "node/client/channel.h"
#include "node/health/near_limits.h"
#include "store/base/escape.h"
#include "store/codec/usage.h"
#include <inttypes.h>

#define POLL_MS 20
#define USERS_NAMED_MAX 5
#define TEXT_BYTES 256

static bool has_maps(const struct resp_value *reply)
{
    return reply != NULL && reply->type == RESP_ARRAY && reply->n > 0;
}

const char *data_kinds_describe(const struct resp_value *map, char ret[DATA_KINDS_TEXT_BYTES])
{
    const char *separator = " (";
    int len = sprintf(ret, "%" PRId64 " bytes", view_int(map, "bytes"));
    for (enum usage_kind kind = 0; kind < USAGE_KINDS; kind++) {
        if (view_int(map, usage_kind_name(kind)) == 0)
            continue;
        len += sprintf(ret + len, "%s%s: %" PRId64, separator, usage_kind_name(kind),
                       view_int(map, usage_kind_name(kind)));
        separator = ", ";
    }
    strcpy(ret + len, separator[0] == ',' ? ")" : "");
    return ret;
}

static const char *advice_for(const struct resp_value *map)
{
    static const char *const advice[USAGE_KINDS] = {
        [USAGE_KEYS] = "delete keys with 'holdfast del --prefix TEXT', or give them a TTL",
        [USAGE_COLLECTIONS] = "trim or delete lists, hashes, sets and streams",
        [USAGE_VERSIONS] = "as an administrator, keep fewer versions with 'holdfast versions keep PREFIX --last N', or "
                           "delete them with "
                           "'holdfast versions stop PREFIX'",
        [USAGE_LOCKS] = "see 'holdfast lock list'; as an administrator, release leaked locks with 'holdfast lock break "
                        "--prefix TEXT'",
        [USAGE_JOBS] = "see 'holdfast queue list'; start workers for waiting jobs, and delete finished ones with "
                       "'holdfast queue remove'",
        [USAGE_RUNS] = "delete finished runs with 'holdfast workflow delete --prefix TEXT'"};
    enum usage_kind largest = USAGE_KEYS;
    for (enum usage_kind kind = 0; kind < USAGE_KINDS; kind++)
        largest = view_int(map, usage_kind_name(kind)) > view_int(map, usage_kind_name(largest)) ? kind : largest;
    return advice[largest];
}

/* The names may take little of the quota, if sessions or scripts fill it. */
static void note_cluster(struct report *r, const struct resp_value *map)
{
    char kinds[DATA_KINDS_TEXT_BYTES];
    int64_t used = report_number(&r->nodes[r->leader], "data_bytes");
    if (!limit_is_near((double)used, (double)report_number(&r->nodes[r->leader], "data_quota_bytes")))
        return;
    report_find(r, FINDING_NOTE, "the data has %s, and %" PRId64 " bytes of sessions, scripts and indexes",
                data_kinds_describe(map, kinds), used > view_int(map, "bytes") ? used - view_int(map, "bytes") : 0);
    report_advise(r, "%s", view_int(map, "bytes") > used / 2 ? advice_for(map) : "see 'holdfast call ACL USAGE'");
}

static bool note_user(struct report *r, const struct resp_value *map)
{
    char kinds[DATA_KINDS_TEXT_BYTES], name[TEXT_BYTES];
    int64_t used = view_int(map, "quota-used"), quota = view_int(map, "quota");
    if (strcmp(view_text(map, "user"), view_text(map, "quota-user")) != 0 ||
        !limit_is_near((double)used, (double)quota))
        return false;
    escape_line(bytes_of_text(view_text(map, "user")), name, sizeof name);
    report_find(r, FINDING_NOTE, "the user %s %s its quota of %" PRId64 " bytes%s: it has %s", name,
                used < quota ? "is close to" : "has reached", quota, used < quota ? "" : ", so its writes are rejected",
                data_kinds_describe(map, kinds));
    report_advise(r, "%s; or raise the quota with 'holdfast user change %s --quota SIZE'", advice_for(map), name);
    return true;
}

void data_kinds_add_notes(const struct ctl *ctl, struct report *r)
{
    if (r->leader < 0)
        return;
    struct ask ask = {.address = r->nodes[r->leader].address};
    ask_all(ctl, &ask, 1, 2, (const char *const[]){"ACL", "QUOTA"});
    for (int64_t i = 0, n_named = 0; has_maps(ask.reply) && i < ask.reply->n && n_named < USERS_NAMED_MAX; i++) {
        if (view_field(&ask.reply->parts[i], "user") == NULL)
            note_cluster(r, &ask.reply->parts[i]);
        else
            n_named += note_user(r, &ask.reply->parts[i]);
    }
    ask_release(&ask, 1);
}

struct resp_value *data_kinds_of_user(const struct ctl *ctl, const char *user)
{
    int64_t deadline_ms = channel_now_ms() + effective_timeout_ms(ctl->options, 0);
    for (;; channel_pause(POLL_MS)) {
        struct resp_value *reply = NULL;
        client_call(ctl->client, false, 3, (const char *const[]){"ACL", "QUOTA", user}, NULL, &reply);
        bool has_map = has_maps(reply);
        if (has_map && (view_int(&reply->parts[0], "counted") != 0 || channel_now_ms() >= deadline_ms))
            return reply;
        resp_value_free(reply);
        if (!has_map)
            return NULL;
    }
}

void data_kinds_warn_if_full(const struct ctl *ctl, const char *user)
{
    struct resp_value *reply = data_kinds_of_user(ctl, user);
    int64_t used = reply != NULL ? view_int(reply->parts, "quota-used") : 0;
    fflush(stdout);
    if (used > 0 && used >= view_int(reply->parts, "quota"))
        ctl_note("its prefixes already hold %" PRId64 " bytes, so the writes of all users within these "
                 "prefixes are now rejected",
                 used);
    resp_value_free(reply);
}
