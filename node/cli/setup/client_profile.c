/* client_profile.c - a line belongs to the operator if it differs from what the last bundle would have written. */
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/settings_edit.h"
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct path client_profile_path(const char *dir)
{
    return path_format("%s%s" CLIENT_PROFILE_FILE, dir, dir[strlen(dir) - 1] == '/' ? "" : "/");
}

void client_profile_use(const char *dir)
{
    setenv("HOLDFAST_PROFILE", client_profile_path(dir).text, 1);
    unsetenv("HOLDFAST_NODES");
    unsetenv("HOLDFAST_CA");
    unsetenv("HOLDFAST_DATABASE");
}

static struct path value_of(const char *dir, const char *name)
{
    return settings_value(client_profile_path(dir).text, name);
}

static bool is_default(const char *user)
{
    return strcmp(user, BUNDLE_USER_DEFAULT) == 0;
}

static bool is_of_node(const struct bundle *b)
{
    return b->password != nullptr && !bundle_has_password(b);
}

struct path client_profile_password_name(const char *user)
{
    return is_default(user) ? path_format(CLIENT_PASSWORD_FILE) : path_format("%s.password", user);
}

struct path client_profile_user(const char *dir)
{
    struct path user = value_of(dir, "user");
    return user.text[0] != '\0' ? user : path_format(BUNDLE_USER_DEFAULT);
}

struct path client_profile_file(const char *dir, const char *name)
{
    struct path value = value_of(dir, name);
    return value.text[0] == '\0' || value.text[0] == '/' ? value : path_format("%s/%s", dir, value.text);
}

bool client_profile_lists_nodes(const char *dir, const struct bundle *b)
{
    return strcmp(value_of(dir, "nodes").text, machines_client_addresses(&b->roster.machines).text) == 0;
}

static void add_name(struct path *names, bool differs, const char *name)
{
    if (differs)
        *names = path_format("%s%s%s", names->text, names->text[0] != '\0' ? ", " : "", name);
}

struct path client_profile_own_lines(const char *dir, const struct bundle *b, const char *known_login)
{
    struct path names = {""}, password_file = value_of(dir, "password_file");
    bool is_known = known_login != NULL && strncmp(password_file.text, known_login, strlen(known_login)) == 0;
    add_name(&names, !client_profile_lists_nodes(dir, b), "nodes");
    add_name(&names, strcmp(value_of(dir, "ca").text, b->ca != NULL ? CLIENT_CA_FILE : "") != 0, "ca");
    add_name(&names, !is_known && strcmp(client_profile_user(dir).text, bundle_user(b)) != 0, "user");
    if (is_of_node(b))
        return names;
    add_name(&names, value_of(dir, "cert").text[0] != '\0', "cert");
    add_name(&names, value_of(dir, "key").text[0] != '\0', "key");
    add_name(&names, !is_known && strcmp(password_file.text, client_profile_password_name(bundle_user(b)).text) != 0,
             "password_file");
    return names;
}

enum ctl_exit client_profile_create(const char *dir, const struct bundle *b)
{
    struct machines_text nodes = machines_client_addresses(&b->roster.machines);
    struct path password_file = client_profile_password_name(bundle_user(b));
    const struct settings_edit edits[] = {{"nodes", nodes.text},
                                          {"ca", b->ca != NULL ? CLIENT_CA_FILE : NULL},
                                          {"user", is_default(bundle_user(b)) ? NULL : b->user},
                                          {"password_file", is_of_node(b) ? NULL : password_file.text}};
    struct path path = client_profile_path(dir);
    size_t n = countof(edits);
    bool has_conflict = false;
    for (size_t i = 0; i < n; i++) {
        if (settings_conflict(path.text, &edits[i], 1) == NULL)
            continue;
        printf("The bundle replaces the setting %s in %s.\n", edits[i].name, path.text);
        has_conflict = true;
    }
    enum ctl_exit status = has_conflict ? file_save_copy(path.text) : CTL_OK;
    return status == CTL_OK ? settings_apply(path.text, edits, n, FILE_PUBLIC) : status;
}

enum ctl_exit client_profile_update_nodes(const char *dir, const struct bundle *b, const struct bundle *previous)
{
    struct path path = client_profile_path(dir);
    struct machines_text nodes = machines_client_addresses(&b->roster.machines);
    if (client_profile_lists_nodes(dir, b) ||
        (previous != NULL && strcmp(machines_client_addresses(&previous->roster.machines).text, nodes.text) == 0))
        return CTL_OK;
    if (previous == NULL || !client_profile_lists_nodes(dir, previous)) {
        enum ctl_exit status = file_save_copy(path.text);
        if (status != CTL_OK)
            return status;
        printf("Replaced your list of nodes in %s, because the cluster's machines have changed.\n", path.text);
    }
    return settings_apply(path.text, &(struct settings_edit){"nodes", nodes.text}, 1, FILE_PUBLIC);
}

enum ctl_exit client_profile_set_login(const char *dir, const char *user, const char *password_file)
{
    const struct settings_edit edits[] = {{"user", is_default(user) ? NULL : user}, {"password_file", password_file}};
    return settings_apply(client_profile_path(dir).text, edits, countof(edits), FILE_PUBLIC);
}

enum ctl_exit client_profile_set_node(const char *dir, unsigned instance)
{
    struct path stem = instance != 0 ? path_format("node-%u", instance) : path_format("node");
    struct path cert = path_format("%s.crt", stem.text), key = path_format("%s.key", stem.text);
    const struct settings_edit edits[] = {{"cert", cert.text}, {"key", key.text}, {"user"}, {"password_file"}};
    return settings_apply(client_profile_path(dir).text, edits, countof(edits), FILE_PUBLIC);
}
