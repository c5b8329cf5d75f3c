/* inventory_bundles.c - collects the files of a cluster's directory into bundles. */
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/exposure.h"
#include "node/cli/setup/hand_edits.h"
#include "node/cli/setup/metrics_token.h"
#include "node/cli/setup/user_record.h"
#include "node/settings/settings_file.h"
#include "store/base/text_file.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PASSWORD_SUFFIX ".password"

struct path inventory_password_path(const struct inventory *v, const char *user)
{
    bool is_default = strcmp(user, BUNDLE_USER_DEFAULT) == 0;
    return inventory_path(v, is_default ? CLIENT_PASSWORD_FILE
                                        : path_format(INVENTORY_USERS "/%s" PASSWORD_SUFFIX, user).text);
}

struct path inventory_bundle_path(const struct inventory *v, const char *user)
{
    bool is_default = strcmp(user, BUNDLE_USER_DEFAULT) == 0;
    return inventory_path(v, is_default ? MACHINE_CLIENT_BUNDLE : path_format(INVENTORY_USERS "/%s.bundle", user).text);
}

static char *read_part(const struct inventory *v, const char *name)
{
    char why[TEXT_FILE_WHY_MAX], *text = text_file_load(inventory_path(v, name).text, why);
    if (text == NULL)
        ctl_say(CTL_INPUT, "cannot read %s: %s", inventory_path(v, name).text, why);
    return text;
}

/* Adds the parts that all bundles share. */
static enum ctl_exit write_bundle(const struct inventory *v, struct bundle b, struct path path)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    struct path password_file = inventory_password_path(v, bundle_user(&b));
    if (!settings_read_secret(password_file.text, password, sizeof password, why))
        return ctl_say(CTL_INPUT, "cannot use %s: %s", password_file.text, why);
    char *ca = read_part(v, CLIENT_CA_FILE);
    enum ctl_exit status = ca != NULL ? CTL_OK : CTL_INPUT;
    if (ca != NULL && strstr(ca, "PRIVATE KEY-----") != NULL)
        status = ctl_say(CTL_INPUT, "%s contains a private key, which must not go to other machines; remove the key",
                         inventory_path(v, CLIENT_CA_FILE).text);
    b.roster = v->roster;
    b.ca = ca;
    b.password = b.node == NULL ? password : NULL;
    b.password_hash = bundle_hash_of(password);
    struct metrics_token token;
    if (status == CTL_OK && b.node != NULL) {
        status = metrics_token_load(v->dir, &token);
        b.metrics_token_hash = token.hash;
    }
    if (status == CTL_OK)
        status = bundle_write(&b, path.text);
    free(ca);
    return status;
}

enum ctl_exit inventory_write_bundle(const struct inventory *v, const struct machine *m, bool bootstraps)
{
    char *cert = read_part(v, path_format("node-%" PRId64 ".crt", m->id).text);
    char *key = cert != NULL ? read_part(v, path_format("node-%" PRId64 ".key", m->id).text) : NULL;
    struct path path = inventory_path(v, machine_bundle_name(m).text);
    struct bundle b = {.node = m, .cert = cert, .key = key, .bootstraps = bootstraps}, old;
    if (bundle_peek(&old, path.text) && old.node != NULL && old.node->id == m->id)
        b.recovery = old.recovery;
    enum ctl_exit status = key != NULL ? user_record_with_passwords(v, &b.users) : CTL_INPUT;
    b.login = user_record_login(v, b.users);
    if (status == CTL_OK)
        status = write_bundle(v, b, path);
    json_decref(b.users);
    json_decref(b.login);
    bundle_release(&old);
    free(cert);
    free(key);
    return status;
}

bool inventory_bootstraps(const struct inventory *v, const struct machine *m)
{
    struct bundle b;
    bool bootstraps = bundle_peek(&b, inventory_path(v, machine_bundle_name(m).text).text) && b.bootstraps;
    bundle_release(&b);
    return bootstraps;
}

enum ctl_exit inventory_refresh_node_bundles(const struct inventory *v)
{
    enum ctl_exit status = CTL_OK;
    for (size_t i = 0; status == CTL_OK && i < v->roster.machines.n; i++) {
        const struct machine *m = &v->roster.machines.all[i];
        status = hand_edits_save_bundle(v, machine_bundle_name(m).text);
        if (status == CTL_OK)
            status = inventory_write_bundle(v, m, inventory_bootstraps(v, m));
    }
    return status;
}

enum ctl_exit inventory_each_user(const struct inventory *v,
                                  enum ctl_exit (*each)(const struct inventory *v, const char *user))
{
    struct path users = inventory_path(v, INVENTORY_USERS);
    DIR *dir = opendir(users.text);
    if (dir == NULL)
        return errno == ENOENT ? CTL_OK : ctl_say(CTL_INPUT, "cannot read %s: %s", users.text, strerror(errno));
    enum ctl_exit status = CTL_OK;
    for (const struct dirent *e; status == CTL_OK && (e = readdir(dir)) != NULL;) {
        const char *suffix = strrchr(e->d_name, '.');
        if (suffix == NULL || strcmp(suffix, PASSWORD_SUFFIX) != 0)
            continue;
        struct path user = path_format("%.*s", (int)(suffix - e->d_name), e->d_name);
        if (bundle_allows_user(user.text) && strcmp(user.text, BUNDLE_USER_DEFAULT) != 0)
            status = each(v, user.text);
    }
    closedir(dir);
    return status;
}

static enum ctl_exit warn_if_exposed(const struct inventory *v, const char *user)
{
    if (!exposure_has(v->dir, user_record_file_hash(v, user).text))
        return CTL_OK;
    return ctl_note("the old machine can still log in as %s, because version 0.6 or earlier put that password "
                    "on the nodes; to lock it out, run 'holdfast setup renew %s', install the nodes' bundles, and run "
                    "(with --now if the machine is in other hands): holdfast user rotate %s --dir %s",
                    user, path_quote(v->dir).text, user, path_quote(v->dir).text);
}

void inventory_warn_about_exposed(const struct inventory *v)
{
    warn_if_exposed(v, BUNDLE_USER_DEFAULT);
    inventory_each_user(v, warn_if_exposed);
}

static enum ctl_exit write_user_bundle(const struct inventory *v, const char *user)
{
    enum ctl_exit status = hand_edits_save_user_bundle(v, user);
    return status == CTL_OK ? write_bundle(v, (struct bundle){.user = user}, inventory_bundle_path(v, user)) : status;
}

static void note_own_lines(const struct inventory *v, const struct bundle *b)
{
    struct path lines = client_profile_own_lines(v->dir, b, INVENTORY_USERS "/");
    if (lines.text[0] != '\0')
        ctl_note("your settings in %s (%s) apply to that profile only, and are in no bundle; add them to "
                 "each host's " CLIENT_PROFILE_FILE ", where 'holdfast setup install' keeps them",
                 inventory_path(v, CLIENT_PROFILE_FILE).text, lines.text);
}

/* The previous client.bundle shows whether the operator has changed the profile's list of nodes. */
enum ctl_exit inventory_write_client_bundles(const struct inventory *v)
{
    struct path path = inventory_bundle_path(v, BUNDLE_USER_DEFAULT);
    struct bundle previous = {0};
    const struct bundle b = {.roster = v->roster, .ca = ""};
    bool has_previous = file_exists(path.text) && bundle_read(&previous, path.text) == CTL_OK;
    enum ctl_exit status = file_exists(inventory_path(v, CLIENT_PROFILE_FILE).text)
                               ? client_profile_update_nodes(v->dir, &b, has_previous ? &previous : NULL)
                               : client_profile_create(v->dir, &b);
    bundle_release(&previous);
    if (status == CTL_OK)
        status = write_bundle(v, (struct bundle){0}, path);
    if (status == CTL_OK)
        note_own_lines(v, &b);
    return status == CTL_OK ? inventory_each_user(v, write_user_bundle) : status;
}
