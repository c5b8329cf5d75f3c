/* client_files.c - a receipt is a copy of an installed bundle. It shows which cluster and user the files belong to, and
 * which of them the operator has changed since. Each user's password has its own file, so no bundle can overwrite the
 * password of another user. */
#include "node/cli/setup/client_files.h"
#include "node/settings/settings_file.h"
#include <dirent.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_RECEIPT ".client.installed"
#define USER_RECEIPT ".user.installed"
#define NODE_RECEIPTS ".node*.installed"

static struct path path_in(const struct layout *l, const char *name)
{
    return path_format("%s/%s", l->dir.text, name);
}

static bool is_for(const struct bundle *b, const char *user)
{
    return strcmp(bundle_user(b), user) == 0;
}

static struct path password_path(const struct layout *l, const struct bundle *b)
{
    return path_in(l, client_profile_password_name(bundle_user(b)).text);
}

static struct path receipt_path(const struct layout *l, const struct bundle *b)
{
    return path_in(l, is_for(b, BUNDLE_USER_DEFAULT) ? DEFAULT_RECEIPT : USER_RECEIPT);
}

static bool has_profile(const struct layout *l)
{
    return file_exists(client_profile_path(l->dir.text).text);
}

/* The nodes that are installed in a layout's directory. */
struct local_nodes {
    bool exist, read_password;
    bool has_login;    /* One of them belongs to the bundle's cluster, and has no password. */
    unsigned instance; /* Of such a node, and preferably of one that the bundle lists. */
};

static void note_node(struct local_nodes *nodes, const struct bundle *receipt, const struct roster *r)
{
    nodes->exist = true;
    nodes->read_password |= bundle_has_password(receipt);
    if (bundle_has_password(receipt) || strcmp(receipt->roster.cluster, r->cluster) != 0)
        return;
    if (!nodes->has_login || machines_find(&r->machines, receipt->node) != nullptr)
        nodes->instance = receipt->node->instance;
    nodes->has_login = true;
}

static struct local_nodes find_nodes(const struct layout *l, const struct bundle *b)
{
    struct local_nodes nodes = {0};
    DIR *dir = opendir(l->dir.text);
    for (const struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;) {
        struct bundle receipt = {0};
        if (fnmatch(NODE_RECEIPTS, e->d_name, 0) == 0 &&
            bundle_read_node(&receipt, path_in(l, e->d_name).text) == CTL_OK)
            note_node(&nodes, &receipt, &b->roster);
        bundle_release(&receipt);
    }
    if (dir != NULL)
        closedir(dir);
    return nodes;
}

bool client_files_has_node_login(const struct layout *l, const struct bundle *b)
{
    return find_nodes(l, b).has_login;
}

struct bundle_hash client_files_password_hash(const struct layout *l)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    bool is_read = settings_read_secret(path_in(l, CLIENT_PASSWORD_FILE).text, password, sizeof password, why);
    return is_read ? bundle_hash_of(password) : (struct bundle_hash){""};
}

/* ---- Planning ---- */

static enum ctl_exit read_receipt(const struct layout *l, const char *name, struct bundle *ret)
{
    return file_exists(path_in(l, name).text) ? bundle_read(ret, path_in(l, name).text) : CTL_OK;
}

static bool is_same_cluster(const struct bundle *installed, const struct bundle *b)
{
    return installed->json != NULL && strcmp(installed->roster.cluster, b->roster.cluster) == 0;
}

/* A bundle from an old copy of the cluster's directory has a new serial, but may also have an old password or CA.
 * Returns the ID of a node that `b` lists although it has been replaced, or 0. */
static int64_t find_replaced_node(const struct bundle *installed, const struct bundle *b)
{
    const struct machines *current = &installed->roster.machines, *listed = &b->roster.machines;
    for (size_t i = 0; i < current->n; i++)
        for (size_t k = 0; k < listed->n; k++)
            if (machine_succeeds(&current->all[i], listed->all[k].id) &&
                !machine_succeeds(&listed->all[k], current->all[i].id)) /* `setup undo` has brought it back. */
                return listed->all[k].id;
    return 0;
}

static void keep_newer_parts(struct client_plan *p, const struct bundle *b)
{
    bool is_older = p->previous->roster.serial > b->roster.serial;
    p->replaced_node = is_older ? 0 : find_replaced_node(p->previous, b);
    p->is_outdated = is_older || p->replaced_node != 0;
    if (!p->is_outdated)
        return;
    p->bundle.roster = p->previous->roster;
    p->bundle.ca = p->previous->ca != NULL ? p->previous->ca : b->ca;
    if (p->own == NULL || (is_older && p->own->roster.serial <= b->roster.serial))
        return;
    p->bundle.password = p->own->password;
    p->bundle.user = p->own->user;
}

/* Only the bundle of a node knows this. */
static bool is_administrator(const struct bundle *b, const char *user)
{
    const char *rules = json_string_value(json_object_get(json_object_get(b->users, user), "rules"));
    const char *stand_in = json_string_value(json_object_get(b->login, "user"));
    return (stand_in != nullptr && strcmp(stand_in, user) == 0) ||
           (rules != nullptr && strstr(rules, "~* &* +@all") != nullptr && strstr(rules, "-@admin") == nullptr);
}

/* A profile that logs in as a user keeps that login through a bundle of default, if the operator has typed it, or if
 * it is a worker's on a node's machine. */
static bool may_keep_user(const struct client_plan *p, const struct layout *l, const struct bundle *b)
{
    struct path user = client_profile_user(l->dir.text);
    if (!is_for(b, BUNDLE_USER_DEFAULT) || is_for(b, user.text) || p->previous == NULL ||
        is_administrator(b, user.text))
        return false;
    return find_nodes(l, b).exist ||
           (b->node == NULL && (p->receipts.of_user.json == NULL || !is_for(&p->receipts.of_user, user.text)));
}

enum ctl_exit client_plan_init(struct client_plan *p, const struct layout *l, const struct bundle *b, bool is_forced)
{
    *p = (struct client_plan){.bundle = {.roster = b->roster, .ca = b->ca, .user = b->user, .password = b->password}};
    enum ctl_exit status = read_receipt(l, DEFAULT_RECEIPT, &p->receipts.of_default);
    if (status == CTL_OK)
        status = read_receipt(l, USER_RECEIPT, &p->receipts.of_user);
    if (status != CTL_OK)
        return status;
    const struct bundle *receipts[] = {&p->receipts.of_default, &p->receipts.of_user};
    for (size_t i = 0; i < countof(receipts); i++) {
        if (!is_same_cluster(receipts[i], b))
            continue;
        if (p->previous == NULL || receipts[i]->roster.serial > p->previous->roster.serial)
            p->previous = receipts[i];
        if (is_for(receipts[i], bundle_user(b)))
            p->own = receipts[i];
    }
    if (p->previous != NULL && !(is_forced && b->user != NULL))
        keep_newer_parts(p, b);
    p->keeps_user = !is_forced && may_keep_user(p, l, b);
    const struct local_nodes nodes = find_nodes(l, b);
    p->is_for_node = b->node != NULL || (nodes.has_login && is_for(b, BUNDLE_USER_DEFAULT));
    p->instance = b->node != NULL ? b->node->instance : nodes.instance;
    p->writes_password = !p->keeps_user && !p->is_for_node;
    if (p->is_for_node)
        p->bundle = (struct bundle){.roster = p->bundle.roster, .ca = p->bundle.ca, .password = ""};
    return CTL_OK;
}

void client_plan_release(struct client_plan *p)
{
    bundle_release(&p->receipts.of_default);
    bundle_release(&p->receipts.of_user);
}

/* ---- Checking ---- */

static struct path foreign_file(const struct layout *l, const struct bundle *b)
{
    if (b->ca != NULL && file_differs(path_in(l, CLIENT_CA_FILE).text, b->ca))
        return path_in(l, CLIENT_CA_FILE);
    if (b->node == NULL && file_differs(password_path(l, b).text, b->password))
        return password_path(l, b);
    return has_profile(l) && !client_profile_lists_nodes(l->dir.text, b) ? client_profile_path(l->dir.text)
                                                                         : (struct path){""};
}

static enum ctl_exit reject_other_user(const struct layout *l, const struct bundle *b)
{
    struct path user = client_profile_user(l->dir.text);
    ctl_say(CTL_INPUT, "%s logs in as the user %s, but this bundle is for the user %s; nothing was changed",
            client_profile_path(l->dir.text).text, user.text, bundle_user(b));
    if (b->node != NULL)
        fprintf(stderr,
                "A node needs this profile. Install the bundle of %s as "
                "its workers' Unix account, or with --into DIR. Then repeat this command with --force.\n",
                user.text);
    else if (is_for(b, BUNDLE_USER_DEFAULT))
        fprintf(stderr,
                "This bundle has the administrator's password, which does not belong on a worker host. To update the "
                "addresses and the CA, install users/%s.bundle from the cluster's directory.\n",
                user.text);
    else
        fprintf(stderr,
                "To keep both, install this bundle as its workers' Unix account, without sudo. Or install it "
                "with --into DIR, and set HOLDFAST_PROFILE=DIR/" CLIENT_PROFILE_FILE " for those workers.\n%s.\n",
                strcmp(user.text, BUNDLE_USER_DEFAULT) == 0 || find_nodes(l, b).exist
                    ? "To replace the profile's user, add --force"
                    : path_format("To update the addresses and the CA, install users/%s.bundle", user.text).text);
    return CTL_INPUT;
}

static enum ctl_exit check(const struct layout *l, const struct client_plan *p, const struct bundle *b)
{
    struct path foreign = p->previous == NULL ? foreign_file(l, b) : (struct path){""};
    bool has_own_user = strcmp(client_profile_user(l->dir.text).text, BUNDLE_USER_DEFAULT) != 0;
    bool is_too_powerful = b->node == NULL && is_for(b, BUNDLE_USER_DEFAULT) && has_own_user;
    if (foreign.text[0] != '\0' && !is_too_powerful)
        return ctl_say(
            CTL_INPUT,
            "%s belongs to another cluster or was not made by 'holdfast setup', and nothing was changed; use "
            "--into DIR to install elsewhere, or --force to move it aside",
            foreign.text);
    if (p->writes_password && is_for(b, BUNDLE_USER_DEFAULT) && find_nodes(l, b).read_password &&
        file_differs(password_path(l, b).text, p->bundle.password))
        return ctl_say(CTL_INPUT, "this bundle would put a new password on a node's machine, and nothing was changed; "
                                  "install the node's own bundle instead");
    struct path user = client_profile_user(l->dir.text);
    if (has_profile(l) && !p->keeps_user && !is_for(b, user.text) && !is_administrator(b, user.text))
        return reject_other_user(l, b);
    return CTL_OK;
}

enum ctl_exit client_files_check(const struct layout *l, const struct bundle *b)
{
    struct client_plan p;
    enum ctl_exit status = client_plan_init(&p, l, b, false);
    if (status == CTL_OK)
        status = check(l, &p, b);
    client_plan_release(&p);
    return status;
}

/* ---- Writing ---- */

static void remove_with_copies(const struct layout *l, struct path password)
{
    const char *name = strrchr(password.text, '/') + 1;
    DIR *dir = opendir(l->dir.text);
    for (const struct dirent *e; dir != nullptr && (e = readdir(dir)) != nullptr;)
        if ((strcmp(e->d_name, name) == 0 || fnmatch(path_format("%s.old*", name).text, e->d_name, 0) == 0) &&
            unlink(path_in(l, e->d_name).text) == 0)
            printf("Removed %s.\n", path_in(l, e->d_name).text);
    if (dir != nullptr)
        closedir(dir);
}

/* The password file of another cluster stays, and so does the original in the cluster's directory. */
void client_files_remove_password(const struct layout *l, const struct client_plan *p, const struct bundle *b)
{
    bool is_ours = p->previous != nullptr || strcmp(client_files_password_hash(l).hex, b->password_hash.hex) == 0;
    if (is_ours && !find_nodes(l, b).read_password && !file_exists(path_in(l, "cluster.json").text))
        remove_with_copies(l, path_in(l, CLIENT_PASSWORD_FILE));
}

/* A password that a bundle installed does not stay behind when another user takes the profile over. */
static void remove_other_login(const struct layout *l, const struct bundle *receipt, const struct bundle *b)
{
    if (receipt->json == NULL || is_for(receipt, bundle_user(b)) ||
        (is_for(receipt, BUNDLE_USER_DEFAULT) && find_nodes(l, b).exist))
        return;
    struct path password = password_path(l, receipt);
    if (!file_differs(password.text, receipt->password))
        remove_with_copies(l, password);
    unlink(receipt_path(l, receipt).text);
}

static enum ctl_exit write_profile(const struct layout *l, const struct client_plan *p)
{
    const char *dir = l->dir.text;
    const struct bundle *b = &p->bundle;
    struct path user = client_profile_user(dir);
    bool changes_user = has_profile(l) && !p->keeps_user && !is_for(b, user.text);
    bool sets_login = changes_user || (p->own == NULL && !p->keeps_user);
    enum ctl_exit status = !has_profile(l) || p->previous == NULL || sets_login
                               ? client_profile_create(dir, b)
                               : client_profile_update_nodes(dir, b, p->previous);
    if (status == CTL_OK && p->is_for_node && !p->keeps_user)
        status = client_profile_set_node(dir, p->instance);
    if (status != CTL_OK || !changes_user)
        return status;
    printf("The profile now logs in as %s instead of %s. Restart the programs that use it.\n",
           p->is_for_node ? "the node" : bundle_user(b), user.text);
    remove_other_login(l, &p->receipts.of_default, b);
    remove_other_login(l, &p->receipts.of_user, b);
    return CTL_OK;
}

static void describe(const struct layout *l, const struct client_plan *p)
{
    struct path own_lines = client_profile_own_lines(l->dir.text, &p->bundle, NULL);
    if (p->replaced_node != 0)
        ctl_note("this bundle comes from an old copy of the cluster's directory: it lists node %" PRId64
                 ", which has been replaced",
                 p->replaced_node);
    if (p->is_outdated)
        printf("Kept the client profile in %s, which is newer than this bundle.\n", l->dir.text);
    if (own_lines.text[0] != '\0')
        printf("Kept your settings in %s, which override the bundle: %s.\n", client_profile_path(l->dir.text).text,
               own_lines.text);
    if (p->keeps_user && !p->is_for_node)
        printf("The profile logs in as %s, so the password of default was not installed.\n",
               client_profile_user(l->dir.text).text);
}

enum ctl_exit client_files_write(const struct layout *l, const struct client_plan *p)
{
    const struct bundle *b = &p->bundle;
    struct bundle receipt = *b;
    enum ctl_exit status = CTL_OK;
    if (b->ca != NULL)
        status = file_update(path_in(l, CLIENT_CA_FILE).text, b->ca, p->previous != NULL ? p->previous->ca : NULL,
                             FILE_PUBLIC);
    if (status == CTL_OK && p->writes_password)
        status = file_update(password_path(l, b).text, path_format("%s\n", b->password).text,
                             p->own != NULL ? path_format("%s\n", p->own->password).text : NULL, layout_for_group(l));
    if (status == CTL_OK)
        status = write_profile(l, p);
    if (!p->writes_password && !p->is_for_node)
        receipt.password = p->own != NULL ? p->own->password : "";
    if (status == CTL_OK)
        status = bundle_write(&receipt, receipt_path(l, b).text);
    if (status == CTL_OK)
        describe(l, p);
    return status;
}
