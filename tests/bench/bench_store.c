/* bench_store.c - what one command costs in store_apply(), flushes going on beside it, and with them: in processor time
 * of all threads and in bytes for the disk. usage: bench_store [commands] [keys] [cache MiB] [commands a second] ;
 * prints one line a workload. Without a rate they come as fast as they are applied. */
#include "store/codec/level.h"
#include "store/ops/zset_ops.h"
#include "store/store.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define BATCH 64

static uint64_t clock_ns(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static uint64_t now_ns(void)
{
    return clock_ns(CLOCK_MONOTONIC);
}

/* What this process has written. 0 where the system does not say. */
static uint64_t written_bytes(void)
{
    uint64_t bytes = 0;
    char line[100];
    FILE *f = fopen("/proc/self/io", "r");
    while (f != NULL && fgets(line, sizeof line, f) != NULL)
        if (sscanf(line, "wchar: %" SCNu64, &bytes) == 1)
            break;
    if (f != NULL)
        fclose(f);
    return bytes;
}

struct bench {
    struct store *store;
    struct buf batch;
    struct outcome_buf out;
    uint64_t index, stall_ns;
    size_t keys;
    uint64_t rate, n_set_changes;
    unsigned rng;
};

/* Not before it is due, at the rate asked for. */
static void keep_rate(const struct bench *b, size_t done, uint64_t began_ns)
{
    uint64_t due_ns = b->rate == 0 ? 0 : began_ns + done * 1000000000u / b->rate;
    struct timespec until = {.tv_sec = (time_t)(due_ns / 1000000000u), .tv_nsec = (long)(due_ns % 1000000000u)};
    if (b->rate != 0)
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
}

static void must(int rc, const char *what)
{
    if (rc == 0)
        return;
    fprintf(stderr, "%s: %d\n", what, rc);
    exit(1);
}

static void add_set(struct bench *b, const char *key)
{
    static const uint8_t value[128] = "of redis-benchmark's size";
    struct bytes args[2] = {{(const uint8_t *)key, strlen(key)}, {value, sizeof value}};
    command_add(&b->batch, OP_SET, 0, NULL, 0, args, 2);
}

static void add_incr(struct bench *b, const char *key)
{
    int64_t one = 1;
    struct bytes arg = {(const uint8_t *)key, strlen(key)};
    command_add(&b->batch, OP_INCRBY, 0, &one, 1, &arg, 1);
}

static void add_zadd(struct bench *b, const char *member)
{
    char score[24];
    snprintf(score, sizeof score, "%zu", (size_t)rand_r(&b->rng) % b->keys);
    int64_t nums[ZADD_NUMS] = {[ZADD_FIRST_SCORE] = 1};
    struct bytes args[] = {bytes_of_text("zset"), bytes_of_text(score), bytes_of_text(member)};
    command_add(&b->batch, OP_ZADD, 0, nums, ZADD_NUMS, args, 3);
}

static void add_sadd(struct bench *b, const char *member)
{
    struct bytes args[] = {bytes_of_text("set"), bytes_of_text(member)};
    command_add(&b->batch, OP_SADD, 0, NULL, 0, args, 2);
}

/* One batch adds new members, and the next batch removes them. */
static void add_sadd_or_srem(struct bench *b, const char *key)
{
    (void)key;
    char member[32];
    uint64_t round = b->n_set_changes / BATCH;
    snprintf(member, sizeof member, "%" PRIu64 ":%" PRIu64, round / 2, b->n_set_changes++ % BATCH);
    struct bytes args[] = {bytes_of_text("set"), bytes_of_text(member)};
    command_add(&b->batch, round % 2 == 0 ? OP_SADD : OP_SREM, 0, NULL, 0, args, 2);
}

enum order { ALL_KEYS, RANDOM_KEYS, ONE_KEY };

/* Returns nanoseconds spent in apply and poll; encoding is not counted. */
static uint64_t run(struct bench *b, const char *name, size_t n, void (*add)(struct bench *b, const char *key),
                    enum order order)
{
    uint64_t start = now_ns();
    uint64_t spent = 0, longest = 0, cpu = 0, all = clock_ns(CLOCK_PROCESS_CPUTIME_ID), disk = written_bytes();
    enum store_applied applied;
    for (size_t i = 0; i < n; i += BATCH) {
        b->batch.len = b->out.len = 0;
        batch_begin(&b->batch, 0, 0, 0);
        for (int c = 0; c < BATCH; c++) {
            char key[32];
            size_t k = order == ONE_KEY ? 0 : order == ALL_KEYS ? i + (size_t)c : (size_t)rand_r(&b->rng) % b->keys;
            snprintf(key, sizeof key, "key:%012zu", k);
            add(b, key);
        }
        batch_set_count(b->batch.base, BATCH);
        batch_set_level(b->batch.base, LEVEL_FOURTH);
        if (order != ALL_KEYS)
            keep_rate(b, i, start);
        uint64_t began = now_ns(), cpu_began = clock_ns(CLOCK_THREAD_CPUTIME_ID);
        b->index++;
        must(store_apply(b->store, b->index, 1, b->batch.base, b->batch.len, &b->out, &applied), "apply");
        must(store_poll(b->store, began / 1000000), "poll");
        (void)store_fingerprint(b->store); /* As a node does after each entry. */
        uint64_t took = now_ns() - began;
        spent += took;
        cpu += clock_ns(CLOCK_THREAD_CPUTIME_ID) - cpu_began;
        longest = took > longest ? took : longest;
    }
    all = clock_ns(CLOCK_PROCESS_CPUTIME_ID) - all;
    disk = written_bytes() - disk;
    printf(
        "%-28s %8.1f ns/command (%.1f of CPU, %.1f with flushes)  disk %7.0f B  longest batch %8.1f us  keys %" PRIu64
        "  cache %zu MiB\n",
        name, (double)spent / (double)n, (double)cpu / (double)n, (double)all / (double)n, (double)disk / (double)n,
        (double)longest / 1000, store_keys(b->store), store_cache_bytes(b->store) >> 20);
    return spent;
}

/* What random writes cost in all, until the state file has taken them. */
static void run_and_flush(struct bench *b, size_t n)
{
    uint64_t cpu = clock_ns(CLOCK_PROCESS_CPUTIME_ID), disk = written_bytes();
    run(b, "SET random keys", n, add_set, RANDOM_KEYS);
    must(store_flush_now(b->store), "flush");
    cpu = clock_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu;
    disk = written_bytes() - disk;
    printf("%-28s %8.1f ns/command of CPU  disk %7.0f B\n", "  into the state file", (double)cpu / (double)n,
           (double)disk / (double)n);
}

int main(int argc, char **argv)
{
    static const uint8_t cluster[STORE_CLUSTER_ID_BYTES] = "bench";
    char dir[] = "/tmp/bench_store_XXXXXX", error[256] = "", command[300];
    size_t n = argc > 1 ? strtoull(argv[1], NULL, 10) : 4000000;
    struct bench b = {.keys = argc > 2 ? strtoull(argv[2], NULL, 10) : 100000,
                      .rate = argc > 4 ? strtoull(argv[4], NULL, 10) : 0,
                      .rng = 1};
    struct store_options o = {.dir = mkdtemp(dir),
                              .cluster_id = cluster,
                              .cache_bytes = (argc > 3 ? strtoull(argv[3], NULL, 10) : 256) << 20,
                              .flush_interval_ms = 300000,
                              .checkpoint_bytes = 64 << 20};
    must(store_open(&o, error, &b.store), error);
    run(&b, "SET all keys", b.keys, add_set, ALL_KEYS);
    must(store_flush_now(b.store), "flush");
    run_and_flush(&b, n);
    run(&b, "INCR one key", n, add_incr, ONE_KEY);
    run(&b, "ZADD all members", b.keys, add_zadd, ALL_KEYS);
    run(&b, "ZADD random members", n, add_zadd, RANDOM_KEYS);
    run(&b, "SADD all members", b.keys, add_sadd, ALL_KEYS);
    run(&b, "SADD and SREM in turn", n, add_sadd_or_srem, ONE_KEY);
    uint64_t began = now_ns();
    must(store_flush_now(b.store), "flush");
    printf("%-28s %8.1f ms  file %" PRIu64 " MiB\n", "last flush", (double)(now_ns() - began) / 1e6,
           store_file_bytes(b.store) >> 20);
    store_close(b.store);
    began = now_ns();
    must(store_open(&o, error, &b.store), error);
    printf("%-28s %8.1f ms  keys %" PRIu64 "\n", "open again", (double)(now_ns() - began) / 1e6, store_keys(b.store));
    store_close(b.store);
    buf_release(&b.batch);
    outcome_buf_release(&b.out);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    return system(command) == 0 ? 0 : 1;
}
