/* cmd_setup.c - `holdfast setup`: the verbs that make bundles in a cluster's directory, and the verbs that install a
 * bundle and run its node. The parts that need a node are in node/cli/full/. */
#include "node/cli/base/server_code.h"
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/client_install.h"
#include "node/cli/setup/forecast.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/journal.h"
#include "node/cli/setup/prometheus.h"
#include "node/cli/setup/publish.h"
#include "node/cli/setup/repeat.h"
#include "node/cli/setup/setup_recover.h"
#include "node/cli/setup/undo.h"
#include "node/cli/setup/withdrawal.h"
#include "node/cli/setup/user_record.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define SETUP_TIMEOUT_MS 60000 /* A node that joins must copy the data. */
#define ADMINISTRATOR_NOTE                                                                                             \
    MACHINE_CLIENT_BUNDLE " has the administrator's password. It is only for hosts without a user of their own."

/* ---- Certificates and bundles ---- */

/* A directory may already have a CA, such as an intermediate CA of the operator's organization. */
static enum ctl_exit make_authority(const struct inventory *v)
{
    struct certificate ca = {0};
    if (file_exists(inventory_path(v, "ca.crt").text) || file_exists(inventory_path(v, "ca.key").text)) {
        printf("Using the existing CA in %s.\n", v->dir);
        return CTL_OK;
    }
    const struct certificate_wish wish = {.name = v->roster.cluster, .days = CERTIFICATE_AUTHORITY_DAYS};
    bool ok = certificate_make(&ca, &wish, NULL) && certificate_store(&ca, inventory_path(v, "ca").text);
    certificate_release(&ca);
    return ok ? CTL_OK : CTL_OUTPUT;
}

static void print_install(const struct inventory *v, const char *host, const char *bundle)
{
    printf("  ssh %s sudo holdfast setup install - <%s\n", host, path_quote(inventory_path(v, bundle).text).text);
}

static void print_installs(const struct inventory *v, const struct machine *machines, size_t n)
{
    puts(n > 1 ? "Next: install each bundle on its machine:" : "Next: install the bundle on its machine:");
    for (size_t i = 0; i < n; i++)
        print_install(v, machines[i].host, machine_bundle_name(&machines[i]).text);
}

static enum ctl_exit print_user_install(const struct inventory *v, const char *user)
{
    print_install(v, "HOST", path_format(INVENTORY_USERS "/%s.bundle", user).text);
    return CTL_OK;
}

/* The directory cannot know which CA a host has installed, so this always names all bundles. */
static void print_client_installs(const struct inventory *v)
{
    puts("Then install the clients' bundles, which have the CA and the passwords, on every host that has\n"
         "an earlier one. 'holdfast user show USER' lists the known hosts.");
    inventory_each_user(v, print_user_install);
    print_install(v, "HOST", MACHINE_CLIENT_BUNDLE);
    puts(ADMINISTRATOR_NOTE);
    printf("Give %s to the clients without a bundle, such as Prometheus.\n"
           "In a rotation of the CA, do all this before the next step, or clients are locked out.\n",
           inventory_path(v, CLIENT_CA_FILE).text);
}

static void print_profile_update(const struct inventory *v)
{
    puts("Then update the client profile on the other nodes:");
    print_install(v, "NODE", MACHINE_CLIENT_BUNDLE);
    puts("On each worker host, install the bundle of its user again, which has the new addresses:");
    print_install(v, "HOST", INVENTORY_USERS "/USER.bundle");
    puts(ADMINISTRATOR_NOTE);
}

static void print_tolerance(const struct inventory *v)
{
    size_t n = v->roster.machines.n;
    if (n < 3)
        printf("Note: %s no failure. Three nodes tolerate one.\n",
               n == 1 ? "one node tolerates" : "two nodes tolerate");
    else if (n % 2 == 0)
        printf("Note: %zu nodes tolerate no more failures than %zu. An odd number is better.\n", n, n - 1);
}

/* Records a change that has been written, and compares the result with the cluster. */
static enum ctl_exit conclude(const struct ctl *ctl, const struct live *l, const struct inventory *v,
                              const struct change *c)
{
    enum ctl_exit status = journal_append(ctl, v, c);
    forecast_print(l, v);
    if (status == CTL_OK && c->after.id == 0)
        status = withdrawal_run(ctl, l, v);
    if (c->before.id != 0 && c->after.id != c->before.id)
        inventory_warn_about_exposed(v);
    print_tolerance(v);
    return status;
}

/* ---- Verbs for the cluster's directory ---- */

static enum ctl_exit list_machines(const struct ctl *ctl, struct inventory *v)
{
    struct machines *list = &v->roster.machines;
    for (int i = 2; i < ctl->argc; i++) {
        struct machine m;
        if (inventory_parse_new(v, ctl->argv[i], NULL, &m) != CTL_OK)
            return CTL_USAGE;
        m.id = i - 1;
        if (inventory_add(v, &m) != CTL_OK)
            return CTL_USAGE;
    }
    for (struct machine *m = list->all; m < list->all + list->n; m++)
        m->instance = inventory_shares_host(v, m) ? m->port : 0;
    return CTL_OK;
}

static enum ctl_exit create_again(const struct ctl *ctl, const struct inventory *v, const struct machines *wanted)
{
    enum ctl_exit status =
        option_given(ctl->options, "if-not-exists")
            ? repeat_create(ctl, v, wanted)
            : ctl_say(CTL_INPUT,
                      "%s already holds a cluster, and nothing was changed; use 'holdfast setup add' to add a machine, "
                      "another directory for a new cluster, or --if-not-exists to repeat this command",
                      v->dir);
    forecast_run(ctl, v);
    return status;
}

static enum ctl_exit create(struct ctl *ctl)
{
    struct inventory v;
    const struct machines *list = &v.roster.machines;
    inventory_init(&v, ctl->argv[1]);
    if (path_check_directory(v.dir) != CTL_OK || list_machines(ctl, &v) != CTL_OK)
        return CTL_USAGE;
    const struct node_batch batch = {list->all, list->n, .is_new = true, .bootstraps = true};
    struct names names[MACHINES_MAX];
    if (node_names_plan(ctl, &v, &batch, names) != CTL_OK) /* An invalid name must not leave a directory. */
        return CTL_USAGE;
    const struct machines wanted = *list;
    bool exists = false;
    enum ctl_exit status = inventory_create(&v, &exists);
    if (status == CTL_OK && exists)
        return create_again(ctl, &v, &wanted);
    if (status == CTL_OK)
        status = user_record_begin(&v);
    if (status == CTL_OK)
        status = make_authority(&v);
    if (status == CTL_OK)
        status = publish_batch(ctl, &v, &batch);
    if (status != CTL_OK || (status = journal_append(ctl, &v, NULL)) != CTL_OK)
        return status;
    printf("Created the directory %s for the nodes %s.\n", v.dir, machines_client_addresses(list).text);
    puts("It holds the CA's key and the password. Keep it private, and back it up.");
    print_tolerance(&v);
    print_installs(&v, list->all, list->n);
    printf("Then create a user for each application, and install its bundle on the worker hosts:\n"
           "  holdfast user add USER --prefix USER: --dir %s\n",
           path_quote(v.dir).text);
    puts(ADMINISTRATOR_NOTE);
    return CTL_OK;
}

static enum ctl_exit run_create(struct ctl *ctl)
{
    return repeat_run(ctl, create);
}

/* Parses the address of a node that is new in the cluster. */
static enum ctl_exit parse_newcomer(const struct inventory *v, const char *text, const struct machine *leaving,
                                    struct machine *ret)
{
    enum ctl_exit status = inventory_parse_new(v, text, leaving, ret);
    ret->instance = inventory_shares_host(v, ret) ? ret->port : 0;
    return status;
}

static enum ctl_exit check_new_address(const struct ctl *ctl, const struct live *l, const struct inventory *v,
                                       const struct machine *m)
{
    enum ctl_exit status = forecast_check(ctl, l, v);
    return status == CTL_OK ? prometheus_check(ctl, v, m) : status;
}

/* Appends the machine to the inventory, and makes its bundle. `former` is the machine that it replaces, or NULL. */
static enum ctl_exit enroll(const struct ctl *ctl, struct inventory *v, const struct machine *m,
                            const struct machine *former)
{
    const struct node_batch batch = {&v->roster.machines.all[v->roster.machines.n], 1, former,
                                     .is_new = former == NULL};
    enum ctl_exit status = inventory_add(v, m);
    return status == CTL_OK ? publish_batch(ctl, v, &batch) : status;
}

static enum ctl_exit add(struct ctl *ctl)
{
    struct inventory v;
    struct machine m;
    enum ctl_exit status = journal_open(&v, ctl->argv[1]);
    if (status == CTL_OK && option_given(ctl->options, "if-not-exists") && machine_parse(ctl->argv[2], &m) == NULL &&
        machines_find(&v.roster.machines, &m) != NULL) {
        status = repeat_add(ctl, &v, machines_find(&v.roster.machines, &m));
        forecast_run(ctl, &v);
        return status;
    }
    if (status != CTL_OK || (status = parse_newcomer(&v, ctl->argv[2], NULL, &m)) != CTL_OK)
        return status;
    struct live l;
    live_ask(ctl, &v, nullptr, &l);
    m.id = forecast_next_id(&l, &v);
    if ((status = check_new_address(ctl, &l, &v, &m)) != CTL_OK || (status = enroll(ctl, &v, &m, NULL)) != CTL_OK)
        return status;
    printf("Made a bundle for the new node %" PRId64 " at %s.\n", m.id, machine_address(&m, PORT_CLIENT).text);
    status = conclude(ctl, &l, &v, &(struct change){.after = m});
    print_installs(&v, &m, 1);
    print_profile_update(&v);
    return status;
}

static enum ctl_exit run_add(struct ctl *ctl)
{
    return repeat_run(ctl, add);
}

static bool names_address(const char *text, const struct machine *m)
{
    struct machine named;
    return machine_parse(text, &named) == NULL && machine_same_address(&named, m);
}

static enum ctl_exit run_replace(struct ctl *ctl)
{
    struct inventory v;
    struct machine *listed = NULL;
    enum ctl_exit status = journal_open(&v, ctl->argv[1]);
    if (status != CTL_OK || (status = inventory_find(&v, ctl->argv[2], &listed)) != CTL_OK)
        return status;
    struct machine old = *listed, m = old;
    bool moves = ctl->argc > 3 && !names_address(ctl->argv[3], &old);
    if (moves && parse_newcomer(&v, ctl->argv[3], NULL, &m) != CTL_OK)
        return CTL_USAGE;
    struct live l;
    live_ask(ctl, &v, nullptr, &l);
    m.id = forecast_next_id(&l, &v);
    machine_succeed(&m, &old);
    const struct change change = {old, m, inventory_bootstraps(&v, &old)};
    inventory_remove(&v, listed);
    if ((status = enroll(ctl, &v, &m, &old)) != CTL_OK ||
        (moves && (status = publish_delete_bundle(&v, &old)) != CTL_OK))
        return status;
    printf("Made a bundle for node %" PRId64 " at %s, which will replace node %" PRId64 ".\n", m.id,
           machine_address(&m, PORT_CLIENT).text, old.id);
    status = conclude(ctl, &l, &v, &change);
    print_installs(&v, &m, 1);
    if (moves)
        print_profile_update(&v);
    return status;
}

static enum ctl_exit run_move(struct ctl *ctl)
{
    struct inventory v;
    struct machine *listed = NULL, to;
    enum ctl_exit status = journal_open(&v, ctl->argv[1]);
    if (status != CTL_OK || (status = inventory_find(&v, ctl->argv[2], &listed)) != CTL_OK ||
        (status = inventory_parse_new(&v, ctl->argv[3], listed, &to)) != CTL_OK)
        return status;
    struct live l;
    live_ask(ctl, &v, &to, &l);
    if ((status = check_new_address(ctl, &l, &v, &to)) != CTL_OK)
        return status;
    struct machine old = *listed;
    strcpy(listed->host, to.host);
    listed->port = to.port;
    const struct change change = {old, *listed, inventory_bootstraps(&v, &old)};
    status = publish_batch(ctl, &v, &(struct node_batch){listed, 1, .former = &old, .is_routine = true});
    if (status == CTL_OK && strcmp(machine_bundle_name(&old).text, machine_bundle_name(listed).text) != 0)
        status = publish_delete_bundle(&v, &old);
    if (status != CTL_OK)
        return status;
    printf("Made a bundle for node %" PRId64 " at its new address %s.\n", old.id,
           machine_address(listed, PORT_CLIENT).text);
    status = conclude(ctl, &l, &v, &change);
    print_installs(&v, listed, 1);
    print_profile_update(&v);
    return status;
}

static enum ctl_exit run_remove(struct ctl *ctl)
{
    struct inventory v;
    struct machine *listed = NULL;
    enum ctl_exit status = journal_open(&v, ctl->argv[1]);
    if (status != CTL_OK || (status = inventory_find(&v, ctl->argv[2], &listed)) != CTL_OK)
        return status;
    if (v.roster.machines.n == 1)
        return ctl_say(CTL_INPUT, "%s is the last machine in %s, and cannot be removed", ctl->argv[2], v.dir);
    struct live l;
    live_ask(ctl, &v, nullptr, &l);
    struct machine old = *listed;
    const struct change change = {old, .bootstrapped = inventory_bootstraps(&v, &old)};
    inventory_remove(&v, listed);
    if ((status = publish_removal(&v)) != CTL_OK || (status = publish_delete_bundle(&v, &old)) != CTL_OK)
        return status;
    printf("Removed %s from the directory %s. This removes no member from the cluster.\n", machine_name(&old).text,
           v.dir);
    status = conclude(ctl, &l, &v, &change);
    printf("Next: if node %" PRId64 " is still a member, run on another node: sudo holdfast member remove %" PRId64
           "\n",
           old.id, old.id);
    print_profile_update(&v);
    return status;
}

static enum ctl_exit run_renew(struct ctl *ctl)
{
    struct inventory v;
    const struct machines *list = &v.roster.machines;
    enum ctl_exit status = inventory_open(&v, ctl->argv[1]);
    if (status != CTL_OK)
        return status;
    struct live l;
    live_ask(ctl, &v, nullptr, &l);
    if ((status = forecast_check(ctl, &l, &v)) != CTL_OK ||
        (status = publish_batch(ctl, &v, &(struct node_batch){list->all, list->n, .is_routine = true})) != CTL_OK)
        return status;
    puts("Made bundles with new certificates. A node that keeps its ID and address loads them without a restart.");
    forecast_print(&l, &v);
    print_installs(&v, list->all, list->n);
    print_client_installs(&v);
    return CTL_OK;
}

/* ---- Verbs for a machine ---- */

static enum ctl_exit install(const struct ctl *ctl, const struct bundle *b)
{
    if (b->node == NULL && option_given(ctl->options, "leader-priority"))
        return ctl_say(CTL_USAGE, "--leader-priority needs the bundle of a node, but this bundle is for clients");
    if (b->node == NULL)
        return client_install(ctl, b);
    if (ctl->server != NULL)
        return ctl->server->install_node(ctl, b);
    return ctl_say(CTL_INPUT,
                   "installing the bundle of node %" PRId64 " " SERVER_CODE_NEEDED
                   ". On a worker host, install its user's bundle or " MACHINE_CLIENT_BUNDLE " instead",
                   b->node->id);
}

static enum ctl_exit run_install(struct ctl *ctl)
{
    struct bundle b;
    enum ctl_exit status = bundle_read(&b, ctl->argv[1]);
    if (status == CTL_OK)
        status = install(ctl, &b);
    bundle_release(&b);
    return status;
}

static enum ctl_exit run_start(struct ctl *ctl)
{
    return ctl->server != NULL ? ctl->server->start_node(ctl) : server_code_reject(ctl);
}

static enum ctl_exit run_stop(struct ctl *ctl)
{
    return ctl->server != NULL ? ctl->server->stop_node(ctl) : server_code_reject(ctl);
}

#define INTO_NOTE "Select the node that was installed with --into DIR."
#define WAIT_NOTE "Wait at most TIME for the cluster and for the node (default: 60 s)."
#define NAMES_NOTE                                                                                                     \
    "Add further host names or IP addresses to all certificates, such as that of a load balancer. LIST has commas "    \
    "between the names. HOST=NAME adds a name for one machine."
#define ONE_NAMES_NOTE                                                                                                 \
    "Add further host names or IP addresses to this machine's certificate. LIST has commas between the names."
#define OUTDATED_NOTE "Go on although the directory is outdated, or "
#define INSTANCE_HELP "On a machine with several nodes, PORT selects the node by the port that it was installed with."

static enum ctl_exit cmd_setup(struct ctl *ctl)
{
    if (option_given(ctl->options, "nodes"))
        return ctl_say(CTL_USAGE, "'setup' does not accept --nodes; see 'holdfast help setup'");
    const struct ctl_verb *verb = find_verb(ctl->command, ctl->argv[0]);
    if (option_given(ctl->options, "output") && verb != NULL && options_find(verb->options, "json") == NULL)
        return ctl_say(CTL_USAGE, "'setup %s' does not accept --output; see 'holdfast help setup'", verb->name);
    return ctl_run_verb(ctl);
}

// clang-format off
static const struct ctl_verb create_verb = {
    .name = "create", .usage = "DIR HOST...", .args_min = 2, .args_max = INT_MAX, .run = run_create,
    .options = OPTIONS(OPTION_DAYS, OPTION_NAMES(NAMES_NOTE), OPTIONS_REPEAT, OPTION_OFFLINE),
    .help = {
        .summary = "Create the CA, the password and the bundles of a new cluster",
        .details = "Writes HOST.bundle for each machine, client.bundle for worker hosts, browser.crt for browsers, and "
                   "prometheus.yml. If DIR already has ca.crt and ca.key, that CA is used. A cluster's directory is "
                   "never overwritten.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .examples = "holdfast setup create cluster n1 n2 n3\n"
                    "holdfast setup create lab 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379"}};

static const struct ctl_verb install_verb = {
    .name = "install", .usage = "BUNDLE", .args_min = 1, .args_max = 1, .run = run_install,
    .options = OPTIONS(
        {"into", "DIR",
         .help = "Put all files and the data into DIR, and run the node as the current user, without systemd."},
        {"force",
         .help = "Move other data and conflicting files aside, and accept an address that is not on this machine."},
        {"accept-loss", .help = "Carry out the order of 'setup recover' even if it is known to lose data."},
        {"leader-priority", "N", OPTION_INTEGER, 0, 100,
         .help = "Set leader_priority, so that this node leads rather than one with a lower number. Later "
                 "installations keep the value."}),
    .help = {
        .summary = "Install a bundle on this machine, and start its node",
        .details = "If BUNDLE is '-', it is read from standard input. A node's bundle needs root. Without root, "
                   "client.bundle installs the profile for the current user.\n"
                   "The command waits until the node serves clients, unless too few nodes are running for a quorum. "
                   "The profile on a node logs in with the node's certificate. There, client.bundle only updates the "
                   "addresses and the CA. Data from 'holdfast recover apply' "
                   "gets the directory's users before its node starts. Installing a bundle again is harmless.",
        .timeout = WAIT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup install cluster/client.bundle --into profile"}};

static const struct ctl_verb add_verb = {
    .name = "add", .usage = "DIR HOST", .args_min = 2, .args_max = 2, .run = run_add,
    .options = OPTIONS(OPTION_DAYS, OPTION_NAMES(ONE_NAMES_NOTE), OPTION_DROP_NAMES, OPTIONS_REPEAT, OPTION_OFFLINE,
        {"accept-loss", .help = OUTDATED_NOTE "your own targets in prometheus.yml lack the machine."}),
    .help = {
        .summary = "Make the bundle of an additional machine",
        .details = "The node joins when you install the bundle. Install several new bundles in the order in which "
                   "you made them. The certificate gets the further names that all other nodes have.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .examples = "holdfast setup add cluster n4"}};

static const struct ctl_verb replace_verb = {
    .name = "replace", .usage = "DIR HOST [NEW-HOST]", .args_min = 2, .args_max = 3, .run = run_replace,
    .options = OPTIONS(OPTION_DAYS, OPTION_NAMES(ONE_NAMES_NOTE), OPTION_DROP_NAMES, OPTION_OFFLINE),
    .help = {
        .summary = "Make the bundle of a new node that replaces another",
        .details = "The new node has a new ID, and runs on NEW-HOST (default: HOST). The cluster removes the old "
                   "node when you install the bundle.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup replace cluster n3\n"
                    "holdfast setup replace cluster n2 n5"}};

static const struct ctl_verb move_verb = {
    .name = "move", .usage = "DIR HOST NEW-HOST", .args_min = 3, .args_max = 3, .run = run_move,
    .options = OPTIONS(OPTION_DAYS, OPTION_NAMES(ONE_NAMES_NOTE), OPTION_DROP_NAMES, OPTION_OFFLINE,
        {"accept-loss", .help = OUTDATED_NOTE "your own targets in prometheus.yml lack the address, or the new "
                                "certificate lacks parts of one that you made."}),
    .help = {
        .summary = "Make a bundle that gives a node a new address",
        .details = "The node keeps its ID and its data. After installing the bundle, run 'holdfast member relocate'.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup move cluster n1 m1"}};

static const struct ctl_verb remove_verb = {
    .name = "remove", .usage = "DIR HOST", .args_min = 2, .args_max = 2, .run = run_remove,
    .options = OPTIONS(OPTION_OFFLINE),
    .help = {
        .summary = "Remove a machine from the directory and from client.bundle",
        .details = "To remove the node from the cluster itself, use 'holdfast member remove'. If the node never joined, "
                   "the cluster rejects its certificate from now on. If the cluster cannot do that yet, the command "
                   "prints what to run later, and exits with status 1.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup remove cluster n4"}};

static const struct ctl_verb renew_verb = {
    .name = "renew", .usage = "DIR", .args_min = 1, .args_max = 1, .run = run_renew,
    .options = OPTIONS(OPTION_DAYS, OPTION_NAMES(NAMES_NOTE), OPTION_DROP_NAMES, OPTION_OFFLINE,
        {"accept-loss", .help = OUTDATED_NOTE "the CA expires within 30 days, or a new certificate lacks parts of one "
                                "that you made."}),
    .help = {
        .summary = "Make bundles with new certificates for all machines",
        .details = "Each certificate keeps its names.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup renew cluster\n"
                    "holdfast setup renew cluster --names lb.example.org,m1=192.0.2.1"}};

static const struct ctl_verb start_verb = {
    .name = "start", .usage = "[PORT]", .args_max = 1, .run = run_start,
    .options = OPTIONS({"into", "DIR", .help = INTO_NOTE}),
    .help = {
        .summary = "Start this machine's node, with or without systemd",
        .details = INSTANCE_HELP,
        .timeout = WAIT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup start --into node"}};

static const struct ctl_verb stop_verb = {
    .name = "stop", .usage = "[PORT]", .args_max = 1, .run = run_stop,
    .options = OPTIONS({"into", "DIR", .help = INTO_NOTE}),
    .help = {
        .summary = "Stop this machine's node",
        .details = INSTANCE_HELP,
        .is_offline = true,
        .omits_output = true,
        .examples = "holdfast setup stop --into node"}};

static const struct ctl_verb restart_verb = {
    .name = "restart", .usage = "[PORT]", .args_max = 1, .run = run_start,
    .options = OPTIONS({"into", "DIR", .help = INTO_NOTE}),
    .help = {
        .summary = "Stop this machine's node, and start it again",
        .details = INSTANCE_HELP,
        .timeout = WAIT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup restart 7402 --into nodes"}};

const struct ctl_command setup_command = {
    .name = "setup", .group = GROUP_ADMINISTRATION, .run = cmd_setup, .args_min = 1, .args_max = INT_MAX,
    .timeout_ms = SETUP_TIMEOUT_MS, .has_json = true, .is_local = true,
    .verbs = VERBS(&create_verb, &install_verb, &add_verb, &replace_verb, &move_verb, &remove_verb, &renew_verb,
                   &setup_recover_verb, &undo_verb, &start_verb, &stop_verb, &restart_verb),
    .help = {
        .summary = "Set up the machines of a cluster with TLS and a password",
        .details = "'create' makes the directory DIR, with one bundle for each machine. 'install' installs a bundle "
                   "on its machine. Later changes to DIR make new bundles, and never change the cluster. Each one "
                   "compares DIR with the cluster, if that is reachable, and says what installing will do. It logs in "
                   "with the profile in DIR. See docs/operating/setup.md.\n"
                   "HOST is a host name or an IP address, optionally with a port (default: 7401). The node also "
                   "uses that port plus 100 for its peers, and that port plus 200 for the web UI.",
        .exits = "0\tThe command succeeded. A node may still be waiting for a quorum.\n"
                 "1\tThe node exited after it was started, or the certificate of a removed machine was not revoked.\n"
                 "3\tThe node could not join, because the cluster is unavailable.\n"
                 "5\tThe cluster rejected the node, its certificate or the login, a rotation is replacing the installed "
                 "password, or a recovery would lose data.\n"
                 "7\tA file could not be written, or the node could not be started.\n"
                 "8\tThe directory or the bundle is unusable or outdated, does not fit this machine, or would lose something.\n"
                 "9\tThe node was not ready within --timeout. It keeps running."}};
// clang-format on
