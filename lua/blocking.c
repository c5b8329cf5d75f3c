/* blocking.c - the channel calls should_end() whenever it waits. The program may catch the interrupt and continue, so
 * an interrupted wait for a lock is withdrawn with the caller's undo command. */
#include "lua/blocking.h"
#include "node/client/channel.h"

#define FINISH_MS 250 /* After Ctrl-C, for a request that does not wait on purpose. */

static _Thread_local struct {
    struct interrupt watch;
    struct client *client;
    int64_t finish_ms; /* How long the call may continue after Ctrl-C. */
    int64_t until_ms;  /* 0: no limit yet. */
    bool interrupted;
} current;

static bool should_end(void)
{
    if (current.until_ms == 0 && interrupt_is_pending(&current.watch))
        current.until_ms = channel_now_ms() + current.finish_ms;
    current.interrupted = current.until_ms != 0 && channel_now_ms() >= current.until_ms;
    if (current.interrupted)
        client_interrupt(current.client);
    return current.interrupted;
}

static void send_undo(struct client *c, const struct client_request *undo)
{
    struct resp_value *reply = NULL;
    current.until_ms = channel_now_ms() + BLOCKING_CLEANUP_MS;
    if (client_call(c, true, undo->argc, undo->argv, undo->lens, &reply) == 0)
        resp_value_free(reply);
    client_resume(c);
}

void blocking_run(struct client *c, const struct client_job *job, const struct blocking_options *options,
                  struct client_result *ret)
{
    current.watch = options->watch;
    current.client = c;
    current.finish_ms = job->wait_ms > 0 ? 0 : FINISH_MS;
    current.until_ms = options->until_ms;
    current.interrupted = false;
    channel_on_signal(should_end);
    client_job_run(job, c, ret);
    client_resume(c);
    if (current.interrupted && options->undo.argc > 0)
        send_undo(c, &options->undo);
    channel_on_signal(NULL);
}
