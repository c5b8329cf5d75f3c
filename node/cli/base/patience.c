/* patience.c - a thread for each call, since clients block; it sleeps until the call is over, or a second is. */
#include "node/cli/base/patience.h"
#include "node/cli/base/operator.h"
#include "node/cli/fences/fenced_call.h"
#include "node/client/channel.h"
#include <inttypes.h>
#include <unistd.h>

#define LOOK_MS 500

static void *watch(void *arg)
{
    struct patience *p = arg;
    char limit[24] = "";
    if (p->timeout_ms != 0)
        snprintf(limit, sizeof limit, " of %u", (p->timeout_ms + 999) / 1000);
    while (thread_sleep_ms(&p->thread, LOOK_MS))
        progress_say(&p->line, "waiting for a reply: %" PRId64 "%s s", (channel_now_ms() - p->line.began_ms) / 1000,
                     limit);
    return NULL;
}

void patience_begin(struct patience *p, const struct ctl *ctl, unsigned timeout_ms)
{
    *p = (struct patience){.timeout_ms = timeout_ms};
    if (!isatty(STDERR_FILENO) || option_given(ctl->options, "watch"))
        return;
    progress_begin(&p->line);
    thread_init(&p->thread);
    if (!thread_start(&p->thread, watch, p))
        thread_release(&p->thread);
}

void patience_end(struct patience *p)
{
    if (!p->thread.running)
        return;
    thread_release(&p->thread);
    progress_end(&p->line);
}

enum ctl_exit ctl_call(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                       struct resp_value **ret)
{
    struct patience patience;
    if (is_write)
        operator_sign(ctl->client);
    patience_begin(&patience, ctl, ctl->timeout_ms);
    int rc = is_write ? fenced_call(ctl->client, true, 0, &(struct client_request){argc, argv, lens}, ret)
                      : client_call(ctl->client, false, argc, argv, lens, ret);
    patience_end(&patience);
    return rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
}

int ctl_call_node(const struct ctl *ctl, int node, int argc, const char *const *argv, struct resp_value **ret)
{
    struct patience patience;
    patience_begin(&patience, ctl, ctl->timeout_ms);
    int rc = client_call_node(ctl->client, node, argc, argv, NULL, ret);
    patience_end(&patience);
    return rc;
}
