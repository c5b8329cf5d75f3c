/* repeat.c - a command is compared with its record, not with the certificates, so a playbook still passes after a later
 * add, replace or renew. */
#include "node/cli/setup/repeat.h"
#include "node/cli/base/json.h"
#include "node/cli/setup/journal.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static bool is_unchanged;

enum ctl_exit repeat_run(struct ctl *ctl, enum ctl_exit (*verb)(struct ctl *ctl))
{
    if (!option_given(ctl->options, "json") && !ctl->options->json)
        return verb(ctl);
    int output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (output < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
        return ctl_say(CTL_OUTPUT, "cannot redirect standard output: %s", strerror(errno));
    enum ctl_exit status = verb(ctl);
    fflush(stdout);
    dup2(output, STDOUT_FILENO);
    close(output);
    return status == CTL_OK ? ctl_print_json(json_pack("{s:b}", "changed", !is_unchanged)) : status;
}

enum ctl_exit repeat_report(const char *what)
{
    is_unchanged = true;
    printf("Unchanged: %s exists as requested.\n", what);
    return CTL_OK;
}

static bool has_text(const json_t *origin, const char *field, const char *text)
{
    const char *recorded = json_string_value(json_object_get(origin, field));
    return recorded != NULL && strcmp(recorded, text) == 0;
}

/* A certificate is valid from an hour before it was made, and ends with its CA at the latest. */
static bool has_days(const struct inventory *v, const struct machine *m, int64_t wanted)
{
    struct certificate c = {0}, ca = {0};
    int days = 0, seconds = 0;
    bool is_same = node_names_certificate(v, m, &c) && certificate_peek(&ca, inventory_path(v, "ca.crt").text) &&
                   ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(c.x509), X509_get0_notAfter(c.x509)) == 1 &&
                   (days == wanted ||
                    (days < wanted && ASN1_TIME_compare(X509_get0_notAfter(c.x509), X509_get0_notAfter(ca.x509)) == 0));
    certificate_release(&c);
    certificate_release(&ca);
    return is_same;
}

/* Without a record, the certificates show what was asked for. */
static bool has_certificates(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch)
{
    struct names wanted[MACHINES_MAX], present;
    bool is_same = node_names_plan(ctl, v, batch, wanted) == CTL_OK;
    for (size_t i = 0; is_same && i < batch->n; i++) {
        node_names_read(v, &batch->machines[i], &present);
        is_same = strcmp(names_format(&wanted[i]).text, names_format(&present).text) == 0;
        if (is_same && option_given(ctl->options, "days"))
            is_same = has_days(v, &batch->machines[i], option_number(ctl->options, "days", 0));
    }
    return is_same;
}

static enum ctl_exit check_options(const struct ctl *ctl, const struct inventory *v, const json_t *origin,
                                   const struct node_batch *batch, const char *what)
{
    const char *recorded = json_string_value(json_object_get(origin, "options"));
    if (recorded != NULL ? !has_text(origin, "options", journal_options(ctl).text) : !has_certificates(ctl, v, batch))
        return ctl_say(CTL_INPUT,
                       "%s was made with '%s', not with '%s', and nothing was changed; 'holdfast setup renew' changes "
                       "the certificates",
                       what, recorded != NULL ? recorded : "other names or days", journal_options(ctl).text);
    return repeat_report(what);
}

enum ctl_exit repeat_create(const struct ctl *ctl, const struct inventory *v, const struct machines *wanted)
{
    const struct machines *list = &v->roster.machines;
    json_t *origin = journal_origin(v, NULL);
    bool is_current = wanted->n == list->n;
    for (size_t i = 0; i < wanted->n; i++)
        is_current &= machines_find(list, &wanted->all[i]) != NULL;
    enum ctl_exit status = CTL_INPUT;
    if (is_current || has_text(origin, "nodes", machines_client_addresses(wanted).text))
        status = check_options(ctl, v, origin, &(struct node_batch){list->all, list->n},
                               path_format("the directory %s", v->dir).text);
    else
        ctl_say(status,
                "%s already holds a cluster of the nodes %s, not of %s, and nothing was changed; use 'holdfast setup "
                "add' or 'holdfast setup remove'",
                v->dir, machines_client_addresses(list).text, machines_client_addresses(wanted).text);
    json_decref(origin);
    return status;
}

enum ctl_exit repeat_add(const struct ctl *ctl, const struct inventory *v, const struct machine *listed)
{
    json_t *origin = journal_origin(v, listed);
    enum ctl_exit status = check_options(ctl, v, origin, &(struct node_batch){listed, 1},
                                         path_format("the bundle of %s", machine_name(listed).text).text);
    json_decref(origin);
    return status;
}
