/* install.c - installs a bundle in four steps:
 *
 *   check   compares the bundle with what the machine has, and changes nothing
 *   admit   logs in with the bundle's certificate, and asks the cluster about a node that has no data yet
 *   write   stops a node that must restart, moves old data aside, and writes the node's files and the profile
 *   start   starts or reloads the node, waits for it, and verifies that it uses the certificate
 *
 * Between the second and the third step, a bundle with an order of `setup recover` recovers the data, and recovered
 * data gets the users of the bundle.
 *
 * The cluster admits a new node before the old one is stopped, so its quorum checks protect a running cluster. The
 * receipt, a copy of the installed bundle, shows which node the machine has. It is written after the old data has been
 * moved and before any new data exists, so an interrupted installation can be repeated. A receipt with neither data nor
 * a bootstrap permit means that the data is lost or not mounted (node/server/joining/bootstrap.h). */
#include "node/cli/full/install.h"
#include "node/cli/full/admission.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/full/data_dir.h"
#include "node/cli/full/install_recovery.h"
#include "node/cli/full/network.h"
#include "node/cli/full/node_settings.h"
#include "node/cli/full/overrides.h"
#include "node/cli/full/startup.h"
#include "node/cli/setup/credentials.h"
#include "node/cli/setup/settings_edit.h"
#include "node/cli/setup/setup_recover.h"
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define FORCE_ADVICE                                                                                                   \
    "nothing was changed; use --into DIR to install elsewhere, or --force to stop that node and move its data aside"

struct install {
    const struct ctl *ctl;
    const struct bundle *bundle;
    bool is_forced;
    struct layout layout;
    struct service service;
    const char *listen_host;

    struct bundle receipt;
    const struct bundle *previous; /* The receipt, if it is of the same cluster. Otherwise NULL. */
    struct data_dir data;
    bool is_running;
    bool keeps_data;   /* The data directory holds the bundle's node. */
    bool must_join;    /* The bundle is of an initial member, but the cluster was recovered since. */
    int64_t committed; /* The highest commit index of the nodes that ran before the recovery. */
    struct join join;
};

/* ---- Check ---- */

static bool has_same_address(const struct install *in)
{
    return in->previous != NULL && machine_same_address(in->previous->node, in->bundle->node);
}

static bool has_same_id(const struct install *in)
{
    return in->previous != NULL && in->previous->node->id == in->bundle->node->id;
}

/* True if the bundle's node takes the place of the installed one. */
static bool succeeds_previous(const struct install *in)
{
    return in->previous != NULL &&
           (has_same_address(in) || has_same_id(in) || machine_succeeds(in->bundle->node, in->previous->node->id));
}

/* True from the check until the receipt is written, unless the bundle's node has run on this machine. */
static bool has_open_order(const struct install *in)
{
    return in->bundle->recovery != NULL && !has_same_id(in) &&
           (in->data.is_recovered || in->data.id != in->bundle->node->id);
}

static enum ctl_exit read_receipt(struct install *in)
{
    if (!file_exists(in->layout.receipt.text))
        return CTL_OK;
    enum ctl_exit status = bundle_read_node(&in->receipt, in->layout.receipt.text);
    if (status != CTL_OK || strcmp(in->receipt.roster.cluster, in->bundle->roster.cluster) != 0)
        return status;
    in->previous = &in->receipt;
    if (has_same_id(in) && in->receipt.roster.serial > in->bundle->roster.serial) {
        puts("A newer bundle of this node is installed, and is used instead.");
        in->bundle = &in->receipt;
    }
    return CTL_OK;
}

static enum ctl_exit reject_outdated(const struct install *in, int64_t newer_id)
{
    ctl_say(CTL_INPUT,
            "this bundle is outdated: it is for node %" PRId64 ", but this machine has node %" PRId64
            "; nothing was changed",
            in->bundle->node->id, newer_id);
    admission_advise_replacing(in->bundle->node);
    return CTL_INPUT;
}

static enum ctl_exit check_recovered_data(struct install *in)
{
    const struct machine *m = in->bundle->node;
    in->keeps_data = in->data.id == m->id;
    if (in->keeps_data || in->is_forced || (has_open_order(in) && in->data.id < m->id))
        return CTL_OK;
    return ctl_say(CTL_INPUT,
                   "%s was recovered as node %" PRId64 ", but this bundle is for node %" PRId64
                   "; empty that directory, "
                   "and repeat 'holdfast recover apply' with --members %" PRId64 "=%s",
                   in->layout.data_dir.text, in->data.id, m->id, m->id, machine_address(m, PORT_PEER).text);
}

/* The data of a node that joined, or that is running, does not name its cluster. The receipt then stands in. */
static enum ctl_exit check_data(struct install *in)
{
    const struct bundle *b = in->bundle;
    const struct data_dir *d = &in->data;
    if (d->is_recovered)
        return check_recovered_data(in);
    bool is_ours = d->cluster[0] != '\0' ? strcmp(d->cluster, b->roster.cluster) == 0 : in->previous != NULL;
    int64_t id = d->id != 0 || in->previous == NULL ? d->id : in->previous->node->id;
    if (succeeds_previous(in) && in->previous->node->id > b->node->id)
        return reject_outdated(in, in->previous->node->id);
    if (is_ours && succeeds_previous(in) && id > b->node->id)
        return reject_outdated(in, id);
    in->keeps_data = d->has_data && is_ours && id == b->node->id;
    if (in->keeps_data || in->is_forced || (is_ours && succeeds_previous(in) && (!d->has_data || !b->bootstraps)))
        return CTL_OK;
    if (d->has_data && is_ours)
        return ctl_say(CTL_INPUT,
                       "%s holds node %" PRId64 " of this cluster, but this bundle is for node %" PRId64
                       "; " FORCE_ADVICE,
                       in->layout.data_dir.text, id, b->node->id);
    if (d->has_data)
        return ctl_say(CTL_INPUT, "%s holds data that is not known to belong to this cluster; " FORCE_ADVICE,
                       in->layout.data_dir.text);
    return in->is_running ? ctl_say(CTL_INPUT, "another node is running on this machine; " FORCE_ADVICE) : CTL_OK;
}

static enum ctl_exit check_files(const struct install *in)
{
    const struct layout *l = &in->layout;
    enum ctl_exit status = client_files_check(l, in->bundle);
    if (status == CTL_OK && !node_settings_match_cluster(l, in->bundle))
        status = node_settings_check(l, in->bundle, in->listen_host);
    return status;
}

static enum ctl_exit check(struct install *in)
{
    enum ctl_exit status = settings_check_readable(in->layout.settings.text);
    if (status == CTL_OK)
        status = read_receipt(in);
    if (status == CTL_OK && !in->is_forced && !has_same_address(in))
        status = network_check_local(in->bundle->node);
    if (status == CTL_OK)
        status = data_dir_inspect(&in->layout, &in->data);
    if (status != CTL_OK)
        return status;
    in->listen_host = network_listen_host(in->bundle);
    in->is_running = service_pid(&in->service) != 0;
    status = check_data(in);
    if (status == CTL_OK && has_open_order(in) && !in->keeps_data &&
        json_integer_value(json_object_get(in->bundle->recovery, "expires")) < time(NULL))
        return ctl_say(CTL_INPUT,
                       "this bundle's order to recover is older than 24 hours, and nothing was changed; run 'holdfast "
                       "setup recover' again if the cluster is lost, or 'holdfast setup replace' if only this node is");
    if (status == CTL_OK && !in->is_forced)
        status = check_files(in);
    if (status == CTL_OK)
        status = credentials_check(&in->layout, in->bundle, in->previous);
    if (status == CTL_OK)
        status = overrides_check(&in->layout, in->bundle, in->previous, in->is_forced);
    if (status != CTL_OK || in->is_running)
        return status;
    if (in->data.is_locked && !(in->keeps_data && has_same_address(in)))
        return ctl_say(CTL_INPUT, "a node that was started by other means is using %s; stop it, and repeat the command",
                       in->layout.data_dir.text);
    return has_same_address(in) && in->keeps_data ? CTL_OK : network_check_ports(in->bundle->node, in->listen_host);
}

/* ---- Admit ---- */

static bool joins(const struct install *in)
{
    return !in->keeps_data && (!in->bundle->bootstraps || in->must_join);
}

static enum ctl_exit admit(struct install *in)
{
    enum ctl_exit status = in->previous == NULL && in->is_running ? service_stop(&in->service) : CTL_OK;
    client_profile_use(in->layout.dir.text);
    if (status == CTL_OK && in->previous != NULL && bundle_has_password(in->previous))
        status = admission_check_versions(in->ctl, in->bundle);
    if (status == CTL_OK)
        status = credentials_use(&in->layout, in->bundle, in->previous);
    if (status == CTL_OK && has_open_order(in))
        return setup_recover_check(in->ctl, &in->bundle->roster, in->bundle->node, in->bundle->recovery, true,
                                   &in->committed);
    if (status != CTL_OK || in->keeps_data)
        return status;
    if (in->bundle->bootstraps)
        status = admission_check_unused(in->ctl, in->bundle, &in->must_join);
    if (status == CTL_OK && !joins(in) && has_same_id(in) && !in->data.has_permit)
        return admission_reject_used_id(in->bundle->node);
    return status == CTL_OK && joins(in) ? admission_join(in->ctl, in->bundle, &in->join) : status;
}

/* ---- Recover ---- */

static enum ctl_exit recover(struct install *in)
{
    enum ctl_exit status = install_recovery_run(in->ctl, &in->service, in->bundle, in->committed);
    in->keeps_data = true;
    return status == CTL_OK ? data_dir_inspect(&in->layout, &in->data) : status;
}

static enum ctl_exit complete_recovery(const struct install *in)
{
    enum ctl_exit status = data_dir_prepare(&in->layout);
    return status == CTL_OK ? data_dir_apply_users(&in->layout, in->bundle) : status;
}

/* ---- Write ---- */

/* True if the node can keep running: only its certificate, CA and password may change. */
static bool only_refreshes(const struct install *in)
{
    return in->keeps_data && has_same_id(in) && has_same_address(in) &&
           node_settings_match_cluster(&in->layout, in->bundle);
}

static enum ctl_exit clear_data(struct install *in)
{
    enum ctl_exit status = data_dir_inspect(&in->layout, &in->data); /* The old node has run until now. */
    return status == CTL_OK && in->data.has_data ? data_dir_set_aside(&in->layout) : status;
}

static enum ctl_exit write_settings(const struct install *in)
{
    enum node_settings_extent extent = !node_settings_match_cluster(&in->layout, in->bundle) ? NODE_SETTINGS_ALL
                                       : has_same_address(in)                                ? NODE_SETTINGS_IDENTITY
                                                                                             : NODE_SETTINGS_ADDRESSES;
    return node_settings_write(&in->layout, in->bundle, in->listen_host, extent);
}

/* A running node loads this setting at the signal that follows. */
static enum ctl_exit write_priority(const struct install *in)
{
    struct path value = path_format("%" PRId64, option_number(in->ctl->options, "leader-priority", 0));
    const struct settings_edit edit = {"leader_priority", value.text};
    printf("Setting leader_priority to %s.\n", value.text);
    return settings_apply(in->layout.settings.text, &edit, 1, layout_for_group(&in->layout));
}

/* A running node loads this setting too, so it is written even if the bundle only refreshes the node's files. */
static enum ctl_exit write_metrics_token(const struct install *in)
{
    const struct settings_edit edit = {"metrics_token_hash", in->bundle->metrics_token_hash};
    if (edit.value == NULL || strcmp(settings_value(in->layout.settings.text, edit.name).text, edit.value) == 0)
        return CTL_OK;
    return settings_apply(in->layout.settings.text, &edit, 1, layout_for_group(&in->layout));
}

static enum ctl_exit write_certificate(const struct install *in)
{
    const struct layout *l = &in->layout;
    const struct bundle *b = in->bundle, *previous = in->previous;
    bool is_private = previous != NULL && bundle_has_password(previous) && !file_differs(l->key.text, b->key);
    const char *old_key = previous != NULL && !is_private ? previous->key : NULL; /* Version 0.6 kept the group out. */
    enum ctl_exit status = file_update(l->key.text, b->key, old_key, layout_for_group(l));
    if (status != CTL_OK)
        return status;
    return file_update(l->cert.text, b->cert, previous != NULL ? previous->cert : NULL, FILE_PUBLIC);
}

/* The password file goes last, when neither the node nor the profile needs it. */
static enum ctl_exit write_login(const struct install *in)
{
    const struct layout *l = &in->layout;
    const struct bundle *b = in->bundle;
    struct client_plan p;
    bool is_new = in->previous == NULL || strcmp(in->previous->password_hash.hex, b->password_hash.hex) != 0;
    enum ctl_exit status = client_plan_init(&p, l, b, false);
    if (status == CTL_OK)
        status = node_settings_write_password(l, b, is_new && !p.is_outdated);
    if (status == CTL_OK)
        status = client_files_write(l, &p);
    if (status == CTL_OK)
        status = write_certificate(in);
    if (status == CTL_OK)
        status = bundle_write_receipt(b, l->receipt.text);
    if (status == CTL_OK)
        client_files_remove_password(l, &p, b);
    client_plan_release(&p);
    return status;
}

static enum ctl_exit write_node(struct install *in, bool restarts)
{
    enum ctl_exit status = restarts ? service_stop(&in->service) : CTL_OK;
    if (status == CTL_OK)
        status = data_dir_prepare(&in->layout);
    if (status == CTL_OK && !in->keeps_data)
        status = clear_data(in);
    if (status == CTL_OK && !in->keeps_data && !joins(in))
        status = data_dir_permit_bootstrap(&in->layout);
    if (status == CTL_OK && restarts)
        status = write_settings(in);
    if (status == CTL_OK && option_given(in->ctl->options, "leader-priority"))
        status = write_priority(in);
    if (status == CTL_OK)
        status = write_metrics_token(in);
    if (status == CTL_OK)
        status = write_login(in);
    if (status == CTL_OK && joins(in))
        status = data_dir_store_join(&in->layout, &in->join);
    if (status == CTL_OK)
        printf("Installed the bundle of node %" PRId64 ". The settings are in %s.\n", in->bundle->node->id,
               in->layout.settings.text);
    return status;
}

/* ---- Start ---- */

/* A node with invalid settings would not load the password's hash. */
static enum ctl_exit reload(const struct install *in, pid_t pid)
{
    enum ctl_exit status = service_check(&in->service);
    if (status == CTL_OK)
        kill(pid, SIGHUP);
    return status;
}

static enum ctl_exit start(struct install *in)
{
    const struct layout *l = &in->layout;
    struct startup_wish wish = {STARTUP_READY, (int64_t)in->join.replaces, .is_installing = true};
    pid_t pid = service_pid(&in->service);
    wish.is_foreign = pid == 0 && in->data.is_locked && !in->is_running;
    if (wish.is_foreign) {
        puts("The node was started by other means, and loads a new certificate by itself. For a new password, send it "
             "SIGHUP.");
        return startup_await(in->ctl, &in->service, in->bundle, wish);
    }
    enum ctl_exit status = pid > 0 ? reload(in, pid) : CTL_OK;
    if (status == CTL_OK)
        status = service_enable(&in->service);
    if (status == CTL_OK)
        status = service_start(&in->service);
    if (status != CTL_OK)
        return status;
    if (pid == 0 && !in->service.has_systemd)
        printf("Started the node without systemd, so nothing restarts it after a crash or a reboot.\n"
               "  Log:   %s\n  Stop:  holdfast setup stop%s\n  Start: holdfast setup start%s\n",
               l->log.text, l->arguments.text, l->arguments.text);
    bool has_moved = in->keeps_data && in->previous != NULL && !has_same_address(in);
    wish.goal = joins(in) ? STARTUP_VOTER : has_moved ? STARTUP_LISTENING : STARTUP_READY;
    return startup_await(in->ctl, &in->service, in->bundle, wish);
}

static enum ctl_exit apply(struct install *in)
{
    credentials_warn(&in->layout, in->bundle, in->previous);
    enum ctl_exit status = admit(in);
    if (status == CTL_OK && has_open_order(in) && !in->keeps_data)
        status = recover(in);
    if (status == CTL_OK && in->keeps_data && in->data.is_recovered && !in->data.is_locked)
        status = complete_recovery(in);
    if (status == CTL_OK)
        status = write_node(in, !only_refreshes(in));
    fflush(stdout);
    return status == CTL_OK ? start(in) : status;
}

enum ctl_exit install_node(const struct ctl *ctl, const struct bundle *b)
{
    struct install in = {.ctl = ctl, .bundle = b, .is_forced = option_given(ctl->options, "force")};
    enum ctl_exit status = layout_for_node(&in.layout, option_text(ctl->options, "into"), b->node->instance);
    if (status == CTL_OK)
        status = layout_open(&in.layout);
    if (status != CTL_OK)
        return status;
    service_init(&in.service, &in.layout);
    status = check(&in);
    if (status == CTL_OK)
        status = apply(&in);
    bundle_release(&in.receipt);
    return status;
}
