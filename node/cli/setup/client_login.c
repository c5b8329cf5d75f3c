/* client_login.c - a node that is cut off judges a login by its old copy of the users, so the nodes vote. */
#include "node/cli/setup/client_login.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/settings_edit.h"
#include "node/client/leader_conn.h"
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROBE_MS 2000
#define REPORT_MS 5000
#define HOST_NAME_BYTES_MAX 1000

/* The files of the installed profile. A field of `options` is NULL or points into this struct. */
struct access {
    struct path nodes, ca, cert, key, user, password_file;
    struct client_options options;
};

static const char *or_null(const struct path *p)
{
    return p->text[0] != '\0' ? p->text : NULL;
}

static void access_init(struct access *a, const struct ctl *ctl, const struct layout *l, unsigned timeout_ms)
{
    const char *dir = l->dir.text;
    a->nodes = settings_value(client_profile_path(dir).text, "nodes");
    a->ca = client_profile_file(dir, "ca");
    a->cert = client_profile_file(dir, "cert");
    a->key = client_profile_file(dir, "key");
    a->user = client_profile_user(dir);
    a->password_file = client_profile_file(dir, "password_file");
    timeout_ms = ctl->timeout_ms < timeout_ms ? ctl->timeout_ms : timeout_ms;
    a->options = (struct client_options){.nodes = a->nodes.text,
                                         .ca = or_null(&a->ca),
                                         .cert = or_null(&a->cert),
                                         .key = or_null(&a->key),
                                         .user = a->user.text,
                                         .password = "",
                                         .password_file = a->password_file.text,
                                         .database = "0",
                                         .profile = "none",
                                         .timeout_ms = timeout_ms,
                                         .extended_timeout_ms = ctl->timeout_ms};
}

/* ---- Trying ---- */

static enum login_result try_node(struct client *c, int node, bool with_password, struct login_verdict *ret)
{
    struct resp_value *reply = NULL;
    int rc = client_call_node(c, node, 1, (const char *const[]){"PING"}, NULL, &reply);
    ret->cause = rc == 0 ? cause_from_reply(reply) : client_cause(c);
    snprintf(ret->why, sizeof ret->why, "%s",
             rc != 0                     ? client_message(c)
             : reply->type == RESP_ERROR ? reply->bytes
                                         : "");
    resp_value_free(reply);
    if (cause_is_tls_failure(ret->cause) || ret->cause == CAUSE_TLS_REQUIRED)
        return LOGIN_REJECTED;
    if (cause_is_denial(ret->cause))
        return with_password && ret->cause != CAUSE_NO_PERMISSION ? LOGIN_REJECTED : LOGIN_ACCEPTED;
    return rc == 0 && ret->cause != CAUSE_LOADING && ret->cause != CAUSE_MAX_CLIENTS ? LOGIN_ACCEPTED
                                                                                     : LOGIN_UNREACHABLE;
}

static struct login_verdict try_nodes(const struct client_options *options, bool with_password)
{
    struct client *c = NULL;
    struct login_verdict rejection = {LOGIN_REJECTED}, other = {LOGIN_INVALID}, last = {0};
    int n_accepted = 0, n_rejected = 0, rc = client_open(options, &c), n = rc == 0 ? client_node_count(c) : 0;
    if (rc != 0)
        snprintf(other.why, sizeof other.why, "%s", rc == CLIENT_EINVAL ? client_message(c) : "out of memory");
    for (int node = 0; node < n && 2 * n_accepted <= n && 2 * n_rejected <= n; node++) {
        last.result = try_node(c, node, with_password, &last);
        n_accepted += last.result == LOGIN_ACCEPTED;
        n_rejected += last.result == LOGIN_REJECTED;
        *(last.result == LOGIN_REJECTED ? &rejection : &other) = last;
    }
    client_close(c);
    if (n_accepted > 0 && n_accepted >= n_rejected)
        return (struct login_verdict){LOGIN_ACCEPTED};
    return n_rejected > 0 ? rejection : other;
}

struct login_verdict client_login_try_bundle(const struct ctl *ctl, const struct layout *l, const struct bundle *b,
                                             const char *ca, bool with_password)
{
    struct access a;
    struct machines_text nodes = machines_client_addresses(&b->roster.machines);
    access_init(&a, ctl, l, PROBE_MS);
    a.options.nodes = nodes.text;
    a.options.ca = ca;
    a.options.user = bundle_user(b);
    a.options.password = with_password ? b->password : "";
    a.options.password_file = "";
    return try_nodes(&a.options, with_password);
}

bool client_login_is_administrator(const struct ctl *ctl, const struct layout *l, const struct bundle *b)
{
    struct access a;
    struct client *c = nullptr;
    struct resp_value *reply = nullptr;
    access_init(&a, ctl, l, PROBE_MS);
    a.options.user = bundle_user(b);
    a.options.password = b->password;
    bool may = client_open(&a.options, &c) == 0 &&
               client_call(c, false, 2, (const char *const[]){"ACL", "USERS"}, nullptr, &reply) == 0 &&
               reply->type != RESP_ERROR;
    resp_value_free(reply);
    client_close(c);
    return may;
}

struct login_verdict client_login_try_profile(const struct ctl *ctl, const struct layout *l)
{
    struct access a;
    struct client *c = NULL;
    struct path profile = client_profile_path(l->dir.text);
    struct login_verdict invalid = {LOGIN_INVALID};
    access_init(&a, ctl, l, PROBE_MS);
    a.options.profile = profile.text; /* So that a line which clients cannot read is found. */
    if (client_open(&a.options, &c) == CLIENT_EINVAL)
        snprintf(invalid.why, sizeof invalid.why, "%s", client_message(c));
    client_close(c);
    return invalid.why[0] != '\0' ? invalid : try_nodes(&a.options, true);
}

/* ---- Reporting ---- */

/* Returns "" for a loopback address, which is the same on every host. */
static struct path client_address(const char *line)
{
    const char *start = strstr(line, " addr=");
    start = start != NULL ? start + strlen(" addr=") : "";
    const char *colon = memrchr(start, ':', strcspn(start, " \n"));
    struct path address = path_format("%.*s", colon != NULL ? (int)(colon - start) : 0, start);
    if (strncmp(address.text, "[::ffff:", strlen("[::ffff:")) == 0)
        address =
            path_format("%.*s", (int)(strlen(address.text) - strlen("[::ffff:]")), address.text + strlen("[::ffff:"));
    bool is_loopback = strncmp(address.text, "127.", strlen("127.")) == 0 || strcmp(address.text, "[::1]") == 0;
    return is_loopback ? (struct path){""} : address;
}

/* Returns "" on failure. The node -1 is the leader. */
static struct path own_line(struct client *c, int node)
{
    struct resp_value *reply = NULL;
    const char *const argv[] = {"CLIENT", "INFO"};
    int rc = node < 0 ? client_call(c, false, 2, argv, NULL, &reply) : client_call_node(c, node, 2, argv, NULL, &reply);
    struct path line =
        path_format("%s", rc == 0 && (reply->type == RESP_BULK || reply->type == RESP_VERBATIM) ? reply->bytes : "");
    resp_value_free(reply);
    return line;
}

static struct path own_name(const struct layout *l)
{
    char host[HOST_NAME_MAX + 1] = "";
    struct path dir;
    gethostname(host, sizeof host - 1);
    struct path name = path_format("%s:%s", host, realpath(l->dir.text, dir.text) != NULL ? dir.text : l->dir.text);
    name.text[HOST_NAME_BYTES_MAX] = '\0';
    for (char *c = name.text; *c != '\0'; c++)
        if ((unsigned char)*c <= ' ')
            *c = '_';
    return name;
}

/* Logs in at every node, which thereby learns that this host's password file is current (old_logins.c). */
static struct path own_address(struct client *c)
{
    struct path line = own_line(c, -1), address = client_address(line.text);
    for (int node = 0; line.text[0] != '\0' && node < client_node_count(c); node++) {
        struct path seen = client_address(own_line(c, node).text);
        if (address.text[0] == '\0')
            address = seen;
    }
    return address.text[0] != '\0' ? address : path_format("local");
}

struct progress {
    int64_t n_awaited;        /* The hosts that a rotation still awaits, or -1 after a failure. */
    int64_t password_left_ms; /* -1 unless this host has an old password. */
};

/* A cluster without a password records no hosts, which is not worth a note. */
static struct progress report(struct client *c, const char *host, const char *address)
{
    struct resp_value *reply = NULL;
    struct progress p = {-1, -1};
    int rc = client_call_unwrapped(c, 4, (const char *const[]){"ACL", "INSTALLED", host, address}, NULL, &reply);
    if (rc == 0 && reply->type != RESP_ERROR) {
        p.n_awaited = view_int(reply, "awaited");
        if (view_field(reply, "password-left-ms") != NULL)
            p.password_left_ms = view_int(reply, "password-left-ms");
    } else if (rc != CLIENT_EDENIED && (rc != 0 || !leader_conn_reply_is(reply, "ERR"))) {
        ctl_note("the cluster has not recorded which password this host has; install the bundle again "
                 "later: %s",
                 rc != 0 ? client_message(c) : reply->bytes);
    }
    resp_value_free(reply);
    return p;
}

static void print_progress(struct progress p, const char *user)
{
    struct path bundle =
        strcmp(user, BUNDLE_USER_DEFAULT) == 0 ? path_format(MACHINE_CLIENT_BUNDLE) : path_format("%s.bundle", user);
    if (p.password_left_ms >= 0)
        loss_report(CTL_REFUSED,
                    "this host has the old password of the user %s, which the cluster rejects when the rotation "
                    "ends, in %s at the latest; install the new %s, which 'holdfast user rotate' has written",
                    user, duration_text((p.password_left_ms + 999) / 1000 * 1000, false).text, bundle.text);
    else if (p.n_awaited > 0)
        puts("This host has the new password. 'holdfast user show' lists the hosts that still have the old one.");
}

void client_login_report(const struct ctl *ctl, const struct layout *l)
{
    struct access a;
    struct client *c = NULL;
    access_init(&a, ctl, l, REPORT_MS);
    if (client_open(&a.options, &c) == 0)
        print_progress(report(c, own_name(l).text, own_address(c).text), a.user.text);
    client_close(c);
}
