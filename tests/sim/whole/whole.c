/* whole.c - a run has faults, then heals, then must make progress, and is then judged. */
#include "tests/sim/whole/whole.h"
#include "tests/sim/checks.h"
#include "tests/sim/daemons.h"
#include "tests/sim/deleted_files.h"
#include "tests/sim/net.h"
#include "tests/sim/os/process.h"
#include "tests/sim/profile.h"
#include "tests/sim/wall.h"
#include "tests/sim/whole/connection.h"
#include "tests/sim/words.h"
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define HEAL_MS 8000 /* A link notices a dead connection after 5 s, and then dials within 1 s. */
#define CALM_MS 3000
#define END_MS_MAX 60000
#define FINISH_MS_MAX 210000
#define THINK_US_MIN 20000
#define HEAL_THINK_US 400000
#define PROGRAMS_A_RUN 2
#define PASSWORD "password-of-default"
#define PASSWORD_PERCENT 20
#define NO_ISOLATION_PERCENT 50 /* The disconnection of clients hides what they would miss in a long partition. */
#define STALE_NAMES_EVERY_SEEDS 4
#define RUN_SECONDS_MAX 600

static const struct program *const programs[] = {&program_sessions,     &program_pipelines, &program_logins,
                                                 &program_transactions, &program_blocking,  &program_subscriptions,
                                                 &program_tracking,     &program_locks,     &program_workflows,
                                                 &program_quotas,       &program_settings};
#define N_PROGRAMS countof(programs)
#define N_MIXED_PROGRAMS 8 /* The others run only by name, so that the seeds of seeds.txt keep their runs. */

static struct client {
    struct process process;
    const struct program *program;
    int number; /* PROGRAM_CLIENTS: it runs finish(). */
} clients[PROGRAMS_A_RUN][PROGRAM_CLIENTS + 1];

static const struct program *chosen[PROGRAMS_A_RUN];
static size_t n_chosen;
static bool has_password;
static unsigned n_running, calm_progress[PROGRAMS_A_RUN];
static enum { PHASE_FAULTS, PHASE_HEALING, PHASE_CALM, PHASE_ENDING } phase;

/* ---- For programs ---- */

bool program_goes_on(void)
{
    process_sleep_us(1 +
                     below(CHANCE_CLIENTS, phase == PHASE_HEALING ? HEAL_THINK_US : THINK_US_MIN + profile.think_us));
    return phase != PHASE_ENDING;
}

bool program_has_faults(void)
{
    return phase == PHASE_FAULTS;
}

bool program_is_calm(void)
{
    return phase >= PHASE_CALM;
}

void program_progresses(const struct program *p)
{
    for (size_t i = 0; i < n_chosen; i++)
        calm_progress[i] += chosen[i] == p && program_is_calm();
}

const char *program_node(int i)
{
    static char addresses[NODES_MAX][32];
    snprintf(addresses[i], sizeof addresses[i], "10.0.0.%d:%d", i + 1, DAEMON_CLIENT_PORT);
    return addresses[i];
}

const char *program_nodes(void)
{
    static char list[NODES_MAX * 32];
    size_t len = 0;
    for (int i = 0; i < n_nodes; i++)
        len += (size_t)snprintf(list + len, sizeof list - len, "%s%s", i > 0 ? "," : "", program_node(i));
    return list;
}

const char *program_password(void)
{
    return has_password ? PASSWORD : NULL;
}

/* ---- Clients ---- */

static const struct program *program_named(const char *name)
{
    for (size_t i = 0; i < N_PROGRAMS; i++)
        if (strcmp(programs[i]->name, name) == 0)
            return programs[i];
    return NULL;
}

void whole_check_program(const char *name)
{
    if (program_named(name) != NULL)
        return;
    fprintf(stderr, "sim: --program does not accept '%s'; use one of:", name);
    for (size_t i = 0; i < N_PROGRAMS; i++)
        fprintf(stderr, " %s", programs[i]->name);
    fputc('\n', stderr);
    exit(2);
}

/* Consecutive seeds go through all mixed programs. */
static void choose_programs(const char *name)
{
    chosen[0] = name != NULL ? program_named(name) : programs[world.seed % N_MIXED_PROGRAMS];
    chosen[1] = programs[below(CHANCE_WORKLOADS, N_MIXED_PROGRAMS)];
    n_chosen = name != NULL || chosen[1] == chosen[0] ? 1 : 2;
    has_password = percent(CHANCE_WORKLOADS, PASSWORD_PERCENT) || chosen[0]->needs_password ||
                   chosen[n_chosen - 1]->needs_password;
    has_password = has_password && chosen[0]->begin == nullptr;
}

static void *run_client(void *ctx)
{
    const struct client *client = ctx;
    struct connection c;
    connection_init(&c, client->program, client->number);
    if (c.client < PROGRAM_CLIENTS) {
        c.program->run(&c);
    } else if (c.program->finish != NULL) {
        connection_check(&c, connection_open(&c), "cannot connect");
        c.program->finish(&c);
    }
    connection_close(&c);
    n_running--;
    return NULL;
}

static void start_clients(int first, int last)
{
    for (size_t i = 0; i < n_chosen; i++) {
        for (int k = first; k <= last; k++) {
            clients[i][k] = (struct client){{.host = PROCESS_CLIENT_HOST}, chosen[i], k};
            process_start(&clients[i][k].process, run_client, &clients[i][k]);
            n_running++;
        }
    }
}

static bool have_clients_returned(void)
{
    return n_running == 0;
}

static void await_clients(int limit_ms)
{
    if (!world_run_until(world.now_us + (uint64_t)limit_ms * 1000, &daemons_hooks, have_clients_returned))
        fail("%u clients still wait, %d ms after the calm phase", n_running, limit_ms);
}

/* ---- A run ---- */

/* A leader that was deposed has added the node in an entry that was never committed. */
static bool has_lost_its_id(const struct sim_node *n, int status)
{
    static const char error[] = "IDs are never reused";
    struct bytes log = daemon_log(n);
    return status == NODE_EXIT_USAGE && memmem(log.base, log.len, error, strlen(error)) != nullptr;
}

static void on_exit_of(struct sim_node *n, int status, const char *why)
{
    bool blames_disk = status == NODE_EXIT_DISK || status == NODE_EXIT_DATA_DIR;
    say("n%d exits with status %d", n->index + 1, status);
    n->gone |= has_lost_its_id(n, status);
    if (n->gone || (status == DAEMON_RESTARTS && deleted_files_explain_restart(n)))
        return;
    if (status != NODE_EXIT_DRAINED && fakedisk_powered(n->disk) && !(blames_disk && n->wounded))
        fail("n%d exits with status %d: %s", n->index + 1, status, why);
}

static const char *const *draw_flags(void)
{
    static char line[200];
    static const char *flags[WORDS_MAX + 1];
    snprintf(line, sizeof line, "--election-timeout-ms 300 --heartbeat-ms 30 --log-keep-entries %llu%s%s",
             (unsigned long long)profile.keep_entries, has_password ? " --requirepass " PASSWORD : "",
             percent(CHANCE_WORKLOADS, NO_ISOLATION_PERCENT) ? " --isolation-timeout-s 0" : "");
    words_split(line, flags);
    return flags;
}

static void lift_level(struct event *)
{
    say("the feature level may rise");
    daemons_lift_level();
}

static void begin(uint64_t seed, const struct run_options *o)
{
    world_begin(seed);
    profile_begin(false);
    profile_make_whole();
    wall_begin(o->fault_ms);
    checks_begin();
    net_begin();
    choose_programs(o->program);
    enum cluster_age age = n_chosen == 1 && chosen[0]->knows_any_level ? nodes_cluster_age() : CLUSTER_IS_NEW;
    daemons_begin(&(struct daemons_options){draw_flags(), on_exit_of, .uses_names = seed % STALE_NAMES_EVERY_SEEDS == 0,
                                            .holds_level = age != CLUSTER_IS_NEW, .on_idle = chosen[0]->check_node});
    if (age == CLUSTER_RISES)
        world_in(1 + below(CHANCE_FILES, o->fault_ms * 1000 + 1), -1, lift_level);
    nodes_begin();
    if (chosen[0]->begin != nullptr)
        chosen[0]->begin();
    nodes[seed / STALE_NAMES_EVERY_SEEDS % (uint64_t)n_nodes].has_stale_names = true;
    start_clients(0, PROGRAM_CLIENTS - 1);
    faults_begin(&(struct fault_options){o->fault_ms * 1000, o->skip});
}

static void run_for(uint64_t ms)
{
    world_run(world.now_us + ms * 1000, &daemons_hooks);
}

static void run(uint64_t seed, const struct run_options *o)
{
    begin(seed, o);
    run_for(o->fault_ms);
    faults_cease();
    phase = PHASE_HEALING;
    run_for(HEAL_MS);
    checks_remember_applied();
    phase = PHASE_CALM;
    run_for(CALM_MS);
    phase = PHASE_ENDING;
    await_clients(END_MS_MAX);
    for (size_t i = 0; i < n_chosen; i++) {
        say("%s: %u operations since the cluster has healed", chosen[i]->name, calm_progress[i]);
        if (calm_progress[i] == 0)
            fail("%s: no operation has succeeded since the cluster has healed", chosen[i]->name);
    }
    if (profile.minority_stays_down) {
        faults_start_rest();
        run_for(HEAL_MS);
    }
    checks_all_caught_up();
    start_clients(PROGRAM_CLIENTS, PROGRAM_CLIENTS);
    await_clients(FINISH_MS_MAX);
    say("seed %llu: %d nodes, %zu faults, %llu events, digest %016llx", (unsigned long long)seed, n_nodes, faults_n(),
        (unsigned long long)world.events, (unsigned long long)world.digest);
    checks_release();
}

uint64_t whole_run_seed(uint64_t seed, const struct run_options *o)
{
    uint64_t *digest = mmap(NULL, sizeof *digest, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int status;
    fflush(stdout);
    pid_t child = digest != MAP_FAILED ? fork() : -1;
    if (child == 0) {
        alarm(RUN_SECONDS_MAX);
        run(seed, o);
        *digest = world.digest;
        nodes_end();
        exit(0);
    }
    if (child == -1 || waitpid(child, &status, 0) == -1)
        fail("cannot run a child process");
    if (status != 0)
        _Exit(1); /* The child has reported the failure. */
    uint64_t result = *digest;
    munmap(digest, sizeof *digest);
    return result;
}
