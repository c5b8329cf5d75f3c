/* recovered_users.c - the newer of the directory's entry and the recovered user wins (node/cli/setup/user_record.c).
 * Where nothing shows which is newer, a survivor's data is trusted, and a backup is not. */
#include "node/cli/full/recovered_users.h"
#include "node/cli/recover/handoff.h"
#include "node/cli/setup/file.h"
#include "store/codec/level.h"
#include "store/files/copy.h"
#include "store/store_refound.h"
#include <stdcountof.h>
#include <string.h>

#define CACHE_BYTES (64u << 20)

struct merge {
    struct store *store;
    const struct bundle *bundle;
    bool is_old;      /* The users come from a backup. */
    uint64_t version; /* Of the last change of any recovered user. */
};

/* Rules that turn one user into today's, and what to print about that. */
struct verdict {
    const char *rules, *password; /* Each may be NULL. */
    bool removes;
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

static struct verdict judge_unknown(const struct merge *m, const struct user *u)
{
    if (m->is_old && u->on)
        return (struct verdict){"off", .text = "DISABLED, because the directory does not have it; if it is still "
                                               "wanted, run 'holdfast user rotate --now', then 'enable'"};
    return (struct verdict){
        .text = "kept, although the directory does not have it; if it was removed, run 'holdfast user remove' again"};
}

/* Versions 0.3 and 0.4 recorded only password files. Disabling the user default gave the profile another login, which is
 * an administrator's. `u` is NULL if the data does not have the user. */
static struct verdict judge_unrecorded(const struct merge *m, const char *name, const struct user *u,
                                       const char *password)
{
    struct user stand_in;
    const char *login = text_of(m->bundle->login, "user");
    bool predates_login = login != NULL && (m->is_old || !store_user(m->store, bytes_of_text(login), &stand_in));
    if (predates_login && strcmp(name, USER_DEFAULT) == 0)
        return (struct verdict){"off", password, .text = "disabled, because the directory's profile has another login"};
    if (predates_login && strcmp(name, login) == 0)
        return (struct verdict){"on " USER_ALL_RIGHTS, password,
                                .text = "administrator, as in the directory's profile"};
    if (u == NULL)
        return (struct verdict){.text = "NOT CREATED, because the directory has only its password; if it is still "
                                        "wanted, run 'holdfast user add'"};
    if (!m->is_old && accepts(u, password))
        return (struct verdict){.text = "kept"};
    return (struct verdict){NULL, password,
                            .text = "has the directory's password, but its old permissions; repeat any later 'holdfast "
                                    "user change' or 'disable'"};
}

/* `u` is NULL if the data does not have the user. */
static struct verdict judge(const struct merge *m, const char *name, const struct user *u)
{
    const json_t *entry = json_object_get(m->bundle->users, name), *revision = json_object_get(entry, "revision");
    const char *rules = text_of(entry, "rules"), *password = text_of(entry, "password");
    bool is_newer = revision != NULL && (uint64_t)json_integer_value(revision) >= m->version;
    if (is_newer && rules != NULL)
        return (struct verdict){rules, password, .text = u != NULL ? "as in the directory" : "created"};
    if (is_newer && u != NULL && strcmp(name, USER_DEFAULT) != 0)
        return (struct verdict){.removes = true, .text = "removed, as in the directory"};
    bool file_wins = m->is_old && json_is_true(json_object_get(entry, "edited"));
    bool was_replaced = text_of(entry, "file") != NULL && u != NULL && !accepts(u, password) && !file_wins;
    if (revision == NULL && password != NULL && !was_replaced)
        return judge_unrecorded(m, name, u, password);
    if (u == NULL)
        return (struct verdict){.text = rules != NULL ? "not created, because the cluster has removed it" : NULL};
    if (rules == NULL && password == NULL)
        return judge_unknown(m, u);
    if (m->is_old && password != NULL && (accepts(u, password) || file_wins))
        return (struct verdict){NULL, password, .text = "kept, with the directory's password"};
    return (struct verdict){
        .text = accepts(u, password) ? "kept" : "kept, but REJECTS the directory's password; see 'holdfast user show'"};
}

/* A user default without a password of its own has that of the node's settings, which the bundle installs. */
static const char *draft_user(const char *name, const struct user *u, struct verdict v, struct user_draft *ret)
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
    bool is_complete = u == NULL || (v.rules != NULL && strchr(v.rules, ' ') != NULL);
    const char *why = rules.failed
                          ? "out of memory"
                          : user_change(is_complete ? bytes_of_text(USER_TEXT_NEW) : u->text, buf_bytes(&rules), ret);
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

static enum ctl_exit merge_user(const struct merge *m, const char *name)
{
    struct user found;
    struct user_draft draft = {0};
    const struct user *u = store_user(m->store, bytes_of_text(name), &found) ? &found : NULL;
    struct verdict v = judge(m, name, u);
    if (u == NULL && (name[0] == '\0' || strlen(name) > USER_NAME_BYTES_MAX || strchr(name, ' ') != NULL))
        return ctl_say(CTL_INPUT, "the bundle has a user with the invalid name '%s'; correct DIR/users.json", name);
    bool writes = v.rules != NULL || v.password != NULL;
    const char *why = writes ? draft_user(name, u, v, &draft) : NULL;
    if (why != NULL)
        return ctl_say(CTL_INPUT, "cannot apply the user %s of the bundle: %s", name, why);
    struct bytes text = bytes_at(draft.text, draft.len);
    if (writes && store_level(m->store) < LEVEL_FOURTH && user_hides_names(user_parse(text).rights))
        v = (struct verdict){.removes = true, .text = "LEFT OUT, because its prefix needs feature level 4"};
    bool changes = v.removes || (writes && (u == NULL || !bytes_equal(text, u->text)));
    if (v.text != NULL)
        printf("  %s: %s%s\n", name, v.text,
               writes && v.rules != NULL && strncmp(v.rules, "off ", 4) == 0 ? ", disabled" : "");
    if (v.password != NULL && (count_passwords(v.rules != NULL ? bytes_of_text(v.rules) : u->text) > 1))
        puts("    Its password rotation has ended, so install its bundle on all of its hosts.");
    if (changes && store_refound_user(m->store, bytes_of_text(name), v.removes ? NULL : &text) != 0)
        return ctl_say(CTL_OUTPUT, "%s", store_error(m->store));
    return CTL_OK;
}

static void add_name(void *names, struct bytes name, const struct user *u)
{
    (void)u;
    json_object_setn_new_nocheck(names, (const char *)name.base, name.len, json_null());
}

/* The user default comes first, because its verdict depends on another recovered user. */
static enum ctl_exit merge_all(const struct merge *m)
{
    json_t *names = json_pack("{s:n}", USER_DEFAULT);
    enum ctl_exit status = CTL_OK;
    store_each_user(m->store, add_name, names);
    json_object_update_missing(names, m->bundle->users);
    puts("Users, compared with the cluster's directory:");
    for (void *at = json_object_iter(names); status == CTL_OK && at != NULL; at = json_object_iter_next(names, at))
        status = merge_user(m, json_object_iter_key(at));
    json_decref(names);
    if (m->is_old)
        puts("Changes of users that were made after the backup without 'holdfast user' are lost. If a password was\n"
             "replaced that way, the old one works again, so run 'holdfast user rotate NAME --now'.");
    return status == CTL_OK && store_flush_now(m->store) != 0 ? ctl_say(CTL_OUTPUT, "%s", store_error(m->store))
                                                              : status;
}

enum ctl_exit recovered_users_apply(const char *dir, const struct bundle *b)
{
    char error[256];
    struct copy_info info;
    struct path path = path_format("%s/" STORE_FILE, dir);
    struct merge m = {.bundle = b, .is_old = handoff_read(dir).has_old_users};
    const struct store_options o = {
        .dir = dir, .cluster_id = info.cluster_id, .cache_bytes = CACHE_BYTES, .checkpoint_bytes = CACHE_BYTES};
    if (b->users == NULL)
        return ctl_note("warning: this bundle is of version 0.4 or older, so the cluster keeps the recovered "
                        "users and passwords; check them with 'holdfast user list'");
    if (copy_look(path.text, false, error, &info) != 0 || store_open(&o, error, &m.store) != 0)
        return ctl_say(CTL_INPUT, "cannot open %s: %s", path.text, error);
    m.version = store_users_version(m.store);
    enum ctl_exit status = store_level(m.store) >= LEVEL_DATABASES ? merge_all(&m) : CTL_OK;
    store_abandon(m.store);
    return status == CTL_OK && copy_checkpoint(path.text, error) != 0 ? ctl_say(CTL_OUTPUT, "%s", error) : status;
}
