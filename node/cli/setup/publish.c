/* publish.c - all certificates are made before the first one is stored, so a name that the CA may not sign changes
 * nothing. */
#include "node/cli/setup/publish.h"
#include "node/cli/base/loss.h"
#include "node/cli/setup/browser_ca.h"
#include "node/cli/setup/hand_edits.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/prometheus.h"
#include "raft/tls/context.h"
#include "store/base/time_text.h"
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DAY_S 86400
constexpr int RENEWAL_DAYS_MIN = 30; /* With less, `holdfast status` at once asks for another renewal. */

static int certificate_days(const struct ctl *ctl)
{
    return (int)option_number(ctl->options, "days", CERTIFICATE_DAYS);
}

static bool has_successor(const struct inventory *v, const struct certificate *ca)
{
    struct certificate all = {0};
    bool is_later = false;
    if (certificate_peek(&all, inventory_path(v, "ca.crt").text)) {
        for (int i = -1; i < 0 || i < sk_X509_num(all.issuers); i++) {
            X509 *x = i < 0 ? all.x509 : sk_X509_value(all.issuers, i);
            is_later |= ASN1_TIME_compare(X509_get0_notAfter(x), X509_get0_notAfter(ca->x509)) > 0 &&
                        X509_check_issued(x, ca->x509) != X509_V_OK;
        }
    }
    certificate_release(&all);
    return is_later;
}

/* No certificate outlives its CA, so a renewal may gain little or no time. The first step of a CA's rotation needs such
 * a renewal. */
static enum ctl_exit check_term(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch,
                                const struct certificate *ca)
{
    struct tm end;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(ca->x509), &end) != 1)
        return CTL_OK;
    int64_t days_left = (timegm(&end) - time(NULL)) / DAY_S + 1;
    if (days_left >= certificate_days(ctl))
        return CTL_OK;
    struct path text =
        path_format("the CA expires on %s, and so do the new certificates; rotate the CA before then, as "
                    "in docs/operating/tls.md",
                    time_text_utc("%Y-%m-%d", timegm(&end) * 1000).text);
    if (batch->is_routine && batch->former == nullptr && days_left <= RENEWAL_DAYS_MIN && !has_successor(v, ca))
        return loss_foresee(CTL_INPUT, ctl->options, "accept-loss", "%s", text.text);
    return ctl_note("%s", text.text);
}

static enum ctl_exit check_successor(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch,
                                     const struct machine *m, const struct certificate *c)
{
    struct path loss = hand_edits_certificate_loss(v, batch->former != NULL ? batch->former : m, c);
    if (loss.text[0] == '\0')
        return CTL_OK;
    return batch->is_routine ? loss_foresee(CTL_INPUT, ctl->options, "accept-loss", "%s", loss.text)
                             : ctl_note("%s", loss.text);
}

static bool make_certificate(const struct ctl *ctl, const struct machine *m, const struct names *names,
                             const struct certificate *ca, struct certificate *ret)
{
    char other_names[sizeof(struct names_text) + 64];
    struct path name = path_format("node-%" PRId64, m->id);
    snprintf(other_names, sizeof other_names, "URI:" TLS_NODE_URI "%" PRId64 "%s", m->id,
             names_format_for_certificate(names).text);
    const struct certificate_wish wish = {.name = name.text,
                                          .purposes = "serverAuth,clientAuth",
                                          .other_names = other_names,
                                          .days = certificate_days(ctl)};
    return certificate_make(ret, &wish, ca);
}

static enum ctl_exit store_node(const struct inventory *v, const struct node_batch *batch, const struct machine *m,
                                const struct certificate *c)
{
    enum ctl_exit status = hand_edits_save_bundle(v, machine_bundle_name(m).text);
    if (status == CTL_OK && !batch->is_new)
        status = hand_edits_save_certificate(v, batch->former != NULL ? batch->former : m, c);
    if (status == CTL_OK && !certificate_store(c, node_names_stem(v, m).text))
        status = CTL_OUTPUT;
    return status == CTL_OK ? inventory_write_bundle(v, m, batch->bootstraps) : status;
}

static enum ctl_exit issue(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch,
                           const struct names *names, const struct certificate *ca)
{
    struct certificate made[MACHINES_MAX] = {0};
    enum ctl_exit status = CTL_OK;
    for (size_t i = 0; status == CTL_OK && i < batch->n; i++)
        status = make_certificate(ctl, &batch->machines[i], &names[i], ca, &made[i]) ? CTL_OK : CTL_INPUT;
    for (size_t i = 0; status == CTL_OK && !batch->is_new && i < batch->n; i++)
        status = check_successor(ctl, v, batch, &batch->machines[i], &made[i]);
    for (size_t i = 0; status == CTL_OK && i < batch->n; i++) {
        status = store_node(v, batch, &batch->machines[i], &made[i]);
        if (status == CTL_OK && (names[i].n > 1 || option_given(ctl->options, "drop-names")))
            printf("The certificate of node %" PRId64 " is valid for %s.\n", batch->machines[i].id,
                   names_format(&names[i]).text);
    }
    for (size_t i = 0; i < batch->n; i++)
        certificate_release(&made[i]);
    return status;
}

/* `ca` is NULL if the CA's key is not at hand. */
static enum ctl_exit save(const struct inventory *v, const struct certificate *ca)
{
    enum ctl_exit status = ca != NULL ? browser_ca_update(v, ca) : CTL_OK;
    if (status == CTL_OK)
        status = prometheus_update(v);
    if (status == CTL_OK)
        status = hand_edits_save_bundle(v, MACHINE_CLIENT_BUNDLE);
    if (status == CTL_OK)
        status = inventory_save(v);
    if (status == CTL_OK)
        hand_edits_update_bundles(v);
    return status;
}

enum ctl_exit publish_batch(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch)
{
    struct names names[MACHINES_MAX];
    struct certificate ca = {0};
    enum ctl_exit status = node_names_plan(ctl, v, batch, names);
    if (status == CTL_OK && !certificate_load_authority(&ca, inventory_path(v, "ca").text))
        status = CTL_INPUT;
    if (status == CTL_OK)
        status = check_term(ctl, v, batch, &ca);
    if (status == CTL_OK)
        status = issue(ctl, v, batch, names, &ca);
    if (status == CTL_OK)
        status = save(v, &ca);
    certificate_release(&ca);
    return status;
}

static bool has_key_without_passphrase(const struct inventory *v)
{
    char *key = file_read(inventory_path(v, "ca.key").text);
    bool is_usable = key != NULL && strstr(key, "ENCRYPTED") == NULL;
    free(key);
    return is_usable;
}

enum ctl_exit publish_removal(const struct inventory *v)
{
    struct certificate ca = {0};
    bool has_ca = has_key_without_passphrase(v) && certificate_load_authority(&ca, inventory_path(v, "ca").text);
    if (!has_ca)
        printf("Note: %s keeps the machine's names until the next 'holdfast setup renew'.\n",
               inventory_path(v, BROWSER_CA_FILE).text);
    enum ctl_exit status = save(v, has_ca ? &ca : NULL);
    certificate_release(&ca);
    return status;
}

enum ctl_exit publish_delete_bundle(const struct inventory *v, const struct machine *m)
{
    enum ctl_exit status = hand_edits_save_bundle(v, machine_bundle_name(m).text);
    if (status == CTL_OK)
        unlink(inventory_path(v, machine_bundle_name(m).text).text);
    return status;
}
