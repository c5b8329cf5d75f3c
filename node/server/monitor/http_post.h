/* http_post.h - a POST request of the web UI: it has a body, and its response may come later. Loop thread.
 *
 *     state      event                                       then
 *     RECEIVING  the body is complete                        HANDLING: the site's post() runs
 *                the body exceeds the site's body_max()      413, or the connection is closed
 *     HANDLING   post() responds                             ANSWERED
 *                post() returns without a response           SUSPENDED
 *     SUSPENDED  http_post_respond()                         ANSWERED
 *     ANSWERED   the response is sent, or cannot be sent     freed */
#pragma once
#include "node/server/monitor/http.h"
#include "node/server/monitor/http_port.h"
#include "node/resp/resp.h"
#include <sys/socket.h>

#define HTTP_POST_PREFIX "/page/api/"
#define HTTP_POST_TYPE "application/x-resp" /* Of requests and responses. */

/* What all requests of a port share. */
struct http_posts {
    struct http_port *port;
    const struct http_site *site;
    void (*wake)(void *ctx); /* Arranges a call of http_port_run(). */
    void *ctx;
    size_t unsent_bytes; /* In responses that clients have yet to read. */
};

/* The part of a request that the site reads. It is valid until http_post_respond(). */
struct http_post {
    const char *name; /* The path after HTTP_POST_PREFIX. */
    struct sockaddr_storage remote, local;
    bool is_tls;
    struct buf body;
};

/* ---- For the site ---- */

/* NULL: the request has no such header. */
const char *http_post_header(const struct http_post *request, const char *name);
bool http_post_has_client_certificate(const struct http_post *request);
/* Call this or http_post_fail() exactly once for each call of post(). Takes the contents of body. */
void http_post_respond(struct http_post *request, unsigned status, struct buf *body);
/* Responds with a RESP error: a code and a message. */
void http_post_fail(struct http_post *request, unsigned status, const char *error);

/* ---- For http.c ---- */

/* The head has arrived. *ret is the argument for the next two functions. */
enum MHD_Result http_post_open(struct http_posts *all, struct MHD_Connection *c, const char *path, void **ret);
enum MHD_Result http_post_continue(struct http_post *request, const char *upload, size_t *upload_len);
/* Accepts NULL. */
void http_post_close(struct http_post *request);
