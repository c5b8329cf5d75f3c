/* whereabouts.c - each address is looked up and bound to with any port: whether the right one is free is for those who
 * listen to find out. */
#include "node/server/whereabouts.h"
#include "node/server/logging/log.h"
#include "raft/net/resolver.h"
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define LOOK_MS 200
#define SAY_MS 30000

/* Why time may mend it; "": it is there, or has another fault, which whoever listens will tell. */
static void try_address(const union endpoint *a, char why[128])
{
    int fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    why[0] = '\0';
    if (fd >= 0 && bind(fd, &a->any, endpoint_len(a)) != 0 && errno == EADDRNOTAVAIL)
        snprintf(why, 128, "this machine does not have that address yet");
    if (fd >= 0)
        close(fd);
}

static void look_up(const char *address, char why[128])
{
    char host[256], port[16];
    union endpoint found;
    why[0] = '\0';
    if (address[0] == '\0' || !config_split_address(address, host, sizeof host, port, sizeof port))
        return;
    int rc = resolver_find_local(host, "0", &found);
    if (rc == 0)
        try_address(&found, why);
    else if (rc == EAI_NONAME || rc == EAI_AGAIN || rc == EAI_FAIL || rc == EAI_NODATA)
        snprintf(why, 128, "the host name does not resolve yet (%s)", gai_strerror(rc));
}

static bool is_any_here(const struct config_member *members, size_t n)
{
    char why[128];
    for (size_t i = 0; i < n; i++) {
        look_up(members[i].address, why);
        if (why[0] == '\0')
            return true;
    }
    return false;
}

/* The address of any of the alternatives ends the wait too. */
static void await(const char *setting, const char *address, const struct config_member *alternatives, size_t n)
{
    const struct timespec pause = {.tv_nsec = LOOK_MS * 1000000L};
    char why[128];
    for (unsigned ms = 0;; ms += LOOK_MS) {
        look_up(address, why);
        if (why[0] == '\0' || is_any_here(alternatives, n))
            return;
        if (ms % SAY_MS == 0)
            log_warning("waiting to start: %s %s: %s", setting, address, why);
        nanosleep(&pause, NULL);
    }
}

static void start_lookup(const char *address)
{
    char host[256], port[16];
    if (config_split_address(address, host, sizeof host, port, sizeof port))
        resolver_peek(host, port, NULL);
}

void whereabouts_await(const struct config *config)
{
    start_lookup(config->listen); /* Slow lookups then overlap. */
    start_lookup(config->tls_listen);
    for (size_t i = 0; i < config->n_members; i++)
        start_lookup(config->members[i].address);
    /* Without node_id and peer_listen, only the data directory will show which of the members this node is. */
    bool is_guess = config->node_id_is_guessed && config->listens_by_members;
    await("peer_listen", config->peer_listen, config->members, is_guess ? config->n_members : 0);
    await("listen", config->listen, NULL, 0);
    await("metrics_listen", config->metrics_listen, NULL, 0);
}
