/* served.c - see served.h. */
#include "tests/sweep/served.h"
#include "node/client/client.h"
#include <err.h>
#include <ftw.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define ADDRESS_BYTES 32

static char dir[512];
static pid_t node;

/* The socket stays bound, so the system gives its port to no other test. The node can still listen on that port. */
static void reserve_address(char ret[ADDRESS_BYTES])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, len) != 0 || getsockname(fd, (struct sockaddr *)&address, &len) != 0)
        err(1, "cannot reserve a port");
    snprintf(ret, ADDRESS_BYTES, "127.0.0.1:%u", ntohs(address.sin_port));
}

/* The client retries until the node is ready. */
static void await_node(const char *address)
{
    static const char *const set[] = {"SET", "ready", "1"};
    struct client *c;
    struct resp_value *reply;
    if (client_open(&(struct client_options){.nodes = address, .timeout_ms = SERVED_TIMEOUT_MS}, &c) != 0 ||
        client_call(c, true, 3, set, NULL, &reply) != 0)
        errx(1, "the node at %s does not accept writes", address);
    resp_value_free(reply);
    client_close(c);
}

const char *served_start(void)
{
    static char address[ADDRESS_BYTES], peer_address[ADDRESS_BYTES];
    const char *tmp = getenv("TMPDIR");
    snprintf(dir, sizeof dir, "%s/holdfast_sweep_XXXXXX", tmp != NULL ? tmp : "/tmp");
    reserve_address(address);
    reserve_address(peer_address);
    if (mkdtemp(dir) == NULL || (node = fork()) < 0)
        err(1, "cannot start a node in %s", dir);
    if (node == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execle(HOLDFASTD, HOLDFASTD, "--data-dir", dir, "--listen", address, "--peer-listen", peer_address,
               "--segment-bytes", "1m", "--disk-reserve-bytes", "1m", "--log-level", "error", (char *)NULL,
               (char *[]){NULL});
        err(1, "cannot run %s", HOLDFASTD);
    }
    await_node(address);
    return address;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)st, (void)type, (void)walk;
    return remove(path);
}

void served_stop(void)
{
    int status;
    if (kill(node, SIGTERM) != 0 || waitpid(node, &status, 0) != node || status != 0)
        errx(1, "the node in %s has not shut down cleanly", dir);
    nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}
