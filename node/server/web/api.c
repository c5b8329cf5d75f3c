/* api.c - every request passes the checks of access.h before its token or password is used. */
#include "node/server/web/api.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/arg.h"
#include "node/server/member/node.h"
#include "node/server/web/access.h"
#include "node/server/web/audience.h"
#include "node/server/web/permissions.h"

#define STRANGER_BODY_BYTES_MAX ((size_t)16 << 10)
#define BODY_BYTES_MAX ((size_t)256 << 10)

static struct web_login *login_of(struct logins *logins, const struct http_post *request)
{
    return logins_find(logins, http_post_header(request, "X-Holdfast-Token"));
}

size_t api_body_max(struct logins *logins, const struct http_post *request)
{
    return login_of(logins, request) != NULL ? BODY_BYTES_MAX : STRANGER_BODY_BYTES_MAX;
}

/* passwordless: nil if the default user needs a password, OK if it may log in without one, or else the error.
 * local: despite that error, it may log in for the Cluster tab. */
static void serve_access(struct server *s, struct http_post *request)
{
    struct buf body = {0};
    const char *error = access_check_passwordless(s, request);
    resp_map(&body, 3, 3);
    resp_text(&body, "local");
    resp_bool(&body, 3, access_is_local_and_open(s, request));
    resp_text(&body, "without_tls");
    resp_bool(&body, 3, server_config(s)->web_login_without_tls);
    resp_text(&body, "passwordless");
    if (!login_is_needless(s))
        resp_nil(&body, 3);
    else if (error != NULL)
        resp_error(&body, error);
    else
        resp_ok(&body);
    http_post_respond(request, MHD_HTTP_OK, &body);
}

static void serve_login(struct logins *logins, struct http_post *request)
{
    const struct buf *body = &request->body;
    const struct resp_limits limits = {body->len, body->len, body->len, body->len, false};
    struct resp_parser parser;
    resp_parser_init(&parser, &limits);
    if (body->len > 0 && resp_parse(&parser, body->text, body->len, &(size_t){0}) == RESP_REQUEST && parser.n_args == 2)
        logins_open(logins, request, parser.args[0], parser.args[1]);
    else
        http_post_fail(request, MHD_HTTP_BAD_REQUEST, "ERR a login is a RESP array of a user name and a password");
    resp_parser_release(&parser);
}

static void serve_logout(struct logins *logins, struct http_post *request)
{
    struct buf body = {0};
    struct web_login *l = login_of(logins, request);
    if (l != NULL)
        logins_end(l);
    resp_ok(&body);
    http_post_respond(request, MHD_HTTP_OK, &body);
}

static const char *check_actions(struct server *s, const struct web_login *l, const struct http_post *request)
{
    return access_check_actions(s, request, login_needed_password(logins_conn(l)));
}

/* A request whose path has no slash stays in the connection's database. */
static void serve_commands(struct server *s, struct web_login *l, struct http_post *request, enum relay_kind kind)
{
    const char *error = kind == RELAY_ACTIONS ? check_actions(s, l, request) : NULL;
    const char *slash = strchr(request->name, '/');
    struct bytes number = bytes_of_text(slash != NULL ? slash + 1 : "");
    int64_t database = conn_facts(logins_conn(l))->database;
    if (error != NULL)
        http_post_fail(request, MHD_HTTP_FORBIDDEN, error);
    else if (slash != NULL && (!arg_int(&number, &database) || database < 0 || database >= DATABASES))
        http_post_fail(request, MHD_HTTP_BAD_REQUEST, "ERR invalid database: expected a number from 0 to 15");
    else
        logins_run(l, request, kind, (unsigned)database);
}

static void serve_user(struct server *s, const struct web_login *l, struct http_post *request)
{
    struct buf body = {0};
    permissions_describe(s, logins_conn(l), &body);
    http_post_respond(request, MHD_HTTP_OK, &body);
}

static void serve_may(struct server *s, const struct web_login *l, struct http_post *request)
{
    struct buf body = {0};
    const char *error = permissions_test(s, logins_conn(l), check_actions(s, l, request) == NULL,
                                         bytes_at(request->body.text, request->body.len), &body);
    if (error != NULL)
        http_post_fail(request, MHD_HTTP_BAD_REQUEST, error);
    else
        http_post_respond(request, MHD_HTTP_OK, &body);
    buf_release(&body);
}

static const char *check_browsing(struct server *s, const struct web_login *l)
{
    return access_check_browsing(s, login_needed_password(logins_conn(l)));
}

/* Runs no command, so it needs no leader, and does not wait for the login's other requests. */
static void serve_now(struct server *s, const struct web_login *l, struct api_page page, struct http_post *request)
{
    struct buf body = {0};
    unsigned audience = audience_of_user(server_config(s), logins_conn(l), check_browsing(s, l) == NULL);
    struct http_file file = page.now(page.ctx, audience);
    if (file.bytes == NULL) {
        http_post_fail(request, MHD_HTTP_SERVICE_UNAVAILABLE, "ERR out of memory");
        return;
    }
    resp_bulk(&body, file.bytes, file.len);
    http_post_respond(request, MHD_HTTP_OK, &body);
}

static void serve_logged_in(struct logins *logins, struct api_page page, struct http_post *request)
{
    const char *name = request->name;
    struct web_login *l = login_of(logins, request);
    const char *error = l != NULL ? check_browsing(logins->server, l) : NULL;
    if (l == NULL)
        http_post_fail(request, MHD_HTTP_FORBIDDEN, "NOAUTH the request has no valid token: log in");
    else if (strcmp(name, "now") == 0 && (error == NULL || access_is_local_and_open(logins->server, request)))
        serve_now(logins->server, l, page, request);
    else if (error != NULL)
        http_post_fail(request, MHD_HTTP_FORBIDDEN, error);
    else if (strncmp(name, "read/", strlen("read/")) == 0)
        serve_commands(logins->server, l, request, RELAY_READS);
    else if (strcmp(name, "act") == 0 || strncmp(name, "act/", strlen("act/")) == 0)
        serve_commands(logins->server, l, request, RELAY_ACTIONS);
    else if (strcmp(name, "user") == 0)
        serve_user(logins->server, l, request);
    else if (strcmp(name, "may") == 0)
        serve_may(logins->server, l, request);
    else
        http_post_fail(request, MHD_HTTP_NOT_FOUND, "ERR the web UI has no such request");
}

void api_serve(struct logins *logins, struct api_page page, struct http_post *request)
{
    const char *name = request->name, *error = access_check_origin(request);
    if (error == NULL)
        error = access_check_transport(logins->server, request);
    if (error != NULL)
        http_post_fail(request, MHD_HTTP_FORBIDDEN, error);
    else if (strcmp(name, "access") == 0)
        serve_access(logins->server, request);
    else if (strcmp(name, "login") == 0)
        serve_login(logins, request);
    else if (strcmp(name, "logout") == 0)
        serve_logout(logins, request);
    else
        serve_logged_in(logins, page, request);
}
