/* user_show.c - `holdfast user list` and `holdfast user show`. */
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include "node/cli/cluster/data_kinds.h"
#include "node/cli/cluster/usage.h"
#include "node/cli/users/role.h"
#include "node/cli/users/user.h"
#include "node/cli/users/user_clients.h"
#include "node/settings/settings_file.h"
#include <inttypes.h>

static bool wants_json(const struct ctl *ctl)
{
    return ctl->options->json || option_given(ctl->options, "json");
}

static void print_bytes(FILE *to, struct bytes text)
{
    text_print(to, (const char *)text.base, text.len, TEXT_UNLIMITED);
}

/* Returns -1 if no rotation is in progress. */
static int64_t rotation_left_ms(const struct resp_value *hosts)
{
    return hosts != NULL && view_field(hosts, "rotation-left-ms") != NULL ? view_int(hosts, "rotation-left-ms") : -1;
}

static const struct resp_value *host_list(const struct resp_value *hosts)
{
    static const struct resp_value none = {.type = RESP_ARRAY};
    const struct resp_value *list = hosts != NULL ? view_field(hosts, "hosts") : NULL;
    return list != NULL && list->type == RESP_ARRAY ? list : &none;
}

/* ---- Files ---- */

enum file_state { FILE_MISSING, FILE_REJECTED, FILE_OLD, FILE_CURRENT };
static const char *const file_state_names[] = {"missing", "rejected", "old", "current"};

static enum file_state judge_password(const struct account *a, const struct resp_value *hosts, const char *password)
{
    int64_t position = account_find_password(a, password);
    if (position < 0)
        return FILE_REJECTED;
    return hosts != NULL && position < view_int(hosts, "old-passwords") ? FILE_OLD : FILE_CURRENT;
}

static enum file_state password_state(const struct user_files *u, const struct account *a,
                                      const struct resp_value *hosts)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    if (!bundle_allows_user(a->name) ||
        !settings_read_secret(user_files_password(u, a->name).text, password, sizeof password, why))
        return FILE_MISSING;
    return judge_password(a, hosts, password);
}

static enum file_state bundle_state(const struct user_files *u, const struct account *a, const struct resp_value *hosts)
{
    struct bundle b = {0};
    struct path path = user_files_bundle(u, a->name);
    bool is_read = bundle_allows_user(a->name) && file_exists(path.text) && bundle_read(&b, path.text) == CTL_OK;
    enum file_state state = is_read ? judge_password(a, hosts, b.password) : FILE_MISSING;
    bundle_release(&b);
    return state;
}

static void print_files(const struct user_files *u, const struct account *a, const struct resp_value *hosts)
{
    static const char *const marks[] = {"", " (outdated: the cluster rejects this password)",
                                        " (outdated: this password ends with the rotation)", ""};
    enum file_state password = password_state(u, a, hosts), bundle = bundle_state(u, a, hosts);
    if (password == FILE_MISSING)
        printf("password  not in the directory %s; 'holdfast user rotate' makes a new one, with a bundle\n",
               u->dir.text);
    else
        printf("password  in %s%s\n", user_files_password(u, a->name).text, marks[password]);
    if (bundle != FILE_MISSING)
        printf("bundle    %s%s\n", user_files_bundle(u, a->name).text, marks[bundle]);
    if (u->has_inventory && password == FILE_OLD)
        puts("A rotation was started without this directory. Use the directory that has the new password.");
    else if (u->has_inventory && password == FILE_REJECTED)
        puts("Do not install this bundle. 'holdfast user rotate' with --now makes a new password and bundle.");
    else if (u->has_inventory && password == FILE_CURRENT && bundle != FILE_CURRENT)
        printf("To update the bundle, run: holdfast setup renew %s\n", path_quote(u->dir.text).text);
}

/* ---- JSON ---- */

static json_t *json_of(struct bytes text)
{
    return ctl_json_bytes((const char *)text.base, text.len);
}

static json_t *prefixes_json(const char *prefixes)
{
    json_t *list = json_array();
    for (struct bytes rest = bytes_of_text(prefixes), prefix; role_next(&rest, ',', &prefix);)
        json_array_append_new(list, json_of(prefix));
    return list;
}

static json_t *path_json(bool exists, struct path path)
{
    return exists ? json_of(bytes_of_text(path.text)) : json_null();
}

/* A script that waits for the awaited hosts must also wait for the connections with the old password. */
static void add_connected(json_t *hosts, const struct old_clients *clients)
{
    json_t *seen = json_object();
    for (size_t i = 0; i < json_array_size(clients->list); i++) {
        json_t *client = json_array_get(clients->list, i);
        const char *address = json_string_value(json_object_get(client, "address"));
        if (json_integer_value(json_object_get(client, "connections")) == 0 ||
            json_object_get(seen, address) != nullptr)
            continue;
        json_object_set(seen, address, client);
        json_array_append_new(hosts, json_pack("{s:s, s:n, s:s}", "host", address, "address", "state", "awaited"));
    }
    json_decref(seen);
}

static enum ctl_exit print_json(const struct user_files *u, const struct account *a, const struct resp_value *hosts,
                                json_t *holdings, const struct resp_value *data, const struct old_clients *clients)
{
    struct buf prefixes = {0};
    enum role role = role_of(a->rules, &prefixes);
    enum file_state password = password_state(u, a, hosts), bundle = bundle_state(u, a, hosts);
    int64_t left_ms = rotation_left_ms(hosts);
    json_t *list = json_array();
    for (int64_t i = 0; i < host_list(hosts)->n; i++) {
        const struct resp_value *h = &host_list(hosts)->parts[i];
        const char *address = view_text(h, "address");
        json_array_append_new(list,
                              json_pack("{s:o, s:o, s:s}", "host", json_of(bytes_of_text(view_text(h, "host"))),
                                        "address", address[0] != '\0' ? json_of(bytes_of_text(address)) : json_null(),
                                        "state", view_text(h, "state")));
    }
    if (clients != nullptr)
        add_connected(list, clients);
    json_t *json = json_pack(
        "{s:o, s:s, s:o, s:o, s:b, s:I, s:b, s:o, s:s, s:o, s:s, s:o, s:o}", "name", json_of(bytes_of_text(a->name)),
        "role", role_name(role), "prefixes", role != ROLE_CUSTOM ? prefixes_json(prefixes.text) : json_null(), "rules",
        json_of(a->rules), "enabled", a->is_enabled, "passwords", (json_int_t)a->n_passwords, "any_password",
        a->takes_any_password, "password_file", path_json(password != FILE_MISSING, user_files_password(u, a->name)),
        "password_file_state", file_state_names[password], "bundle",
        path_json(bundle != FILE_MISSING, user_files_bundle(u, a->name)), "bundle_state", file_state_names[bundle],
        "rotation_left_ms", left_ms >= 0 ? json_integer(left_ms) : json_null(), "hosts", list);
    buf_release(&prefixes);
    if (clients != nullptr && clients->is_known)
        json_object_set(json, "old_password_clients", clients->list);
    if (holdings != NULL)
        json_object_set(json, "holds", holdings);
    if (a->quota != 0)
        json_object_set_new(json, "quota", json_integer((json_int_t)a->quota));
    if (data != NULL)
        json_object_set_new(json, "data", view_json(data));
    return ctl_print_json(json);
}

/* ---- Text ---- */

static void print_role(FILE *to, const struct account *a)
{
    struct buf prefixes = {0};
    fputs(role_name(role_of(a->rules, &prefixes)), to);
    buf_release(&prefixes);
}

void user_print_access(FILE *to, const struct account *a)
{
    struct buf prefixes = {0};
    if (role_of(a->rules, &prefixes) == ROLE_CUSTOM)
        print_bytes(to, a->rules);
    else
        print_bytes(to, bytes_of_text(prefixes.text[0] != '\0' ? prefixes.text : "all keys"));
    buf_release(&prefixes);
}

static void print_login(FILE *to, const struct account *a, const struct resp_value *hosts)
{
    if (!a->is_enabled)
        fputs("disabled", to);
    else if (a->takes_any_password)
        fputs("open to anyone", to);
    else if (rotation_left_ms(hosts) >= 0)
        fputs("rotating", to);
    else if (a->n_passwords > 1)
        fprintf(to, "%zu passwords", a->n_passwords);
    else
        fputs(a->n_passwords == 1 ? "password" : "impossible", to);
}

static bool add_titles(struct table *t, const char *const *titles)
{
    bool ok = table_row(t, SCREEN_PLAIN);
    for (size_t i = 0; ok && i < t->n_columns; i++)
        fputs(titles[i], table_cell(t));
    return ok;
}

enum ctl_exit user_print_hosts(const struct resp_value *hosts)
{
    struct table t = {.columns = (struct table_column[3]){{0}}, .n_columns = 3};
    const struct resp_value *list = host_list(hosts);
    if (list->n == 0)
        return CTL_OK;
    add_titles(&t, (const char *const[]){"host", "address", "password"});
    for (const struct resp_value *h = list->parts; h < list->parts + list->n && table_row(&t, SCREEN_PLAIN); h++) {
        const char *state = view_text(h, "state");
        view_print(table_cell(&t), h, "host");
        view_print(table_cell(&t), h, "address");
        bool is_unseen = strcmp(view_text(h, "host"), USER_HOST_UNSEEN) == 0;
        fputs(is_unseen                        ? "unknown: update them, and use --finish"
              : strcmp(state, "awaited") == 0  ? "old: install the bundle"
              : strcmp(state, "rejected") == 0 ? "rejected: install the bundle"
                                               : state,
              table_cell(&t));
    }
    return table_flush(&t);
}

static void print_holdings(json_t *holdings)
{
    size_t n = 0;
    fputs("holds     ", stdout);
    for (void *it = json_object_iter(holdings); it != NULL; it = json_object_iter_next(holdings, it)) {
        json_int_t held = json_integer_value(json_object_iter_value(it));
        if (held > 0)
            printf("%s%s: %" JSON_INTEGER_FORMAT, n++ > 0 ? ", " : "", json_object_iter_key(it), held);
    }
    puts(n > 0 ? "" : "nothing");
}

static void print_data(const struct resp_value *data)
{
    char kinds[DATA_KINDS_TEXT_BYTES];
    int64_t quota = view_int(data, "quota"), used = view_int(data, "quota-used");
    printf("data      %s%s\n",
           view_int(data, "counted") != 0 ? data_kinds_describe(data, kinds) : "still being counted",
           view_int(data, "has-prefixes") != 0 ? "" : ", outside the prefixes of other users");
    if (quota == 0)
        return;
    printf("quota     %" PRId64 " bytes", quota);
    if (strcmp(view_text(data, "user"), view_text(data, "quota-user")) != 0) {
        fputs(", shared with the user ", stdout);
        view_print(stdout, data, "quota-user");
    }
    printf("; %" PRId64 "%% in use%s\n", 100 * used / quota, used >= quota ? ", so writes are rejected" : "");
}

static void print_end(const struct resp_value *hosts, const struct old_clients *clients)
{
    printf(": the old password ends in %s at the latest",
           duration_text((rotation_left_ms(hosts) + 999) / 1000 * 1000, false).text);
    if (clients->is_known && clients->wait_left_ms < rotation_left_ms(hosts) && host_list(hosts)->n > 0)
        printf(",\n          or in %s if all hosts have the new one and no client uses the old one until then",
               duration_text((clients->wait_left_ms + 59999) / 60000 * 60000, false).text);
}

static enum ctl_exit print_text(const struct user_files *u, const struct account *a, const struct resp_value *hosts,
                                json_t *holdings, const struct resp_value *data, const struct old_clients *clients)
{
    fputs("name      ", stdout);
    print_bytes(stdout, bytes_of_text(a->name));
    fputs("\nrole      ", stdout);
    print_role(stdout, a);
    fputs("\naccess    ", stdout);
    user_print_access(stdout, a);
    fputs("\nlogin     ", stdout);
    print_login(stdout, a, hosts);
    if (rotation_left_ms(hosts) >= 0)
        print_end(hosts, clients);
    putchar('\n');
    if (holdings != NULL)
        print_holdings(holdings);
    if (data != NULL)
        print_data(data);
    print_files(u, a, hosts);
    if (host_list(hosts)->n > 0)
        putchar('\n');
    enum ctl_exit status = user_print_hosts(hosts);
    if (json_array_size(clients->list) + clients->n_silent > 0)
        putchar('\n');
    return status == CTL_OK ? old_clients_print(clients) : status;
}

/* ---- Verbs ---- */

enum ctl_exit user_show(struct user_call *call)
{
    struct account a;
    struct resp_value *hosts = NULL;
    enum ctl_exit status = account_demand(call->users, call->name, &a);
    if (status == CTL_OK)
        status = account_hosts(call->ctl, a.name, &hosts);
    struct old_clients clients = {0};
    if (status == CTL_OK && rotation_left_ms(hosts) >= 0)
        status = old_clients_get(call->ctl, a.name, &clients);
    json_t *holdings = status == CTL_OK ? usage_of_user(call->ctl, a.name) : NULL;
    struct resp_value *data = status == CTL_OK ? data_kinds_of_user(call->ctl, a.name) : NULL;
    if (status == CTL_OK)
        status = (wants_json(call->ctl) ? print_json : print_text)(&call->files, &a, hosts, holdings,
                                                                   data != NULL ? data->parts : NULL, &clients);
    json_decref(clients.list);
    resp_value_free(data);
    json_decref(holdings);
    resp_value_free(hosts);
    return status;
}

static void add_row(struct table *t, const struct account *a, const struct resp_value *hosts)
{
    if (!table_row(t, SCREEN_PLAIN))
        return;
    fputs(a->name, table_cell(t));
    print_role(table_cell(t), a);
    print_login(table_cell(t), a, hosts);
    user_print_access(table_cell(t), a);
}

enum ctl_exit user_list(struct user_call *call)
{
    struct table t = {.columns = (struct table_column[4]){{0}}, .n_columns = 4};
    bool is_json = wants_json(call->ctl);
    enum ctl_exit status = CTL_OK;
    if (!is_json)
        add_titles(&t, (const char *const[]){"name", "role", "login", "access"});
    for (int64_t i = 0; status == CTL_OK && i < call->users->n; i++) {
        struct account a = account_at(call->users, i);
        struct resp_value *hosts = NULL;
        if (is_json || a.n_passwords > 1)
            status = account_hosts(call->ctl, a.name, &hosts);
        if (status == CTL_OK && is_json)
            status = print_json(&call->files, &a, hosts, NULL, NULL, nullptr);
        else if (status == CTL_OK)
            add_row(&t, &a, hosts);
        resp_value_free(hosts);
    }
    enum ctl_exit printed = is_json ? CTL_OK : table_flush(&t);
    return status != CTL_OK ? status : printed;
}
