/* user_files.c - without a cluster's directory, a bundle gets the nodes and the CA that this command's client uses. */
#include "node/cli/users/user_files.h"
#include "node/cli/base/loss.h"
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/client/fields.h"
#include "node/settings/settings_file.h"
#include "raft/tls/context.h"
#include "store/base/entropy.h"
#include "store/base/hex.h"
#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define USUAL_DIRECTORY "cluster"
#define PASSWORD_BYTES 32
#define SETUP_CLUSTER_NAMES "holdfast-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]"

struct path user_files_password(const struct user_files *u, const char *name)
{
    return u->has_inventory ? inventory_password_path(&u->inventory, name)
                            : path_format("%s/%s.password", u->dir.text, name);
}

struct path user_files_bundle(const struct user_files *u, const char *name)
{
    return u->has_inventory ? inventory_bundle_path(&u->inventory, name)
                            : path_format("%s/%s.bundle", u->dir.text, name);
}

static struct path staged_path(const struct user_files *u, const char *name)
{
    return path_format("%s.new", user_files_password(u, name).text);
}

/* ---- Finding the directory ---- */

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);
    return value != NULL && value[0] != '\0';
}

static bool try_directory(struct user_files *u, const char *dir)
{
    u->dir = path_format("%s", dir);
    return file_exists(path_format("%s/cluster.json", dir).text);
}

/* A cluster that the options or the environment name is never exchanged for one that happens to be nearby. */
static bool search(struct user_files *u, const struct ctl *ctl)
{
    const char *profile = getenv("HOLDFAST_PROFILE");
    if (profile != NULL && profile[0] != '\0')
        return strcmp(profile, "none") != 0 && try_directory(u, dirname(path_format("%s", profile).text));
    return ctl->options->nodes == NULL && !is_set("HOLDFAST_NODES") &&
           (try_directory(u, ".") || try_directory(u, USUAL_DIRECTORY));
}

static const char *given_user(const struct ctl *ctl)
{
    return ctl->options->user != NULL ? ctl->options->user : is_set("HOLDFAST_USER") ? getenv("HOLDFAST_USER") : NULL;
}

static void use_own_login(struct user_files *u, const struct ctl *ctl)
{
    const char *user = given_user(ctl);
    if (user == NULL)
        u->login = client_profile_user(u->dir.text);
    else if (bundle_allows_user(user) && !is_set("HOLDFAST_PASSWORD") && !is_set("HOLDFAST_PASSWORD_FILE") &&
             file_exists(user_files_password(u, user).text))
        setenv("HOLDFAST_PASSWORD_FILE", user_files_password(u, user).text, 1);
}

enum ctl_exit user_files_find(struct user_files *u, const struct ctl *ctl)
{
    const char *dir = option_text(ctl->options, "dir"), *into = option_text(ctl->options, "into");
    *u = (struct user_files){.inventory.dir = u->dir.text};
    u->login = path_format("%s", given_user(ctl) != NULL ? given_user(ctl) : BUNDLE_USER_DEFAULT);
    if ((dir != NULL && path_check_directory(dir) != CTL_OK) || (into != NULL && path_check_directory(into) != CTL_OK))
        return CTL_USAGE;
    u->has_inventory = dir != NULL ? try_directory(u, dir) : search(u, ctl);
    if (dir != NULL && !u->has_inventory)
        return ctl_say(CTL_INPUT,
                       "%s has no cluster.json; name the directory that 'holdfast setup create' made, or use "
                       "--into DIR for a cluster without one",
                       dir);
    if (u->has_inventory && into != NULL)
        return ctl_say(CTL_USAGE,
                       "--into is for a cluster without a directory; this user's files belong in %s, where "
                       "they are kept current",
                       u->dir.text);
    if (!u->has_inventory) {
        u->dir = path_format("%s", into != NULL ? into : ".");
        return CTL_OK;
    }
    if (dir != NULL || !is_set("HOLDFAST_PROFILE")) {
        setenv("HOLDFAST_PROFILE", client_profile_path(u->dir.text).text, 1);
        unsetenv("HOLDFAST_NODES");
        unsetenv("HOLDFAST_CA");
    }
    use_own_login(u, ctl);
    return CTL_OK;
}

void user_files_advise_login(const struct user_files *u)
{
    fputs("Managing users needs the login of an administrator of all keys. ", stderr);
    if (!u->has_inventory)
        fputs("Run the command where the cluster's directory is, or set HOLDFAST_USER and HOLDFAST_PASSWORD_FILE.\n",
              stderr);
    else if (is_set("HOLDFAST_PASSWORD") || is_set("HOLDFAST_PASSWORD_FILE") || !bundle_allows_user(u->login.text))
        fputs("Check the user, and the password in HOLDFAST_PASSWORD, HOLDFAST_PASSWORD_FILE or the user's file.\n",
              stderr);
    else
        fprintf(stderr,
                "Choose another one with --user NAME. If the cluster was recovered with the passwords of its backup, "
                "stop it and use 'holdfast setup recover'. If the password of %s was instead changed without this "
                "directory, write the new one into %s, and run: holdfast setup renew %s\n",
                u->login.text, user_files_password(u, u->login.text).text, path_quote(u->dir.text).text);
}

/* ---- A cluster without a directory ---- */

bool user_files_names_setup_cluster(const struct resp_value *setting)
{
    return setting != NULL && setting->type == RESP_ARRAY && setting->n == 2 && setting->parts[1].type == RESP_BULK &&
           fnmatch(SETUP_CLUSTER_NAMES, setting->parts[1].bytes, 0) == 0;
}

/* The bundles of a cluster that `holdfast setup` created must agree on its name. */
static enum ctl_exit ask_cluster_name(struct user_files *u, const struct ctl *ctl)
{
    struct resp_value *setting = NULL, *info = NULL;
    char *name = u->inventory.roster.cluster;
    enum ctl_exit status =
        ctl_ask(ctl, false, 3, (const char *const[]){"CONFIG", "GET", "cluster_name"}, NULL, &setting);
    u->is_from_setup = status == CTL_OK && user_files_names_setup_cluster(setting);
    if (u->is_from_setup)
        snprintf(name, BUNDLE_CLUSTER_NAME_BYTES, "%s", setting->parts[1].bytes);
    else if (status == CTL_OK)
        status = ctl_ask(ctl, false, 2, (const char *const[]){"INFO", "holdfast"}, NULL, &info);
    if (info != NULL &&
        (info->bytes == NULL || !fields_copy(info->bytes, "cluster_id", name, BUNDLE_CLUSTER_NAME_BYTES)))
        status = ctl_surprised();
    resp_value_free(setting);
    resp_value_free(info);
    return status;
}

static enum ctl_exit list_nodes(struct user_files *u, const struct client *c)
{
    struct machines *list = &u->inventory.roster.machines;
    for (list->n = 0; list->n < (size_t)client_node_count(c) && list->n < MACHINES_MAX; list->n++) {
        const char *address = client_node_name(c, (int)list->n), *fault = machine_parse(address, &list->all[list->n]);
        if (fault != NULL)
            return ctl_say(CTL_USAGE, "a bundle cannot list the node %s: %s", address, fault);
    }
    return CTL_OK;
}

/* Sets *ret to NULL if the client does not use TLS. */
static enum ctl_exit read_ca(const struct client *c, char **ret)
{
    const char *path = client_tls_files(c).ca;
    char why[TEXT_FILE_WHY_MAX];
    *ret = path != NULL ? text_file_load(path, why) : NULL;
    if (path != NULL && *ret == NULL)
        return ctl_say(CTL_INPUT, "cannot read %s: %s", path, why);
    if (*ret != NULL && strstr(*ret, "PRIVATE KEY-----") != NULL)
        return ctl_say(CTL_INPUT, "%s contains a private key, which must not go to other machines; remove the key",
                       path);
    return CTL_OK;
}

/* Only the files of the same user and cluster are replaced. The serial grows past theirs. */
static enum ctl_exit check_existing(struct user_files *u, const struct ctl *ctl, const char *name)
{
    struct roster *r = &u->inventory.roster;
    struct path bundle = user_files_bundle(u, name), password = user_files_password(u, name);
    struct bundle old = {0};
    const char *given = option_text(ctl->options, "password-file");
    char *text = given != NULL && file_exists(password.text) && !file_exists(bundle.text) ? file_read(given) : NULL;
    bool is_given = text != NULL && !file_differs(password.text, text);
    bool is_ours = file_exists(bundle.text) && bundle_read(&old, bundle.text) == CTL_OK && old.user != NULL &&
                   strcmp(old.roster.cluster, r->cluster) == 0 && strcmp(old.user, name) == 0;
    r->serial = is_ours && old.roster.serial >= time(NULL) ? old.roster.serial + 1 : time(NULL);
    bundle_release(&old);
    free(text);
    if (is_ours || (!file_exists(bundle.text) && (is_given || !file_exists(password.text))))
        return CTL_OK;
    return ctl_say(CTL_INPUT,
                   "%s exists and does not belong to this user and cluster, and nothing was changed; use "
                   "--into DIR to write elsewhere",
                   file_exists(bundle.text) ? bundle.text : password.text);
}

static enum ctl_exit demand_directory(const char *name)
{
    return ctl_say(CTL_REFUSED,
                   "'holdfast setup' made this cluster, but its directory was not found, and nothing was changed; a "
                   "rotation here would leave the old password of %s in that directory and its bundles; run the "
                   "command where the directory is, or name it with --dir DIR; if it is lost, use --into DIR",
                   name);
}

static enum ctl_exit open_plain_directory(struct user_files *u, const struct ctl *ctl, const char *name, bool is_new)
{
    char *ca = NULL;
    enum ctl_exit status = list_nodes(u, ctl->client);
    if (status == CTL_OK)
        status = read_ca(ctl->client, &ca);
    free(ca);
    if (status == CTL_OK)
        status = ask_cluster_name(u, ctl);
    if (status == CTL_OK && u->is_from_setup && !is_new && !option_given(ctl->options, "into"))
        status = demand_directory(name);
    if (status == CTL_OK)
        status = file_make_directory(u->dir.text, (struct file_access){0700, FILE_OWN, FILE_OWN});
    if (status == CTL_OK && file_lock_directory(u->dir.text) != CTL_OK)
        status = ctl_say(CTL_INPUT, "the password and the bundle need a private directory; name one with --into DIR");
    return status == CTL_OK ? check_existing(u, ctl, name) : status;
}

static enum ctl_exit write_plain_bundle(const struct user_files *u, const struct ctl *ctl, const char *name)
{
    char *ca = NULL;
    enum ctl_exit status = read_ca(ctl->client, &ca);
    const struct bundle b = {.roster = u->inventory.roster, .ca = ca, .user = name, .password = u->password};
    if (status == CTL_OK)
        status = bundle_write(&b, user_files_bundle(u, name).text);
    free(ca);
    return status;
}

enum ctl_exit user_files_lock(struct user_files *u)
{
    bool was_locked = u->is_locked;
    u->is_locked = true;
    return was_locked ? CTL_OK : inventory_open(&u->inventory, u->dir.text);
}

enum ctl_exit user_files_open(struct user_files *u, const struct ctl *ctl, const char *name, bool is_new)
{
    if (!bundle_allows_user(name))
        return ctl_say(CTL_USAGE, "invalid name '%s' for a user with a bundle: expected " BUNDLE_USER_RULE, name);
    if (!u->has_inventory)
        return open_plain_directory(u, ctl, name, is_new);
    u->is_from_setup = true;
    enum ctl_exit status = user_files_lock(u);
    if (status != CTL_OK)
        return status;
    return file_make_directory(inventory_path(&u->inventory, INVENTORY_USERS).text,
                               (struct file_access){0700, FILE_OWN, FILE_OWN});
}

/* ---- Passwords ---- */

bool user_files_resume(struct user_files *u, const char *name)
{
    char why[SETTINGS_WHY_MAX];
    return settings_read_secret(staged_path(u, name).text, u->password, sizeof u->password, why);
}

enum ctl_exit user_files_choose(struct user_files *u, const struct ctl *ctl, const char *name)
{
    const char *given = option_text(ctl->options, "password-file");
    char why[SETTINGS_WHY_MAX];
    uint8_t random[PASSWORD_BYTES];
    if (given == NULL && user_files_resume(u, name))
        return CTL_OK;
    if (given == NULL) {
        entropy_fill(random, sizeof random);
        *hex_encode(random, sizeof random, u->password) = '\0';
    } else if (!settings_read_secret(given, u->password, sizeof u->password, why)) {
        return ctl_say(CTL_INPUT, "cannot use %s: %s", given, why);
    }
    json_t *text = json_string(u->password);
    json_decref(text);
    if (text == NULL)
        return ctl_say(CTL_INPUT, "a bundle cannot hold this password, because it is not UTF-8 text");
    return CTL_OK;
}

enum ctl_exit user_files_stage(const struct user_files *u, const char *name)
{
    return file_write(staged_path(u, name).text, path_format("%s\n", u->password).text, FILE_PRIVATE);
}

void user_files_discard(const struct user_files *u, const char *name)
{
    unlink(staged_path(u, name).text);
}

enum ctl_exit user_files_publish(struct user_files *u, const struct ctl *ctl, const char *name)
{
    enum ctl_exit status = u->has_inventory ? CTL_OK : write_plain_bundle(u, ctl, name);
    if (status == CTL_OK && file_differs(user_files_password(u, name).text, u->password))
        status = file_save_copy(user_files_password(u, name).text);
    if (status == CTL_OK)
        status = file_write(user_files_password(u, name).text, path_format("%s\n", u->password).text, FILE_PRIVATE);
    if (status == CTL_OK && u->has_inventory && strcmp(name, BUNDLE_USER_DEFAULT) == 0)
        status = inventory_refresh_node_bundles(&u->inventory);
    if (status == CTL_OK && u->has_inventory)
        status = inventory_save(&u->inventory);
    if (status == CTL_OK)
        user_files_discard(u, name);
    else
        fprintf(stderr, "The cluster has the password in %s. Fix the cause, and repeat the command.\n",
                staged_path(u, name).text);
    return status;
}

bool user_files_delete(const struct user_files *u, const char *name)
{
    if (!u->has_inventory || !bundle_allows_user(name))
        return false;
    user_files_discard(u, name);
    bool had_password = unlink(user_files_password(u, name).text) == 0;
    return unlink(user_files_bundle(u, name).text) == 0 || had_password;
}

void user_files_hand_over(const struct user_files *u, const char *name, const char *successor)
{
    if (!u->has_inventory || strcmp(client_profile_user(u->dir.text).text, name) != 0)
        return;
    struct path profile = client_profile_path(u->dir.text), file = user_files_password(u, successor);
    const char *given = getenv("HOLDFAST_PASSWORD_FILE");
    const char *password = file.text + strlen(inventory_path(&u->inventory, "").text);
    if (!bundle_allows_user(successor) || !file_exists(file.text))
        password = given != nullptr ? realpath(given, file.text) : nullptr;
    if (password != nullptr && client_profile_set_login(u->dir.text, successor, password) == CTL_OK)
        printf("The profile %s now logs in as %s.\n", profile.text, successor);
    else
        loss_report(CTL_INPUT, "%s still logs in as %s; set its user and password_file", profile.text, name);
}

void user_files_print(const struct user_files *u, const char *name)
{
    printf("The password, which the web UI also asks for, is in %s.\n", user_files_password(u, name).text);
    if (u->is_from_setup && !u->has_inventory)
        printf("Note: the cluster's directory was not found. Copy the password to DIR/%s, so that 'holdfast setup' "
               "keeps the bundles current.\n",
               strcmp(name, BUNDLE_USER_DEFAULT) == 0 ? CLIENT_PASSWORD_FILE
                                                      : path_format(INVENTORY_USERS "/%s.password", name).text);
    else if (!u->has_inventory)
        printf("The bundle lists the nodes %s.\n", machines_client_addresses(&u->inventory.roster.machines).text);
}
