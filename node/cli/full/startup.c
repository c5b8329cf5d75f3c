/* startup.c - polls the node through its client port, so success also proves that the certificate works. */
#include "node/cli/full/startup.h"
#include "node/cli/base/loss.h"
#include "node/client/fields.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/cluster/members.h"
#include "node/cli/full/admission.h"
#include "node/cli/full/loaded.h"
#include "node/cli/setup/credentials.h"
#include "node/health/settings.h"
#include "store/base/clock.h"
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROBE_MS 2000
#define POLL_MS 100
#define DENIALS_MAX 5       /* A node that is reloading its CA may deny the first logins. */
#define TLS_FAILURES_MAX 25 /* A node that is reloading its files may present its old certificate. */
#define REASON_BYTES 256

struct startup {
    struct ctl ctl; /* With the timeout of one probe. */
    const struct service *service;
    const struct bundle *bundle;
    struct startup_wish wish;

    bool has_replied, is_ready;
    enum cause cause;
    unsigned n_denials, n_tls_failures; /* In a row. */
    char reason[REASON_BYTES];          /* Why the goal has not been reached. */
    char unenforced[40];                /* The node's INFO field unenforced_policy. */
    struct members members;
    struct machines silent;    /* The other machines that did not reply. */
    struct machines untrusted; /* Those of them whose certificates come from another CA. */
};

/* ---- Probes ---- */

static struct ask ask_own_node(const struct startup *s, const char *command, const char *argument)
{
    struct machine_text address = machine_address(s->bundle->node, PORT_CLIENT);
    struct ask ask = {.address = address.text};
    ask_all(&s->ctl, &ask, 1, 2, (const char *const[]){command, argument});
    ask.address = NULL;
    return ask;
}

static void probe_readiness(struct startup *s)
{
    struct ask ask = ask_own_node(s, "INFO", "holdfast");
    const struct resp_value *reply = ask.reply;
    s->has_replied = reply != NULL && (reply->type == RESP_BULK || reply->type == RESP_VERBATIM);
    s->n_denials = cause_is_denial(ask.cause) ? s->n_denials + 1 : 0;
    s->n_tls_failures = cause_is_tls_failure(ask.cause) ? s->n_tls_failures + 1 : 0;
    s->cause = ask.cause;
    if (s->has_replied)
        fields_copy(reply->bytes, "readyz", s->reason, sizeof s->reason);
    else
        snprintf(s->reason, sizeof s->reason, "%s",
                 reply != NULL && reply->type == RESP_ERROR ? reply->bytes : ask.why);
    fields_copy(s->has_replied ? reply->bytes : "", "unenforced_policy", s->unenforced, sizeof s->unenforced);
    s->is_ready = s->has_replied && strncmp(s->reason, "ready", strlen("ready")) == 0;
    ask_release(&ask, 1);
}

static void probe_members(struct startup *s)
{
    struct ask ask = ask_own_node(s, "MEMBER", "LIST");
    if (ask.reply == NULL || !members_from_reply(ask.reply, &s->members))
        s->members.n = 0;
    ask_release(&ask, 1);
}

static void probe_other_machines(struct startup *s)
{
    const struct machines *list = &s->bundle->roster.machines;
    struct machine_text addresses[MACHINES_MAX];
    struct ask asks[MACHINES_MAX];
    for (size_t i = 0; i < list->n; i++) {
        addresses[i] = machine_address(&list->all[i], PORT_CLIENT);
        asks[i] = (struct ask){.address = addresses[i].text};
    }
    ask_all(&s->ctl, asks, list->n, 1, (const char *const[]){"PING"});
    s->silent.n = s->untrusted.n = 0;
    for (size_t i = 0; i < list->n; i++) {
        if (asks[i].reply != NULL || cause_is_denial(asks[i].cause) || &list->all[i] == s->bundle->node)
            continue;
        s->silent.all[s->silent.n++] = list->all[i];
        if (asks[i].cause == CAUSE_TLS_UNTRUSTED)
            s->untrusted.all[s->untrusted.n++] = list->all[i];
    }
    ask_release(asks, list->n);
}

/* ---- Verdicts ---- */

static bool is_voter(const struct member *m)
{
    return m != NULL && strcmp(m->role, "voter") == 0;
}

static bool is_done(struct startup *s)
{
    if (s->wish.goal != STARTUP_VOTER || !s->is_ready)
        return s->wish.goal == STARTUP_LISTENING ? s->has_replied : s->is_ready;
    if (!is_voter(members_find(&s->members, s->bundle->node->id)))
        snprintf(s->reason, sizeof s->reason, "it is still a learner");
    else if (members_find(&s->members, s->wish.replaced) != NULL)
        snprintf(s->reason, sizeof s->reason, "node %" PRId64 ", which it replaces, is still a member",
                 s->wish.replaced);
    else
        return true;
    return false;
}

/* A node that has just started lacks a leader for a moment anyway, so this asks the other machines. */
static bool lacks_quorum(struct startup *s)
{
    if (s->wish.goal != STARTUP_READY || !s->has_replied)
        return false;
    probe_other_machines(s);
    size_t n_voters = 0, n_running = 0;
    for (const struct member *m = s->members.all; m < s->members.all + s->members.n; m++) {
        bool is_silent = false;
        for (size_t i = 0; i < s->silent.n; i++)
            is_silent |= strcmp(machine_address(&s->silent.all[i], PORT_PEER).text, m->peer_address) == 0;
        n_voters += is_voter(m);
        n_running += is_voter(m) && (m->linked || !is_silent);
    }
    return n_voters > 0 && n_running <= n_voters / 2;
}

/* ---- Reports ---- */

static void print_node(const struct startup *s, const char *state)
{
    const struct machine *m = s->bundle->node;
    printf("Node %" PRId64 " at %s %s.\n", m->id, machine_address(m, PORT_CLIENT).text, state);
}

static void print_silent(const struct startup *s)
{
    if (s->untrusted.n > 0) {
        ctl_note("this node cannot open connections to %s, whose certificates come from another CA",
                 machines_client_addresses(&s->untrusted).text);
        puts("Next: install bundles with the same CA on all machines.");
    }
    if (s->untrusted.n == s->silent.n)
        return;
    printf("No reply from %s.\n", machines_client_addresses(&s->silent).text);
    printf("Next: install the remaining bundles, or start those nodes. If they are running, check DNS and the "
           "firewall.\n");
}

/* A failure would stop a script that replaces or recovers several nodes. `holdfast status` reports the setting later. */
static void report_unenforced(const struct startup *s)
{
    struct path text = path_format("the cluster has %s, but this node cannot enforce it; %s", s->unenforced,
                                   settings_advice(s->unenforced));
    if (s->wish.goal == STARTUP_VOTER && !bundle_is_repair(s->bundle, nullptr))
        loss_report(CTL_INPUT, "%s", text.text);
    else
        ctl_note("%s", text.text);
}

static enum ctl_exit report_done(struct startup *s)
{
    struct path prefix = layout_command_prefix(s->service->layout);
    if (s->wish.goal == STARTUP_LISTENING) {
        print_node(s, "is running at its new address");
        printf("Next: when all moved nodes are running, run: %sholdfast member relocate\n", prefix.text);
        return CTL_OK;
    }
    print_node(s, s->wish.goal == STARTUP_VOTER ? "has joined the cluster as a voter" : "is serving clients");
    if (s->unenforced[0] != '\0')
        report_unenforced(s);
    printf("Web UI: https://%s\n", machine_address(s->bundle->node, PORT_WEB).text);
    probe_other_machines(s);
    if (s->silent.n > 0)
        print_silent(s);
    else
        printf("Next: %sholdfast status\n", prefix.text);
    return CTL_OK;
}

static enum ctl_exit report_no_quorum(const struct startup *s)
{
    print_node(s, "is running, but cannot serve clients until a majority of the nodes is running");
    print_silent(s);
    return s->untrusted.n > 0 ? CTL_REFUSED : CTL_OK;
}

static enum ctl_exit report_tls_failure(const struct startup *s)
{
    return ctl_say(CTL_REFUSED, "node %" PRId64 " is running, but the client profile cannot connect to it: %s; %s",
                   s->bundle->node->id, s->reason, obstacle_from_cause(s->cause, true)->advice);
}

static enum ctl_exit report_denial(const struct startup *s)
{
    print_node(s, "is running, but its state is unknown, because it rejected the login");
    printf("The reply was: %s\nNext: check that the node has peer_tls = require, and install its current bundle.\n",
           s->reason);
    return CTL_REFUSED;
}

static enum ctl_exit report_exit(const struct startup *s)
{
    ctl_say(CTL_NO, "node %" PRId64 " has exited; its log ends with:", s->bundle->node->id);
    service_show_log(s->service);
    fprintf(stderr, "Fix the cause, and run 'holdfast setup start%s'.\n", s->service->layout->arguments.text);
    if (file_exists(path_format("%s/turned-away", s->service->layout->data_dir.text).text) ||
        file_exists(path_format("%s/superseded", s->service->layout->data_dir.text).text))
        admission_advise_replacing(s->bundle->node);
    return CTL_NO;
}

static enum ctl_exit report_timeout(const struct startup *s, unsigned timeout_ms)
{
    ctl_say(CTL_TIMED_OUT, "timed out after %g s waiting for node %" PRId64 ": %s", timeout_ms / 1000.0,
            s->bundle->node->id, s->reason);
    fprintf(stderr,
            "The node keeps trying. Check that the other nodes can reach %s, and run '%s' and '%sholdfast status'.\n",
            machine_address(s->bundle->node, PORT_PEER).text, service_log_command(s->service).text,
            layout_command_prefix(s->service->layout).text);
    return CTL_TIMED_OUT;
}

static enum ctl_exit verify(const struct startup *s)
{
    return s->wish.is_installing ? loaded_check_certificate(s->service, s->bundle->node) : CTL_OK;
}

enum ctl_exit startup_await(const struct ctl *ctl, const struct service *service, const struct bundle *b,
                            struct startup_wish wish)
{
    struct startup s = {.ctl = *ctl, .service = service, .bundle = b, .wish = wish};
    s.ctl.timeout_ms = PROBE_MS;
    if (!wish.is_installing && !bundle_has_password(b) && credentials_use(service->layout, b, b) != CTL_OK)
        return CTL_OUTPUT;
    fflush(stdout);
    for (uint64_t deadline_ms = clock_monotonic_ms() + ctl->timeout_ms;; poll(NULL, 0, POLL_MS)) {
        probe_readiness(&s);
        if (s.has_replied)
            probe_members(&s);
        if (service_has_failed(service) && !wish.is_foreign)
            return report_exit(&s);
        enum ctl_exit status;
        if (is_done(&s))
            return (status = verify(&s)) == CTL_OK ? report_done(&s) : status;
        if (s.n_denials == DENIALS_MAX)
            return (status = verify(&s)) == CTL_OK ? report_denial(&s) : status;
        if (s.n_tls_failures == TLS_FAILURES_MAX)
            return (status = verify(&s)) == CTL_OK ? report_tls_failure(&s) : status;
        if (lacks_quorum(&s))
            return (status = verify(&s)) == CTL_OK ? report_no_quorum(&s) : status;
        if (clock_monotonic_ms() >= deadline_ms)
            return report_timeout(&s, ctl->timeout_ms);
    }
}
