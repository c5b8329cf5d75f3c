/* deleted_files.c - see deleted_files.h. */
#include "tests/sim/deleted_files.h"
#include "raft/log/log_internal.h"
#include "tests/sim/peek.h"
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>

#define NAMES_MAX 4096
#define NAME_BYTES 64

enum fate { FATE_DELETED, FATE_RENAMED, FATE_REPLACED, FATES };

static const char *const patterns[] = {"log-*",    "log-*",        "*",    "*",     "state.db*",
                                       "state.db", "state.db-wal", "meta", "known", "watermark"};

static struct deletion {
    bool has_happened;
    bool has_log;           /* The current segment was among the files. */
    unsigned life;          /* Of the process. */
    uint64_t last, segment; /* The end of its log at that time. */
} deletions[NODES_MAX];

struct matches {
    const char *pattern;
    size_t n;
    char names[NAMES_MAX][NAME_BYTES];
};

static void match(void *ctx, const char *name)
{
    struct matches *m = ctx;
    if (fnmatch(m->pattern, name, 0) == 0 && fnmatch("replaced-*", name, 0) != 0 && m->n < NAMES_MAX)
        snprintf(m->names[m->n++], NAME_BYTES, "%s", name);
}

static void tamper(struct fakedisk *disk, const char *name, enum fate fate)
{
    struct io *io = fakedisk_io(disk);
    if (fate == FATE_RENAMED)
        io->ops->rename(io, name, "elsewhere");
    if (fate == FATE_REPLACED)
        (void)io_replace_file(io, name, "elsewhere", "other", 5);
    else
        fakedisk_remove(disk, name);
}

static void expect_restart(struct event *e)
{
    const struct sim_node *n = &nodes[e->a];
    if (n->life == e->b)
        fail("n%d has not noticed that its files are gone", n->index + 1);
    if (!node_is_open(n))
        fail("n%d is not back after its files were deleted", n->index + 1);
}

static void inject(struct sim_node *n, const char *pattern, enum fate fate)
{
    static const char *const words[] = {"deleted", "renamed", "replaced"};
    static struct matches m;
    const struct log *log = peek_log(n->cluster->replica);
    char segment[SEGMENT_NAME_BYTES];
    bool has_log = false;
    segment_name(segment, log->group.number); /* A segment that is being created does not have this name yet. */
    m.pattern = pattern;
    m.n = 0;
    fakedisk_names(n->disk, match, &m);
    say("n%d: %zu files %s are %s", n->index + 1, m.n, pattern, words[fate]);
    for (size_t i = 0; i < m.n; i++) {
        has_log = has_log || strcmp(m.names[i], segment) == 0;
        tamper(n->disk, m.names[i], fate);
    }
    deletions[n->index] = (struct deletion){m.n > 0, has_log, n->life, log_last(log), log->group.number};
    if (m.n > 0)
        world_in_with(DELETED_FILES_US - 1, -1, expect_restart, (uint64_t)n->index, n->life);
}

void deleted_files_inject(int node, uint64_t what)
{
    const size_t n_patterns = countof(patterns);
    const char *pattern = patterns[what / 2 % n_patterns];
    enum fate fate = (enum fate)(what / 2 / n_patterns % FATES);
    if (fate == FATE_REPLACED && pattern[0] == '*') /* A node does not guard runs and spares against other contents. */
        fate = FATE_DELETED;
    for (int i = 0; i < n_nodes; i++)
        if ((i == node || what % 2 == 0) && node_is_open(&nodes[i]))
            inject(&nodes[i], pattern, fate);
}

bool deleted_files_explain_restart(const struct sim_node *n)
{
    return deletions[n->index].has_happened && deletions[n->index].life == n->life;
}

void deleted_files_check(const struct sim_node *n)
{
    const struct deletion *d = &deletions[n->index];
    if (!d->has_log || d->life != n->life || !node_is_open(n))
        return;
    const struct log *log = peek_log(n->cluster->replica);
    if (log->group.number == d->segment && log_durable(log) > d->last)
        fail("n%d acknowledges entry %llu in a file that has no name", n->index + 1,
             (unsigned long long)log_durable(log));
}
