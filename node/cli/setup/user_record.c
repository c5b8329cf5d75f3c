/* user_record.c - an entry has the cluster's revision from just before the change that it records. A recovery compares
 * that revision with the last change of a user in its data, and so finds out which of the two is newer. */
#include "node/cli/setup/user_record.h"
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/settings/settings_file.h"
#include <dirent.h>
#include <string.h>

#define RECORD_FILE "users.json"
#define FORMAT_FIELD "holdfast_users"
#define FORMAT 1

struct path user_record_hash(const char *password)
{
    return path_format("#%s", bundle_hash_of(password).hex);
}

static bool read_password(const struct inventory *v, const char *user, char ret[BUNDLE_PASSWORD_BYTES_MAX + 1])
{
    char why[SETTINGS_WHY_MAX];
    return bundle_allows_user(user) &&
           settings_read_secret(inventory_password_path(v, user).text, ret, BUNDLE_PASSWORD_BYTES_MAX + 1, why);
}

struct path user_record_file_hash(const struct inventory *v, const char *user)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1];
    return read_password(v, user, password) ? user_record_hash(password) : (struct path){""};
}

enum ctl_exit user_record_read(const struct inventory *v, json_t **ret)
{
    struct path path = inventory_path(v, RECORD_FILE);
    char why[TEXT_FILE_WHY_MAX];
    json_t *json = bundle_read_json(path.text, why), *users = json_object_get(json, "users");
    bool is_valid = json_integer_value(json_object_get(json, FORMAT_FIELD)) == FORMAT && json_is_object(users);
    *ret = is_valid ? json_incref(users) : json_object();
    json_decref(json);
    if (is_valid || !file_exists(path.text))
        return CTL_OK;
    if (why[0] != '\0')
        return ctl_say(CTL_INPUT, "cannot read %s: %s", path.text, why);
    return ctl_say(CTL_INPUT, "%s is unreadable, corrupt or of a newer version; restore it from a backup", path.text);
}

enum ctl_exit user_record_write(const struct inventory *v, json_t *users)
{
    return bundle_write_json(json_pack("{s:i, s:O}", FORMAT_FIELD, FORMAT, "users", users),
                             inventory_path(v, RECORD_FILE).text);
}

enum ctl_exit user_record_begin(const struct inventory *v)
{
    json_t *users = json_pack("{s:{s:s, s:b}}", BUNDLE_USER_DEFAULT, "file",
                              user_record_file_hash(v, BUNDLE_USER_DEFAULT).text, "accepted", true);
    enum ctl_exit status = user_record_write(v, users);
    json_decref(users);
    return status;
}

/* A file that the cluster already rejected when the entry was recorded is left out. */
static void add_password(const struct inventory *v, const char *user, json_t *users)
{
    struct path hash = user_record_file_hash(v, user);
    if (hash.text[0] == '\0')
        return;
    if (!json_is_object(json_object_get(users, user)))
        json_object_set_new(users, user, json_object());
    json_t *entry = json_object_get(users, user);
    const char *recorded = json_string_value(json_object_get(entry, "file"));
    bool is_edited = recorded == NULL || strcmp(recorded, hash.text) != 0;
    if (is_edited || json_is_true(json_object_get(entry, "accepted")))
        json_object_update_new(entry, json_pack("{s:s, s:b}", "password", hash.text, "edited", is_edited));
}

/* An interrupted `user remove`, or one of an older version, has deleted only the user's files. */
static void drop_deleted(const struct inventory *v, json_t *users)
{
    for (void *at = json_object_iter(users), *next; at != NULL; at = next) {
        next = json_object_iter_next(users, at);
        if (json_string_length(json_object_get(json_object_iter_value(at), "file")) > 0 &&
            user_record_file_hash(v, json_object_iter_key(at)).text[0] == '\0')
            json_object_del(users, json_object_iter_key(at));
    }
}

enum ctl_exit user_record_with_passwords(const struct inventory *v, json_t **ret)
{
    enum ctl_exit status = user_record_read(v, ret);
    DIR *dir = opendir(inventory_path(v, INVENTORY_USERS).text);
    drop_deleted(v, *ret);
    add_password(v, BUNDLE_USER_DEFAULT, *ret);
    for (const struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;) {
        const char *suffix = strrchr(e->d_name, '.');
        if (suffix != NULL && strcmp(suffix, ".password") == 0)
            add_password(v, path_format("%.*s", (int)(suffix - e->d_name), e->d_name).text, *ret);
    }
    if (dir != NULL)
        closedir(dir);
    return status;
}

json_t *user_record_login(const struct inventory *v, const json_t *users)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1];
    struct path user = client_profile_user(v->dir);
    const char *rules = json_string_value(json_object_get(json_object_get(users, BUNDLE_USER_DEFAULT), "rules"));
    if ((rules != NULL && strncmp(rules, "on ", strlen("on ")) == 0) || strcmp(user.text, BUNDLE_USER_DEFAULT) == 0 ||
        !read_password(v, user.text, password))
        return NULL;
    return json_pack("{s:s}", "user", user.text);
}
