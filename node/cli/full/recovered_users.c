/* recovered_users.c - the newer of the directory's entry and the user of the copies wins (node/cli/setup/user_record.c).
 * Where nothing shows which is newer, a survivor's data is trusted. A backup's user stays as the recovery has left it
 * (node/cli/recover/old_users.h), unless the directory agrees with the backup. */
#include "node/cli/full/recovered_users.h"
#include "node/cli/recover/handoff.h"
#include "node/cli/recover/old_users.h"
#include "node/cli/setup/file.h"
#include "store/codec/level.h"
#include "store/files/copy.h"
#include "store/store_refound.h"
#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#define CACHE_BYTES (64u << 20)

struct merge {
    struct store *store;
    const struct bundle *bundle;
    struct handoff handoff;
    json_t *copied;            /* The text of each user before the recovery changed it, by name. */
    struct path password_file; /* Of the recovery's password for the user default. */
    bool keeps_password;       /* That password stays valid. */
    bool has_disabled;
};

/* The directory's entry of one user. Each text may be NULL. */
struct entry {
    const char *rules, *password;
    bool is_recorded; /* Versions 0.3 and 0.4 recorded only password files. */
    bool is_newer;    /* Than the last change of any user in the copies. */
    bool has_file_hash, is_edited;
};

/* Rules that turn one user into today's, and what to print about that. */
struct verdict {
    const char *rules, *password; /* Each may be NULL. */
    bool removes, is_unconfirmed;
    const char *text;
};

static const char *text_of(const json_t *entry, const char *field)
{
    return json_string_value(json_object_get(entry, field));
}

static bool accepts(const struct user *u, const char *password)
{
    return password == NULL || u->nopass || user_has_hash(u, bytes_of_text(password + (*password == '#')));
}

static struct entry entry_of(const struct merge *m, const char *name)
{
    const json_t *e = json_object_get(m->bundle->users, name), *revision = json_object_get(e, "revision");
    return (struct entry){.rules = text_of(e, "rules"),
                          .password = text_of(e, "password"),
                          .is_recorded = revision != nullptr,
                          .is_newer =
                              revision != nullptr && (uint64_t)json_integer_value(revision) >= m->handoff.users_version,
                          .has_file_hash = text_of(e, "file") != nullptr,
                          .is_edited = json_is_true(json_object_get(e, "edited"))};
}

static bool is_default(const char *name)
{
    return strcmp(name, USER_DEFAULT) == 0;
}

/* Disabling the user default gave the profile another login, which is an administrator's. NULL: there is none. */
static const char *other_login(const struct merge *m)
{
    return text_of(m->bundle->login, "user");
}

static bool is_other_login(const struct merge *m, const char *name)
{
    return other_login(m) != nullptr && strcmp(name, other_login(m)) == 0;
}

static struct verdict make_administrator(const struct entry *e)
{
    return (struct verdict){"on " USER_ALL_RIGHTS, e->password, .text = "administrator, as in the directory's profile"};
}

static struct verdict disable_default(const char *password)
{
    return (struct verdict){"off", password, .text = "disabled, because the directory's profile has another login"};
}

static struct verdict judge_missing(const struct merge *m, const char *name, const struct entry *e)
{
    if (e->is_recorded || e->password == nullptr)
        return (struct verdict){.text =
                                    e->rules != nullptr ? "not created, because the cluster has removed it" : nullptr};
    if (is_other_login(m, name))
        return make_administrator(e);
    return (struct verdict){.text = "NOT CREATED, because the directory has only its password; if it is still wanted, "
                                    "run 'holdfast user add'"};
}

static struct verdict judge_of_survivor(const struct merge *m, const char *name, const struct entry *e,
                                        const struct user *u)
{
    bool was_replaced = e->has_file_hash && !accepts(u, e->password);
    bool has_only_password = !e->is_recorded && e->password != nullptr && !was_replaced;
    bool predates_login = other_login(m) != nullptr && json_object_get(m->copied, other_login(m)) == nullptr;
    if (has_only_password && predates_login && is_default(name))
        return disable_default(e->password);
    if (e->rules == nullptr && e->password == nullptr)
        return (struct verdict){
            .text =
                "kept, although the directory does not have it; if it was removed, run 'holdfast user remove' again"};
    if (accepts(u, e->password))
        return (struct verdict){.text = "kept"};
    if (has_only_password)
        return (struct verdict){nullptr, e->password,
                                .text = "has the directory's password, but its old permissions; repeat any later "
                                        "'holdfast user change' or 'disable'"};
    return (struct verdict){.text = "kept, but REJECTS the directory's password; see 'holdfast user show'"};
}

/* Without a password file, the passwords are those of the rules. */
static bool has_rules(const struct user *u, const struct entry *e)
{
    struct user_draft draft;
    if (e->rules == nullptr || user_change(bytes_of_text(USER_TEXT_NEW), bytes_of_text(e->rules), &draft) != nullptr)
        return false;
    const struct user recorded = user_parse(bytes_at(draft.text, draft.len));
    if (e->password == nullptr)
        return bytes_equal(recorded.text, u->text);
    return recorded.on == u->on && user_quota(recorded.text) == user_quota(u->text) &&
           bytes_equal(recorded.rights, u->rights);
}

static const char *why_unconfirmed(const struct entry *e, bool has_password)
{
    if (e->rules == nullptr && e->password == nullptr)
        return "the directory does not have it";
    if (!has_password)
        return "it has another password than in the directory";
    return e->rules == nullptr ? "the directory does not have its permissions" : "it differs from the directory";
}

/* The backup may be newer than the entry, and may have revoked what the entry still grants. */
static struct verdict judge_of_backup(const struct merge *m, const char *name, const struct entry *e,
                                      const struct user *u)
{
    bool has_password = accepts(u, e->password) || e->is_edited;
    const char *password = has_password ? e->password : nullptr;
    if (has_password && has_rules(u, e))
        return (struct verdict){e->rules, password, .text = "confirmed by the directory"};
    if (is_default(name) && other_login(m) != nullptr)
        return disable_default(password);
    bool is_login = is_default(name) ? u->on && user_may_all(u) : is_other_login(m, name);
    if (is_login && !e->is_recorded && password != nullptr)
        return make_administrator(e);
    if (is_default(name))
        return (struct verdict){.is_unconfirmed = true, .text = why_unconfirmed(e, has_password)};
    return (struct verdict){"off", password, .is_unconfirmed = true, .text = why_unconfirmed(e, has_password)};
}

/* `u` is NULL if the copies do not have the user. */
static struct verdict judge(const struct merge *m, const char *name, const struct user *u)
{
    const struct entry e = entry_of(m, name);
    if (e.is_newer && e.rules != NULL)
        return (struct verdict){e.rules, e.password, .text = u != NULL ? "as in the directory" : "created"};
    if (u == NULL)
        return judge_missing(m, name, &e);
    if (e.is_newer && !is_default(name))
        return (struct verdict){.removes = true, .text = "removed, as in the directory"};
    return m->handoff.has_old_users ? judge_of_backup(m, name, &e, u) : judge_of_survivor(m, name, &e, u);
}

/* A user default without a password of its own has that of the node's settings, which the bundle installs. */
static const char *draft_user(const struct merge *m, const char *name, const struct user *u, struct verdict v,
                              struct user_draft *ret)
{
    struct buf rules = {0};
    bool uses_settings = u != NULL && u->nopass && strcmp(name, USER_DEFAULT) == 0;
    const char *password = v.password != NULL && uses_settings ? "nopass" : v.password;
    const char *const parts[] = {v.rules, password != NULL ? "resetpass" : NULL, password};
    for (size_t i = 0; i < countof(parts); i++) {
        if (parts[i] != NULL)
            buf_append(&rules, parts[i], strlen(parts[i]));
        buf_append(&rules, " ", 1);
    }
    struct user now;
    bool is_complete =
        (v.rules != NULL && strchr(v.rules, ' ') != NULL) || !store_user(m->store, bytes_of_text(name), &now);
    const char *why = rules.failed
                          ? "out of memory"
                          : user_change(is_complete ? bytes_of_text(USER_TEXT_NEW) : now.text, buf_bytes(&rules), ret);
    buf_release(&rules);
    return why;
}

static size_t count_passwords(struct bytes rules)
{
    size_t n = 0;
    for (struct bytes word; user_next_word(&rules, &word);)
        n += user_word_kind(word) == WORD_HASH;
    return n;
}

static void print_verdict(struct merge *m, const char *name, const struct user *u, struct verdict v)
{
    if (v.is_unconfirmed && is_default(name)) {
        m->keeps_password = file_exists(m->password_file.text);
        printf("  %s: not confirmed, because %s\n", name, v.text);
        if (m->keeps_password)
            printf("    It has all permissions, and the new password in %s.\n", m->password_file.text);
    } else if (v.is_unconfirmed) {
        m->has_disabled = true;
        printf("  %s: DISABLED, because %s\n", name, v.text);
    } else if (v.text != NULL) {
        printf("  %s: %s%s\n", name, v.text, v.rules != NULL && strncmp(v.rules, "off ", 4) == 0 ? ", disabled" : "");
    }
    size_t n_passwords = count_passwords(v.rules != NULL ? bytes_of_text(v.rules)
                                         : u != NULL     ? u->text
                                                         : bytes_of_text(""));
    if (v.password != NULL && n_passwords > 1)
        puts("    Its password rotation has ended, so install its bundle on all of its hosts.");
}

static enum ctl_exit merge_user(struct merge *m, const char *name)
{
    const char *copied = text_of(m->copied, name);
    const struct user found = user_parse(bytes_of_text(copied != nullptr ? copied : USER_TEXT_NEW));
    const struct user *u = copied != nullptr ? &found : nullptr;
    struct user_draft draft = {0};
    struct verdict v = judge(m, name, u);
    if (u == NULL && (name[0] == '\0' || strlen(name) > USER_NAME_BYTES_MAX || strchr(name, ' ') != NULL))
        return ctl_say(CTL_INPUT, "the bundle has a user with the invalid name '%s'; correct DIR/users.json", name);
    bool writes = v.rules != NULL || v.password != NULL;
    const char *why = writes ? draft_user(m, name, u, v, &draft) : NULL;
    if (why != NULL)
        return ctl_say(CTL_INPUT, "cannot apply the user %s of the bundle: %s", name, why);
    struct bytes text = bytes_at(draft.text, draft.len);
    print_verdict(m, name, u, v);
    if ((writes || v.removes) && store_refound_user(m->store, bytes_of_text(name), v.removes ? NULL : &text) != 0)
        return ctl_say(CTL_OUTPUT, "%s", store_error(m->store));
    return CTL_OK;
}

static bool load_copied_users(struct merge *m)
{
    struct user u;
    bool ok = m->handoff.users.len > 0 || handoff_record_users(&m->handoff, m->store);
    for (struct bytes rest = buf_bytes(&m->handoff.users), name; ok && handoff_next_user(&rest, &name, &u);)
        ok = json_object_set_new_nocheck(m->copied, (const char *)name.base,
                                         json_string_nocheck((const char *)u.text.base)) == 0;
    return ok;
}

static enum ctl_exit merge_all(struct merge *m)
{
    if (store_level(m->store) < LEVEL_FOURTH) /* Only an earlier version leaves such a state. */
        return ctl_say(CTL_INPUT, "an earlier version has recovered this data; repeat the recovery with this version");
    if (!load_copied_users(m))
        return ctl_say(CTL_OUTPUT, "out of memory");
    json_t *names = json_copy(m->copied);
    enum ctl_exit status = CTL_OK;
    json_object_update_missing(names, m->bundle->users);
    puts("Users, compared with the cluster's directory:");
    for (void *at = json_object_iter(names); status == CTL_OK && at != NULL; at = json_object_iter_next(names, at))
        status = merge_user(m, json_object_iter_key(at));
    json_decref(names);
    if (m->has_disabled)
        puts("If a disabled user's password and permissions are still right, run: holdfast user enable NAME");
    if (m->handoff.has_old_users)
        puts("Changes of users that were made after the backup without 'holdfast user' are lost. If a password was\n"
             "replaced that way, the old one works again, so run 'holdfast user rotate NAME --now'.");
    return status == CTL_OK && store_flush_now(m->store) != 0 ? ctl_say(CTL_OUTPUT, "%s", store_error(m->store))
                                                              : status;
}

/* The directory gives the next node the ID after its last certificate, so the skipped IDs must be free again. */
static enum ctl_exit change_state(struct merge *m, const char *dir)
{
    char error[256];
    struct copy_info info;
    struct path path = path_format("%s/" STORE_FILE, dir);
    const struct store_options o = {
        .dir = dir, .cluster_id = info.cluster_id, .cache_bytes = CACHE_BYTES, .checkpoint_bytes = CACHE_BYTES};
    if (copy_look(path.text, false, error, &info) != 0 || store_open(&o, error, &m->store) != 0)
        return ctl_say(CTL_INPUT, "cannot open %s: %s", path.text, error);
    enum ctl_exit status = merge_all(m);
    store_abandon(m->store);
    if (status != CTL_OK)
        return status;
    if (copy_checkpoint(path.text, error) != 0 ||
        (m->handoff.highest_id != 0 && copy_set_highest_id(path.text, m->handoff.highest_id, error) != 0))
        return ctl_say(CTL_OUTPUT, "%s", error);
    return CTL_OK;
}

enum ctl_exit recovered_users_apply(const char *dir, const struct bundle *b)
{
    struct merge m = {
        .bundle = b, .copied = json_object(), .password_file = path_format("%s/" OLD_USERS_PASSWORD_FILE, dir)};
    enum ctl_exit status = handoff_read(dir, &m.handoff)
                               ? change_state(&m, dir)
                               : ctl_say(CTL_INPUT, "cannot read %s/" HANDOFF_FILE ": %s", dir, strerror(errno));
    if (status == CTL_OK && !m.keeps_password)
        unlink(m.password_file.text); /* That password no longer works, so a failure does no harm. */
    handoff_release(&m.handoff);
    json_decref(m.copied);
    return status;
}
