/* cmd_user.c - `holdfast user`: its definition, and the verbs that create, change and remove users. */
#include "node/cli/base/operator.h"
#include "node/cli/cluster/data_kinds.h"
#include "node/cli/cluster/usage.h"
#include "node/cli/setup/repeat.h"
#include "node/cli/users/role.h"
#include "node/cli/users/user_compare.h"
#include "node/settings/config.h"
#include "store/codec/user.h"
#include <inttypes.h>
#include <stdcountof.h>

static enum ctl_exit add(struct user_call *call);

static enum ctl_exit run_with_users(struct ctl *ctl, enum ctl_exit (*verb)(struct user_call *call))
{
    struct user_call call = {.ctl = ctl, .name = ctl->argc > 1 ? ctl->argv[1] : NULL};
    enum ctl_exit status = user_files_find(&call.files, ctl);
    if (status != CTL_OK || (ctl->client = ctl_open(ctl, 0, 0, &status)) == NULL)
        return status;
    if (client_guesses_nodes(ctl->client))
        ctl_note("found neither a cluster's directory nor a client profile, so trying " CLIENT_NODES_DEFAULT
                 "; name the directory with --dir DIR, or the nodes with --nodes");
    user_rotate_recover_login(&call);
    operator_sign(ctl->client);
    status = account_list(ctl, &call.users);
    if (status == CTL_OK) {
        bool resumes = verb == add || (verb == user_rotate && !option_given(ctl->options, "finish"));
        user_rotate_warn_interrupted(&call, resumes ? call.name : NULL);
        bool only_reads = verb == user_list || verb == user_show;
        status = only_reads ? verb(&call) : user_run_and_record(&call, verb);
        fflush(stdout);
        if (only_reads)
            user_warn_about_differences(&call);
    } else if (status == CTL_REFUSED) {
        user_files_advise_login(&call.files);
    }
    resp_value_free(call.users);
    client_close(ctl->client);
    ctl->client = NULL;
    return status;
}

static enum ctl_exit set_user(const struct user_call *call, const struct buf *rules)
{
    struct resp_value *reply = NULL;
    enum ctl_exit status =
        account_change(call->ctl, (const char *const[]){"ACL", "SETUSER", call->name, NULL}, rules, &reply);
    resp_value_free(reply);
    return status;
}

static void add_rules(struct buf *rules, const char *text)
{
    buf_append(rules, text, strlen(text));
    buf_append(rules, " ", 1);
}

static bool find_other_administrator(const struct user_call *call, struct account *ret)
{
    bool is_found = false;
    for (int64_t i = 0; !is_found && i < call->users->n; i++) {
        struct buf prefixes = {0};
        *ret = account_at(call->users, i);
        is_found = ret->is_enabled && ret->n_passwords > 0 && strcmp(ret->name, call->name) != 0 &&
                   role_of(ret->rules, &prefixes) == ROLE_ADMIN && prefixes.text[0] == '\0';
        buf_release(&prefixes);
    }
    return is_found;
}

static enum ctl_exit reject_own_user(const struct user_call *call)
{
    struct account a;
    if (find_other_administrator(call, &a))
        return ctl_say(CTL_REFUSED,
                       "you are logged in as %s, and nothing was changed; repeat this command as another "
                       "administrator, such as with --user %s",
                       call->name, a.name);
    struct path name = path_format("ops");
    for (int i = 2; account_find(call->users, name.text, &a); i++)
        name = path_format("ops%d", i);
    return ctl_say(CTL_REFUSED,
                   "you are logged in as %s, and nothing was changed; create another administrator with "
                   "'holdfast user add %s --role admin --all-keys', and repeat this command with --user %s",
                   call->name, name.text, name.text);
}

/* The caller is an administrator, so no verb can leave the cluster without one. */
static enum ctl_exit demand_other_caller(const struct user_call *call, struct path *ret_caller)
{
    struct resp_value *reply = NULL;
    enum ctl_exit status = ctl_ask(call->ctl, false, 2, (const char *const[]){"ACL", "WHOAMI"}, NULL, &reply);
    *ret_caller = path_format("%s", status == CTL_OK && reply->bytes != NULL ? reply->bytes : "");
    resp_value_free(reply);
    return status == CTL_OK && strcmp(ret_caller->text, call->name) == 0 ? reject_own_user(call) : status;
}

/* ---- Permissions ---- */

static enum ctl_exit check_custom_rules(const char *rules)
{
    for (struct bytes rest = bytes_of_text(rules), word; role_next(&rest, ' ', &word);)
        if (strchr("~%&+-", word.base[0]) == NULL && !bytes_is_word(word, "hide-names") &&
            !bytes_is_word(word, "resetchannels"))
            return ctl_say(CTL_USAGE,
                           "--rules takes only permissions: hide-names, and rules that begin with ~ %% & + or -");
    return CTL_OK;
}

/* `role` and `prefixes` apply unless an option replaces them. `prefixes` is "" for all keys, and NULL for no default. */
static enum ctl_exit read_permissions(const struct ctl *ctl, enum role role, const char *prefixes, struct buf *ret)
{
    const struct command_line *o = ctl->options;
    const char *given = option_text(o, "prefix"), *custom = option_text(o, "rules");
    bool has_scope = given != NULL || option_given(o, "all-keys");
    bool has_role = has_scope || custom == NULL || option_given(o, "role");
    if (option_given(o, "role"))
        role = role_by_name(option_text(o, "role"));
    if (has_scope)
        prefixes = given != NULL ? given : "";
    if (has_role && role == ROLE_CUSTOM)
        return ctl_say(CTL_USAGE, "%s has custom rules, so there is no role to keep; add --role", ctl->argv[1]);
    if (has_role && prefixes == NULL)
        return ctl_say(CTL_USAGE, "say which names the user may access: --prefix %s: or --all-keys", ctl->argv[1]);
    if ((given != NULL && role_check_prefixes(given) != CTL_OK) ||
        (custom != NULL && check_custom_rules(custom) != CTL_OK))
        return CTL_USAGE;
    if (has_role)
        role_rules(role, prefixes, ret);
    if (custom != NULL)
        add_rules(ret, custom);
    return CTL_OK;
}

static bool is_size(const char *text)
{
    uint64_t bytes;
    return config_bytes_from_text(text, &bytes) && bytes <= USER_QUOTA_MAX;
}

static void read_quota(const struct command_line *o, struct buf *ret)
{
    uint64_t bytes;
    if (option_given(o, "quota") && config_bytes_from_text(option_text(o, "quota"), &bytes))
        add_rules(ret, path_format(USER_QUOTA "%" PRIu64, bytes).text);
}

static bool has_permissions(const struct command_line *o)
{
    return option_given(o, "role") || option_given(o, "rules") || option_given(o, "prefix") ||
           option_given(o, "all-keys");
}

/* Describes what the cluster has stored. */
static void print_permissions(const struct user_call *call, const char *action)
{
    struct resp_value *users = NULL;
    struct account a;
    struct buf prefixes = {0};
    if (account_list(call->ctl, &users) == CTL_OK && account_find(users, call->name, &a)) {
        printf("%s the user %s (role: %s; access: ", action, call->name, role_name(role_of(a.rules, &prefixes)));
        user_print_access(stdout, &a);
        if (a.quota != 0)
            printf("; quota: %" PRIu64 " bytes", a.quota);
        puts(").");
        if (a.quota != 0)
            data_kinds_warn_if_full(call->ctl, call->name);
    }
    buf_release(&prefixes);
    resp_value_free(users);
}

static enum ctl_exit change_permissions(const struct user_call *call, const struct account *a, struct buf *rules)
{
    struct buf prefixes = {0};
    struct path caller;
    add_rules(rules, "resetkeys resetchannels -@all");
    if (bytes_begin(a->rules, "hide-names "))
        add_rules(rules, "show-names");
    enum role role = role_of(a->rules, &prefixes);
    enum ctl_exit status = read_permissions(call->ctl, role, role != ROLE_CUSTOM ? prefixes.text : NULL, rules);
    buf_release(&prefixes);
    return status == CTL_OK ? demand_other_caller(call, &caller) : status;
}

/* With keeps_permissions, only the quota changes. */
static enum ctl_exit change_user(struct user_call *call, const struct account *a, bool keeps_permissions)
{
    struct buf rules = {0};
    enum ctl_exit status = keeps_permissions ? CTL_OK : change_permissions(call, a, &rules);
    call->sets_permissions = !keeps_permissions;
    read_quota(call->ctl->options, &rules);
    if (status == CTL_OK)
        status = set_user(call, &rules);
    buf_release(&rules);
    if (status == CTL_OK)
        print_permissions(call, "Changed");
    if (status == CTL_OK && !keeps_permissions)
        usage_note_schedules(call->ctl, call->name, false);
    return status;
}

static enum ctl_exit change(struct user_call *call)
{
    const struct command_line *o = call->ctl->options;
    struct account a;
    enum ctl_exit status = account_demand(call->users, call->name, &a);
    if (status != CTL_OK)
        return status;
    if (!has_permissions(o) && !option_given(o, "quota"))
        return ctl_say(CTL_USAGE, "'user change' needs --role, --prefix, --all-keys or --rules, or else --quota");
    return change_user(call, &a, !has_permissions(o));
}

static enum ctl_exit create(struct user_call *call, struct buf *rules, bool *ret_existed)
{
    struct account a;
    char hash[ACCOUNT_HASH_BYTES];
    bool exists = account_find(call->users, call->name, &a);
    bool has_new_quota = exists && option_given(call->ctl->options, "quota") && user_quota(buf_bytes(rules)) != a.quota;
    bool compares = has_new_quota || (exists && option_given(call->ctl->options, "if-not-exists"));
    const char *difference = compares ? user_find_difference(call, &a, buf_bytes(rules)) : "";
    *ret_existed = difference == NULL;
    if (*ret_existed && has_new_quota)
        return change_user(call, &a, true);
    if (*ret_existed)
        return repeat_report(path_format("the user %s", call->name).text);
    if (exists && (!user_files_resume(&call->files, call->name) || !account_has_password(&a, call->files.password)))
        return ctl_say(CTL_REFUSED,
                       "the user %s exists%s, and nothing was changed; 'holdfast user change' sets its role, "
                       "and 'holdfast user rotate' makes a new password and bundle",
                       call->name, difference);
    enum ctl_exit status = user_files_choose(&call->files, call->ctl, call->name);
    if (status == CTL_OK)
        status = user_files_stage(&call->files, call->name);
    account_hash(call->files.password, hash);
    add_rules(rules, hash);
    if (status == CTL_OK)
        status = set_user(call, rules);
    if (status == CTL_REFUSED && !exists)
        user_files_discard(&call->files, call->name);
    return status == CTL_OK ? user_files_publish(&call->files, call->ctl, call->name) : status;
}

static enum ctl_exit add(struct user_call *call)
{
    const struct command_line *o = call->ctl->options;
    struct buf rules = {0};
    struct account anyone;
    bool existed = false;
    if (!has_permissions(o) && option_given(o, "quota") && !option_given(o, "password-file") &&
        account_find(call->users, call->name, &anyone))
        return change(call);
    add_rules(&rules, "reset on");
    enum ctl_exit status = read_permissions(call->ctl, ROLE_WORKER, NULL, &rules);
    read_quota(call->ctl->options, &rules);
    if (status == CTL_OK)
        status = user_files_open(&call->files, call->ctl, call->name, true);
    if (status == CTL_OK)
        status = create(call, &rules, &existed);
    buf_release(&rules);
    if (status != CTL_OK || existed)
        return status;
    print_permissions(call, "Created");
    user_files_print(&call->files, call->name);
    puts("Next: install the bundle on each host that runs programs as this user:");
    user_print_install("HOST", user_files_bundle(&call->files, call->name).text);
    if (account_find(call->users, BUNDLE_USER_DEFAULT, &anyone) && anyone.is_enabled && anyone.takes_any_password)
        ctl_note("clients still get in without a password, as the user default; see 'holdfast help user disable'");
    return CTL_OK;
}

/* ---- Switching off and removing ---- */

static enum ctl_exit switch_user(struct user_call *call, const char *rule)
{
    struct buf rules = {0};
    struct account a;
    add_rules(&rules, rule);
    enum ctl_exit status = account_demand(call->users, call->name, &a);
    if (status == CTL_OK)
        status = set_user(call, &rules);
    buf_release(&rules);
    return status;
}

static enum ctl_exit enable(struct user_call *call)
{
    struct account a;
    enum ctl_exit status = account_find(call->users, call->name, &a) ? user_check_revocation(call, &a) : CTL_OK;
    if (status == CTL_OK)
        status = switch_user(call, "on");
    if (status == CTL_OK)
        printf("Enabled the user %s.\n", call->name);
    return status;
}

static enum ctl_exit disable(struct user_call *call)
{
    struct path caller;
    enum ctl_exit status = demand_other_caller(call, &caller);
    if (status == CTL_OK)
        status = switch_user(call, "off");
    if (status != CTL_OK)
        return status;
    printf("Disabled the user %s. Its clients are logged out.\n", call->name);
    int64_t n = usage_count_sessions(call->ctl, call->name);
    if (n > 0)
        printf("It has %" PRId64 " session%s. To end its sessions before they expire, run: holdfast session kill %s\n",
               n, n == 1 ? "" : "s", path_quote(call->name).text);
    if (strcmp(call->name, BUNDLE_USER_DEFAULT) != 0)
        usage_note_schedules(call->ctl, call->name, true);
    user_files_hand_over(&call->files, call->name, caller.text);
    return CTL_OK;
}

static enum ctl_exit remove_user(struct user_call *call)
{
    struct account a;
    struct path caller;
    struct resp_value *reply = NULL;
    if (strcmp(call->name, BUNDLE_USER_DEFAULT) == 0)
        return ctl_say(CTL_REFUSED, "the user default cannot be removed; use 'holdfast user disable default'");
    if (!account_find(call->users, call->name, &a)) {
        if (user_files_delete(&call->files, call->name))
            printf("Deleted the files of %s from %s.\n", call->name, call->files.dir.text);
        return account_demand(call->users, call->name, &a);
    }
    int64_t n = usage_count_sessions(call->ctl, call->name);
    enum ctl_exit status = demand_other_caller(call, &caller);
    if (status == CTL_OK)
        status = account_change(call->ctl, (const char *const[]){"ACL", "DELUSER", call->name, NULL}, &(struct buf){0},
                                &reply);
    resp_value_free(reply);
    if (status != CTL_OK)
        return status;
    printf("Removed the user %s%s. Its keys and jobs remain.\n", call->name,
           user_files_delete(&call->files, call->name) ? " and its bundle" : "");
    usage_note_schedules(call->ctl, call->name, true);
    user_files_hand_over(&call->files, call->name, caller.text);
    if (n > 0 && (status = usage_await_no_sessions(call->ctl, call->name)) == CTL_OK)
        printf("Ended its %" PRId64 " session%s.\n" USAGE_LOCKS_WARNING "\n", n, n == 1 ? "" : "s");
    usage_note_locks(call->ctl, (const char *)a.rules.base);
    return status;
}

static enum ctl_exit run(struct ctl *ctl)
{
    static const struct {
        const char *name;
        enum ctl_exit (*run)(struct user_call *call);
    } verbs[] = {{"add", add},       {"list", user_list},     {"show", user_show},
                 {"change", change}, {"rotate", user_rotate}, {"disable", disable},
                 {"enable", enable}, {"remove", remove_user}};
    for (size_t i = 0; i < countof(verbs); i++)
        if (strcmp(verbs[i].name, ctl->argv[0]) == 0)
            return run_with_users(ctl, verbs[i].run);
    return ctl_unknown_verb("user", ctl->argv[0]);
}

static enum ctl_exit run_add(struct ctl *ctl)
{
    return repeat_run(ctl, run);
}

static bool is_role(const char *text)
{
    return role_by_name(text) != ROLE_CUSTOM;
}

// clang-format off
#define OPTION_DIR {"dir", "DIR", .help = "Use the cluster's directory DIR, and its profile."}
#define OPTION_JSON {"json", .help = "The same as '--output json'."}
#define ONE_SCOPE "--prefix or --all-keys; separate several prefixes with commas"
#define OPTIONS_PERMISSIONS(role_default) \
    {"role", "ROLE", .is_valid = is_role, .expected = "reader, worker or admin", \
     .help = "Grant the role reader, worker or admin" role_default "."}, \
    {"prefix", "TEXT", .only_one = ONE_SCOPE, \
     .help = "Allow the keys, locks, queues, workflows, schedules and channels that start with TEXT. Separate several " \
             "prefixes with commas."}, \
    {"all-keys", .only_one = ONE_SCOPE, .help = "Allow all names."}, \
    {"rules", "RULES", .help = "Apply these ACL rules after those of the role, or instead of a role."}, \
    {"quota", "SIZE", .is_valid = is_size, .expected = "a size such as 500mb or 2gb, or 0", \
     .help = "Reject writes once the data under the user's prefixes takes SIZE, such as 500mb. The quota also " \
             "limits all other users within these prefixes. 0 removes it."}
#define OPTIONS_PASSWORD \
    {"password-file", "FILE", .help = "Use the password in FILE (default: a random one)."}, \
    {"into", "DIR", .help = "Without a cluster's directory, write NAME.bundle and NAME.password into DIR (default: the " \
                            "working directory)."}

static const struct ctl_verb add_verb = {
    .name = "add", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run_add,
    .options = OPTIONS(OPTIONS_PERMISSIONS(" (default: worker)"), OPTIONS_PASSWORD, OPTION_DIR, OPTIONS_REPEAT),
    .help = {
        .summary = "Create a user with a password and a client bundle",
        .details = "Install the bundle with 'holdfast setup install'. If the user exists as requested, --quota only "
                   "sets its quota. The roles are:\n"
                   "reader\tReads, watches and subscribes.\n"
                   "worker\tAlso writes, locks, and runs and manages jobs.\n"
                   "admin\tWith --prefix, also breaks locks. With --all-keys, administers the cluster and its users.",
        .examples = "holdfast user add billing --prefix billing: --quota 500mb --into users\n"
                    "holdfast user add ann --role reader --prefix billing:,mail: --into users"}};

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "", .run = run, .options = OPTIONS(OPTION_JSON, OPTION_DIR),
    .help = {
        .summary = "List the users",
        .details = "A user whose ACL rules differ from every role has the role 'custom', and is shown with its rules.",
        .examples = "holdfast user list"}};

static const struct ctl_verb show_verb = {
    .name = "show", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run,
    .options = OPTIONS(OPTION_JSON, OPTION_DIR),
    .help = {
        .summary = "Show a user, its usage, its password file and its hosts",
        .details = "It marks files that have an outdated password. During a rotation, it shows which hosts and clients "
                   "still have the old password. The line 'holds' is the user's part of the shared limits, with "
                   "its connections to all nodes that respond. The line 'data' is the size of the names under its "
                   "prefixes, by kind. For a user without prefixes, it covers the names outside all other users' prefixes.",
        .examples = "holdfast user show billing"}};

static const struct ctl_verb change_verb = {
    .name = "change", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run,
    .options = OPTIONS(OPTIONS_PERMISSIONS(""), OPTION_DIR),
    .help = {
        .summary = "Change the role, the prefixes or the quota of a user",
        .details = "The user keeps its role or its prefixes if you give only the other. --rules on its own replaces "
                   "both. The password and the bundle stay valid.",
        .omits_output = true,
        .examples = "holdfast user change ann --role admin --prefix billing:"}};

#define ONE_END "of --grace, --now and --finish"
static const struct ctl_verb rotate_verb = {
    .name = "rotate", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run,
    .options = OPTIONS(
        {"grace", "TIME", OPTION_DURATION, .only_one = ONE_END,
         .help = "Accept the old password for at most TIME (default: 24 h)."},
        {"now", .only_one = ONE_END, .help = "Reject the old password at once, for example because it has leaked."},
        {"finish", .only_one = ONE_END, .help = "Make no new password, but end the current rotation."},
        {"force", .help = "End the current rotation even if hosts or clients still have the old password."},
        OPTIONS_PASSWORD, OPTION_DIR),
    .help = {
        .summary = "Give a user a new password and bundle",
        .details = "Install the new bundle on each of the user's hosts, give other Redis clients the new password, "
                   "and then use --finish. Running workers keep their sessions and locks. Without --finish, the old "
                   "password ends when all hosts have the new one and no client has used it for 65 minutes.",
        .omits_output = true,
        .examples = "holdfast user rotate billing --into users\n"
                    "holdfast user rotate billing --now --into users"}};

static const struct ctl_verb disable_verb = {
    .name = "disable", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run, .options = OPTIONS(OPTION_DIR),
    .help = {
        .summary = "Log a user out, and reject its logins",
        .details = "The user's sessions last until they expire, or until 'holdfast session kill' ends them. Its "
                   "schedules stop, except those of the user default.\n"
                   "To disable the user default, log in as another administrator with --user. The profile in the "
                   "cluster's directory then switches to that administrator.",
        .omits_output = true,
        .examples = "holdfast user disable ann"}};

static const struct ctl_verb enable_verb = {
    .name = "enable", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run,
    .options = OPTIONS(OPTION_DIR, {"yes", .letter = 'y', .help = "Enable the user as it is, whatever the directory says."}),
    .help = {
        .summary = "Accept the logins of a disabled user again",
        .details = "A user from a backup may have a password or permissions that were revoked since. The command "
                   "therefore refuses if the cluster's directory has removed the user, or has another password or "
                   "other permissions. 'holdfast user rotate --now' and 'holdfast user change' replace them. It also "
                   "refuses if 'holdfast setup' made the cluster, and the directory is not found.",
        .omits_output = true,
        .examples = "holdfast user enable ann"}};

static const struct ctl_verb remove_verb = {
    .name = "remove", .usage = "NAME", .args_min = 1, .args_max = 1, .run = run, .options = OPTIONS(OPTION_DIR),
    .help = {
        .summary = "Remove a user, and its files in the cluster's directory",
        .details = "The user's keys and jobs remain. Its schedules stop until someone resumes them. Its sessions end, "
                   "which frees their locks. "
                   "Locks with an owner remain; see 'holdfast help lock break'. " USAGE_LOCKS_WARNING,
        .omits_output = true,
        .examples = "holdfast user remove ann"}};

const struct ctl_command user_command = {
    .name = "user", .group = GROUP_ADMINISTRATION, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX,
    .has_json = true, .is_local = true,
    .verbs = VERBS(&add_verb, &list_verb, &show_verb, &change_verb, &rotate_verb, &disable_verb, &enable_verb,
                   &remove_verb),
    .help = {
        .summary = "Manage users, their passwords and their bundles",
        .details = "The command uses the directory that 'holdfast setup create' made, and logs in with its profile. It "
                   "looks for that directory alongside HOLDFAST_PROFILE. If no variable or option selects a cluster, it "
                   "tries the working directory and ./cluster. Without such a directory, it connects as other commands "
                   "do. See docs/operating/users.md.",
        .exits = "0\tThe command succeeded.\n"
                 "1\tThere is no such user.\n"
                 "4\tThe outcome is unknown. Repeat the command.\n"
                 "5\tThe login or the change was rejected.\n"
                 "7\tA file could not be written.\n"
                 "8\tA file or directory is unusable."}};
// clang-format on
