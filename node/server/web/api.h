/* api.h - the requests of the web UI's login and key browser. All are POST requests below HTTP_POST_PREFIX, and their
 * bodies and responses are RESP, which keeps binary strings and 64-bit integers exact.
 *
 *     path      body                   response
 *     access    none                   a map of what the login form needs to know
 *     login     [user, password]       a token
 *     read/DB   commands (reads.h)     their replies, from database DB
 *     logout    none                   OK
 *
 * The last two need the token in the header X-Holdfast-Token. It is not a cookie, because a browser would send a cookie
 * to every port of the host. With a status other than 200, the response is one RESP error. */
#pragma once
#include "node/server/web/logins.h"

/* For struct http_site. */
size_t api_body_max(struct logins *logins, const struct http_post *request);
void api_serve(struct logins *logins, struct http_post *request);
