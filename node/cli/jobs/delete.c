#include "node/cli/jobs/delete.h"
#include "node/cli/base/operator.h"
#include "node/client/leader_conn.h"
#include <inttypes.h>
#include <string.h>

struct deletion {
    const char *command;
    int64_t n_deleted;
    int64_t n_kept; /* They have unfinished work, and --force is not given. */
};

static enum ctl_exit delete_one(const struct ctl *ctl, struct deletion *d, const char *name, size_t len)
{
    struct resp_value *reply;
    enum ctl_exit status =
        ctl_request_call(NEW_WRITE(ctl, "%s DELETE %.*s [FORCE $force]", d->command, (int)len, name), &reply);
    if (status != CTL_OK)
        return status;
    if (leader_conn_reply_is(reply, "REFUSED") && !option_given(ctl->options, "force"))
        d->n_kept++;
    else if ((status = job_call_check(&reply)) == CTL_OK)
        d->n_deleted += reply->n != 0;
    resp_value_free(reply);
    return status;
}

static enum ctl_exit delete_page(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *deletion)
{
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++) {
        const struct resp_value *name = view_field(&maps[i], "name");
        status = name != NULL && name->type == RESP_BULK ? delete_one(ctl, deletion, name->bytes, name->len)
                                                         : ctl_surprised();
    }
    return status;
}

static enum ctl_exit count_page(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *count)
{
    (void)ctl, (void)maps;
    *(int64_t *)count += n;
    return CTL_OK;
}

static enum ctl_exit confirm_prefix(const struct ctl *ctl, const char *command, const char *prefix)
{
    int64_t n = 0;
    struct ctl_request *list = NEW_READ(ctl, "%s LIST [STATE $state] PREFIX %s", command, prefix);
    enum ctl_exit status = job_call_pages(list, "FROM", count_page, &n);
    if (status != CTL_OK || n == 0)
        return status;
    ctl_note("%ss that start with '%s': %" PRId64, command, prefix, n);
    return operator_confirm(ctl->options, "Delete them?", false, "deleted");
}

/* A queue that looks idle may still have dead jobs and results. */
static enum ctl_exit confirm_queue(const struct ctl *ctl, const char *name)
{
    struct resp_value *q;
    enum ctl_exit status = job_call_get(NEW_READ(ctl, "QUEUE INFO %s", name), "queue", name, &q);
    if (status != CTL_OK)
        return status;
    int64_t n_unfinished = view_int(q, "waiting") + view_int(q, "delayed") + view_int(q, "active");
    int64_t n_dead = view_int(q, "dead"), n = n_unfinished + n_dead + view_int(q, "done") + view_int(q, "canceled");
    resp_value_free(q);
    if (n == 0 || (n_unfinished > 0 && !option_given(ctl->options, "force")))
        return CTL_OK;
    ctl_note("jobs of queue '%s': %" PRId64 " (unfinished: %" PRId64 ", dead: %" PRId64 ")", name, n, n_unfinished,
             n_dead);
    return operator_confirm(ctl->options, "Delete the queue with these jobs?", false, "deleted");
}

static enum ctl_exit confirm(const struct ctl *ctl, const char *command, const char *name, bool is_prefix)
{
    if (!operator_asks(ctl->options))
        return CTL_OK;
    if (is_prefix)
        return confirm_prefix(ctl, command, name);
    return strcmp(command, "queue") == 0 ? confirm_queue(ctl, name) : CTL_OK;
}

static enum ctl_exit delete_prefix(const struct ctl *ctl, struct deletion *d, const char *prefix)
{
    struct ctl_request *list = NEW_READ(ctl, "%s LIST [STATE $state] PREFIX %s", d->command, prefix);
    enum ctl_exit status = job_call_pages(list, "FROM", delete_page, d);
    if (status != CTL_OK)
        return d->n_deleted == 0 ? status : ctl_say(status, "%ss deleted so far: %" PRId64, d->command, d->n_deleted);
    if (ctl->options->json)
        status = view_integer(ctl, "deleted", d->n_deleted);
    else
        printf("%ss deleted: %" PRId64 "\n", d->command, d->n_deleted);
    if (status != CTL_OK || d->n_kept == 0)
        return status;
    return ctl_say(CTL_REFUSED, "REFUSED %ss with unfinished work: %" PRId64 "; use --force to delete them too",
                   d->command, d->n_kept);
}

enum ctl_exit delete_run(struct ctl *ctl)
{
    const char *command = ctl->command->name;
    char action[32];
    struct deletion d = {.command = command};
    const char *prefix = option_text(ctl->options, "prefix");
    if ((prefix != NULL) == (ctl->argc > 1) || (prefix == NULL && option_given(ctl->options, "state")))
        return ctl_say(CTL_USAGE, "give either a name or --prefix; see 'holdfast help %s delete'", command);
    if (prefix != NULL && prefix[0] == '\0')
        return ctl_say(CTL_USAGE, "--prefix is empty, which would delete every %s", command);
    const char *name = prefix != NULL ? namespace_key(prefix) : ctl->argv[1];
    enum ctl_exit status = confirm(ctl, command, name, prefix != NULL);
    if (status != CTL_OK)
        return status;
    snprintf(action, sizeof action, "%s delete%s", command, prefix != NULL ? " --prefix" : "");
    operator_sign(ctl->client);
    operator_audit(ctl->client, action, name);
    if (prefix != NULL)
        return delete_prefix(ctl, &d, name);
    status = delete_one(ctl, &d, name, strlen(name));
    if (status != CTL_OK)
        return status;
    if (d.n_kept > 0)
        return ctl_say(CTL_REFUSED, "REFUSED %s '%s' has unfinished work; use --force to delete it anyway", command,
                       name);
    return d.n_deleted > 0 ? view_changed(ctl, true) : ctl_say(CTL_NO, "no such %s: '%s'", command, name);
}
