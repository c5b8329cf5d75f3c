/* blocking.c - the channel calls should_end() whenever it waits. The program may catch the interrupt and continue, so
 * an interrupted wait for a lock is withdrawn with the caller's undo command. */
#include "lua/native/blocking.h"
#include "node/client/channel.h"

#define FINISH_MS 250 /* After Ctrl-C, for a request that does not wait on purpose. */

static _Thread_local struct {
    struct interrupt watch;
    struct client *client;
    int64_t finish_ms; /* How long the call may continue after Ctrl-C. */
    int64_t until_ms;  /* 0: no limit yet. */
    bool interrupted;
} current;

static bool is_cut_short(void)
{
    if (current.until_ms == 0 && interrupt_is_pending(&current.watch))
        current.until_ms = channel_now_ms() + current.finish_ms;
    return current.until_ms != 0 && channel_now_ms() >= current.until_ms;
}

static bool should_end(void)
{
    current.interrupted = is_cut_short();
    if (current.interrupted)
        client_interrupt(current.client);
    return current.interrupted;
}

/* Waits until the client's thread is idle, and charges the time to the job. False: the job has failed with *ret. */
static bool wait_for_turn(struct client *c, struct client_thread *thread, struct client_job *job,
                          struct client_result *ret)
{
    int64_t began_ms = client_clock_ms(c);
    for (unsigned step_ms = 0; !client_thread_wait_idle(thread, step_ms);) {
        int64_t left_ms = began_ms + client_job_timeout_ms(job) - client_clock_ms(c);
        if (left_ms <= 0) {
            client_job_time_out(job, "", ret);
            return false;
        }
        if (is_cut_short()) {
            client_result_fail(ret, CLIENT_EUNAVAILABLE, "the request was not executed: it was interrupted");
            return false;
        }
        step_ms = left_ms < INTERRUPT_CHECK_MS ? (unsigned)left_ms : INTERRUPT_CHECK_MS;
    }
    job->delay_ms = client_elapsed_ms(c, began_ms);
    return true;
}

static void send_undo(struct client *c, const struct client_request *undo)
{
    struct resp_value *reply = NULL;
    current.until_ms = channel_now_ms() + BLOCKING_CLEANUP_MS;
    client_set_delay(c, 0);
    if (client_call(c, true, undo->argc, undo->argv, undo->lens, &reply) == 0)
        resp_value_free(reply);
    client_resume(c);
}

void blocking_run(struct client *c, struct client_job *job, const struct blocking_options *options,
                  struct client_result *ret)
{
    current.watch = options->watch;
    current.client = c;
    current.finish_ms = job->wait_ms > 0 ? 0 : FINISH_MS;
    current.until_ms = options->until_ms;
    current.interrupted = false;
    if (options->thread != NULL && !wait_for_turn(c, options->thread, job, ret))
        return;
    channel_on_signal(should_end);
    client_job_run(job, c, ret);
    client_resume(c);
    if (current.interrupted && options->undo.argc > 0)
        send_undo(c, &options->undo);
    channel_on_signal(NULL);
}
