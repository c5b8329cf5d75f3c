/* workers PROTOCOL WORK WORKERS SECONDS PORT... - coordinating workers on ports of this machine, spread evenly.
 * Prints an empty line when the measurement starts, and a line of JSON when it ends. It then keeps its connections
 * open until its standard input closes, so that the caller can read the servers' counters.
 *
 *     lock    all workers contend for one lock, and release it as soon as they have it
 *     watch   all workers watch one key, which a further connection to the first port writes
 *     idle    each worker renews its session, at a random phase */
#include "tests/bench/workers.h"
#include "tests/support/chance.h"
#include <arpa/inet.h>
#include <err.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>

#define MS UINT64_C(1000000)
#define SILENCE_NS (30000 * MS)
#define EVENTS_MAX 1024
#define SAMPLES_MAX (1 << 22)
#define LOCK_TTL_S 3600        /* Contenders do not renew their sessions. */
#define IDLE_TTL_S 10          /* Holdfast's default. */
#define SLOW_HOLD_NS (2 * MS)  /* How long a holder keeps the lock during the warm-up. */
#define WRITE_GAP_NS (60 * MS) /* The pause before a write, and the pause after it. */
#define WARM_UP_WRITES 5
#define OPENING_MAX 256

struct samples {
    uint64_t ns[SAMPLES_MAX];
    size_t n;
};

unsigned workers_ttl_s;
char workers_value[VALUE_BYTES + 1];

static const struct protocol *protocol;
static struct worker *workers, writer, *holder;
static size_t n_workers, n_sessions, n_open; /* n_open counts open requests. */
static int poll_fd;
static uint64_t last_token, n_written;
static struct samples latencies;

static uint64_t ns_of(struct timespec t)
{
    return (uint64_t)t.tv_sec * 1000 * MS + (uint64_t)t.tv_nsec;
}

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return ns_of(t);
}

/* The clock of the kernel's receive timestamps. */
static uint64_t wall_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return ns_of(t);
}

static void record(struct samples *s, uint64_t ns)
{
    if (s->n < SAMPLES_MAX)
        s->ns[s->n++] = ns;
}

static int compare(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

static uint64_t quantile_ns(struct samples *s, double share)
{
    qsort(s->ns, s->n, sizeof *s->ns, compare);
    return s->n > 0 ? s->ns[(size_t)(share * (double)(s->n - 1))] : 0;
}

static double quantile_ms(struct samples *s, double share)
{
    return (double)quantile_ns(s, share) / MS;
}

/* ---- Requests and replies ---- */

static void dial(struct worker *w, const char *port)
{
    const struct sockaddr_in to = {AF_INET, htons((uint16_t)atoi(port)), {htonl(INADDR_LOOPBACK)}};
    w->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (w->fd < 0 || connect(w->fd, (const struct sockaddr *)&to, sizeof to) != 0)
        err(1, "cannot connect to port %s", port);
    setsockopt(w->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    epoll_ctl(poll_fd, EPOLL_CTL_ADD, w->fd, &(struct epoll_event){EPOLLIN, {.ptr = w}});
}

void worker_write(const struct worker *w, const void *bytes, size_t len)
{
    if (send(w->fd, bytes, len, MSG_NOSIGNAL) != (ssize_t)len)
        err(1, "send");
}

static void request(struct worker *w, enum request what)
{
    w->request = what;
    w->sent_ns = wall_ns();
    n_open++;
    protocol->send(w);
}

static void opened(struct worker *w, uint64_t session)
{
    w->session = session;
    n_sessions++;
}

static void granted(struct worker *w, uint64_t token)
{
    if (holder != NULL)
        errx(1, "mutual exclusion is violated: two workers hold the lock");
    if (token <= last_token)
        errx(1, "the lock was granted with token %" PRIu64 " after token %" PRIu64, token, last_token);
    holder = w;
    last_token = token;
}

static void notified(struct worker *w, uint64_t sequence)
{
    if (sequence != n_written || (sequence > 0 && sequence != w->seen + 1))
        errx(1, "a watcher received write %" PRIu64 " after write %" PRIu64, sequence, w->seen);
    w->seen = sequence;
    record(&latencies, w->received_ns - writer.sent_ns);
}

void worker_replied(struct worker *w, uint64_t number)
{
    enum request what = w->request;
    w->request = REQUEST_NONE;
    n_open--;
    if (what == REQUEST_NONE)
        errx(1, "received a reply without a request");
    else if (what == REQUEST_OPEN)
        opened(w, number);
    else if (what == REQUEST_RENEW)
        record(&latencies, w->received_ns - w->sent_ns);
    else if (what == REQUEST_ACQUIRE)
        granted(w, number);
    else if (what == REQUEST_RELEASE)
        request(w, REQUEST_ACQUIRE);
    else if (what == REQUEST_WATCH)
        notified(w, number);
}

static void receive(struct worker *w)
{
    static char bytes[1 << 16];
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct timespec))];
    struct iovec space = {bytes, sizeof bytes};
    struct msghdr m = {.msg_iov = &space, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    ssize_t len = recvmsg(w->fd, &m, 0);
    if (len <= 0)
        errx(1, "the server closed a connection");
    struct timespec stamp;
    if (m.msg_controllen > 0)
        memcpy(&stamp, CMSG_DATA((struct cmsghdr *)control), sizeof stamp);
    w->received_ns = m.msg_controllen > 0 ? ns_of(stamp) : wall_ns();
    protocol->receive(w, bytes, (size_t)len);
}

/* Waits for input once, and handles all of it. False: the timeout passed. */
static bool serve(uint64_t timeout_ns)
{
    struct epoll_event events[EVENTS_MAX];
    const struct timespec timeout = {(time_t)(timeout_ns / (1000 * MS)), (long)(timeout_ns % (1000 * MS))};
    int n = epoll_pwait2(poll_fd, events, EVENTS_MAX, &timeout, NULL);
    if (n < 0)
        err(1, "epoll_pwait2");
    for (int i = 0; i < n; i++)
        receive(events[i].data.ptr);
    return n > 0;
}

static void serve_once(void)
{
    if (!serve(SILENCE_NS))
        errx(1, "no reply within %" PRIu64 " ms", SILENCE_NS / MS);
}

/* Polls at least once. */
static void serve_until(uint64_t end_ns)
{
    uint64_t now = now_ns();
    do
        serve(now < end_ns ? end_ns - now : 0);
    while ((now = now_ns()) < end_ns);
}

static void serve_open_requests(void)
{
    while (n_open > 0)
        serve_once();
}

static void request_all(enum request what)
{
    for (size_t i = 0; i < n_workers; i++)
        request(&workers[i], what);
}

static uint64_t start_measuring(void)
{
    latencies.n = 0;
    puts("");
    return now_ns();
}

static double rate_since(uint64_t start_ns, size_t n)
{
    return (double)n * 1e9 / (double)(now_ns() - start_ns);
}

/* ---- The workloads ---- */

/* A second grant is detected if it arrives before the release is sent. The warm-up leaves time for that. Afterwards,
 * the order of the tokens is the stronger check. */
static void hand_off(uint64_t hold_ns)
{
    while (holder == NULL)
        serve_once();
    serve_until(now_ns() + hold_ns);
    request(holder, REQUEST_RELEASE);
    holder = NULL;
}

static void run_lock(uint64_t duration_ns)
{
    workers_ttl_s = LOCK_TTL_S;
    request_all(REQUEST_OPEN);
    serve_open_requests();
    request_all(REQUEST_ACQUIRE);
    for (size_t i = 0; i < 2 * n_workers; i++)
        hand_off(SLOW_HOLD_NS);
    size_t n = 0;
    uint64_t start_ns = start_measuring();
    for (; now_ns() < start_ns + duration_ns; n++)
        hand_off(0);
    printf("{\"done\": %zu, \"rate\": %.1f}\n", n, rate_since(start_ns, n));
}

/* Real watchers do not share one thread, or a machine with the servers. This program therefore sleeps while the write
 * spreads, and takes the time at which the kernel queued the event on each watcher's socket. */
static void write_and_wait(void)
{
    request_all(REQUEST_WATCH);
    serve_until(now_ns() + WRITE_GAP_NS);
    snprintf(workers_value, sizeof workers_value, "%0*" PRIu64, VALUE_BYTES, ++n_written);
    latencies.n = 0;
    request(&writer, REQUEST_PUT);
    nanosleep(&(struct timespec){.tv_nsec = WRITE_GAP_NS}, NULL);
    serve_open_requests();
}

static void run_watch(uint64_t duration_ns)
{
    static struct samples firsts, medians, lasts;
    for (size_t i = 0; i < n_workers; i++)
        if (setsockopt(workers[i].fd, SOL_SOCKET, SO_TIMESTAMPNS, &(int){1}, sizeof(int)) != 0)
            err(1, "SO_TIMESTAMPNS");
    request_all(REQUEST_WATCH);
    serve_open_requests();
    for (int i = 0; i < WARM_UP_WRITES; i++)
        write_and_wait();
    for (uint64_t start_ns = start_measuring(); now_ns() < start_ns + duration_ns;) {
        write_and_wait();
        record(&firsts, quantile_ns(&latencies, 0));
        record(&medians, quantile_ns(&latencies, 0.5));
        record(&lasts, quantile_ns(&latencies, 1));
    }
    printf("{\"done\": %zu, \"first\": %.3f, \"median\": %.3f, \"last\": %.3f}\n", lasts.n, quantile_ms(&firsts, 0.5),
           quantile_ms(&medians, 0.5), quantile_ms(&lasts, 0.5));
}

/* etcd rejects requests when thousands of grants are queued, so opening all sessions can take several periods. */
static void open_or_renew(struct worker *w)
{
    static size_t n_asked;
    while (w->request != REQUEST_NONE)
        serve_once();
    if (w->session != 0) {
        request(w, REQUEST_RENEW);
    } else if (n_asked - n_sessions < OPENING_MAX) {
        request(w, REQUEST_OPEN);
        n_asked++;
    }
}

/* The measurement starts one period after the last session was opened. */
static void run_idle(uint64_t duration_ns)
{
    static struct samples phases;
    workers_ttl_s = IDLE_TTL_S;
    uint64_t step_ms = protocol->renew_step_ms, seed = 1, start_ns = 0;
    uint64_t period_ns = (IDLE_TTL_S * 1000 / 3 + step_ms - 1) / step_ms * step_ms * MS;
    for (size_t i = 0; i < n_workers; i++)
        record(&phases, chance_draw(&seed) % period_ns);
    qsort(phases.ns, phases.n, sizeof *phases.ns, compare);
    uint64_t base_ns = now_ns();
    for (size_t i = 0, n_settled = 0; start_ns == 0 || now_ns() < start_ns + duration_ns; i++) {
        serve_until(base_ns + i / n_workers * period_ns + phases.ns[i % n_workers]);
        open_or_renew(&workers[i % n_workers]);
        if (n_sessions == n_workers && n_settled++ == n_workers)
            start_ns = start_measuring();
    }
    printf("{\"done\": %zu, \"rate\": %.1f, \"p50\": %.3f, \"p99\": %.3f}\n", latencies.n,
           rate_since(start_ns, latencies.n), quantile_ms(&latencies, 0.5), quantile_ms(&latencies, 0.99));
}

int main(int argc, char **argv)
{
    static const struct protocol *const protocols[] = {&protocol_resp, &protocol_etcd};
    static const struct {
        const char *name;
        void (*run)(uint64_t duration_ns);
    } works[] = {{"lock", run_lock}, {"watch", run_watch}, {"idle", run_idle}};
    void (*run)(uint64_t duration_ns) = NULL;
    for (size_t i = 0; argc > 5 && i < countof(protocols); i++)
        protocol = strcmp(protocols[i]->name, argv[1]) == 0 ? protocols[i] : protocol;
    for (size_t i = 0; argc > 5 && i < countof(works); i++)
        run = strcmp(works[i].name, argv[2]) == 0 ? works[i].run : run;
    if (protocol == NULL || run == NULL || atoi(argv[3]) < 1 || atoi(argv[4]) < 1)
        errx(2, "usage: workers resp|etcd lock|watch|idle WORKERS SECONDS PORT...");
    n_workers = (size_t)atoi(argv[3]);
    workers = calloc(n_workers, sizeof *workers);
    poll_fd = epoll_create1(0);
    if (workers == NULL || poll_fd < 0)
        err(1, "cannot start");
    setlinebuf(stdout);
    for (size_t i = 0; i < n_workers; i++)
        dial(&workers[i], argv[5 + i % (size_t)(argc - 5)]);
    if (run == run_watch)
        dial(&writer, argv[5]);
    run((uint64_t)atoi(argv[4]) * 1000 * MS);
    while (getchar() != EOF)
        continue;
    return 0;
}
