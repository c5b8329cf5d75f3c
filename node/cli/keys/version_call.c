/* version_call.c - the third word of a request is the key or prefix that it concerns. */
#include "node/cli/keys/version_call.h"
#include "node/client/fields.h"
#include "node/client/leader_conn.h"
#include "store/base/escape.h"
#include <inttypes.h>

#define PAGE_ITEMS 1000

enum ctl_exit version_call_target(struct ctl_request *r, const char *option)
{
    static const char *const words[] = {[MOMENT_NUMBER] = "REVISION", [MOMENT_TIME] = "TIME", [MOMENT_AGO] = "AGO"};
    struct moment moment;
    if (moment_parse(option, option_text(r->ctl->options, option), "a revision", &moment) != CTL_OK)
        return CTL_USAGE;
    ctl_request_add(r, "%s %" PRId64, words[moment.kind], moment.kind == MOMENT_TIME ? moment.time_ms : moment.number);
    return CTL_OK;
}

int64_t version_call_level(const struct ctl *ctl)
{
    struct resp_value *info = nullptr;
    client_call(ctl->client, false, 2, (const char *const[]){"INFO", "holdfast"}, nullptr, &info);
    bool is_text = info != nullptr && (info->type == RESP_BULK || info->type == RESP_VERBATIM);
    int64_t level = is_text ? fields_int(info->bytes, "feature_level") : 0;
    resp_value_free(info);
    return level;
}

struct version_limits version_call_limits(const struct ctl *ctl, const char *name)
{
    struct resp_value *rules = NULL;
    const struct resp_value *longest = NULL;
    client_call(ctl->client, false, 2, (const char *const[]){"VERSIONS", "RULES"}, NULL, &rules);
    for (int64_t i = 0; rules != NULL && rules->type == RESP_ARRAY && i < rules->n; i++) {
        const char *prefix = view_text(&rules->parts[i], "prefix");
        if (bytes_begin(bytes_of_text(name), prefix) &&
            (longest == NULL || strlen(prefix) > strlen(view_text(longest, "prefix"))))
            longest = &rules->parts[i];
    }
    struct version_limits limits = {.last = -1, .has_failed = rules == NULL || rules->type != RESP_ARRAY};
    if (longest != NULL)
        limits = (struct version_limits){view_int(longest, "last"), view_int(longest, "for"),
                                         strcmp(view_text(longest, "prefix"), name) == 0};
    resp_value_free(rules);
    return limits;
}

static void advise(const struct ctl *ctl, const char *name)
{
    int64_t last = version_call_limits(ctl, name).last;
    if (last == 0)
        return;
    if (last < 0)
        fputs("holdfast: to keep versions from now on, an administrator runs: holdfast versions keep ", stderr);
    else
        fprintf(stderr, "holdfast: to see the versions that are kept, run: holdfast versions list %s",
                option_given(ctl->options, "prefix") ? "--prefix " : "");
    escape_print_shell_word(stderr, name);
    fputs(namespace_opt_out(), stderr);
    if (ctl->options->database != NULL)
        fprintf(stderr, " --database %s", ctl->options->database);
    fputc('\n', stderr);
}

enum ctl_exit version_call_send(const struct ctl_request *r, struct resp_value **ret)
{
    const char *name = r->argc > 2 ? r->argv[2] : "";
    *ret = NULL;
    if (strcmp(r->argv[1], "KEEP") == 0 && ctl_check_prefix(name) != CTL_OK)
        return CTL_USAGE;
    enum ctl_exit status = ctl_request_call(r, ret);
    if (status != CTL_OK || (*ret)->type != RESP_ERROR)
        return status;
    bool is_unknown = leader_conn_reply_is(*ret, "NOVERSION");
    status = ctl_reply(ret);
    if (is_unknown)
        advise(r->ctl, name);
    return status;
}

/* Without the permission, this returns CTL_OK with NULL in *ret. */
static enum ctl_exit try_read(const struct ctl_request *r, struct resp_value **ret)
{
    *ret = NULL;
    int rc = client_call(r->ctl->client, false, r->argc, r->argv, r->lens, ret);
    return rc == 0 || rc == CLIENT_EDENIED ? CTL_OK : ctl_failed(r->ctl, rc);
}

bool version_pages_next(struct version_pages *p, enum ctl_exit *status)
{
    struct resp_value *previous = p->page;
    if (*status != CTL_OK || (previous != NULL && previous->parts[0].type == RESP_NIL))
        return false;
    if (previous == NULL)
        p->argc = p->call->argc;
    p->call->argc = p->argc;
    ctl_request_add(p->call, "COUNT %d", PAGE_ITEMS);
    if (previous != NULL && previous->parts[0].bytes != NULL)
        ctl_request_add(p->call, "%s %.*s", p->cursor_word, (int)previous->parts[0].len, previous->parts[0].bytes);
    else if (previous != NULL)
        ctl_request_add(p->call, "%s %" PRId64, p->cursor_word, previous->parts[0].n);
    *status = p->ignores_errors ? try_read(p->call, &p->page) : version_call_send(p->call, &p->page);
    resp_value_free(p->keeps_pages ? NULL : previous);
    if (*status != CTL_OK || p->page == NULL || p->page->type == RESP_ERROR)
        return false;
    p->items = p->page->type == RESP_ARRAY && p->page->n >= 2 ? &p->page->parts[p->page->n - 1] : NULL;
    if (p->items == NULL || p->items->type != RESP_ARRAY)
        *status = ctl_surprised();
    for (int64_t i = 0; *status == CTL_OK && !p->keeps_namespace && i < p->items->n; i++)
        namespace_strip_field(&p->items->parts[i], "key");
    return *status == CTL_OK;
}
