/* expiry.c - a note while there is time, so that what waits for a sound cluster goes on; then something wrong. Links
 * that are up outlive a certificate, so nothing else would tell before one breaks. */
#include "node/health/expiry.h"
#include "node/client/fields.h"
#include "store/base/time_text.h"
#include <stdcountof.h>
#include <string.h>

#define DAY_S ((int64_t)86400)
#define NOTE_S (30 * DAY_S)
#define WRONG_S (7 * DAY_S)
#define WHEN_FORMAT "%Y-%m-%d %H:%M UTC"

struct kind {
    const char *word; /* As in the INFO field tls_expiring. */
    const char *name, *advice;
};

static const struct kind *kind_of(const struct report_node *node)
{
    static const struct kind kinds[] = {
        {"node", "certificate", "replace the certificate and key files"},
        {"intermediate", "intermediate CA certificate",
         "renew the intermediate CA, and replace its certificate in tls_cert_file"},
        {"ca", "CA certificate", "rotate the CA as in docs/operating/tls.md: replace tls_ca_file and the certificate"},
        {"client_ca", "CA certificate for the clients",
         "issue client certificates from a new CA, and replace the old CA in tls_ca_file"},
    };
    char word[16] = "";
    fields_copy(node->info->bytes, "tls_expiring", word, sizeof word);
    for (size_t i = 0; i < countof(kinds); i++)
        if (strcmp(word, kinds[i].word) == 0)
            return &kinds[i];
    return kinds;
}

static bool is_near_or_past(time_t end)
{
    return end > 0 && end - time(NULL) <= NOTE_S;
}

static void judge_one(struct report *r, const struct report_node *node)
{
    time_t end = (time_t)report_number(node, "tls_expires");
    if (!is_near_or_past(end))
        return;
    int64_t left_s = end - time(NULL);
    report_find(r, left_s > WRONG_S ? FINDING_NOTE : FINDING_WRONG, "the %s of %s %s on %s", kind_of(node)->name,
                node->name, left_s > 0 ? "expires" : "expired", time_text_utc(WHEN_FORMAT, end * 1000).text);
    report_advise(r, "%s on %s (see 'holdfast help setup renew' or 'holdfast help cert'); no restart is needed",
                  kind_of(node)->advice, node->name);
}

void expiry_judge(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up)
            judge_one(r, &r->nodes[i]);
}

void expiry_judge_client(struct report *r, const char *file, int64_t expires_s, bool is_ca)
{
    if (is_near_or_past(expires_s))
        report_find(r, FINDING_NOTE, "%sthis client's certificate %s %s on %s; %s", is_ca ? "a CA above " : "", file,
                    expires_s > time(NULL) ? "expires" : "expired", time_text_utc(WHEN_FORMAT, expires_s * 1000).text,
                    is_ca ? "see docs/operating/tls.md#rotate-the-ca-or-the-secret"
                          : "renew it, for example with 'holdfast cert user'");
}
