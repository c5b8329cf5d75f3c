/* setup_recover.c - every machine gets a new node ID, so no ID depends on the age of the recovered data, and a
 * machine's receipt shows whether it has carried out the order. node/cli/full/install_recovery.c does that. */
#include "node/cli/setup/setup_recover.h"
#include "node/cli/base/loss.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/journal.h"
#include "node/cli/setup/live.h"
#include "node/cli/setup/publish.h"
#include "node/client/fields.h"
#include "store/base/clock.h"
#include "store/base/minmax.h"
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ORDER_VALID_S (24 * 3600)
#define STEP_DOWN_MS 5000
#define POLL_MS 200

/* ---- Is the cluster really lost? ---- */

static const char *info_of(const struct ask *ask)
{
    return ask->reply != NULL && ask->reply->type != RESP_ERROR && ask->reply->bytes != NULL ? ask->reply->bytes : "";
}

/* Returns -1 if the node has not replied. */
static int64_t number_of(const struct ask *ask, const char *field)
{
    int64_t n;
    return fields_number(info_of(ask), field, &n) ? n : -1;
}

/* A node replies LOADING if it has heard of a change of the users that it lacks. */
static bool is_ahead(const struct ask *a, const struct ask *b)
{
    if (number_of(b, "last_index") < 0)
        return b->cause == CAUSE_LOADING && number_of(a, "last_index") >= 0;
    return number_of(a, "last_index") > number_of(b, "last_index") &&
           number_of(a, "commit_index") >= number_of(b, "commit_index");
}

static enum ctl_exit reject_running(const char *address, const char *state)
{
    return ctl_say(CTL_REFUSED,
                   "the node at %s %s, and nothing was recovered; for a lost node, use 'holdfast setup replace'; to "
                   "give up the running cluster, first run 'holdfast setup stop' on its machines; to take back an "
                   "earlier 'setup recover', install none of its bundles, and run 'holdfast setup undo'",
                   address, state);
}

static bool is_running(const struct ask *ask)
{
    return ask->reply != NULL || cause_is_denial(ask->cause) || ask->cause == CAUSE_LOADING;
}

static bool is_serving(const struct ask *ask)
{
    char readiness[sizeof "ready"];
    return fields_copy(info_of(ask), "readyz", readiness, sizeof readiness) && strcmp(readiness, "ready") == 0;
}

/* A majority without a leader may only be holding an election. Without a majority, a leader may not have noticed its
 * loss yet, so this sets *ret_retry instead of failing if that was true on entry. */
static enum ctl_exit check_lost(const struct machines *list, const struct ask *asks, bool has_new_ids, bool *ret_retry)
{
    size_t n_running = 0;
    const struct ask *serving = NULL, *running = NULL;
    for (size_t i = 0; i < list->n; i++) {
        if (has_new_ids && number_of(&asks[i], "node_id") == list->all[i].id)
            return reject_running(asks[i].address, "already has its new ID");
        serving = is_serving(&asks[i]) ? &asks[i] : serving;
        running = is_running(&asks[i]) ? &asks[i] : running;
        n_running += is_running(&asks[i]);
    }
    *ret_retry &= serving != NULL && n_running <= list->n / 2;
    if (serving != NULL && !*ret_retry)
        return reject_running(serving->address, "is serving clients");
    if (running != NULL && n_running > list->n / 2)
        return reject_running(running->address, "belongs to a majority that is running");
    return CTL_OK;
}

static bool is_readable(const struct ask *ask)
{
    return number_of(ask, "last_index") >= 0;
}

static enum ctl_exit check_latest(const struct ctl *ctl, const struct ask *asks, size_t n, const struct ask *own,
                                  bool is_installing)
{
    const struct ask *latest = own;
    for (const struct ask *a = asks; a < asks + n; a++)
        if (is_ahead(a, latest))
            latest = a;
    if (latest != own)
        return ctl_say(
            CTL_REFUSED,
            "the node at %s has later writes than that at %s, and nothing was recovered; name it in 'holdfast "
            "setup recover' instead, or give up those writes with --accept-loss",
            latest->address, own->address);
    /* `setup recover` changes no data, and the machine's certificate may log in where the directory's password cannot. */
    for (const struct ask *a = asks; is_installing && a < asks + n; a++)
        if (a != own && is_running(a) && !is_readable(a) && !is_ahead(own, a))
            return loss_foresee(
                CTL_REFUSED, ctl->options, "accept-loss",
                "the node at %s is running, but does not report its log, and may have later writes. Stop "
                "it, and name a copy of its data directory in 'holdfast setup recover'",
                a->address);
    return CTL_OK;
}

/* A follower learns late that an entry is committed. Its whole log therefore counts, unless check_latest() could
 * compare it with the source's. */
static int64_t expected_index(const struct ask *asks, size_t n, const struct ask *own)
{
    int64_t index = 0;
    for (const struct ask *a = asks; a < asks + n; a++)
        index = MAX(index, number_of(a, is_readable(own) ? "commit_index" : "last_index"));
    return index;
}

bool setup_recover_accepts_loss(const struct ctl *ctl, const json_t *order)
{
    return option_given(ctl->options, "accept-loss") || json_is_true(json_object_get(order, "accept_loss"));
}

enum ctl_exit setup_recover_check(const struct ctl *ctl, const struct roster *r, const struct machine *source,
                                  const json_t *order, bool is_installing, int64_t *ret_committed)
{
    const struct machines *list = &r->machines;
    struct machine_text addresses[MACHINES_MAX];
    struct ask asks[MACHINES_MAX];
    struct ctl briefly = *ctl;
    briefly.timeout_ms = is_installing ? QUICK_TIMEOUT_MS : effective_timeout_ms(ctl->options, QUICK_TIMEOUT_MS);
    for (uint64_t deadline_ms = clock_monotonic_ms() + STEP_DOWN_MS;; poll(NULL, 0, POLL_MS)) {
        bool retry = clock_monotonic_ms() < deadline_ms;
        for (size_t i = 0; i < list->n; i++) {
            addresses[i] = machine_address(&list->all[i], PORT_CLIENT);
            asks[i] = (struct ask){.address = addresses[i].text};
        }
        ask_all(&briefly, asks, list->n, 2, (const char *const[]){"INFO", "holdfast"});
        enum ctl_exit status = check_lost(list, asks, is_installing, &retry);
        if (status == CTL_OK && !retry && json_array_size(json_object_get(order, "copies")) == 0 &&
            !setup_recover_accepts_loss(ctl, order))
            status = check_latest(ctl, asks, list->n, &asks[source - list->all], is_installing);
        *ret_committed = expected_index(asks, list->n, &asks[source - list->all]);
        ask_release(asks, list->n);
        if (status != CTL_OK || !retry)
            return status;
    }
}

/* ---- The verb ---- */

static enum ctl_exit read_order(const struct ctl *ctl, json_t **ret)
{
    const struct command_line *o = ctl->options;
    json_t *copies = json_array();
    *ret = json_pack("{s:I, s:o, s:b, s:b, s:b, s:s*}", "expires", (json_int_t)time(NULL) + ORDER_VALID_S, "copies",
                     copies, "only_copies", option_given(o, "only-copies"), "forget_users",
                     option_given(o, "forget-users"), "accept_loss", option_given(o, "accept-loss"), "omit_command",
                     option_text(o, "omit-command"));
    if (*ret == NULL)
        return ctl_say(CTL_USAGE, "--omit-command: expected a list of INDEX:N, such as 4711:2");
    for (int i = 3; i < ctl->argc; i++)
        if (ctl->argv[i][0] != '/' || json_array_append_new(copies, json_string(ctl->argv[i])) != 0)
            return ctl_say(CTL_USAGE, "invalid copy '%s': expected an absolute path on %s", ctl->argv[i], ctl->argv[2]);
    if (option_given(o, "only-copies") && json_array_size(copies) == 0)
        return ctl_say(CTL_USAGE, "--only-copies needs the path of a backup or of a data directory");
    return CTL_OK;
}

static enum ctl_exit replace_all(const struct ctl *ctl, struct inventory *v)
{
    struct machines *list = &v->roster.machines;
    enum ctl_exit status = CTL_OK;
    for (struct machine *m = list->all; status == CTL_OK && m < list->all + list->n; m++) {
        const struct machine old = *m;
        m->id = inventory_next_id(v);
        machine_succeed(m, &old);
        const struct change change = {old, *m, inventory_bootstraps(v, &old)};
        if ((status = publish_batch(ctl, v, &(struct node_batch){m, 1, .former = &old})) == CTL_OK)
            status = journal_append(ctl, v, &change);
    }
    return status == CTL_OK ? inventory_refresh_node_bundles(v) : status;
}

static enum ctl_exit write_order(const struct inventory *v, const struct machine *source, json_t *order)
{
    struct bundle b;
    struct path path = inventory_path(v, machine_bundle_name(source).text);
    enum ctl_exit status = bundle_read_node(&b, path.text);
    b.recovery = order;
    if (status == CTL_OK)
        status = bundle_write(&b, path.text);
    bundle_release(&b);
    return status;
}

static void print_install(const struct inventory *v, const struct machine *m)
{
    printf("  ssh %s sudo holdfast setup install - <%s\n", m->host,
           path_quote(inventory_path(v, machine_bundle_name(m).text).text).text);
}

static void print_steps(const struct inventory *v, const struct machine *source)
{
    const struct machines *list = &v->roster.machines;
    printf("Made the bundles of a recovered cluster. No node has been changed yet.\n"
           "Next: within 24 hours, install this bundle, which recovers the data on %s:\n",
           machine_name(source).text);
    print_install(v, source);
    if (list->n > 1)
        puts("Then install the others, whose nodes move their old data aside and join:");
    for (const struct machine *m = list->all; m < list->all + list->n; m++)
        if (m != source)
            print_install(v, m);
    printf("Then restart the clients, and take a backup. The bundles of the clients stay valid.\n"
           "To keep the first bundle from recovering again if its machine is wiped, run: holdfast setup renew %s\n",
           path_quote(v->dir).text);
}

static enum ctl_exit run_recover(struct ctl *ctl)
{
    struct inventory v;
    struct machine *source = NULL;
    json_t *order = NULL;
    enum ctl_exit status = read_order(ctl, &order);
    if (status == CTL_OK && (status = journal_open(&v, ctl->argv[1])) == CTL_OK)
        status = inventory_find(&v, ctl->argv[2], &source);
    if (status == CTL_OK && !live_is_off(ctl)) {
        client_profile_use(v.dir);
        status = setup_recover_check(ctl, &v.roster, source, order, false, &(int64_t){0});
    }
    if (status == CTL_OK && (status = replace_all(ctl, &v)) == CTL_OK)
        status = write_order(&v, source, order);
    if (status == CTL_OK) {
        inventory_warn_about_exposed(&v);
        print_steps(&v, source);
    }
    json_decref(order);
    return status;
}

// clang-format off
const struct ctl_verb setup_recover_verb = {
    .name = "recover", .usage = "DIR HOST [COPY...]", .args_min = 2, .args_max = INT_MAX, .run = run_recover,
    .options = OPTIONS(
        {"only-copies", .help = "Recover from the copies alone, without the data of HOST's node."},
        {"accept-loss", .help = "Accept any loss in advance. To see it first, give this option to 'setup install'."},
        {"omit-command", "LIST", .help = "Leave out commands that no node can apply, as in 'holdfast recover apply'."},
        {"forget-users", .help = "Discard the users of the recovered data, and keep only those that DIR has recorded."},
        OPTION_DAYS, OPTION_NAMES("Add further host names or IP addresses to all certificates."), OPTION_DROP_NAMES,
        OPTION_OFFLINE),
    .help = {
        .summary = "Make the bundles that recover a cluster without a quorum",
        .details = "Gives every machine a new node ID. Install the bundle of HOST first, within 24 hours. It stops "
                   "HOST's node, and recovers from that node's data and from each COPY, which is the absolute path of "
                   "a backup or a data directory on HOST. It prints which writes may be missing, moves the old data "
                   "aside, and pauses all queues and schedules. The new cluster stops the nodes of the old one.\n"
                   "Old locks stay held, as 'holdfast help recover apply' describes.\n"
                   "Before the node starts, it gets each user that is newer in DIR than in the data. If the data is a "
                   "backup, a user that DIR does not confirm stays disabled, and a password rotation ends.\n"
                   "Both commands fail with status 5 if a node serves clients or most nodes are running, or if there "
                   "is no COPY and another running node has later writes than HOST, or may have. 'setup install' also fails "
                   "with status 5 if the recovery is known to lose data. It then lists the loss, and leaves the node "
                   "stopped and its data unchanged. --accept-loss gives up these writes and this data.\n"
                   "Installing a bundle again does not recover again, unless HOST has been wiped and no other node "
                   "runs.",
        .timeout = LIVE_TIMEOUT_NOTE,
        .omits_output = true,
        .examples = "holdfast setup recover cluster m1\n"
                    "holdfast setup recover cluster m1 /srv/backup.db"}};
// clang-format on
