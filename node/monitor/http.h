/* http.h - HTTP for scrapers and orchestrators: GET /metrics, /livez, /readyz. From the loop thread; before the loop
 * turns, from a thread of its own. */
#pragma once
#include <uv.h>

struct http;
struct node;
struct server;

/* Listen on address; an empty one: nothing is opened and *ret is NULL. Until http_serve() /readyz says no.
 * Failure: an error sentence, and an enum node_exit. */
int http_open(const char *address, char error[256], struct http **ret);
/* From now on the loop answers, which is to turn soon; the client side is there. Both must outlive http_close(). */
void http_serve(struct http *h, uv_loop_t *loop, struct node *node, struct server *server);
/* Ends connections at once; freed by the loop. NULL is fine. */
void http_close(struct http *h);
