/* acl.c - ACL: changes of users go through the log; questions are answered from this node's own state. */
#include "node/server/commands/clients.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/denials.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/rules.h"
#include "node/server/member/node.h"
#include "node/server/member/status/onlooker.h"
#include "node/server/member/status/status.h"
#include "node/server/monitor/cluster_limits.h"
#include "store/base/clock.h"
#include "store/base/hex.h"
#include "store/store_usage.h"
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define GENPASS_BITS 256
#define GENPASS_BITS_MAX 4096
#define LOG_COUNT 10
#define SHOWN(arg) (int)((arg).len < 128 ? (arg).len : 128), (const char *)(arg).base

static bool has_one_at_most(struct call *call)
{
    if (call->n > 3)
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
    return call->n <= 3;
}

/* ---- Changes ---- */

static int encode_acl_setuser(struct encoding *e)
{
    return encode_user(e, e->argv[2], e->argv + 3, e->argc - 3);
}

static int encode_acl_deluser(struct encoding *e)
{
    for (size_t i = 2; i < e->argc; i++)
        if (bytes_equal(e->argv[i], bytes_of_text(USER_DEFAULT)))
            return encode_refuse(e, "ERR The 'default' user cannot be removed");
    return encode_args(e, OP_USER_DEL, 2, e->argc - 2);
}

static void run_acl_save(struct call *call)
{
    resp_ok(call->out);
}

/* ---- Rotating a password ---- */

static int check_hosts(struct encoding *e, size_t first)
{
    for (size_t i = first; i < e->argc; i++) {
        struct bytes rest = e->argv[i], word;
        if (!user_next_word(&rest, &word) || word.len != e->argv[i].len || word.len > USER_HOST_BYTES_MAX)
            return encode_refuse(e,
                                 "ERR a host or address must have 1 to %d bytes, without blanks or control characters",
                                 USER_HOST_BYTES_MAX);
    }
    return 0;
}

static int encode_acl_rotate(struct encoding *e)
{
    static uint8_t hosts[USER_ROTATION_BYTES_MAX];
    size_t len = 0;
    int64_t grace_ms;
    if (!encoding_has_level(e, LEVEL_FOURTH))
        return encode_refuse(e, REPLY_SYNTAX);
    if (!bytes_begin(e->argv[3], ">") && !bytes_begin(e->argv[3], "#"))
        return encode_refuse(e, "ERR expected the new password as >password or #hash");
    if (!arg_int(&e->argv[4], &grace_ms) || grace_ms < 0)
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (check_hosts(e, 5) != 0 || encode_user(e, e->argv[2], e->argv + 3, 1) != 0)
        return -1;
    for (size_t i = 5; i < e->argc; i++) {
        if (e->argv[i].len >= sizeof hosts - len)
            return encode_refuse(e, "ERR the list of hosts is too long (limit: %zu bytes)", sizeof hosts);
        memcpy(hosts + len, e->argv[i].base, e->argv[i].len);
        len += e->argv[i].len;
        hosts[len++] = ' ';
    }
    encode_arg(e, bytes_at(hosts, len));
    encode_num(e, grace_ms);
    return encode_op(e, OP_USER_ROTATE);
}

static int encode_acl_retire(struct encoding *e)
{
    if (!encoding_has_level(e, LEVEL_FOURTH))
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, 0);
    return encode_args(e, OP_USER_RETIRE, 2, 1);
}

static int encode_acl_installed(struct encoding *e)
{
    if (!encoding_has_level(e, LEVEL_FOURTH))
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc > 4)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    return check_hosts(e, 2) != 0 ? -1 : encode_args(e, OP_USER_INSTALLED, 2, e->argc - 2);
}

static int encode_acl_hosts(struct encoding *e)
{
    if (!encoding_has_level(e, LEVEL_FOURTH))
        return encode_refuse(e, REPLY_SYNTAX);
    return encode_args(e, OP_USER_HOSTS, 2, 1);
}

/* ---- Users ---- */

/* Its words of one kind, which stand together. */
static struct bytes words_of(const struct user *u, enum user_word kind)
{
    struct bytes all = bytes_of_text("");
    for (struct bytes text = u->text, word; user_next_word(&text, &word);)
        if (user_word_kind(word) == kind)
            all = all.len == 0 ? word : bytes_at(all.base, (size_t)(word.base + word.len - all.base));
    return all;
}

/* With that of the setting requirepass, where that stands in. */
static struct bytes hashes_of(struct server *s, struct bytes name, const struct user *u, char room[USER_HASH_CHARS + 2])
{
    if (!u->nopass || *server_password_hash(s) == '\0' || !bytes_equal(name, bytes_of_text(USER_DEFAULT)))
        return words_of(u, WORD_HASH);
    snprintf(room, USER_HASH_CHARS + 2, "#%s", server_password_hash(s));
    return bytes_of_text(room);
}

static void put_field(struct call *call, const char *name, struct bytes value)
{
    resp_text(call->out, name);
    resp_bulk(call->out, value.base, value.len);
}

static void put_number(struct call *call, const char *name, int64_t n)
{
    resp_text(call->out, name);
    resp_int(call->out, n);
}

static void run_acl_getuser(struct call *call)
{
    char room[USER_HASH_CHARS + 2];
    struct user u;
    if (!node_user(call->node, call->args[2], &u)) {
        resp_nil(call->out, call->proto);
        return;
    }
    struct bytes hashes = hashes_of(call->server, call->args[2], &u, room);
    bool nopass = u.nopass && hashes.len == 0;
    uint64_t quota = user_quota(u.text);
    resp_map(call->out, call->proto, 6 + (quota != 0));
    resp_text(call->out, "flags");
    resp_set(call->out, call->proto, 1 + (size_t)nopass + user_hides_names(u.rights));
    resp_text(call->out, u.on ? "on" : "off");
    if (nopass)
        resp_text(call->out, "nopass");
    if (user_hides_names(u.rights))
        resp_text(call->out, USER_HIDE_NAMES);
    resp_text(call->out, "passwords");
    resp_array(call->out, (hashes.len + 1) / sizeof room);
    for (struct bytes word; user_next_word(&hashes, &word);)
        resp_bulk(call->out, word.base + 1, word.len - 1);
    put_field(call, "commands", words_of(&u, WORD_COMMANDS));
    put_field(call, "keys", words_of(&u, WORD_KEYS));
    put_field(call, "channels", words_of(&u, WORD_CHANNELS));
    resp_text(call->out, "selectors");
    resp_array(call->out, 0);
    if (quota != 0)
        put_number(call, "quota", (int64_t)quota);
}

struct listing {
    struct server *server;
    struct buf lines; /* Each with its terminator. */
    size_t n;
};

static void list_name(void *ctx, struct bytes name, const struct user *u)
{
    (void)u;
    struct listing *l = ctx;
    buf_append(&l->lines, name.base, name.len);
    buf_append(&l->lines, "", 1);
    l->n++;
}

static void list_rules(void *ctx, struct bytes name, const struct user *u)
{
    struct listing *l = ctx;
    char room[USER_HASH_CHARS + 2];
    const struct bytes hashes = hashes_of(l->server, name, u, room), channels = words_of(u, WORD_CHANNELS);
    const struct bytes parts[] = {bytes_of_text("user"),
                                  name,
                                  words_of(u, WORD_SWITCH),
                                  hashes.len > 0 ? hashes : words_of(u, WORD_NOPASS),
                                  words_of(u, WORD_QUOTA),
                                  words_of(u, WORD_HIDE),
                                  words_of(u, WORD_KEYS),
                                  bytes_of_text(arg_is(&channels, "&*") ? "" : "resetchannels"),
                                  channels};
    for (size_t i = 0; i < countof(parts); i++) {
        buf_append(&l->lines, parts[i].base, parts[i].len);
        buf_append(&l->lines, " ", parts[i].len > 0);
    }
    list_name(l, words_of(u, WORD_COMMANDS), u);
}

static int compare_lines(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void put_sorted(struct call *call, void (*list)(void *ctx, struct bytes name, const struct user *u))
{
    struct listing l = {.server = call->server};
    node_each_user(call->node, list, &l);
    const char **lines = l.lines.failed ? NULL : calloc(l.n + 1, sizeof *lines);
    if (lines == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
    } else {
        for (size_t i = 0; i < l.n; i++)
            lines[i] = i == 0 ? l.lines.text : strchr(lines[i - 1], '\0') + 1;
        qsort(lines, l.n, sizeof *lines, compare_lines);
        resp_array(call->out, l.n);
        for (size_t i = 0; i < l.n; i++)
            resp_text(call->out, lines[i]);
    }
    free(lines);
    buf_release(&l.lines);
}

static void run_acl_list(struct call *call)
{
    put_sorted(call, list_rules);
}

static void run_acl_users(struct call *call)
{
    put_sorted(call, list_name);
}

static void run_acl_defaultenabled(struct call *call)
{
    struct user u;
    resp_int(call->out, node_user(call->node, bytes_of_text(USER_DEFAULT), &u) && u.on);
}

static void run_acl_whoami(struct call *call)
{
    resp_text(call->out, login_user(call->conn));
}

/* ---- Rights ---- */

static void put_category(struct call *call, size_t category)
{
    size_t n_rows, n = 0;
    const struct command_row *rows = commands_table(&n_rows);
    for (size_t i = 0; i < n_rows; i++)
        n += category_has(category, &rows[i]);
    resp_array(call->out, n);
    for (size_t i = 0; i < n_rows; i++)
        if (category_has(category, &rows[i]))
            resp_text(call->out, rows[i].name);
}

static void run_acl_cat(struct call *call)
{
    size_t n = 0;
    if (!has_one_at_most(call))
        return;
    if (call->n == 2) {
        while (category_name(n) != NULL)
            n++;
        resp_array(call->out, n);
        for (size_t i = 0; i < n; i++)
            resp_text(call->out, category_name(i) + 1);
    } else if (category_find(call->args[2], &n)) {
        put_category(call, n);
    } else {
        resp_errorf(call->out, "ERR Unknown category '%.*s'", SHOWN(call->args[2]));
    }
}

static void put_verdict(struct call *call, struct denial d)
{
    char text[256];
    if (d.reason == DENIED_NOTHING) {
        resp_ok(call->out);
        return;
    }
    snprintf(text, sizeof text, "This user has no permissions to %s the '%.*s' %s",
             d.reason == DENIED_COMMAND ? "run" : "access", SHOWN(d.object), denial_reason_name(d.reason));
    resp_text(call->out, text);
}

static void run_acl_dryrun(struct call *call)
{
    const struct bytes *args = call->args + 3;
    const struct command_row *row = commands_match(args, call->n - 3), *named = commands_find(args->base, args->len);
    struct user u;
    if (!node_user(call->node, call->args[2], &u))
        resp_errorf(call->out, "ERR User '%.*s' not found", SHOWN(call->args[2]));
    else if (named == NULL)
        resp_errorf(call->out, "ERR Command '%.*s' not found", SHOWN(*args));
    else if (row == NULL)
        resp_errorf(call->out, REPLY_ARITY, named->name);
    else
        put_verdict(call, rights_judge(u.rights, row, args, call->n - 3));
}

/* ---- USAGE, LOG, GENPASS ---- */

static void put_limit(struct call *call, const struct cluster_limit *l)
{
    resp_map(call->out, call->proto, 4);
    put_field(call, "limit", bytes_of_text(l->name));
    put_number(call, "used", (int64_t)l->used);
    put_number(call, "max", (int64_t)l->max);
    resp_text(call->out, "users");
    resp_array(call->out, l->n_holders);
    for (size_t i = 0; i < l->n_holders; i++) {
        resp_map(call->out, call->proto, 2);
        put_field(call, "user", bytes_of_text(l->holders[i].user));
        put_number(call, "held", (int64_t)l->holders[i].held);
    }
}

/* Sets *ret to the one user to report, or to an empty name for all users. False: the error has been replied. */
static bool choose_user(struct call *call, struct bytes *ret)
{
    const struct bytes caller = bytes_of_text(login_user(call->conn));
    bool sees_others = rights_allow_any(login_rights(call->conn), "acl|users acl|list");
    if (!has_one_at_most(call))
        return false;
    *ret = call->n == 3 ? call->args[2] : sees_others ? bytes_of_text("") : caller;
    if (sees_others || bytes_equal(*ret, caller))
        return true;
    resp_error(call->out, "NOPERM the usage of another user needs the permission to run ACL USERS");
    return false;
}

static void run_acl_usage(struct call *call)
{
    struct node_status status;
    struct cluster_limits limits;
    struct bytes user;
    if (!choose_user(call, &user))
        return;
    node_status(call->node, &status);
    cluster_limits_read(call->server, &status, &limits);
    cluster_limits_add_holders(call->server, call->n == 3 || user.len > 0 ? &user : NULL, &limits);
    resp_array(call->out, limits.n);
    for (size_t i = 0; i < limits.n; i++)
        put_limit(call, &limits.all[i]);
}

static void put_name(struct call *call, const char *field, struct bytes name)
{
    resp_text(call->out, field);
    if (name.len > 0)
        resp_bulk(call->out, name.base, name.len);
    else
        resp_nil(call->out, call->proto);
}

static void put_bytes(void *ctx, const struct store_usage *u)
{
    struct call *call = ctx;
    resp_map(call->out, call->proto, 7 + USAGE_KINDS);
    put_name(call, "user", u->user);
    put_number(call, "has-prefixes", u->has_prefixes);
    put_number(call, "counted", u->is_counted);
    put_number(call, "bytes", (int64_t)usage_sum(u->bytes));
    for (int kind = 0; kind < USAGE_KINDS; kind++)
        put_number(call, usage_kind_name((enum usage_kind)kind), (int64_t)u->bytes[kind]);
    put_number(call, "quota", (int64_t)u->quota);
    put_number(call, "quota-used", (int64_t)u->quota_used);
    put_name(call, "quota-user", u->quota_user);
}

static void run_acl_quota(struct call *call)
{
    struct bytes user;
    struct user found;
    struct store_usage u;
    if (!choose_user(call, &user))
        return;
    if (call->n == 3 && !node_user(call->node, user, &found)) {
        resp_errorf(call->out, "ERR User '%.*s' not found", SHOWN(user));
        return;
    }
    const struct store *store = node_store_to_inspect(call->node);
    if (store == NULL || !store_usage(store, user, &u)) {
        resp_array(call->out, 0);
        return;
    }
    resp_array(call->out, 1 + (user.len == 0 ? store_count_teams(store) : 0));
    put_bytes(call, &u);
    if (user.len == 0)
        store_each_team(store, put_bytes, call);
}

static void put_entry(struct call *call, const struct denials_entry *e)
{
    resp_map(call->out, call->proto, 10);
    put_number(call, "count", (int64_t)e->count);
    put_field(call, "reason", bytes_of_text(denial_reason_name(e->reason)));
    put_field(call, "context", bytes_of_text(e->context));
    put_field(call, "object", bytes_of_text(e->object));
    put_field(call, "username", bytes_of_text(e->user));
    resp_text(call->out, "age-seconds");
    resp_double(call->out, call->proto, (double)(clock_wall_ms() - e->last_ms) / 1000);
    put_field(call, "client-info", bytes_of_text(e->client));
    put_number(call, "entry-id", (int64_t)e->id);
    put_number(call, "timestamp-created", e->first_ms);
    put_number(call, "timestamp-last-updated", e->last_ms);
}

static void run_acl_log(struct call *call)
{
    struct denials *all = server_denials(call->server);
    int64_t count = LOG_COUNT;
    if (!has_one_at_most(call))
        return;
    if (call->n == 3 && arg_is(&call->args[2], "reset")) {
        all->n = 0;
        resp_ok(call->out);
    } else if (call->n == 3 && !arg_int(&call->args[2], &count)) {
        resp_error(call->out, REPLY_NOT_INTEGER);
    } else {
        size_t n = count < 0 ? 0 : (size_t)count < all->n ? (size_t)count : all->n;
        resp_array(call->out, n);
        for (size_t i = 0; i < n; i++)
            put_entry(call, &all->entries[i]);
    }
}

static void run_acl_genpass(struct call *call)
{
    uint8_t digits[GENPASS_BITS_MAX / 4];
    int64_t bits = GENPASS_BITS;
    if (!has_one_at_most(call))
        return;
    if (call->n == 3 && !arg_int(&call->args[2], &bits)) {
        resp_error(call->out, REPLY_NOT_INTEGER);
    } else if (bits < 1 || bits > GENPASS_BITS_MAX) {
        resp_errorf(
            call->out,
            "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to %d",
            GENPASS_BITS_MAX);
    } else if (uv_random(NULL, NULL, digits, sizeof digits, 0, NULL) != 0) {
        resp_error(call->out, REPLY_NO_CHANCE);
    } else {
        for (size_t i = 0; i < sizeof digits; i++)
            digits[i] = (uint8_t)HEX_DIGITS[digits[i] % 16];
        resp_bulk(call->out, digits, (size_t)(bits + 3) / 4);
    }
}

static void run_acl_help(struct call *call)
{
    static const char *const rules[] = {
        "Rules of SETUSER:",
        "    Login:     on, off, >password, <password, #hash, !hash, nopass",
        "    Keys:      ~pattern, %R~pattern (read only), %W~pattern (write only)",
        "    Channels:  &pattern",
        "    Commands:  +command, -command, +@category, -@category",
        "    Listings:  hide-names, show-names",
        "    Data:      quota:size",
        "    Reset:     resetpass, resetkeys, resetchannels, reset",
        NULL,
    };
    help_reply(call, rules);
}

#define ANYBODY (ROW_NOSCRIPT | ANYTIME)
#define CHANGE (ADMIN | ROW_NO_MULTI | ROW_AUDITED | ROW_SECRET)

const struct command_row acl_commands[] = {
    {"acl", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "6.0.0", "depends on the subcommand",
     "Manage users and their permissions", .level = LEVEL_DATABASES},
    {"acl|cat", -2, ANYBODY, NO_KEYS, LOCAL(run_acl_cat), "server", "6.0.0", "O(1)",
     "List the command categories, or the commands in one category", "[category]", .level = LEVEL_DATABASES},
    {"acl|defaultenabled", 2, ANYBODY | ROW_NO_AUTH, NO_KEYS, LOCAL(run_acl_defaultenabled), "server", "7.2.0", "O(1)",
     "Return whether the user default is enabled", .level = LEVEL_FOURTH},
    {"acl|deluser", -3, CHANGE, NO_KEYS, DATA(encode_acl_deluser), "server", "6.0.0", "O(1)",
     "Delete users from the cluster and close their connections", "username...", .level = LEVEL_DATABASES},
    {"acl|dryrun", -4, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_acl_dryrun), "server", "7.0.0", "O(1)",
     "Check whether a user may run a command, without running it", "username command [argument...]",
     .level = LEVEL_DATABASES, .view = VIEW_USERS},
    {"acl|genpass", -2, ANYBODY, NO_KEYS, LOCAL(run_acl_genpass), "server", "6.0.0", "O(1)",
     "Generate a random password (default: 256 bits)", "[bits:int]", .level = LEVEL_DATABASES},
    {"acl|getuser", 3, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_acl_getuser), "server", "6.0.0", "O(1)",
     "Return the rules of a user", "username", .level = LEVEL_DATABASES, .view = VIEW_USERS},
    {"acl|help", 2, ANYTIME, NO_KEYS, LOCAL(run_acl_help), "server", "6.0.0", "O(1)", "List the subcommands",
     .level = LEVEL_DATABASES},
    {"acl|hosts", 3, ADMIN | ROW_NO_MULTI, NO_KEYS, DATA(encode_acl_hosts), "server", "7.2.0",
     "O(N) in the number of hosts", "List the hosts of a user, and the state of its password rotation", "username",
     .level = LEVEL_FOURTH},
    {"acl|installed", -3, ROW_NOSCRIPT | ROW_NO_MULTI | ROW_ANY_USER | ROW_AUDITED, NO_KEYS, DATA(encode_acl_installed),
     "server", "7.2.0", "O(N) in the number of hosts", "Report that a host has the password of this connection",
     "host [address]", .level = LEVEL_FOURTH},
    {"acl|list", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_acl_list), "server", "6.0.0", "O(N) in the number of users",
     "List all users with their rules", .level = LEVEL_DATABASES, .view = VIEW_USERS},
    {"acl|log", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_acl_log), "server", "6.0.0", "O(1)",
     "List or clear the requests that this node recently denied", "[count:int | RESET]", .level = LEVEL_DATABASES},
    {"acl|oldlogins", 3, ADMIN | ANYTIME | ROW_NO_MULTI, NO_KEYS, LOCAL(run_acl_oldlogins), "server", "7.2.0",
     "O(N) in the number of connections", "List the clients that use the old password of a rotation", "username",
     .level = LEVEL_SEVENTH, .view = VIEW_USERS, .permitted_as = "acl|hosts"},
    {"acl|quota", -2, ANYBODY, NO_KEYS, LOCAL(run_acl_quota), "server", "7.2.0", "O(N) in the number of users",
     "Show the bytes under each user's prefixes, by kind, and its quota", "[username]", .level = LEVEL_SIXTH,
     .view = VIEW_USERS, .permitted_as = "info"},
    {"acl|retire", 3, ADMIN | ROW_NO_MULTI | ROW_AUDITED, NO_KEYS, DATA(encode_acl_retire), "server", "7.2.0",
     "O(N) in the number of hosts", "End a password rotation, and remove the old passwords", "username",
     .level = LEVEL_FOURTH},
    {"acl|rotate", -5, CHANGE, NO_KEYS, DATA(encode_acl_rotate), "server", "7.2.0", "O(N) in the number of hosts",
     "Add a password, and remove the others after a grace period", "username password grace-ms:int [host...]",
     .level = LEVEL_FOURTH},
    {"acl|save", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_acl_save), "server", "6.0.0", "O(1)",
     "Do nothing, because changes to users are always durable", .level = LEVEL_DATABASES},
    {"acl|setuser", -3, CHANGE, NO_KEYS, DATA(encode_acl_setuser), "server", "6.0.0", "O(1)",
     "Create or change a user on every node", "username [rule...]", .level = LEVEL_DATABASES},
    {"acl|usage", -2, ANYBODY, NO_KEYS, LOCAL(run_acl_usage), "server", "7.2.0", "O(N) in the number of users",
     "Show the shared limits, and the users who hold most of each", "[username]", .level = LEVEL_FIFTH,
     .view = VIEW_USERS, .permitted_as = "info"},
    {"acl|users", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_acl_users), "server", "6.0.0", "O(N) in the number of users",
     "List the names of all users", .level = LEVEL_DATABASES, .view = VIEW_USERS},
    {"acl|whoami", 2, ANYBODY, NO_KEYS, LOCAL(run_acl_whoami), "server", "6.0.0", "O(1)",
     "Return the user name of this connection", .level = LEVEL_DATABASES},
    {NULL},
};
