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

static const char usage[] =
    "usage: sim [options] [SEED [COUNT]]\n"
    "  SEED          the first seed (1); \"fresh\": a new one, printed (a fixed one where CI is set)\n"
    "  COUNT         how many seeds from there on (1)\n"
    "  -v            tell everything that happens\n"
    "  --seeds FILE  run the seeds of a file, one a line with its options, before\n"
    "  --fault-ms N  faults begin in the first N ms only (15000)\n"
    "  --skip LIST   leave faults out, by their numbers: 0,3,7\n"
    "  --print       print the schedule of faults of SEED, and do not run it\n"
    "  --twice       run every seed twice: both must go the same way\n"
    "  --operators   in every run the members change, not only in some\n"
    "  --lose-pages  pages of state files turn into zeros, and nodes heal\n"
    "  --lose-logs   logs lose fsynced entries, and nodes repair them; overrides --lose-pages\n"
    "  --revoke      in every run users are revoked while they wait\n"
    "  --crowd       in every run all clients queue for one lock, or all use lists\n"
    "  --types       in every run all clients use sets, sorted sets or streams\n"
    "  --jobs        in every run all clients use queues, workflows or schedules\n"
    "  --anything    in every run clients ask for all there is, not only in some\n"
    "  --workload W  all clients run the workload W\n"
    "  --strangers   machines that are no members speak to the nodes, and were let in\n"
    "  --scenarios   every run has directed scenarios instead of random faults\n"
    "  --whole       the nodes are all of holdfastd, and clients connect to them\n"
    "  --program P   the same, and all clients run the program P\n"
    "  --shrink      SEED fails: look for the fewest faults with which it still does\n"
    "  --plant NAME  (sim_planted) with this bug of plants.txt\n";

static struct run_options options = {.fault_ms = RUN_FAULT_MS};
static bool skip[FAULTS_MAX];
static char replay[REPLAY_BYTES];
static bool twice;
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
            fputs(usage, stderr);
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
    fputc('\n', stderr);
    exit(2);
}

static uint64_t fresh_seed(void)
{
    uint64_t seed = seed_unless_given() % 1000000000 + 1000000;
    printf("seeds from %" PRIu64 " on\n", seed);
    return seed;
}

/* What shapes a run is part of its replay. */
static void remember(const char *option, const char *value)
{
    size_t len = strlen(replay);
    snprintf(replay + len, sizeof replay - len, " %s%s%s", option, value[0] != '\0' ? " " : "", value);
}

/* Wake one of the planted bugs. False: there is none of that name here. */
static bool wake(const char *name)
{
#ifdef HOLDFAST_PLANT
    static const char *const names[] = PLANT_NAMES;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(names[i], name) != 0)
            continue;
        planted = (enum plant)i;
        return true;
    }
#endif
    fprintf(stderr, "sim: no bug %s is planted in this program\n", name);
    return false;
}

enum {
    OPT_SEEDS = 1000,
    OPT_FAULT_MS,
    OPT_SKIP,
    OPT_PRINT,
    OPT_TWICE,
    OPT_OPERATORS,
    OPT_LOSE_PAGES,
    OPT_LOSE_LOGS,
    OPT_STRANGERS,
    OPT_ANYTHING,
    OPT_CROWD,
    OPT_REVOKE,
    OPT_TYPES,
    OPT_JOBS,
    OPT_SCENARIOS,
    OPT_WORKLOAD,
    OPT_WHOLE,
    OPT_PROGRAM,
    OPT_SHRINK,
    OPT_PLANT
};

static const struct option long_options[] = {{"seeds", required_argument, NULL, OPT_SEEDS},
                                             {"fault-ms", required_argument, NULL, OPT_FAULT_MS},
                                             {"skip", required_argument, NULL, OPT_SKIP},
                                             {"print", no_argument, NULL, OPT_PRINT},
                                             {"twice", no_argument, NULL, OPT_TWICE},
                                             {"operators", no_argument, NULL, OPT_OPERATORS},
                                             {"lose-pages", no_argument, NULL, OPT_LOSE_PAGES},
                                             {"lose-logs", no_argument, NULL, OPT_LOSE_LOGS},
                                             {"strangers", no_argument, NULL, OPT_STRANGERS},
                                             {"anything", no_argument, NULL, OPT_ANYTHING},
                                             {"shrink", no_argument, NULL, OPT_SHRINK},
                                             {"plant", required_argument, NULL, OPT_PLANT},
                                             {"crowd", no_argument, NULL, OPT_CROWD},
                                             {"revoke", no_argument, NULL, OPT_REVOKE},
                                             {"types", no_argument, NULL, OPT_TYPES},
                                             {"jobs", no_argument, NULL, OPT_JOBS},
                                             {"scenarios", no_argument, NULL, OPT_SCENARIOS},
                                             {"workload", required_argument, NULL, OPT_WORKLOAD},
                                             {"whole", no_argument, NULL, OPT_WHOLE},
                                             {"program", required_argument, NULL, OPT_PROGRAM},
                                             {"help", no_argument, NULL, 'h'},
                                             {0}};

struct wishes {
    const char *seeds;
    bool print, shrink;
};

static void take_option(int opt, struct wishes *w)
{
    switch (opt) {
    case 'h':
        fputs(usage, stdout);
        exit(0);
    case 'v':
        world.verbose = true;
        break;
    case OPT_SEEDS:
        w->seeds = optarg;
        break;
    case OPT_FAULT_MS:
        options.fault_ms = strtoull(optarg, NULL, 10);
        remember("--fault-ms", optarg);
        break;
    case OPT_SKIP:
        take_skip(optarg);
        remember("--skip", optarg);
        break;
    case OPT_PRINT:
        w->print = true;
        break;
    case OPT_TWICE:
        twice = true;
        break;
    case OPT_OPERATORS:
        options.operators = true;
        remember("--operators", "");
        break;
    case OPT_LOSE_LOGS:
        options.lose_logs = true;
        remember("--lose-logs", "");
        break;
    case OPT_LOSE_PAGES:
        options.lose_pages = true;
        remember("--lose-pages", "");
        break;
    case OPT_STRANGERS:
        options.strangers = true;
        remember("--strangers", "");
        break;
    case OPT_ANYTHING:
        options.anything = true;
        remember("--anything", "");
        break;
    case OPT_REVOKE:
        options.revoke = true;
        remember("--revoke", "");
        break;
    case OPT_TYPES:
        options.types = true;
        remember("--types", "");
        break;
    case OPT_JOBS:
        options.jobs = true;
        remember("--jobs", "");
        break;
    case OPT_SCENARIOS:
        options.scenarios = true;
        remember("--scenarios", "");
        break;
    case OPT_WORKLOAD:
        take_workload(optarg);
        remember("--workload", optarg);
        break;
    case OPT_WHOLE:
        options.whole = true;
        remember("--whole", "");
        break;
    case OPT_PROGRAM:
        whole_check_program(optarg);
        options.whole = true;
        options.program = optarg;
        remember("--program", optarg);
        break;
    case OPT_CROWD:
        options.crowd = true;
        remember("--crowd", "");
        break;
    case OPT_SHRINK:
        w->shrink = true;
        break;
    case OPT_PLANT:
        if (!wake(optarg))
            exit(2);
        remember("--plant", optarg);
        break;
    default:
        fputs(usage, stderr);
        exit(2);
    }
}

/* An option without a value, by the word that a line of the file has for it. */
static void take_word(const char *word)
{
    const struct option *o = long_options;
    while (o->name != NULL && (o->has_arg != no_argument || strcmp(o->name, word + 2) != 0))
        o++;
    if (o->name == NULL)
        fprintf(stderr, "sim: %s is no option for a file of seeds\n", word);
    take_option(o->val, &(struct wishes){0});
}

/* rest: the options that this seed alone runs with, then what it once showed. */
static void run_line(uint64_t seed, char *rest)
{
    const struct run_options before = options;
    size_t len = strlen(replay);
    for (char *word; (word = strsep(&rest, " \r\n")) != NULL && strncmp(word, "--", 2) == 0;)
        take_word(word);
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
    struct wishes w = {0};
    for (int opt; (opt = getopt_long(argc, argv, "hv", long_options, NULL)) != -1;)
        take_option(opt, &w);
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
    const char *seed = optind < argc ? argv[optind] : w.seeds != NULL ? NULL : "1";
    uint64_t first = seed == NULL ? 0 : strcmp(seed, "fresh") == 0 ? fresh_seed() : strtoull(seed, NULL, 10);
    uint64_t count = seed == NULL ? 0 : optind + 1 < argc ? strtoull(argv[optind + 1], NULL, 10) : 1;
    if (w.print || w.shrink)
        return w.print ? print_seed(first, &options) : shrink_seed(first, &options, replay);
    uint64_t ran = w.seeds != NULL ? run_file(w.seeds) : 0;
    for (uint64_t s = first; s < first + count; s++)
        run_one(s);
    printf("%" PRIu64 " passed, 0 failed\n", ran + count);
    return 0;
}
