/* api.h - the requests of the web UI that involve a login. All are POST requests below HTTP_POST_PREFIX, and their
 * bodies and responses are RESP, which keeps binary strings and 64-bit integers exact.
 *
 *     path      body                   response
 *     access    none                   a map of what the login form needs to know
 *     login     [user, password]       a token
 *     now       none                   /page/now.json, with the texts that the user may see (audience.h)
 *     read/DB   reads (relay.h)        their replies, from database DB
 *     act/DB    actions (relay.h)      their replies; without "/DB" for jobs and locks, which belong to no database
 *     user      none                   what the user may read (permissions.h)
 *     may       commands               for each, whether the user may run it here
 *     logout    none                   OK
 *
 * All but the first two need the token in the header X-Holdfast-Token. It is not a cookie, because a browser would send a cookie
 * to every port of the host. With a status other than 200, the response is one RESP error. */
#pragma once
#include "node/server/web/logins.h"

/* Where the request "now" gets its document. */
struct api_page {
    struct http_file (*now)(void *ctx, unsigned audience);
    void *ctx;
};

/* For struct http_site. */
size_t api_body_max(struct logins *logins, const struct http_post *request);
void api_serve(struct logins *logins, struct api_page page, struct http_post *request);
