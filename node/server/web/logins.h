/* logins.h - the logins to the web UI. Each login is a token and an in-process client connection that has
 * authenticated as the user. Permissions, limits, the audit log and linearizable reads are those of any client.
 * A login serves one HTTP request at a time. Loop thread.
 *
 *     state           event                                                         then
 *     AUTHENTICATING  the password is right                                         IDLE
 *                     it is wrong                                                   freed
 *     IDLE            logins_run() in the connection's database                     RUNNING
 *                     logins_run() in another database                              SELECTING
 *     SELECTING       the reply to SELECT                                           RUNNING, or IDLE after an error
 *     RUNNING         the last reply                                                IDLE
 *     any             logout; expiry; the password no longer logs the user in;      freed
 *                     the node closes the connection */
#pragma once
#include "node/server/conn/server.h"
#include "node/server/monitor/http_post.h"
#include "node/server/web/relay.h"
#include "node/server/web/throttle.h"

#define LOGINS_MAX 128
#define LOGINS_AUTHENTICATING_MAX 12 /* In addition. */

struct web_login;

struct logins {
    struct server *server;
    uv_timer_t timer; /* Active while there are logins. */
    struct web_login *all[LOGINS_MAX + LOGINS_AUTHENTICATING_MAX];
    size_t n;
    struct throttle throttle;
};

void logins_init(struct logins *all, struct server *server);
/* Ends all logins and responds to their requests. The loop has to turn once more before `all` is freed. */
void logins_release(struct logins *all);
/* Responds to the request, now or later, with a new token or an error. */
void logins_open(struct logins *all, struct http_post *request, struct bytes user, struct bytes password);
/* The login that has this token and is still valid, or NULL. Accepts NULL. The login counts as used. */
struct web_login *logins_find(struct logins *all, const char *token);
/* Runs the commands in the request's body (relay.h), and responds now or later. */
void logins_run(struct web_login *l, struct http_post *request, enum relay_kind kind, unsigned database);
struct conn *logins_conn(const struct web_login *l);
void logins_end(struct web_login *l);
