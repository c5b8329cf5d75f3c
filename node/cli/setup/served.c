/* served.c - makes a TLS handshake without verifying the node, because the certificate may be expired or come from a
 * former CA. Nothing is sent over the connection. */
#include "node/cli/setup/served.h"
#include "node/cli/setup/certificate.h"
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

static int connect_to(const struct addrinfo *a, unsigned timeout_ms)
{
    const struct timeval timeout = {.tv_sec = timeout_ms / 1000, .tv_usec = (suseconds_t)(timeout_ms % 1000) * 1000};
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
        connect(fd, a->ai_addr, a->ai_addrlen) == 0)
        return fd;
    close(fd);
    return -1;
}

static int dial(const struct machine *m, unsigned timeout_ms)
{
    char port[16];
    struct addrinfo *found;
    int fd = -1;
    snprintf(port, sizeof port, "%u", m->port);
    if (getaddrinfo(m->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
        return -1;
    for (const struct addrinfo *a = found; fd < 0 && a != NULL; a = a->ai_next)
        fd = connect_to(a, timeout_ms);
    freeaddrinfo(found);
    return fd;
}

static enum served shake_hands(int fd, const X509 *expected)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = context != NULL ? SSL_new(context) : NULL;
    void (*on_pipe)(int) = signal(SIGPIPE, SIG_IGN);
    if (ssl != NULL && SSL_set_fd(ssl, fd) == 1 && SSL_connect(ssl) == 1)
        SSL_shutdown(ssl);
    signal(SIGPIPE, on_pipe);
    const X509 *x = ssl != NULL ? SSL_get0_peer_certificate(ssl) : NULL;
    enum served result = x == NULL ? SERVED_UNKNOWN : X509_cmp(x, expected) == 0 ? SERVED_SAME : SERVED_OTHER;
    SSL_free(ssl);
    SSL_CTX_free(context);
    ERR_clear_error();
    return result;
}

enum served served_compare(const struct machine *m, const char *path, unsigned timeout_ms)
{
    struct certificate expected = {0};
    int fd = certificate_peek(&expected, path) ? dial(m, timeout_ms) : -1;
    enum served result = fd >= 0 ? shake_hands(fd, expected.x509) : SERVED_UNKNOWN;
    if (fd >= 0)
        close(fd);
    certificate_release(&expected);
    return result;
}
