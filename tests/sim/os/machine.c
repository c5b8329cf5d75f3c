/* machine.c - what a simulated process learns about its machine: clocks, random numbers, names and limits. None of it
 * depends on the real machine. */
#include "raft/net/resolver.h"
#include "tests/sim/nodes.h"
#include "tests/sim/os/process.h"
#include "tests/sim/daemons.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/wall.h"
#include "tests/sim/world.h"
#include <errno.h>
#include <netdb.h>
#include <openssl/rand.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#define MEMORY_BYTES (4L << 30)

WRAPPED(clock_gettime);
WRAPPED(time);
WRAPPED(getrandom);
WRAPPED(getentropy);
WRAPPED(RAND_bytes);
WRAPPED(getpid);
WRAPPED(gethostname);
WRAPPED(getaddrinfo);
WRAPPED(resolver_is_numeric);
WRAPPED(getenv);
WRAPPED(getrlimit);
WRAPPED(sysconf);
WRAPPED(sigaction);
WRAPPED(timer_create);

/* ---- Clocks ---- */

static uint64_t read_clock_us(clockid_t clock)
{
    int host = process_current()->host;
    if (clock == CLOCK_THREAD_CPUTIME_ID)
        return 0;
    if (clock != CLOCK_REALTIME)
        return process_now_us();
    return (host == PROCESS_CLIENT_HOST ? wall_of_majority_ms() : wall_of_node_ms(host)) * 1000 + world.now_us % 1000;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
    if (process_current() == NULL)
        return __real_clock_gettime(clock, ret);
    uint64_t us = read_clock_us(clock);
    *ret = (struct timespec){.tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000 * 1000)};
    return 0;
}

time_t __wrap_time(time_t *ret)
{
    struct timespec now;
    __wrap_clock_gettime(CLOCK_REALTIME, &now);
    if (ret != NULL)
        *ret = now.tv_sec;
    return now.tv_sec;
}

uint64_t uv_hrtime(void)
{
    return process_now_us() * 1000;
}

/* ---- Random numbers ---- */

static void fill_randomly(void *ret, size_t len)
{
    for (size_t i = 0; i < len; i++)
        ((uint8_t *)ret)[i] = (uint8_t)below(CHANCE_NODES, 256);
}

ssize_t __wrap_getrandom(void *ret, size_t len, unsigned flags)
{
    if (process_current() == NULL)
        return __real_getrandom(ret, len, flags);
    fill_randomly(ret, len);
    return (ssize_t)len;
}

int __wrap_getentropy(void *ret, size_t len)
{
    if (process_current() == NULL)
        return __real_getentropy(ret, len);
    fill_randomly(ret, len);
    return 0;
}

int __wrap_RAND_bytes(unsigned char *ret, int len)
{
    if (process_current() == NULL)
        return __real_RAND_bytes(ret, len);
    fill_randomly(ret, (size_t)len);
    return 1;
}

int uv_random(uv_loop_t *loop, uv_random_t *request, void *ret, size_t len, unsigned flags, uv_random_cb callback)
{
    (void)loop, (void)request, (void)flags, (void)callback;
    fill_randomly(ret, len);
    return 0;
}

/* ---- Names ---- */

pid_t __wrap_getpid(void)
{
    return process_current() == NULL ? __real_getpid() : process_current()->pid;
}

int __wrap_gethostname(char *ret, size_t cap)
{
    if (process_current() == NULL)
        return __real_gethostname(ret, cap);
    snprintf(ret, cap, "simulated");
    return 0;
}

/* Returns N for the name "nodeN", or else 0. */
static int node_named(const char *host)
{
    return host != NULL && strncmp(host, "node", strlen("node")) == 0 ? atoi(host + strlen("node")) : 0;
}

bool __wrap_resolver_is_numeric(const char *host)
{
    return node_named(host) == 0 && __real_resolver_is_numeric(host);
}

/* Only the names of nodes resolve. They do so like numbers, because all nodes would share the resolver's table. */
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **ret)
{
    struct addrinfo numeric = hints != NULL ? *hints : (struct addrinfo){0};
    char address[32];
    if (process_current() != NULL && node_named(host) != 0) {
        int own = process_current()->host, id = node_named(host);
        bool is_stale = own != PROCESS_CLIENT_HOST && nodes[own].has_stale_names && id != own + 1;
        snprintf(address, sizeof address, "10.0.0.%d", is_stale ? id % n_nodes + 1 : id);
        host = address;
    }
    numeric.ai_flags = (numeric.ai_flags | AI_NUMERICHOST) & ~AI_ADDRCONFIG;
    return __real_getaddrinfo(host, port, process_current() == NULL ? hints : &numeric, ret);
}

char *__wrap_getenv(const char *name)
{
    return process_current() == NULL ? __real_getenv(name) : daemon_getenv(process_current()->host, name);
}

/* ---- Limits ---- */

int __wrap_getrlimit(__rlimit_resource_t resource, struct rlimit *ret)
{
    if (process_current() == NULL)
        return __real_getrlimit(resource, ret);
    *ret = (struct rlimit){RLIM_INFINITY, RLIM_INFINITY};
    return 0;
}

long __wrap_sysconf(int name)
{
    bool is_memory = process_current() != NULL && name == _SC_PHYS_PAGES;
    return is_memory ? MEMORY_BYTES / __real_sysconf(_SC_PAGESIZE) : __real_sysconf(name);
}

/* ---- Signals: a simulated process gets them only through libuv (loop_signal()) ---- */

int __wrap_sigaction(int signum, const struct sigaction *action, struct sigaction *ret_old)
{
    return process_current() == NULL ? __real_sigaction(signum, action, ret_old) : 0;
}

int __wrap_timer_create(clockid_t clock, struct sigevent *event, timer_t *ret)
{
    if (process_current() == NULL)
        return __real_timer_create(clock, event, ret);
    errno = ENOTSUP;
    return -1;
}
