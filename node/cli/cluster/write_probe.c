/* write_probe.c - the write is retried like a read. A late copy can only renew the probe's own key, which expires. */
#include "node/cli/cluster/write_probe.h"
#include "node/client/channel.h"
#include <stdio.h>

#define PAUSE_MS 5

bool write_probe_once(struct write_probe *p, bool only_if_exists)
{
    static const char *const argv[] = {"SET", WRITE_PROBE_KEY, "1", "EX", "60", "XX"};
    struct resp_value *reply = NULL;
    int rc = client_call(p->client, false, only_if_exists ? 6 : 5, argv, NULL, &reply);
    bool ok = rc == 0 && reply->type != RESP_ERROR;
    if (!ok && p->error[0] == '\0')
        snprintf(p->error, sizeof p->error, "%s", rc == 0 ? reply->bytes : client_message(p->client));
    resp_value_free(reply);
    return ok;
}

static void write_and_measure(struct write_probe *p, int64_t *last_ms)
{
    if (!write_probe_once(p, false))
        return;
    int64_t now_ms = channel_now_ms();
    if (now_ms - *last_ms > p->longest_pause_ms)
        p->longest_pause_ms = now_ms - *last_ms;
    *last_ms = now_ms;
}

static void *run(void *ctx)
{
    struct write_probe *p = ctx;
    int64_t last_ms = channel_now_ms();
    do
        write_and_measure(p, &last_ms);
    while (thread_sleep_ms(&p->thread, PAUSE_MS));
    return NULL;
}

bool write_probe_start(struct write_probe *p)
{
    thread_init(&p->thread);
    if (thread_start(&p->thread, run, p))
        return true;
    thread_release(&p->thread);
    return false;
}

void write_probe_stop(struct write_probe *p, bool is_hurried)
{
    if (is_hurried)
        client_interrupt(p->client);
    thread_release(&p->thread);
}
