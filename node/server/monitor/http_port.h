/* http_port.h - the listening socket and the connections of the HTTP server. libmicrohttpd speaks the protocol.
 * The port always accepts: when it is full, a new connection replaces an old one, so idle or slow clients cannot lock
 * out a probe. Use it from one thread at a time. */
#pragma once
#include <microhttpd.h>

#define HTTP_CONNECTIONS_MIN 32u  /* File descriptors for this many are always reserved. */
#define HTTP_CONNECTIONS_MAX 256u /* The limit when the process has file descriptors to spare. */

struct http_port;

struct http_port_calls {
    MHD_AccessHandlerCallback on_request;
    MHD_RequestCompletedCallback on_completed;
    void *ctx;
};

/* Takes over listen_fd, a non-blocking listening socket, even on failure. With `tls`, the port serves HTTPS too.
 * NULL: out of memory or file descriptors. */
struct http_port *http_port_open(int listen_fd, bool tls, const struct http_port_calls *calls);
/* Closes all connections, none of which may be suspended. Accepts NULL. */
void http_port_close(struct http_port *p);
/* A descriptor that is readable while http_port_run() has work. */
int http_port_fd(const struct http_port *p);
/* Accepts and serves without blocking, and keeps at most `limit` connections (HTTP_CONNECTIONS_MIN to _MAX).
 * Returns the milliseconds until it must be called again, or -1 for no deadline. expects_tls selects the protocol of a
 * client that is silent at first. */
int http_port_run(struct http_port *p, unsigned limit, bool expects_tls);
/* For on_request: a complete request has arrived, so this connection is now the last to be replaced. */
void http_port_keep(struct http_port *p, struct MHD_Connection *c);
/* For on_request: the response comes later. Fewer than HTTP_CONNECTIONS_MIN connections may be suspended at a time. */
void http_port_suspend(struct MHD_Connection *c);
/* The next http_port_run(), which the caller must arrange, calls on_request again. */
void http_port_resume(struct http_port *p, struct MHD_Connection *c);
