/* job_call.c - requests, error replies and pagination for the job commands. */
#include "node/cli/jobs/job_call.h"
#include "node/client/channel.h"
#include "node/cli/base/outage.h"
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "node/client/leader_conn.h"
#include "node/cli/base/text.h"
#include <inttypes.h>
#include <string.h>

/* A node that is cut off cannot wake its clients, so a long wait is split into requests that can change nodes. */
#define BLOCK_MS_MAX 10000

enum ctl_exit job_run_verb(struct ctl *ctl)
{
    bool names_run = strcmp(ctl->command->name, "workflow") == 0 && strcmp(ctl->argv[0], "start") != 0;
    if (ctl->argc > 1)
        ctl->argv[1] = names_run ? namespace_run(ctl->argv[1]) : namespace_name(ctl->argv[1]);
    return ctl_run_verb(ctl);
}

const char *job_call_prefix(const char *prefix)
{
    return (prefix == NULL || prefix[0] == '\0') && namespace_prefix()[0] != '\0' ? namespace_prefix() : prefix;
}

/* ---- Sending ---- */

enum ctl_exit job_call_check(struct resp_value **reply)
{
    const struct resp_value *error = *reply;
    if (error->type != RESP_ERROR)
        return CTL_OK;
    enum ctl_exit status = leader_conn_reply_is(error, "NOTFOUND") ? CTL_NO : ctl_error_status(error);
    ctl_say(status, "%s", error->bytes);
    resp_value_free(*reply);
    *reply = NULL;
    return status;
}

enum ctl_exit job_call_send(const struct ctl_request *r, struct resp_value **ret)
{
    enum ctl_exit status = ctl_request_call(r, ret);
    return status == CTL_OK ? job_call_check(ret) : status;
}

enum ctl_exit job_call_write(const struct ctl_request *r, int64_t *ret)
{
    struct resp_value *reply;
    enum ctl_exit status = job_call_send(r, &reply);
    if (status != CTL_OK)
        return status;
    status = view_count(reply, ret);
    resp_value_free(reply);
    return status;
}

enum ctl_exit job_call_get(const struct ctl_request *r, const char *kind, const char *name, struct resp_value **ret)
{
    struct resp_value *reply;
    enum ctl_exit status = job_call_send(r, &reply);
    if (status != CTL_OK)
        return status;
    if (view_pairs(reply) > 0) {
        *ret = reply;
        return CTL_OK;
    }
    status = reply->type == RESP_NIL ? ctl_say(CTL_NO, "no such %s: '%s'", kind, name) : ctl_surprised();
    resp_value_free(reply);
    return status;
}

/* ---- Waiting ---- */

/* Returns 0 or an enum client_err. Waiting changes nothing, so the request is retried like a read. */
static int wait_once(struct ctl_request *r, int64_t wait_ms, struct resp_value **ret)
{
    ctl_request_add(r, "%" PRId64, wait_ms);
    int rc = client_call_wait(r->ctl->client, false, (unsigned)wait_ms, r->argc, r->argv, r->lens, ret);
    r->argc--;
    return rc;
}

/* The first request does not block, so that a wrong address is reported soon. Outages do not end the wait. */
enum ctl_exit job_call_wait_for(struct ctl_request *r, const char *kind, const char *name, int64_t limit_ms,
                                job_note_fn *note, struct resp_value **ret)
{
    const struct ctl *ctl = r->ctl;
    struct outage outage = {limit_ms >= 0 ? channel_now_ms() + limit_ms : INT64_MAX};
    client_set_timeout(ctl->client,
                       default_timeout_ms(ctl->options)); /* --timeout limits the wait, not each request. */
    int rc = wait_once(r, 0, ret);
    while (outage_should_retry(&outage, ctl->client, rc) || (rc == 0 && (*ret)->type == RESP_NIL)) {
        if (rc == 0 && note != nullptr && note(ctl, name))
            note = nullptr;
        int64_t left_ms = outage.deadline_ms - channel_now_ms();
        if (rc == 0)
            resp_value_free(*ret);
        if (left_ms <= 0)
            return rc == 0 ? ctl_say(CTL_TIMED_OUT, "timed out waiting for %s '%s'", kind, name) : ctl_failed(ctl, rc);
        rc = wait_once(r, left_ms < BLOCK_MS_MAX ? left_ms : BLOCK_MS_MAX, ret);
    }
    enum ctl_exit status = rc == 0 ? job_call_check(ret) : ctl_failed(ctl, rc);
    if (status != CTL_OK || view_pairs(*ret) > 0)
        return status;
    resp_value_free(*ret);
    return ctl_surprised();
}

enum ctl_exit job_call_wait(struct ctl_request *r, const char *kind, const char *name, struct resp_value **ret)
{
    const struct command_line *o = r->ctl->options;
    return job_call_wait_for(r, kind, name, option_given(o, "timeout") ? o->timeout_ms : -1, nullptr, ret);
}

enum ctl_exit job_print_outcome(const struct ctl *ctl, const struct resp_value *map, const char *kind, const char *name)
{
    const char *state = view_text(map, "state"), *error = view_text(map, "error");
    const struct resp_value *result = view_field(map, "result");
    if (ctl->options->json && ctl_print_json(view_json(map)) != CTL_OK)
        return CTL_OUTPUT;
    if (strcmp(state, "done") != 0)
        return ctl_say(CTL_NO, "%s '%s' is in state %s%s%s", kind, name, state,
                       error[0] != '\0' ? "; last error: " : "", error);
    if (!ctl->options->json && result != NULL && result->bytes != NULL)
        text_print_value(result->bytes, result->len);
    return CTL_OK;
}

/* ---- Listings ---- */

bool job_call_is_page(const struct resp_value *reply)
{
    return reply->type == RESP_ARRAY && reply->n == 2 && reply->parts[1].type == RESP_ARRAY;
}

/* A listing ends with the CURSOR "0", or with a FROM that is nil: "0" is a valid name. */
static bool has_next_page(const struct resp_value *cursor, const char *cursor_word)
{
    return cursor->bytes != NULL && (strcmp(cursor_word, "CURSOR") != 0 || strcmp(cursor->bytes, "0") != 0);
}

enum ctl_exit job_call_pages(struct ctl_request *r, const char *cursor_word, job_page_fn *visit, void *context)
{
    ctl_request_add(r, "COUNT %d", JOB_CALL_PAGE);
    const int argc = r->argc;
    for (struct resp_value *previous = NULL;;) {
        struct resp_value *page;
        enum ctl_exit status = job_call_send(r, &page);
        r->argc = argc;
        resp_value_free(previous); /* The request pointed to its cursor. */
        if (status != CTL_OK)
            return status;
        status =
            job_call_is_page(page) ? visit(r->ctl, page->parts[1].parts, page->parts[1].n, context) : ctl_surprised();
        if (status != CTL_OK || !has_next_page(&page->parts[0], cursor_word)) {
            resp_value_free(page);
            return status;
        }
        ctl_request_add(r, "%s %.*s", cursor_word, (int)page->parts[0].len, page->parts[0].bytes);
        previous = page;
    }
}

enum ctl_exit job_call_print_page(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *table)
{
    return view_rows(ctl, table, maps, n);
}

enum ctl_exit job_call_require_prefix(const struct ctl *ctl, const char *prefix)
{
    struct resp_value *page;
    enum ctl_exit status = job_call_send(NEW_READ(ctl, "%s LIST PREFIX %s COUNT 1", ctl->command->name, prefix), &page);
    if (status != CTL_OK)
        return status;
    if (!job_call_is_page(page))
        status = ctl_surprised();
    else if (page->parts[1].n == 0 && !has_next_page(&page->parts[0], "FROM"))
        status = ctl_say(CTL_NO, "no %s has a name that starts with '%s'", ctl->command->name, prefix);
    resp_value_free(page);
    return status;
}

enum ctl_exit job_call_list(struct ctl *ctl)
{
    struct view_table table = {.columns = ctl->action->columns};
    struct ctl_request list;
    action_request(ctl, &list);
    ctl_request_add(&list, "[PREFIX %s]", job_call_prefix(ctl->argc > 1 ? ctl->argv[1] : NULL));
    return view_end(ctl, &table, job_call_pages(&list, "FROM", job_call_print_page, &table), ctl->action->none);
}
