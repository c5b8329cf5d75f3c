/* daemons.c - the defaults of a simulated node are in its environment, so that flags override them. */
#include "tests/sim/daemons.h"
#include "node/server/daemon.h"
#include "node/server/dispatch/table.h"
#include "node/server/logging/log.h"
#include "node/server/logging/spool.h"
#include "node/server/guards/exit_now.h"
#include "node/server/guards/restore_files.h"
#include "tests/sim/checks.h"
#include "tests/sim/deleted_files.h"
#include "tests/sim/disks.h"
#include "tests/sim/os/loop.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/profile.h"
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#define PAUSE_STEP_US 5000
#define FLUSH_ITERATIONS 30 /* Of the loop, for each draw of profile.flush_percent. */
#define VARIABLES_MAX 9
#define VARIABLE_BYTES 512

WRAPPED(cluster_open);
WRAPPED(cluster_close);
WRAPPED(levels_limit);
WRAPPED(commands_counts);
WRAPPED(commands_family);
WRAPPED(exit_now);
WRAPPED(execve);
WRAPPED(spool_get);

static struct daemon {
    struct process process;
    const char *const *flags;
    struct command_counts *counts; /* NULL until the first command. */
    struct spool *spools[SPOOLS];  /* Likewise until the first use. */
    struct buf log;
    struct buf inherited; /* The value of RESTORE_FILES_VARIABLE, if it is set. */
    bool is_executing;
    uint64_t transfers_to;
    bool has_returned; /* From daemon_run(), which has freed everything. */
} daemons[NODES_MAX];
static struct daemons_options options;
static bool has_leaked;

static struct sim_node *own_node(void)
{
    return &nodes[process_current()->host];
}

bool daemons_have_leaked(void)
{
    return has_leaked;
}

/* LeakSanitizer asks this when the program exits. */
int __lsan_is_turned_off(void);
int __lsan_is_turned_off(void)
{
    return has_leaked;
}

/* ---- Inside the process ---- */

/* nodes_after() then ends the process. */
[[noreturn]] static void exit_with(int status, const char *why)
{
    struct sim_node *n = own_node();
    n->dying = true;
    options.on_exit(n, status, why);
    process_halt_thread();
}

void __wrap_exit_now(enum node_exit status, const char *why)
{
    log_error("exiting immediately: %s", why);
    log_flush();
    exit_with((int)status, why);
}

/* The next process gets the variable that names the inherited descriptors. */
int __wrap_execve(const char *path, char *const *argv, char *const *environment)
{
    static const char name[] = RESTORE_FILES_VARIABLE "=";
    if (process_current() == NULL)
        return __real_execve(path, argv, environment);
    struct daemon *d = &daemons[own_node()->index];
    d->is_executing = true;
    if (environment[0] != NULL && strncmp(environment[0], name, strlen(name)) == 0)
        buf_append(&d->inherited, environment[0] + strlen(name), strlen(environment[0] + strlen(name)) + 1);
    exit_with(DAEMON_RESTARTS, "it restarts");
}

int __wrap_cluster_open(struct cluster *c, const struct cluster_options *o, char error[256])
{
    if (process_current() == NULL)
        return __real_cluster_open(c, o, error);
    own_node()->cluster = c;
    return __real_cluster_open(c, o, error);
}

/* At startup, and when feature_level_max changes. */
void __wrap_levels_limit(struct levels *l, unsigned most)
{
    if (process_current() != NULL) {
        most = options.holds_level ? LEVEL_SERVED : most;
        own_node()->level_max = most == 0 ? LEVEL_NEWEST : most > LEVEL_SERVED ? most : LEVEL_SERVED;
    }
    __real_levels_limit(l, most);
}

void daemons_lift_level(void)
{
    options.holds_level = false;
    for (struct sim_node *n = nodes; n < nodes + n_nodes; n++) {
        n->level_max = LEVEL_NEWEST;
        __real_levels_limit(&n->cluster->levels, 0);
        levels_end_orphan(&n->cluster->levels);
    }
}

static void forget_cluster(struct sim_node *n)
{
    n->cluster = &n->core;
    n->lacks_cluster = true;
}

void __wrap_cluster_close(struct cluster *c)
{
    if (process_current() != NULL)
        forget_cluster(own_node());
    __real_cluster_close(c);
}

struct spool *__wrap_spool_get(enum spool_id id)
{
    if (process_current() == NULL || process_current()->host == PROCESS_CLIENT_HOST)
        return __real_spool_get(id);
    struct spool **s = &daemons[own_node()->index].spools[id];
    if (*s == NULL)
        *s = must(calloc(1, sizeof **s));
    return *s;
}

/* The program has one table of counters. */
struct command_counts *__wrap_commands_counts(const struct command_row *row)
{
    if (process_current() == NULL)
        return __real_commands_counts(row);
    size_t n_rows;
    const struct command_row *rows = commands_table(&n_rows);
    struct daemon *d = &daemons[own_node()->index];
    if (d->counts == NULL)
        d->counts = must(calloc(n_rows, sizeof *d->counts));
    return &d->counts[row - rows];
}

/* This function reads the program's table directly, so the node's counters are copied there first. */
const char *__wrap_commands_family(const struct bytes *name, struct histogram *ret)
{
    size_t n_rows;
    const struct command_row *rows = commands_table(&n_rows);
    for (size_t i = 0; i < n_rows; i++)
        *__real_commands_counts(&rows[i]) = *__wrap_commands_counts(&rows[i]);
    return __real_commands_family(name, ret);
}

static void on_idle(struct process *p)
{
    struct sim_node *n = &nodes[p->host];
    struct daemon *d = &daemons[p->host];
    n->lacks_cluster = n->cluster->replica == NULL;
    if (d->transfers_to != 0 && node_is_open(n))
        replica_transfer(n->cluster->replica, d->transfers_to);
    d->transfers_to = 0;
    if (node_is_open(n) && below(CHANCE_FLUSHES, FLUSH_ITERATIONS * 100) < profile.flush_percent)
        store_checkpoint_soon(n->cluster->store); /* No setting makes a node flush and compact so early. */
    checks_node(p->host);
    deleted_files_check(n);
    if (options.on_idle != nullptr)
        options.on_idle(p->host);
}

static void await_reader(const struct sim_node *n)
{
    while (world.now_us < n->log_blocks_until_us) {
        if (process_is_main_thread())
            fail("the loop of n%d waits for its standard error", n->index + 1);
        process_sleep_us(PAUSE_STEP_US);
    }
}

/* A line of the log begins with the time. */
static void on_stderr(struct process *p, struct bytes line)
{
    await_reader(&nodes[p->host]);
    const char *text = (const char *)line.base, *space = memchr(text, ' ', line.len);
    const char *rest = space != NULL && text[0] != '{' ? space + 1 : text;
    size_t len = line.len - (size_t)(rest - text);
    buf_append(&daemons[p->host].log, rest, len);
    say("n%d %.*s", p->host + 1, (int)len - 1, rest);
}

struct environment {
    char *variables[VARIABLES_MAX + 1];
    char texts[VARIABLES_MAX][VARIABLE_BYTES];
    size_t n;
};

[[gnu::format(printf, 2, 3)]] static char *add_variable(struct environment *e, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(e->texts[e->n], VARIABLE_BYTES, format, args);
    va_end(args);
    e->variables[e->n] = e->texts[e->n];
    return e->variables[e->n++];
}

static void add_defaults(struct environment *e, const struct sim_node *n)
{
    int id = n->index + 1;
    const char *prefix = options.uses_names ? "node" : "10.0.0.";
    add_variable(e, "HOLDFAST_DATA_DIR=%s", n->dir);
    add_variable(e, "HOLDFAST_LISTEN=10.0.0.%d:%d", id, DAEMON_CLIENT_PORT);
    add_variable(e, "HOLDFAST_PEER_LISTEN=%s%d:%d", prefix, id, DAEMON_PEER_PORT);
    add_variable(e, "HOLDFAST_PROTECTED_MODE=no");
    add_variable(e, "HOLDFAST_ALLOW_BOOTSTRAP=yes");
    add_variable(e, "HOLDFAST_SEGMENT_BYTES=64k");
    add_variable(e, "HOLDFAST_DISK_RESERVE_BYTES=64k");
    if (id > profile.n_nodes)
        return;
    add_variable(e, "HOLDFAST_NODE_ID=%d", id);
    char *members = add_variable(e, "HOLDFAST_MEMBERS=");
    for (int k = 1; k <= profile.n_nodes; k++)
        sprintf(members + strlen(members), "%s%d=%s%d:%d", k > 1 ? "," : "", k, prefix, k, DAEMON_PEER_PORT);
}

static int add_flags(char **argv, int argc, const char *const *flags)
{
    for (; flags != NULL && *flags != NULL; flags++) {
        if (argc > DAEMON_FLAGS_MAX)
            fail("a node has more than %d flags and values", DAEMON_FLAGS_MAX);
        argv[argc++] = (char *)(uintptr_t)*flags;
    }
    return argc;
}

static void *run_daemon(void *ctx)
{
    struct daemon *d = ctx;
    struct environment environment = {0};
    char *argv[DAEMON_FLAGS_MAX + 2] = {"holdfastd"}, error[CONFIG_ERROR_MAX];
    struct config config;
    enum config_action action;
    int status, argc = add_flags(argv, add_flags(argv, 1, options.flags), d->flags);
    add_defaults(&environment, own_node());
    if (!daemon_restore_files(&status))
        exit_with(status, "it has restored files");
    d->inherited.len = 0;
    status = NODE_EXIT_USAGE;
    if (config_load(argc, argv, environment.variables, &config, &action, error) == 0)
        status = daemon_run(&config, argv);
    else
        log_error("%s", error);
    d->has_returned = true;
    exit_with(status, "see its log");
}

/* ---- Outside of it ---- */

void daemon_start(struct sim_node *n)
{
    struct daemon *d = &daemons[n->index];
    say("n%d starts", n->index + 1);
    n->up = n->lacks_cluster = true;
    d->has_returned = d->is_executing = false;
    d->transfers_to = 0;
    d->process = (struct process){.host = n->index, .on_idle = on_idle, .on_stderr = on_stderr};
    process_start(&d->process, run_daemon, d);
}

void daemon_end(struct sim_node *n, bool lost_power)
{
    struct daemon *d = &daemons[n->index];
    has_leaked |= !d->has_returned;
    process_kill(&d->process);
    tcp_close_all(&d->process, lost_power);
    disks_close_all(n->disk, d->is_executing && !lost_power);
    if (!d->is_executing || lost_power)
        d->inherited.len = 0;
    forget_cluster(n);
    free(d->counts);
    d->counts = NULL;
    for (int i = 0; i < SPOOLS; i++) {
        free(d->spools[i]);
        d->spools[i] = NULL;
    }
}

void daemon_set_flags(const struct sim_node *n, const char *const *flags)
{
    daemons[n->index].flags = flags;
}

/* A node that is still starting exits at once, and one that is closing goes on with that. */
void daemon_terminate(struct sim_node *n)
{
    if (!n->up || loop_signal(&daemons[n->index].process, SIGTERM) || node_is_open(n))
        return;
    options.on_exit(n, NODE_EXIT_DRAINED, "SIGTERM");
    n->dying = true;
    nodes_after(&(struct event){.node = n->index});
}

void daemon_transfer(const struct sim_node *n, uint64_t to)
{
    daemons[n->index].transfers_to = to;
}

char *daemon_getenv(int host, const char *name)
{
    bool is_set = host != PROCESS_CLIENT_HOST && strcmp(name, RESTORE_FILES_VARIABLE) == 0;
    return is_set && daemons[host].inherited.len > 0 ? daemons[host].inherited.text : NULL;
}

struct bytes daemon_log(const struct sim_node *n)
{
    return buf_bytes(&daemons[n->index].log);
}

/* A test may end a pause early. */
static enum gate gate_in_steps(const struct event *e, uint64_t *ret_until)
{
    enum gate gate = nodes_gate(e, ret_until);
    if (gate == GATE_LATER && *ret_until > world.now_us + PAUSE_STEP_US)
        *ret_until = world.now_us - world.now_us % PAUSE_STEP_US + PAUSE_STEP_US;
    return gate;
}

const struct world_hooks daemons_hooks = {gate_in_steps, nodes_after, checks_describe};

void daemons_begin(const struct daemons_options *o)
{
    options = *o;
}

void daemons_end(void)
{
    for (int i = 0; i < NODES_MAX; i++) {
        buf_release(&daemons[i].log);
        buf_release(&daemons[i].inherited);
    }
    memset(daemons, 0, sizeof daemons);
    tcp_end();
}
