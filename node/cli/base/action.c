/* action.c - runs a row of action.h, and passes its reply to the renderer in view.c. */
#include "node/cli/base/action.h"
#include "node/cli/base/namespace.h"
#include <stdarg.h>
#include <stdlib.h>

/* ---- Running ---- */

void action_request(const struct ctl *ctl, struct ctl_request *ret)
{
    const struct ctl_action *action = ctl->action;
    *ret = (struct ctl_request){ctl, .is_write = action->write != NULL};
    ctl_request_add_plain(ret, ret->is_write ? action->write : action->read);
}

static enum ctl_exit send_and_print(const struct ctl *ctl)
{
    struct ctl_request request;
    struct resp_value *reply = NULL;
    action_request(ctl, &request);
    enum ctl_exit status = (ctl->command->send != NULL ? ctl->command->send : ctl_request_ask)(&request, &reply);
    if (status == CTL_OK)
        status = ctl->action->print(ctl, reply);
    resp_value_free(reply);
    return status;
}

enum ctl_exit action_run_other(const struct ctl *ctl, const struct ctl_action *action)
{
    struct buf value = {0};
    struct ctl own = *ctl;
    own.action = action;
    own.value = &value;
    enum ctl_exit status = action->prepare != NULL ? action->prepare(&own) : CTL_OK;
    if (status == CTL_OK)
        status = send_and_print(&own);
    buf_release(&value);
    return status;
}

enum ctl_exit action_run(struct ctl *ctl)
{
    return action_run_other(ctl, ctl->action);
}

/* ---- Preparing ---- */

enum ctl_exit action_expand_key(const struct ctl *ctl)
{
    char **first = &ctl->argv[ctl->verb != NULL];
    *first = namespace_key(*first);
    return CTL_OK;
}

enum ctl_exit action_expand_name(const struct ctl *ctl)
{
    char **first = &ctl->argv[ctl->verb != NULL];
    *first = namespace_name(*first);
    return CTL_OK;
}

enum ctl_exit action_set_value(const struct ctl *ctl, const char *format, ...)
{
    char *text;
    va_list args;
    va_start(args, format);
    int len = vasprintf(&text, format, args);
    va_end(args);
    if (len < 0)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    *ctl->value = (struct buf){.text = text, .len = (size_t)len, .cap = (size_t)len + 1};
    return CTL_OK;
}

/* ---- Printing ---- */

enum ctl_exit action_report_none(const struct ctl *ctl)
{
    struct buf message = {0};
    if (ctl->action->none[0] == '\0')
        return CTL_NO;
    ctl_say(CTL_NO, "%s", ctl_expand_message(ctl, ctl->action->none, &message) ? message.text : "out of memory");
    buf_release(&message);
    return CTL_NO;
}

enum ctl_exit action_print_changed(const struct ctl *ctl, struct resp_value *reply)
{
    int64_t n = 0;
    enum ctl_exit status = view_count(reply, &n);
    return status == CTL_OK ? view_changed(ctl, n != 0) : status;
}

enum ctl_exit action_print_integer(const struct ctl *ctl, struct resp_value *reply)
{
    if (reply->type != RESP_INT)
        return ctl_surprised();
    enum ctl_exit status = view_integer(ctl, ctl->action->json_name, reply->n);
    return status == CTL_OK && reply->n == 0 && ctl->action->none != NULL ? action_report_none(ctl) : status;
}

enum ctl_exit action_print_map(const struct ctl *ctl, struct resp_value *reply)
{
    if (reply->type == RESP_NIL && ctl->action->none != NULL)
        return action_report_none(ctl);
    return ctl->action->fields != NULL ? view_map(ctl, reply, ctl->action->fields) : view_plain_map(ctl, reply);
}

enum ctl_exit action_print_table(const struct ctl *ctl, struct resp_value *reply)
{
    struct view_table table = {.columns = ctl->action->columns};
    if (reply->type != RESP_ARRAY)
        return ctl_surprised();
    if (table.columns == NULL)
        return view_plain_table(ctl, reply, ctl->action->none);
    return view_end(ctl, &table, view_rows(ctl, &table, reply->parts, reply->n), ctl->action->none);
}
