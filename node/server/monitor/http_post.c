/* http_post.c - libmicrohttpd calls us for the head, for each piece of the body, for the complete request, and once
 * more after a suspended connection is resumed. It does not close a suspended connection, so the site may keep the
 * request until it responds, even if the client has gone. */
#include "node/server/monitor/http_post.h"
#include "node/server/monitor/https.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UNSENT_BYTES_MAX ((size_t)64 << 20)
#define SMALL_RESPONSE_BYTES ((size_t)64 << 10) /* Never refused: the limit on connections bounds their sum. */

enum exchange_state { RECEIVING, HANDLING, SUSPENDED, ANSWERED };

struct exchange {
    struct http_post request; /* First, so that the two pointers convert. */
    struct http_posts *all;
    struct MHD_Connection *connection;
    enum exchange_state state;
    size_t body_max;
    unsigned status;
    struct buf response;
};

static struct MHD_Connection *connection_of(const struct http_post *request)
{
    return ((const struct exchange *)request)->connection;
}

const char *http_post_header(const struct http_post *request, const char *name)
{
    return MHD_lookup_connection_value(connection_of(request), MHD_HEADER_KIND, name);
}

bool http_post_has_client_certificate(const struct http_post *request)
{
    return request->is_tls && https_has_client_certificate(connection_of(request));
}

/* ---- The response ---- */

void http_post_respond(struct http_post *request, unsigned status, struct buf *body)
{
    struct exchange *x = (struct exchange *)request;
    assert(x->state != ANSWERED);
    if (body->len > SMALL_RESPONSE_BYTES && x->all->unsent_bytes + body->len > UNSENT_BYTES_MAX) {
        buf_release(body);
        resp_error(body, "OVERLOADED browsers have yet to read earlier responses (limit: 64 MiB); retry later");
        status = MHD_HTTP_TOO_MANY_REQUESTS;
    }
    x->status = status;
    x->response = *body;
    *body = (struct buf){0};
    x->all->unsent_bytes += x->response.len;
    if (x->state == SUSPENDED) {
        http_port_resume(x->all->port, x->connection);
        x->all->wake(x->all->ctx);
    }
    x->state = ANSWERED;
}

void http_post_fail(struct http_post *request, unsigned status, const char *error)
{
    struct buf body = {0};
    resp_error(&body, error);
    http_post_respond(request, status, &body);
}

static enum MHD_Result queue_response(struct exchange *x)
{
    if (x->response.failed)
        return MHD_NO; /* Closes the connection. */
    struct MHD_Response *r = MHD_create_response_from_buffer(x->response.len, x->response.text, MHD_RESPMEM_PERSISTENT);
    if (r == NULL)
        return MHD_NO;
    MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, HTTP_POST_TYPE);
    MHD_add_response_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
    enum MHD_Result rc = MHD_queue_response(x->connection, x->status, r);
    MHD_destroy_response(r);
    return rc;
}

/* ---- The request ---- */

static void note_transport(struct exchange *x)
{
    int fd = MHD_get_connection_info(x->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    getpeername(fd, (struct sockaddr *)&x->request.remote, &(socklen_t){sizeof x->request.remote});
    getsockname(fd, (struct sockaddr *)&x->request.local, &(socklen_t){sizeof x->request.local});
    x->request.is_tls = MHD_get_connection_info(x->connection, MHD_CONNECTION_INFO_GNUTLS_SESSION) != NULL;
}

enum MHD_Result http_post_open(struct http_posts *all, struct MHD_Connection *c, const char *path, void **ret)
{
    char error[128];
    struct exchange *x = calloc(1, sizeof *x);
    if (x == NULL)
        return MHD_NO;
    *ret = &x->request;
    x->all = all;
    x->connection = c;
    x->request.name = path + strlen(HTTP_POST_PREFIX);
    note_transport(x);
    x->body_max = all->site->body_max(all->site->ctx, &x->request);
    const char *announced = http_post_header(&x->request, MHD_HTTP_HEADER_CONTENT_LENGTH);
    unsigned long long len = announced != NULL ? strtoull(announced, NULL, 10) : 0;
    if (len <= x->body_max)
        return MHD_YES;
    snprintf(error, sizeof error, "TOOLARGE the request has %llu bytes (limit: %zu)", len, x->body_max);
    http_post_fail(&x->request, MHD_HTTP_CONTENT_TOO_LARGE, error);
    return queue_response(x);
}

static void erase_body(struct buf *body)
{
    if (body->len > 0)
        explicit_bzero(body->text, body->len); /* It may hold a password. */
    buf_release(body);
}

static void handle(struct exchange *x)
{
    x->state = HANDLING;
    http_port_keep(x->all->port, x->connection);
    x->all->site->post(x->all->site->ctx, &x->request);
    erase_body(&x->request.body);
    if (x->state == ANSWERED)
        return;
    x->state = SUSPENDED;
    http_port_suspend(x->connection);
}

enum MHD_Result http_post_continue(struct http_post *request, const char *upload, size_t *upload_len)
{
    struct exchange *x = (struct exchange *)request;
    if (*upload_len > 0) {
        if (x->state != RECEIVING || *upload_len > x->body_max - request->body.len)
            return MHD_NO; /* A chunked body. The library cannot respond in the middle of it. */
        buf_append(&request->body, upload, *upload_len);
        *upload_len = 0;
        return request->body.failed ? MHD_NO : MHD_YES;
    }
    if (x->state == RECEIVING)
        handle(x);
    return x->state == ANSWERED ? queue_response(x) : MHD_YES;
}

void http_post_close(struct http_post *request)
{
    struct exchange *x = (struct exchange *)request;
    if (x == NULL)
        return;
    assert(x->state != SUSPENDED);
    x->all->unsent_bytes -= x->response.len;
    erase_body(&request->body);
    buf_release(&x->response);
    free(x);
}
