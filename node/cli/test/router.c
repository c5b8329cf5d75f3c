/* router.c - a client can learn an address from SENTINEL, CLUSTER, INFO, a file or another client. So no reply is
 * rewritten. The node advertises a port of the router instead, and the owner of a socket decides whose it is.
 * If the owner cannot be found, as with sudo or a container, the connection belongs to the party of the port. */
#include "node/cli/test/router.h"
#include "node/cli/test/socket_owner.h"
#include <stdlib.h>
#include <sys/epoll.h>

static bool open_port(struct local_port *port, int epoll_fd)
{
    local_port_init(port, 0);
    return local_port_open(port) && listen(port->fd, SOMAXCONN) == 0 &&
           epoll_ctl(epoll_fd, EPOLL_CTL_ADD, port->fd, &(struct epoll_event){.events = EPOLLIN | EPOLLET}) == 0;
}

bool router_open(struct router *r, size_t n_workers, const struct proxy *model)
{
    *r = (struct router){calloc(n_workers + 2, sizeof *r->parties)};
    if (r->parties == nullptr)
        return false;
    r->test = &r->parties[n_workers];
    r->unknown = r->test + 1;
    bool is_open = true;
    while (is_open && r->n_parties < n_workers + 2) {
        struct party *p = &r->parties[r->n_parties++];
        p->proxy = *model;
        p->proxy.worker = p == r->test ? PROXY_OF_TEST : p == r->unknown ? PROXY_OF_UNKNOWN : (int)r->n_parties;
        is_open = open_port(&p->port, model->epoll_fd);
    }
    return is_open;
}

/* The test comes first, so that it cannot react to the death of a worker. */
void router_close(struct router *r)
{
    while (r->n_parties > 0) {
        struct party *p = &r->parties[--r->n_parties];
        process_tree_kill(&p->process);
        proxy_close(&p->proxy);
        local_port_close(&p->port);
    }
    free(r->parties);
}

/* The node has the advertised port number on another loopback address. INFO and CONFIG GET report only that number,
 * which thus also leads to the router. The router's socket reserves the number. */
void router_hide_node(const struct router *r, struct local_node *node)
{
    struct local_port *port = &node->ports[PORT_CLIENT];
    port->endpoint = r->unknown->port.endpoint;
    port->endpoint.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
    snprintf(port->address, sizeof port->address, "127.0.0.2:%d", ntohs(port->endpoint.sin_port));
}

static struct party *find_owner(const struct router *r, int fd, struct party *otherwise)
{
    pid_t keeper = socket_owner_find_child(fd);
    for (size_t i = 0; keeper != 0 && i < r->n_parties; i++)
        if (r->parties[i].process.keeper == keeper)
            return &r->parties[i];
    return otherwise;
}

static void accept_on(const struct router *r, const struct local_port *port, struct party *otherwise)
{
    for (int fd; (fd = accept4(port->fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0;)
        proxy_add(&find_owner(r, fd, otherwise)->proxy, fd);
}

void router_accept(struct router *r)
{
    for (size_t i = 0; i < r->n_parties; i++)
        accept_on(r, &r->parties[i].port, &r->parties[i]);
}

/* A pending connection of the dead worker has no owner any more. Its requests must not arrive. */
void router_end_worker(struct router *r, struct party *worker)
{
    process_tree_kill(&worker->process);
    accept_on(r, &worker->port, worker);
    if (worker->proxy.wants_crash)
        accept_on(r, &r->unknown->port, worker);
    proxy_reset(&worker->proxy);
}
