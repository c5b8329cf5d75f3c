/* cmd_queue.c - the verbs of `holdfast queue`, with their help. */
#include "node/ctl/term/show.h"

static enum ctl_exit queue_show(struct ctl *ctl)
{
    const char *const argv[] = {"QUEUE", "INFO", ctl->argv[1]};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 3, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    status = show_pairs(reply) > 0 ? show_map(ctl, reply) : ctl_say(CTL_NO, "the queue does not exist");
    resp_value_free(reply);
    return status;
}

// clang-format off
const struct ctl_verb queue_verbs[] = {
    {"show", "QUEUE", 1, 1, queue_show, .help = {
         .summary = "Show a queue",
         .examples = "holdfast queue show mail || echo 'no such queue'"}},
    {NULL},
};
// clang-format on

enum ctl_exit cmd_queue(struct ctl *ctl)
{
    return ctl_run_verb(ctl, "queue", queue_verbs);
}
