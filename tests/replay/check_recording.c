/* check_recording.c - applies a log that a release has written to an empty state, and compares the state hashes with those
 * that the release had.
 *
 * Usage: check_recording DIRECTORY WORK. The directory is an unpacked recording (record.py), and is only read. Its file
 * "hashes" has a line "INDEX HASH" for each checkpoint, in ascending order. WORK is its figure in work.txt. */
#include "node/server/commands/scripts.h"
#include "raft/io_uv.h"
#include "raft/log/log.h"
#include "store/context/op_run.h"
#include "store/ops/op_table.h"
#include "store/store.h"
#include "tests/fuzz/temp_dir.h"
#include "tests/sim/os/wrap.h"
#include <err.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define CACHE_BYTES (256u << 20)
#define CHECKPOINTS_PER_INVARIANT_CHECK 500

struct replay {
    uv_loop_t loop;
    struct io *io;
    struct log *log;
    struct store *store;
};

static uint64_t work_of_ops;

WRAPPED(op_run);

/* The commands of a script count, but not its own work, which depends on the release of Lua. */
void __wrap_op_run(struct op_context *cx, const struct command *c)
{
    uint64_t before = cx->work.done;
    bool runs_others = op_is(c->op, TRAIT_FRAME | TRAIT_PROGRAM) || c->op == OP_EVAL_RO || c->op == OP_SCRIPT_LOAD;
    __real_op_run(cx, c);
    if (!runs_others)
        work_of_ops += cx->work.done - before;
}

static void replay_open(struct replay *r, const char *directory)
{
    char error[256] = "cannot create an event loop";
    struct log_options owner;
    const struct io_uv_options io = {.directory = directory, .only_reads = true, .loop = &r->loop};
    if (uv_loop_init(&r->loop) != 0 || io_uv_open(&io, error, &r->io) != 0 ||
        log_look(r->io, error, &owner, &r->log) != 0 || error[0] != '\0')
        errx(EXIT_FAILURE, "cannot read the log in %s: %s", directory, error);

    const struct store_options store = {.dir = fuzz_dir(),
                                        .cluster_id = owner.cluster_id,
                                        .cache_bytes = CACHE_BYTES,
                                        .checkpoint_bytes = CACHE_BYTES,
                                        .script_host = &scripts_host};
    if (store_open(&store, error, &r->store) != 0)
        errx(EXIT_FAILURE, "cannot create a state: %s", error);
}

static void replay_close(struct replay *r)
{
    store_abandon(r->store);
    log_close(r->log);
    io_uv_close(r->io);
    uv_run(&r->loop, UV_RUN_DEFAULT);
    uv_loop_close(&r->loop);
}

static void apply_next(struct replay *r)
{
    uint64_t index = store_applied(r->store) + 1;
    struct log_entry e;
    struct outcome_buf outcomes = {0};
    enum store_applied applied;
    if (index < log_first(r->log) || index > log_last(r->log) || log_read(r->log, index, &e) != 0)
        errx(EXIT_FAILURE, "cannot read entry %" PRIu64, index);

    if (e.type != LOG_COMMAND)
        store_skip(r->store, index, e.term);
    else if (store_apply(r->store, index, e.term, e.blob->bytes + e.offset, e.len, &outcomes, &applied) != 0)
        errx(EXIT_FAILURE, "cannot apply entry %" PRIu64 ": %s", index, store_error(r->store));
    outcome_buf_release(&outcomes);
    blob_unref(e.blob);
}

static void expect_hash_at(struct replay *r, uint64_t index, uint64_t hash)
{
    uint64_t first = store_applied(r->store) + 1;
    while (store_applied(r->store) < index)
        apply_next(r);

    if (store_hash(r->store) != hash)
        errx(EXIT_FAILURE,
             "after entries %" PRIu64 " to %" PRIu64 " (feature level %u), the state hash is %016" PRIx64
             ", but the release had %016" PRIx64,
             first, index, store_level(r->store), store_hash(r->store), hash);
}

static void expect_invariants(struct replay *r)
{
    const char *violated = store_check_invariants(r->store);
    if (violated != NULL)
        errx(EXIT_FAILURE, "after entry %" PRIu64 ", an invariant is violated: %s", store_applied(r->store), violated);
}

static void expect_hashes(struct replay *r, const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/hashes", directory);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        err(EXIT_FAILURE, "cannot open %s", path);

    unsigned n = 0;
    for (char line[64], *rest; fgets(line, sizeof line, file) != NULL;) {
        uint64_t index = strtoull(line, &rest, 10);
        expect_hash_at(r, index, strtoull(rest, NULL, 16));
        if (++n % CHECKPOINTS_PER_INVARIANT_CHECK == 0)
            expect_invariants(r);
    }
    if (ferror(file) || n == 0)
        errx(EXIT_FAILURE, "cannot read the checkpoints in %s", path);
    fclose(file);

    expect_invariants(r);
    printf("%" PRIu64 " entries, %u checkpoints\n", store_applied(r->store), n);
}

int main(int argc, char **argv)
{
    struct replay r = {0};
    if (argc != 3)
        errx(2, "usage: check_recording DIRECTORY WORK");

    replay_open(&r, argv[1]);
    expect_hashes(&r, argv[1]);
    replay_close(&r);
    if (work_of_ops != strtoull(argv[2], NULL, 10))
        errx(EXIT_FAILURE, "the ops have charged %" PRIu64 " units of work, but work.txt has %s", work_of_ops, argv[2]);
    return EXIT_SUCCESS;
}
