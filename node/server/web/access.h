/* access.h - decides from the settings, the transport and the headers whether a request may carry credentials.
 * What a user may read is not decided here, but by that user's connection (logins.h).
 * A function that returns a string returns NULL to allow the request, and otherwise a RESP error. */
#pragma once
#include "node/server/conn/server.h"
#include "node/server/monitor/http_post.h"

/* Rejects a request that a page of another site has made. The other functions need a request that has passed. */
const char *access_check_origin(const struct http_post *request);
/* Rejects a request if the login is turned off, or if its route lacks TLS or a required client certificate. */
const char *access_check_transport(struct server *s, const struct http_post *request);
/* The further check for a user who has no password. */
const char *access_check_passwordless(struct server *s, const struct http_post *request);
/* True if the cluster has no password and the browser runs on this machine. The browser may then log in although
 * access_check_passwordless() rejects it, but access_check_browsing() limits that login to the Cluster tab. */
bool access_is_local_and_open(struct server *s, const struct http_post *request);
/* The further check for a request that runs commands or asks about them. */
const char *access_check_browsing(struct server *s, bool has_password);
/* The further check for a request that changes something. */
const char *access_check_actions(struct server *s, const struct http_post *request, bool has_password);
