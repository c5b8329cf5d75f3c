/* main.c - the simulator's command line; docs/internals/simulator.md has what it is and how to use it. */
#include "tests/sim/clients.h"
#include "tests/sim/disks.h"
#include "tests/sim/run.h"
#include "tests/sim/shrink.h"
#include "tests/sim/whole/whole.h"
#include "tests/sim/world.h"
#include "tests/support/seed.h"
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#ifdef HOLDFAST_PLANT /* sim_planted: see plants.txt. */
#include "planted.h"
enum plant planted = PLANT_NONE;
#endif

#define SEED_SECONDS_MAX 600 /* A run that takes longer is taken to be stuck. */
#define REPLAY_BYTES 2048

static struct run_options options = {.fault_ms = RUN_FAULT_MS};
static bool skip[FAULTS_MAX];
static char replay[REPLAY_BYTES];
static bool twice, prints, shrinks;
static const char *seeds_path;
static volatile uint64_t running;

/* A crash or a run without end is a failure with a seed, too. */
static void crashed(int sig)
{
    static char text[REPLAY_BYTES + 200];
    /* NOLINTBEGIN(bugprone-signal-handler): these are its last words. */
    int n = snprintf(text, sizeof text, "FAILED, seed %" PRIu64 ": signal %d (%s)\nreplay: sim %" PRIu64 " 1 -v%s\n",
                     running, sig, sig == SIGALRM ? "it does not end" : strsignal(sig), running, replay);
    /* NOLINTEND(bugprone-signal-handler) */
    if (write(STDOUT_FILENO, text, (size_t)n) != n)
        _exit(1);
    signal(sig, SIG_DFL);
    if (sig == SIGALRM)
        _exit(1);
    raise(sig);
}

static void run_one(uint64_t seed)
{
    running = seed;
    alarm(SEED_SECONDS_MAX);
    uint64_t first = run_seed(seed, &options);
    if (twice && run_seed(seed, &options) != first)
        fail("two runs of seed %" PRIu64 " differ", seed);
    alarm(0);
}

static void take_skip(const char *list)
{
    for (char *at = (char *)list; *at != '\0'; at += *at == ',') {
        char *end;
        unsigned long i = strtoul(at, &end, 10);
        if (end == at || i >= FAULTS_MAX) {
            fprintf(stderr, "sim: --skip expects fault numbers below %d, as in 0,3,7, but got '%s'\n", FAULTS_MAX,
                    list);
            exit(2);
        }
        skip[i] = true;
        at = end;
    }
    options.skip = skip;
}

static void take_workload(const char *name)
{
    options.workload = workload_named(name);
    if (options.workload != NULL)
        return;
    fprintf(stderr, "sim: --workload does not accept '%s'; use one of:", name);
    for (size_t i = 0; workloads[i] != &work_any; i++)
        fprintf(stderr, " %s", workloads[i]->name);
    fputs(" pubsub script versions machines\n", stderr);
    exit(2);
}

static uint64_t fresh_seed(void)
{
    uint64_t seed = seed_unless_given() % 1000000000 + 1000000;
    printf("seeds from %" PRIu64 " on\n", seed);
    return seed;
}

static void take_seeds(const char *path)
{
    seeds_path = path;
}

static void take_fault_ms(const char *ms)
{
    options.fault_ms = strtoull(ms, NULL, 10);
}

static void take_program(const char *name)
{
    whole_check_program(name);
    options.whole = true;
    options.program = name;
}

static void take_plant(const char *name)
{
#ifdef HOLDFAST_PLANT
    static const char *const names[] = PLANT_NAMES;
    for (size_t i = 0; i < countof(names); i++) {
        if (strcmp(names[i], name) == 0) {
            planted = (enum plant)i;
            return;
        }
    }
#endif
    fprintf(stderr, "sim: no bug %s is planted in this program\n", name);
    exit(2);
}

static const struct choice {
    const char *name, *help;
    bool *flag;
    const char *value; /* The placeholder in the help. An option with a value has take() instead of a flag. */
    void (*take)(const char *value);
    bool is_not_replayed;
} choices[] = {
    {"seeds", "first run the seeds in FILE, each with the options on its line", NULL, "FILE", take_seeds,
     .is_not_replayed = true},
    {"print", "print the faults of SEED instead of running it", &prints, .is_not_replayed = true},
    {"shrink", "find the fewest faults with which SEED still fails", &shrinks, .is_not_replayed = true},
    {"twice", "run each seed twice, and check that the runs are identical", &twice, .is_not_replayed = true},
    {"fault-ms", "inject faults only in the first N ms (default: 15000)", NULL, "N", take_fault_ms},
    {"skip", "omit the faults with these numbers, as in 0,3,7", NULL, "LIST", take_skip},
    {"operators", "change the membership in every run", &options.operators},
    {"scenarios", "use directed scenarios instead of random faults in every run", &options.scenarios},
    {"priorities", "give the nodes random values of leader_priority", &options.priorities},
    {"lose-pages", "zero pages of state files", &options.lose_pages},
    {"lose-logs", "corrupt fsynced log entries; overrides --lose-pages", &options.lose_logs},
    {"strangers", "let non-members past the handshake, to test the guards", &options.strangers},
    {"revoke", "revoke users while they are blocked, in every run", &options.revoke},
    {"crowd", "make all clients wait for one lock, or all use lists", &options.crowd},
    {"types", "make all clients use sets, sorted sets or streams", &options.types},
    {"jobs", "make all clients use queues, workflows or schedules", &options.jobs},
    {"anything", "make all clients send arbitrary commands", &options.anything},
    {"workload", "give all clients this workload", NULL, "NAME", take_workload},
    {"whole", "run all of holdfastd on each node, with connected clients", &options.whole},
    {"program", "like --whole, and give all clients this program", NULL, "NAME", take_program},
    {"neighbors", "run heavy clients and bystanders on slow whole nodes", &options.neighbors},
    {"plant", "enable this bug of plants.txt (only in sim_planted)", NULL, "NAME", take_plant},
};
#define N_CHOICES countof(choices)

[[noreturn]] static void exit_with_usage(FILE *to, int status)
{
    fputs("usage: sim [options] [SEED [COUNT]]\n"
          "Simulates a cluster under faults with COUNT seeds (default: 1), starting at SEED\n"
          "(default: 1). The SEED \"fresh\" is a random one, or a fixed one if CI is set.\n"
          "  -v              print every event\n",
          to);
    for (const struct choice *c = choices; c < choices + N_CHOICES; c++)
        fprintf(to, "  --%s %-*s%s\n", c->name, 13 - (int)strlen(c->name), c->value != NULL ? c->value : "", c->help);
    exit(status);
}

static void take_choice(const struct choice *c, const char *value)
{
    size_t len = strlen(replay);
    if (c->flag != NULL)
        *c->flag = true;
    else
        c->take(value);
    if (!c->is_not_replayed)
        snprintf(replay + len, sizeof replay - len, " --%s%s%s", c->name, c->flag ? "" : " ", c->flag ? "" : value);
}

static void read_options(int argc, char **argv)
{
    struct option all[N_CHOICES + 2] = {[N_CHOICES] = {"help", no_argument, NULL, 'h'}};
    for (size_t i = 0; i < N_CHOICES; i++)
        all[i] =
            (struct option){choices[i].name, choices[i].flag != NULL ? no_argument : required_argument, NULL, (int)i};
    for (int opt; (opt = getopt_long(argc, argv, "hv", all, NULL)) != -1;) {
        if (opt < (int)N_CHOICES)
            take_choice(&choices[opt], optarg);
        else if (opt == 'v')
            world.verbose = true;
        else
            exit_with_usage(opt == 'h' ? stdout : stderr, opt == 'h' ? 0 : 2);
    }
}

/* A file of seeds may have --program, and the options without a value. */
static void take_word(const char *word, char **rest)
{
    for (const struct choice *c = choices; c < choices + N_CHOICES; c++) {
        if ((c->flag != NULL || strcmp(c->name, "program") == 0) && strcmp(c->name, word + 2) == 0) {
            take_choice(c, c->flag != NULL ? NULL : strsep(rest, " \r\n"));
            return;
        }
    }
    fprintf(stderr, "sim: %s is no option for a file of seeds\n", word);
    exit(2);
}

/* rest: the options that this seed alone runs with, then what it once showed. */
static void run_line(uint64_t seed, char *rest)
{
    const struct run_options before = options;
    size_t len = strlen(replay);
    for (char *word; (word = strsep(&rest, " \r\n")) != NULL && strncmp(word, "--", 2) == 0;)
        take_word(word, &rest);
    run_one(seed);
    options = before;
    replay[len] = '\0';
}

static uint64_t run_file(const char *path)
{
    char line[200];
    uint64_t n = 0;
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        perror(path);
        exit(2);
    }
    setvbuf(f, NULL, _IONBF, 0); /* Otherwise the exit of a forked run moves the shared offset back. */
    for (uint64_t seed; fgets(line, sizeof line, f) != NULL;) {
        int used = 0;
        if (sscanf(line, "%" SCNu64 " %n", &seed, &used) < 1)
            continue;
        run_line(seed, line + used);
        n++;
    }
    fclose(f);
    return n;
}

static bool has_core_option(void)
{
    const struct run_options *o = &options;
    return o->operators || o->lose_logs || o->lose_pages || o->strangers || o->anything || o->crowd || o->revoke ||
           o->types || o->jobs || o->scenarios || o->workload != NULL;
}

int main(int argc, char **argv)
{
    read_options(argc, argv);
    if (options.whole && has_core_option()) {
        fputs("sim: --whole and --program work only with the options for seeds and for the schedule of faults\n",
              stderr);
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGABRT, crashed);
    signal(SIGSEGV, crashed);
    signal(SIGBUS, crashed);
    signal(SIGALRM, crashed);
    world.options = replay;
    disks_init();
    const char *seed = optind < argc ? argv[optind] : seeds_path != NULL ? NULL : "1";
    uint64_t first = seed == NULL ? 0 : strcmp(seed, "fresh") == 0 ? fresh_seed() : strtoull(seed, NULL, 10);
    uint64_t count = seed == NULL ? 0 : optind + 1 < argc ? strtoull(argv[optind + 1], NULL, 10) : 1;
    if (prints || shrinks)
        return prints ? print_seed(first, &options) : shrink_seed(first, &options, replay);
    uint64_t ran = seeds_path != NULL ? run_file(seeds_path) : 0;
    for (uint64_t s = first; s < first + count; s++)
        run_one(s);
    printf("%" PRIu64 " passed, 0 failed\n", ran + count);
    return 0;
}
