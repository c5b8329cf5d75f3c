/* expiry.c - a note while there is time, so that what waits for a sound cluster goes on; then something wrong. Links
 * that are up outlive a certificate, so nothing else would tell before one breaks. */
#include "node/health/expiry.h"
#include <time.h>

#define DAY_S ((int64_t)86400)
#define NOTE_S (30 * DAY_S)
#define WRONG_S (7 * DAY_S)

static void judge_one(struct report *r, const struct report_node *node)
{
    time_t end = (time_t)report_number(node, "tls_expires");
    struct tm utc;
    char when[40];
    if (end <= 0 || end - time(NULL) > NOTE_S || gmtime_r(&end, &utc) == NULL)
        return;
    int64_t left_s = end - time(NULL);
    strftime(when, sizeof when, "%Y-%m-%d %H:%M UTC", &utc);
    report_find(r, left_s > WRONG_S ? FINDING_NOTE : FINDING_WRONG, "the certificate of %s %s on %s", node->name,
                left_s > 0 ? "expires" : "expired", when);
    report_advise(r, "replace the certificate and key files on %s (see 'holdfast help cert'); no restart is needed",
                  node->name);
}

void expiry_judge(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up)
            judge_one(r, &r->nodes[i]);
}
