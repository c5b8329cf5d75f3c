/* http.h - HTTP for scrapers and orchestrators: GET /metrics, /livez, /readyz; and a site for browsers. From the loop
 * thread; before the loop turns, from a thread of its own. */
#pragma once
#include <uv.h>

struct config;
struct http;
struct http_post;
struct node;
struct server;

struct http_file {
    const char *type;  /* NULL: there is no such file. */
    const void *bytes; /* NULL: no memory. */
    size_t len;
};

/* All other paths; "/" only for those who ask for HTML. A file lives until the next call. */
struct http_site {
    struct http_file (*get)(void *ctx, const char *path); /* NULL: there are none. */
    /* POST requests (http_post.h). body_max() sees only the head, and post() the whole request. */
    size_t (*body_max)(void *ctx, const struct http_post *request);
    void (*post)(void *ctx, struct http_post *request);
    void *ctx;
};

/* Listen on metrics_listen; if empty: nothing is opened and *ret is NULL. Until http_serve() /readyz says no.
 * Failure: an error sentence, and an enum node_exit. */
int http_open(const struct config *config, char error[256], struct http **ret);
/* From now on the loop answers, which is to turn soon; the client side is there. All must outlive http_close(). */
void http_serve(struct http *h, uv_loop_t *loop, struct node *node, struct server *server, struct http_site site);
/* Every POST must have its response by now. Ends connections at once; freed by the loop. NULL is fine. */
void http_close(struct http *h);
