/* user_compare.c - a verb records only the user that it has changed. The others may have come back from a backup, and
 * must not replace their entries. */
#include "node/cli/users/user_compare.h"
#include "node/cli/base/loss.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/user_record.h"
#include "node/cli/users/role.h"
#include "node/client/fields.h"
#include "node/settings/settings_file.h"
#include <libgen.h>
#include <stdlib.h>

#define NOTES_MAX 5

static bool accepts_file(const struct inventory *v, const struct account *a)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    return bundle_allows_user(a->name) &&
           settings_read_secret(inventory_password_path(v, a->name).text, password, sizeof password, why) &&
           account_has_password(a, password);
}

/* The result borrows from `line`. */
static struct account recorded_account(const char *rules, struct buf *line)
{
    buf_append(line, "user - ", strlen("user - "));
    buf_append(line, rules, strlen(rules));
    return account_parse(buf_bytes(line));
}

/* ---- Revocations ---- */

enum revocation { REVOKED_NOTHING, REVOKED_USER, REVOKED_PASSWORD, REVOKED_PERMISSIONS };

/* The password of default may be that of the nodes' settings. */
static bool has_other_password(const struct inventory *v, const struct account *a, const char *rules)
{
    if (user_record_file_hash(v, a->name).text[0] != '\0')
        return a->takes_any_password ? strcmp(a->name, BUNDLE_USER_DEFAULT) != 0
                                     : a->n_passwords > 1 || !accepts_file(v, a);
    struct bytes rest = bytes_at(a->line.base, a->line.len - a->rules.len);
    for (struct bytes word; rules != nullptr && role_next(&rest, ' ', &word);)
        if ((word.base[0] == '#' || bytes_is_word(word, "nopass")) &&
            memmem(rules, strlen(rules), word.base, word.len) == nullptr)
            return true;
    return false;
}

/* Finds what a disabled user has although the directory has given it up, as after the restore of a backup. */
static enum revocation find_revocation(const struct inventory *v, const struct account *a, const json_t *entry)
{
    const char *rules = json_string_value(json_object_get(entry, "rules"));
    bool had_file = json_string_length(json_object_get(entry, "file")) > 0;
    struct buf line = {0};
    if (a->is_enabled)
        return REVOKED_NOTHING;
    if ((had_file || json_is_null(json_object_get(entry, "rules"))) &&
        user_record_file_hash(v, a->name).text[0] == '\0')
        return REVOKED_USER;
    if (has_other_password(v, a, rules))
        return REVOKED_PASSWORD;
    bool differs = rules != nullptr && !bytes_equal(recorded_account(rules, &line).rules, a->rules);
    buf_release(&line);
    return differs ? REVOKED_PERMISSIONS : REVOKED_NOTHING;
}

/* Continues the sentence "the user NAME". */
static struct path describe_revocation(const struct inventory *v, const char *name, enum revocation what)
{
    struct path target = path_format("%s --dir %s", path_quote(name).text, path_quote(v->dir).text);
    if (what == REVOKED_USER)
        return path_format("was removed from the directory, and still has its old password; run 'holdfast user "
                           "remove', or give it a new password with: holdfast user rotate --now %s",
                           target.text);
    if (what == REVOKED_PASSWORD)
        return path_format("has another password than the directory, which may have been revoked; to replace it, run: "
                           "holdfast user rotate --now %s",
                           target.text);
    return path_format("has other permissions than the directory has recorded, which may have been revoked; set the "
                       "right ones with 'holdfast user change %s'",
                       target.text);
}

static bool is_from_setup(const struct ctl *ctl)
{
    struct resp_value *setting = NULL;
    client_call(ctl->client, false, 3, (const char *const[]){"CONFIG", "GET", "cluster_name"}, NULL, &setting);
    bool is_named = user_files_names_setup_cluster(setting);
    resp_value_free(setting);
    return is_named;
}

enum ctl_exit user_check_revocation(const struct user_call *call, const struct account *a)
{
    const struct inventory *v = &call->files.inventory;
    json_t *record = nullptr;
    if (!call->files.has_inventory)
        return a->is_enabled || !is_from_setup(call->ctl)
                   ? CTL_OK
                   : loss_foresee(CTL_REFUSED, call->ctl->options, "yes",
                                  "%s may have a revoked password or permissions, which only the cluster's directory "
                                  "can rule out; name the directory with --dir DIR",
                                  a->name);
    enum ctl_exit status = user_record_read(v, &record);
    enum revocation what = find_revocation(v, a, json_object_get(record, a->name));
    json_decref(record);
    if (status != CTL_OK || what == REVOKED_NOTHING)
        return status;
    return loss_foresee(CTL_REFUSED, call->ctl->options, "yes", "the user %s %s", a->name,
                        describe_revocation(v, a->name, what).text);
}

/* ---- Recording ---- */

/* The line of ACL LIST without "user NAME ". Returns null for a missing user, and NULL if the line is not UTF-8. */
static json_t *rules_of(const struct resp_value *users, const char *name)
{
    struct account a;
    size_t skipped = strlen("user  ") + strlen(name);
    return account_find(users, name, &a) ? json_stringn((const char *)a.line.base + skipped, a.line.len - skipped)
                                         : json_null();
}

/* Returns true if the entry has changed. `before` is the list before the verb. */
static bool record_user(const struct inventory *v, const struct resp_value *before, const struct resp_value *now,
                        const char *name, int64_t revision, json_t *record)
{
    struct account a;
    json_t *old = json_object_get(record, name), *earlier = rules_of(before, name);
    json_t *entry = json_pack(
        "{s:o, s:s, s:b, s:O*}", "rules", rules_of(now, name), "file", user_record_file_hash(v, name).text, "accepted",
        account_find(now, name, &a) && accepts_file(v, &a), "revision", json_object_get(old, "revision"));
    bool is_same = json_equal(earlier, json_object_get(entry, "rules")) &&
                   (old != NULL ? json_equal(old, entry) : json_is_null(earlier));
    bool changes = !is_same && json_object_set_new(entry, "revision", json_integer(revision)) == 0 &&
                   json_object_set(record, name, entry) == 0;
    json_decref(earlier);
    json_decref(entry);
    return changes;
}

/* A verb that leaves the user disabled must not record what the directory has revoked, or `user enable` would accept it. */
static bool record_own_user(const struct user_call *call, const struct resp_value *now, int64_t revision,
                            json_t *record)
{
    const struct inventory *v = &call->files.inventory;
    struct account a, before;
    json_t *old = json_object_get(record, call->name);
    bool stays =
        account_find(call->users, call->name, &before) && !before.is_enabled && account_find(now, call->name, &a);
    enum revocation what = stays ? find_revocation(v, &a, old) : REVOKED_NOTHING;
    const char *rules = json_string_value(json_object_get(old, "rules"));
    bool keeps_rules =
        what != REVOKED_NOTHING && rules != nullptr && strchr(rules, ' ') != nullptr && !call->sets_permissions;
    if (what == REVOKED_USER)
        return false;
    json_t *kept = keeps_rules ? json_sprintf("off%s", strchr(rules, ' ')) : nullptr;
    bool changes = record_user(v, call->users, now, call->name, revision, record);
    return (kept != nullptr && json_object_set_new(json_object_get(record, call->name), "rules", kept) == 0) || changes;
}

/* Also records the users of which an earlier version has left only a password file, if that password is current. */
static enum ctl_exit record_change(struct user_call *call, int64_t revision)
{
    struct inventory *v = &call->files.inventory;
    struct resp_value *now = NULL;
    json_t *record = NULL;
    enum ctl_exit status = user_files_lock(&call->files);
    if (status == CTL_OK && (status = user_record_read(v, &record)) == CTL_OK)
        status = account_list(call->ctl, &now);
    bool changes = status == CTL_OK && record_own_user(call, now, revision, record);
    for (int64_t i = 0; status == CTL_OK && i < now->n; i++) {
        const struct account a = account_at(now, i);
        if (json_object_get(json_object_get(record, a.name), "revision") == NULL && a.n_passwords == 1 &&
            accepts_file(v, &a))
            changes |= record_user(v, now, now, a.name, revision, record);
    }
    changes |= status == CTL_OK && strcmp(call->name, BUNDLE_USER_DEFAULT) == 0; /* The profile's login may be new. */
    if (changes && (status = user_record_write(v, record)) == CTL_OK)
        status = inventory_refresh_node_bundles(v);
    if (status != CTL_OK)
        fprintf(stderr, "The cluster has the change, but a recovery may undo it, because %s has not recorded it.\n",
                v->dir);
    resp_value_free(now);
    json_decref(record);
    return status;
}

static enum ctl_exit run_unrecorded(struct user_call *call, enum ctl_exit (*verb)(struct user_call *call))
{
    bool has_directory = is_from_setup(call->ctl);
    enum ctl_exit status = verb(call);
    if (status == CTL_OK && has_directory)
        ctl_note("a recovery may undo this change, because the cluster's directory has not recorded it; "
                 "if you have that directory, run 'holdfast user list' there, and follow its advice");
    return status;
}

enum ctl_exit user_run_and_record(struct user_call *call, enum ctl_exit (*verb)(struct user_call *call))
{
    struct resp_value *info = NULL;
    int64_t revision = 0;
    if (!call->files.has_inventory)
        return run_unrecorded(call, verb);
    enum ctl_exit status = ctl_ask(call->ctl, false, 2, (const char *const[]){"INFO", "holdfast"}, NULL, &info);
    if (status == CTL_OK && (info->bytes == NULL || !fields_number(info->bytes, "revision", &revision)))
        status = ctl_surprised();
    resp_value_free(info);
    if (status != CTL_OK)
        return status;
    status = verb(call);
    /* `user remove` also deletes the files of a user that the cluster has lost, and may time out after the removal. */
    bool has_removed = strcmp(call->ctl->argv[0], "remove") == 0 && (status == CTL_NO || status == CTL_TIMED_OUT);
    enum ctl_exit recorded = status == CTL_OK || has_removed ? record_change(call, revision) : CTL_OK;
    return recorded != CTL_OK ? recorded : status;
}

/* ---- Comparing ---- */

static bool has_recorded_rules(const struct account *a, const char *recorded)
{
    struct buf line = {0};
    const struct account then = recorded_account(recorded, &line);
    bool is_same = then.is_enabled == a->is_enabled && then.quota == a->quota && bytes_equal(then.rules, a->rules);
    buf_release(&line);
    return is_same;
}

/* Returns "" if the cluster and the directory agree. Either may have the later change, so the advice never brings back
 * a password, a user or a permission of the directory. */
static struct path difference_of(const struct inventory *v, const struct resp_value *users, const char *name,
                                 const json_t *entry)
{
    struct account a;
    const char *rules = json_string_value(json_object_get(entry, "rules"));
    bool has_file = user_record_file_hash(v, name).text[0] != '\0';
    struct path target = path_format("%s --dir %s", path_quote(name).text, path_quote(v->dir).text);
    if (!account_find(users, name, &a))
        return rules != NULL || has_file ? path_format("is in the directory, but not in the cluster; unless you add it "
                                                       "anew, run: holdfast user remove %s",
                                                       target.text)
                                         : (struct path){""};
    if (find_revocation(v, &a, entry) != REVOKED_NOTHING)
        return describe_revocation(v, name, find_revocation(v, &a, entry));
    if (has_file && !a.takes_any_password && !accepts_file(v, &a))
        return path_format("has another password than the directory, and either one may have leaked; to replace both, "
                           "run: holdfast user rotate %s --now --dir %s",
                           name, path_quote(v->dir).text);
    if (rules != NULL && (!a.is_enabled || strncmp(rules, "off ", strlen("off ")) == 0) &&
        !has_recorded_rules(&a, rules))
        return path_format("has other permissions or another state than the directory has recorded; to disable it in "
                           "both, run: holdfast user disable %s",
                           target.text);
    if (rules != NULL && !has_recorded_rules(&a, rules))
        return path_format("has other permissions than the directory has recorded; set the right ones with 'holdfast "
                           "user change', or keep those of 'holdfast user show' with: holdfast user enable %s",
                           target.text);
    if (rules == NULL && has_file && strcmp(name, BUNDLE_USER_DEFAULT) != 0)
        return path_format("has only its password in the directory, so a recovery may lose its permissions; record "
                           "them with: holdfast user %s %s",
                           a.is_enabled ? "enable" : "disable", name);
    if (rules != NULL || has_file || !a.is_enabled)
        return (struct path){""};
    return path_format("%s, but can log in; run 'holdfast user remove', or record it with 'holdfast user enable'",
                       entry != NULL ? "was removed from the directory" : "is not in the directory");
}

static void report_differences(const struct inventory *v, const struct resp_value *users, const char *only,
                               struct report *r)
{
    json_t *record = NULL, *names = json_object();
    size_t n = 0;
    user_record_with_passwords(v, &record);
    for (int64_t i = 0; i < users->n; i++)
        json_object_set_new(names, account_at(users, i).name, json_null());
    json_object_update_missing(names, record);
    for (void *at = json_object_iter(names); at != NULL; at = json_object_iter_next(names, at)) {
        const char *name = json_object_iter_key(at);
        struct path text = difference_of(v, users, name, json_object_get(record, name));
        if (text.text[0] == '\0' || (only != NULL && strcmp(name, only) != 0))
            continue;
        if (r == NULL)
            ctl_note("the user %s %s", name, text.text);
        else if (++n <= NOTES_MAX)
            report_find(r, FINDING_NOTE, "the user %s %s", name, text.text);
    }
    if (n > NOTES_MAX)
        report_find(r, FINDING_NOTE, "%zu more users differ from the directory; run 'holdfast user list'",
                    n - NOTES_MAX);
    json_decref(names);
    json_decref(record);
}

void user_warn_about_differences(const struct user_call *call)
{
    if (call->files.has_inventory)
        report_differences(&call->files.inventory, call->users, call->name, NULL);
}

void user_note_differences(const struct ctl *ctl, struct report *r)
{
    const char *variable = getenv("HOLDFAST_PROFILE");
    struct path profile = path_format("%s", variable != NULL ? variable : "");
    if (r->leader < 0 || !file_exists(profile.text))
        return;
    const struct inventory v = {.dir = dirname(profile.text)};
    struct ask ask = {.address = r->nodes[r->leader].address};
    if (file_exists(inventory_path(&v, "cluster.json").text))
        ask_all(ctl, &ask, 1, 2, (const char *const[]){"ACL", "LIST"});
    if (ask.reply != NULL && ask.reply->type == RESP_ARRAY)
        report_differences(&v, ask.reply, NULL, r);
    ask_release(&ask, 1);
}
