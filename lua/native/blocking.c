/* blocking.c - the channel calls should_end() whenever it waits. The program may catch the interrupt and continue, so
 * an interrupted wait for a lock is withdrawn with the caller's undo command. */
#include "lua/native/blocking.h"
#include "node/client/channel.h"
#include <unistd.h>

#define FINISH_MS 250 /* How long a signal handler waits for a request that does not wait on purpose. */

struct blocked_call {
    const struct blocking_options *options;
    struct client *client;
    int64_t finish_ms;  /* How long the call may continue before a signal handler runs. */
    int64_t handler_ms; /* When the pending handler runs; 0: there is none. */
    int64_t until_ms;   /* 0: no limit. */
    bool is_interrupted;
};

static thread_local struct blocked_call *current;

/* True if the call must end. A child that the handler has forked must leave the connection to its parent. */
static bool run_handlers(struct blocked_call *call)
{
    if (call->handler_ms == 0 && interrupt_is_pending(&call->options->watch))
        call->handler_ms = channel_now_ms() + call->finish_ms;
    if (call->handler_ms == 0 || channel_now_ms() < call->handler_ms)
        return false;
    pid_t pid = getpid();
    call->handler_ms = 0;
    bool has_raised = interrupt_run(&call->options->watch);
    client_check_process(call->client);
    return has_raised || *call->options->is_closed || pid != getpid();
}

static bool is_cut_short(struct blocked_call *call)
{
    return call->is_interrupted || (call->until_ms != 0 ? channel_now_ms() >= call->until_ms : run_handlers(call));
}

static bool should_end(void)
{
    struct blocked_call *call = current;
    call->is_interrupted = is_cut_short(call);
    if (call->is_interrupted)
        client_interrupt(call->client);
    return call->is_interrupted;
}

/* Waits until the client's queue is idle, and charges the time to the job. False: the job has failed with *ret. */
static bool wait_for_turn(struct blocked_call *call, struct client_job *job, struct client_result *ret)
{
    int64_t began_ms = channel_now_ms();
    for (unsigned step_ms = 0; !client_queue_wait_idle(call->options->queue, step_ms);) {
        int64_t left_ms = began_ms + client_job_timeout_ms(job) - channel_now_ms();
        if (left_ms <= 0) {
            client_job_time_out(job, "", ret);
            return false;
        }
        if (is_cut_short(call)) {
            client_result_fail(ret, CLIENT_EUNAVAILABLE, "the request was not executed: it was interrupted");
            return false;
        }
        step_ms = left_ms < INTERRUPT_CHECK_MS ? (unsigned)left_ms : INTERRUPT_CHECK_MS;
    }
    job->delay_ms = (unsigned)(channel_now_ms() - began_ms);
    return true;
}

static void send_undo(struct blocked_call *call)
{
    const struct client_request *undo = &call->options->undo;
    struct resp_value *reply = NULL;
    call->is_interrupted = false;
    call->until_ms = channel_now_ms() + client_cleanup_ms(call->client);
    client_set_delay(call->client, 0);
    if (client_call(call->client, true, undo->argc, undo->argv, undo->lens, &reply) == 0)
        resp_value_free(reply);
    client_resume(call->client);
}

void blocking_run(struct client *c, struct client_job *job, const struct blocking_options *options,
                  struct client_result *ret)
{
    struct blocked_call call = {options, c, job->wait_ms > 0 ? 0 : FINISH_MS, .until_ms = options->until_ms};
    struct blocked_call *outer = current;
    if (!wait_for_turn(&call, job, ret))
        return;
    current = &call;
    channel_on_signal(should_end);
    client_job_run(job, c, ret);
    client_resume(c);
    if (call.is_interrupted && options->undo.argc > 0 && !*options->is_closed)
        send_undo(&call);
    current = outer;
    channel_on_signal(outer != NULL ? should_end : NULL);
}
