/* outage.c - a request takes the client's whole timeout to fail, so no pause is needed between two of them. */
#include "node/cli/base/outage.h"
#include "node/client/channel.h"

bool outage_should_retry(struct outage *o, const struct client *client, int rc)
{
    bool retries =
        rc == CLIENT_EUNAVAILABLE && client_cause(client) != CAUSE_TLS_FAILED && channel_now_ms() < o->deadline_ms;
    if (retries && !o->is_reported)
        ctl_note("the cluster is unavailable; still waiting: %s", client_message(client));
    o->is_reported = retries;
    return retries;
}
