#include "node/cli/jobs/resume.h"
#include "node/cli/base/json.h"
#include <inttypes.h>
#include <string.h>

struct resumption {
    const char *command;
    int64_t n;
};

bool resume_is_single(const struct ctl *ctl)
{
    return ctl->argc == 2 && !option_given(ctl->options, "all") && !option_given(ctl->options, "except");
}

static bool is_excepted(const struct ctl *ctl, const struct resp_value *name)
{
    for (int i = 1; i < ctl->argc; i++)
        if (strlen(ctl->argv[i]) == name->len && memcmp(ctl->argv[i], name->bytes, name->len) == 0)
            return true;
    return false;
}

static enum ctl_exit resume_page(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *context)
{
    struct resumption *r = context;
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++) {
        const struct resp_value *name = view_field(&maps[i], "name");
        struct job_call call;
        int64_t changed = 0;
        if (name == NULL || name->type != RESP_BULK)
            return ctl_surprised();
        if (view_int(&maps[i], "paused") == 0 || is_excepted(ctl, name))
            continue;
        job_call_init(&call, r->command, "RESUME", NULL);
        job_call_bytes(&call, name->bytes, name->len);
        status = job_call_write(ctl, &call, &changed);
        r->n += changed;
    }
    return status;
}

/* A misspelled exception would resume what was meant to stay paused. */
static enum ctl_exit check_exceptions(const struct ctl *ctl, const char *command)
{
    enum ctl_exit status = CTL_OK;
    for (int i = 1; i < ctl->argc && status == CTL_OK; i++) {
        struct job_call call;
        struct resp_value *map = NULL;
        job_call_init(&call, command, strcmp(command, "queue") == 0 ? "INFO" : "GET", ctl->argv[i]);
        status = job_call_get(ctl, &call, command, ctl->argv[i], &map);
        resp_value_free(map);
    }
    return status;
}

enum ctl_exit resume_all(const struct ctl *ctl, const char *command)
{
    struct resumption r = {.command = command};
    struct job_call call;
    if (!option_given(ctl->options, "all") || option_given(ctl->options, "except") != (ctl->argc > 1))
        return ctl_say(CTL_USAGE, "usage: holdfast %s resume NAME | --all [--except NAME...]", command);
    for (int i = 2; i < ctl->argc; i++)
        ctl->argv[i] = namespace_name(ctl->argv[i]);
    job_call_init(&call, command, "LIST", NULL);
    job_call_prefix(&call, NULL);
    enum ctl_exit status = check_exceptions(ctl, command);
    if (status == CTL_OK)
        status = job_call_pages(ctl, &call, "FROM", resume_page, &r);
    if (status != CTL_OK)
        return status;
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I}", "resumed", (json_int_t)r.n));
    printf("%ss resumed: %" PRId64 "\n", command, r.n);
    return CTL_OK;
}
