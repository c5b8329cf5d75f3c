/* driver DIALECT WORK CLIENTS PIPELINE KEYS SECONDS PORT... - load on ports of this machine; prints a line of JSON.
 * Taking a lock and giving it back are two operations. "fill" writes each key once, and ends then.
 * With the dialect "template", WORK describes the commands: see driver_template.c. */
#include "tests/bench/driver.h"
#include "tests/support/chance.h"
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define LATENCY_US_MAX (4 << 20)
#define SILENCE_MS 60000
#define EVENTS_MAX 1024

char driver_value[VALUE_BYTES + 1];
static uint64_t keys, filled, chance = 1, turns, refused;
static uint32_t latencies[LATENCY_US_MAX + 1];

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

void driver_key(const struct client *c, char ret[KEY_BYTES + 1])
{
    static const char *const prefixes[WORK_N] = {"key:", "key:", "ttl:", "num:", "lck:", "key:"};
    uint64_t n =
        c->work == WORK_LOCK ? (uint64_t)c->id : (c->work == WORK_FILL ? filled++ : chance_draw(&chance)) % keys;
    memcpy(ret, prefixes[c->work], 4);
    for (int i = KEY_BYTES - 1; i >= 4; i--, n /= 10)
        ret[i] = (char)('0' + n % 10);
    ret[KEY_BYTES] = '\0';
}

uint64_t driver_number(void)
{
    return chance_draw(&chance) % keys;
}

unsigned driver_ttl(void)
{
    return 1 + (unsigned)(chance_draw(&chance) % 3600);
}

void driver_send(const struct client *c, const void *bytes, size_t len)
{
    if (send(c->fd, bytes, len, MSG_NOSIGNAL) != (ssize_t)len)
        err(1, "send");
}

void driver_refused(const char *why, size_t len)
{
    if (refused++ == 0)
        warnx("refused: %.*s", (int)len, why);
}

static void dial(struct client *c, int poll, int port)
{
    const struct sockaddr_in to = {AF_INET, htons((uint16_t)port), {htonl(INADDR_LOOPBACK)}};
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (const struct sockaddr *)&to, sizeof to) != 0)
        err(1, "port %d", port);
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    epoll_ctl(poll, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){EPOLLIN, {.ptr = c}});
}

/* False: it has had its last answer. */
static bool serve(const struct dialect *d, struct client *c, uint64_t end_ns)
{
    static char bytes[1 << 16];
    bool was_asking = c->awaited > 0;
    ssize_t len = recv(c->fd, bytes, sizeof bytes, 0);
    if (len <= 0)
        errx(1, "the server has hung up");
    d->hear(c, bytes, (size_t)len);
    if (c->awaited > 0 || !was_asking)
        return true;
    uint64_t now = now_ns(), us = (now - c->began_ns) / 1000;
    latencies[us < LATENCY_US_MAX ? us : LATENCY_US_MAX]++;
    turns++;
    bool holds_lock = ++c->turn % 2 == 1 && c->work == WORK_LOCK;
    if ((now >= end_ns && !holds_lock) || filled >= keys)
        return false;
    c->began_ns = now;
    d->ask(c);
    return true;
}

static double run(const struct dialect *d, struct client *clients, int n, int poll, double seconds)
{
    uint64_t began = now_ns(), end = began + (uint64_t)(seconds * 1e9);
    for (int i = 0; i < n; i++) {
        clients[i].began_ns = now_ns();
        d->ask(&clients[i]);
    }
    while (n > 0) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poll, events, EVENTS_MAX, SILENCE_MS);
        if (ready <= 0)
            errx(1, "no answer");
        for (int i = 0; i < ready; i++)
            n -= !serve(d, events[i].data.ptr, end);
    }
    return (double)(now_ns() - began) / 1e9;
}

static double quantile_ms(double share)
{
    size_t us = 0;
    for (uint64_t seen = latencies[0]; (double)seen < share * (double)turns;)
        seen += latencies[++us];
    return (double)us / 1000;
}

int main(int argc, char **argv)
{
    static const struct dialect *const dialects[] = {&dialect_resp,     &dialect_waitaof, &dialect_etcd,
                                                     &dialect_template, &dialect_jobs,    NULL};
    static const char *const works[WORK_N] = {"set", "fill", "ttl", "incr", "lock", "get"};
    if (argc < 8)
        errx(2,
             "usage: driver resp|waitaof|etcd|jobs set|fill|ttl|incr|lock|get CLIENTS PIPELINE KEYS SECONDS PORT...");
    const struct dialect *const *d = dialects;
    enum work work = WORK_SET;
    while (*d != NULL && strcmp((*d)->name, argv[1]) != 0)
        d++;
    if (*d == &dialect_template)
        driver_set_template(argv[2]);
    while (*d != &dialect_template && work < WORK_N && strcmp(works[work], argv[2]) != 0)
        work++;
    int n = atoi(argv[3]), pipeline = atoi(argv[4]), poll = epoll_create1(0);
    keys = strtoull(argv[5], NULL, 10);
    struct client *clients = n > 0 ? calloc((size_t)n, sizeof *clients) : NULL;
    if (*d == NULL || work == WORK_N || clients == NULL || pipeline < 1 || pipeline > PIPELINE_MAX || keys == 0)
        errx(2, "no such dialect or work, no clients or keys, or a pipeline past %d", PIPELINE_MAX);
    for (size_t i = 0; i < VALUE_BYTES; i++)
        driver_value[i] = (char)('a' + chance_draw(&chance) % 26);
    chance = now_ns(); /* Else each run would find the keys of the one before in a cache. */
    for (int i = 0; i < n; i++) {
        clients[i] = (struct client){.id = i, .work = work, .pipeline = (unsigned)pipeline};
        dial(&clients[i], poll, atoi(argv[7 + i % (argc - 7)]));
    }
    double seconds = run(*d, clients, n, poll, atof(argv[6])), done = (double)turns * pipeline - (double)refused;
    printf("{\"done\": %.0f, \"refused\": %.0f, \"rate\": %.1f, \"p50\": %.3f, \"p99\": %.3f, \"slowest\": %.3f}\n",
           done, (double)refused, done / seconds, quantile_ms(0.5), quantile_ms(0.99), quantile_ms(1));
    free(clients);
    return 0;
}
