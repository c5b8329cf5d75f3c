/* publish.c - all certificates are made before the first one is stored, so a name that the CA may not sign changes
 * nothing. */
#include "node/cli/setup/publish.h"
#include "node/cli/setup/browser_ca.h"
#include "node/cli/setup/hand_edits.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/prometheus.h"
#include "raft/tls/context.h"
#include "store/base/time_text.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DAY_S 86400

static int certificate_days(const struct ctl *ctl)
{
    return (int)option_number(ctl->options, "days", CERTIFICATE_DAYS);
}

/* No certificate outlives its CA, so a renewal may gain little or no time. */
static void warn_if_shortened(const struct ctl *ctl, const struct certificate *ca)
{
    struct tm end;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(ca->x509), &end) != 1 ||
        (timegm(&end) - time(NULL)) / DAY_S + 1 >= certificate_days(ctl))
        return;
    ctl_note("the CA expires on %s, and so do the new certificates; rotate the CA before then, as in "
             "docs/operating/setup.md#renew-the-certificates",
             time_text_utc("%Y-%m-%d", timegm(&end) * 1000).text);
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
        hand_edits_warn_about_bundles(v);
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
        status = issue(ctl, v, batch, names, &ca);
    if (status == CTL_OK) {
        warn_if_shortened(ctl, &ca);
        status = save(v, &ca);
    }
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
