#include "node/cli/jobs/resume.h"
#include <inttypes.h>
#include <string.h>

static bool is_excepted(const struct ctl *ctl, const struct resp_value *name)
{
    for (int i = 1; i < ctl->argc; i++)
        if (strlen(ctl->argv[i]) == name->len && memcmp(ctl->argv[i], name->bytes, name->len) == 0)
            return true;
    return false;
}

static enum ctl_exit resume_page(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *context)
{
    int64_t *n_resumed = context;
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++) {
        const struct resp_value *name = view_field(&maps[i], "name");
        int64_t changed = 0;
        if (name == NULL || name->type != RESP_BULK)
            return ctl_surprised();
        if (view_int(&maps[i], "paused") == 0 || is_excepted(ctl, name))
            continue;
        if (view_int(&maps[i], "stopped") != 0) { /* Resuming takes it over, which needs a decision of its own. */
            ctl_note("the schedule '%s' stays paused, because its user has lost access; to take it over, "
                     "resume it by name",
                     name->bytes);
            continue;
        }
        status =
            job_call_write(NEW_WRITE(ctl, "%s RESUME %.*s", ctl->command->name, (int)name->len, name->bytes), &changed);
        *n_resumed += changed;
    }
    return status;
}

/* A misspelled exception would resume what was meant to stay paused. */
static enum ctl_exit check_exceptions(const struct ctl *ctl, const char *command)
{
    const char *subcommand = strcmp(command, "queue") == 0 ? "INFO" : "GET";
    enum ctl_exit status = CTL_OK;
    for (int i = 1; i < ctl->argc && status == CTL_OK; i++) {
        struct resp_value *map = NULL;
        status =
            job_call_get(NEW_READ(ctl, "%s %s %s", command, subcommand, ctl->argv[i]), command, ctl->argv[i], &map);
        resp_value_free(map);
    }
    return status;
}

static enum ctl_exit resume_all(const struct ctl *ctl, const char *command)
{
    int64_t n = 0;
    if (!option_given(ctl->options, "all") || option_given(ctl->options, "except") != (ctl->argc > 1))
        return ctl_say(CTL_USAGE, "usage: holdfast %s resume NAME | --all [--except NAME...]", command);
    for (int i = 2; i < ctl->argc; i++)
        ctl->argv[i] = namespace_name(ctl->argv[i]);
    enum ctl_exit status = check_exceptions(ctl, command);
    if (status == CTL_OK)
        status = job_call_pages(NEW_READ(ctl, "%s LIST [PREFIX %s]", command, job_call_prefix(NULL)), "FROM",
                                resume_page, &n);
    if (status != CTL_OK)
        return status;
    if (ctl->options->json)
        return view_integer(ctl, "resumed", n);
    printf("%ss resumed: %" PRId64 "\n", command, n);
    return CTL_OK;
}

enum ctl_exit resume_run(struct ctl *ctl)
{
    bool is_single = ctl->argc == 2 && !option_given(ctl->options, "all") && !option_given(ctl->options, "except");
    return is_single ? action_run(ctl) : resume_all(ctl, ctl->command->name);
}
