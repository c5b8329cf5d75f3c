/* user_rotate.c - `holdfast user rotate`. store/coordination/rotation.h says when the cluster ends a rotation. */
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include "node/cli/setup/exposure.h"
#include "node/cli/users/user.h"
#include "node/cli/users/user_clients.h"
#include "node/settings/settings_file.h"
#include <inttypes.h>
#include <stdlib.h>

#define GRACE_MS (24 * 3600 * INT64_C(1000))

/* ---- Interrupted rotations ---- */

void user_rotate_recover_login(struct user_call *call)
{
    struct client *c = NULL;
    struct resp_value *reply = NULL;
    const char *user = call->files.has_inventory || call->name == NULL ? call->files.login.text : call->name;
    if (!bundle_allows_user(user) || !user_files_resume(&call->files, user))
        return;
    const struct client_options options = {.nodes = call->ctl->options->nodes,
                                           .user = user,
                                           .password = call->files.password,
                                           .timeout_ms = call->ctl->timeout_ms};
    if (client_open(&options, &c) == 0 &&
        client_call(c, false, 2, (const char *const[]){"ACL", "USERS"}, NULL, &reply) == 0) {
        client_close(call->ctl->client);
        call->ctl->client = c;
    } else {
        client_close(c);
    }
    resp_value_free(reply);
}

void user_rotate_warn_interrupted(struct user_call *call, const char *except)
{
    for (int64_t i = 0; i < call->users->n; i++) {
        const struct account a = account_at(call->users, i);
        if (bundle_allows_user(a.name) && (except == NULL || strcmp(a.name, except) != 0) &&
            user_files_resume(&call->files, a.name) && account_has_password(&a, call->files.password))
            ctl_note("a command was interrupted, so the new password of %s is in %s.new and may be in no "
                     "bundle; to complete it, run: holdfast user rotate %s",
                     a.name, user_files_password(&call->files, a.name).text, a.name);
    }
}

/* ---- Rotating ---- */

void user_print_install(const char *host, const char *bundle)
{
    printf("  ssh %s sudo holdfast setup install - <%s\n", host, path_quote(bundle).text);
}

static void print_installs(const struct user_call *call)
{
    puts("Next: install the new bundle on each host, in the same way as the last one. Holdfast's clients need no "
         "restart.\nGive the new password to all other Redis clients.");
    user_print_install("HOST", user_files_bundle(&call->files, call->name).text);
    const struct inventory *v = &call->files.inventory;
    if (!call->files.has_inventory || strcmp(call->name, BUNDLE_USER_DEFAULT) != 0 || !exposure_has(v->dir, "#"))
        return;
    puts("A node that still has a bundle of version 0.6 uses the old password too, until it gets its new one:");
    for (const struct machine *m = v->roster.machines.all; m < v->roster.machines.all + v->roster.machines.n; m++)
        user_print_install(m->host, inventory_path(v, machine_bundle_name(m).text).text);
}

static void print_result(const struct user_call *call, int64_t grace_ms)
{
    printf("The user %s has a new password.\n", call->name);
    user_files_print(&call->files, call->name);
    if (grace_ms == 0)
        puts("The cluster now rejects the old password.");
    else
        printf("The old password stays valid for at most %s. 'holdfast user show %s' lists who still has it.\n",
               duration_text(grace_ms, false).text, call->name);
    print_installs(call);
    if (grace_ms > 0)
        printf("Then end the rotation: holdfast user rotate %s --finish\n", call->name);
}

static bool awaits_hosts(const struct resp_value *recorded)
{
    const struct resp_value *list = view_field(recorded, "hosts");
    for (int64_t i = 0; list != NULL && i < list->n; i++)
        if (strcmp(view_text(&list->parts[i], "state"), "awaited") == 0 &&
            strcmp(view_text(&list->parts[i], "host"), USER_HOST_UNSEEN) != 0)
            return true;
    return false;
}

static enum ctl_exit demand_no_hosts(const struct user_call *call, const struct resp_value *recorded)
{
    if (!awaits_hosts(recorded) || option_given(call->ctl->options, "force"))
        return CTL_OK;
    user_print_hosts(recorded);
    return ctl_say(CTL_REFUSED,
                   "the current rotation of %s is still waiting for these hosts, and nothing was changed; install "
                   "its bundle on them, or add --force to cut them off",
                   call->name);
}

static enum ctl_exit retire_if_unused(const struct user_call *call, const struct resp_value *recorded)
{
    struct resp_value *reply = nullptr;
    enum ctl_exit status = demand_no_hosts(call, recorded);
    if (status == CTL_OK)
        status = old_clients_demand_none(call->ctl, call->name);
    if (status == CTL_OK)
        status = ctl_ask(call->ctl, true, 3, (const char *const[]){"ACL", "RETIRE", call->name}, nullptr, &reply);
    resp_value_free(reply);
    return status;
}

static bool is_rotating(const struct resp_value *recorded)
{
    return view_int(recorded, "old-passwords") > 0;
}

/* Below feature level 7, the last installation would end the rotation. */
static enum ctl_exit add_unseen_host(const struct user_call *call, struct buf *hosts)
{
    struct old_clients clients;
    enum ctl_exit status = old_clients_get(call->ctl, call->name, &clients);
    if (!clients.is_known)
        buf_append(hosts, USER_HOST_UNSEEN, strlen(USER_HOST_UNSEEN));
    json_decref(clients.list);
    return status;
}

/* The cluster keeps the password that a rotation names, so a valid one would not be replaced. The staged password of an
 * interrupted rotation may be the only valid one, and must not be overwritten. */
static enum ctl_exit choose_password(struct user_call *call, const struct account *a, bool *ret_is_resumed)
{
    struct user_files *u = &call->files;
    const char *given = option_text(call->ctl->options, "password-file");
    char staged[ACCOUNT_HASH_BYTES], chosen[ACCOUNT_HASH_BYTES];
    *ret_is_resumed = user_files_resume(u, a->name) && account_has_password(a, u->password);
    account_hash(u->password, staged);
    enum ctl_exit status = user_files_choose(u, call->ctl, a->name);
    if (status != CTL_OK || given == NULL)
        return status;
    account_hash(u->password, chosen);
    if (*ret_is_resumed && strcmp(staged, chosen) != 0)
        return ctl_say(CTL_REFUSED,
                       "a rotation of %s to another password was interrupted, and nothing was changed; complete it "
                       "first by running this command without --password-file",
                       a->name);
    if (!*ret_is_resumed && account_has_password(a, u->password))
        return ctl_say(CTL_REFUSED, "%s already has the password in %s, and nothing was changed; give a new password%s",
                       a->name, given, a->n_passwords > 1 ? ", or end the current rotation with --finish" : "");
    return CTL_OK;
}

static enum ctl_exit rotate(struct user_call *call, const struct account *a, const struct resp_value *recorded)
{
    const struct command_line *o = call->ctl->options;
    int64_t grace_ms = option_given(o, "now") ? 0 : option_number(o, "grace", GRACE_MS);
    bool is_resumed;
    enum ctl_exit status = choose_password(call, a, &is_resumed);
    if (status != CTL_OK)
        return status;
    if (grace_ms > 0 && !is_resumed && !a->is_enabled)
        return ctl_say(CTL_REFUSED,
                       "%s is disabled, so its old password may have been revoked, and nothing was changed; reject "
                       "that password with --now, or enable the user first",
                       a->name);
    if (grace_ms > 0 && a->takes_any_password)
        return ctl_say(CTL_REFUSED,
                       "%s has no password yet, so a password locks out its clients at once; give them the "
                       "password first, and then use --now --password-file FILE",
                       a->name);
    char hash[ACCOUNT_HASH_BYTES];
    struct buf hosts = {0};
    struct resp_value *reply = NULL;
    if (grace_ms > 0 && !is_resumed && is_rotating(recorded))
        status = retire_if_unused(call, recorded);
    if (status == CTL_OK && grace_ms > 0)
        status = add_unseen_host(call, &hosts);
    if (status == CTL_OK)
        status = user_files_stage(&call->files, a->name);
    account_hash(call->files.password, hash);
    if (status == CTL_OK)
        status = account_change(
            call->ctl,
            (const char *const[]){"ACL", "ROTATE", a->name, hash, path_format("%" PRId64, grace_ms).text, NULL}, &hosts,
            &reply);
    if (status == CTL_REFUSED && !is_resumed)
        user_files_discard(&call->files, a->name);
    if (status == CTL_OK)
        status = user_files_publish(&call->files, call->ctl, a->name);
    if (status == CTL_OK)
        print_result(call, a->n_passwords > (is_resumed ? 1 : 0) ? grace_ms : 0);
    if (status == CTL_OK && !a->is_enabled)
        printf("The user is disabled. First run: holdfast user enable %s\n", a->name);
    resp_value_free(reply);
    buf_release(&hosts);
    return status;
}

static enum ctl_exit finish(const struct user_call *call, const struct account *a, const struct resp_value *recorded)
{
    if (option_given(call->ctl->options, "password-file"))
        return ctl_say(CTL_USAGE, "--finish sets no password, so it does not accept --password-file");
    if (!is_rotating(recorded) && a->n_passwords > 1)
        return ctl_say(CTL_NO, "%s has %zu passwords that were added by hand; a rotation replaces them all", a->name,
                       a->n_passwords);
    enum ctl_exit status = is_rotating(recorded) ? retire_if_unused(call, recorded) : CTL_OK;
    if (status == CTL_OK)
        puts(is_rotating(recorded) ? "The cluster now rejects the old password." : "No rotation is in progress.");
    return status;
}

enum ctl_exit user_rotate(struct user_call *call)
{
    struct account a;
    struct resp_value *recorded = NULL;
    enum ctl_exit status = account_demand(call->users, call->name, &a);
    bool finishes = option_given(call->ctl->options, "finish");
    if (status == CTL_OK && !finishes)
        status = user_files_open(&call->files, call->ctl, a.name, false);
    if (status == CTL_OK)
        status = account_hosts(call->ctl, a.name, &recorded);
    if (status == CTL_OK)
        status = finishes ? finish(call, &a, recorded) : rotate(call, &a, recorded);
    resp_value_free(recorded);
    return status;
}
