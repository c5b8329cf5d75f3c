/* fuzz_snapshot.c - a snapshot as it arrives: a whole one with bytes changed, or cut off, or anything. It is refused,
 * or it is the state that was sent; and what was accepted can be opened and read. Slow, since each input is a file.
 * Input: the first byte 0: a file. Otherwise that byte chooses the feature level, and changes follow: u32 offset, u8 to
 * xor with; 4 GiB - 1: cut off at the next u24. */
#include "node/server/commands/scripts.h"
#include "tests/fuzz/driver.h"
#include "tests/fuzz/examples.h"
#include "tests/fuzz/fuzz_store.h"
#include "tests/support/store_read.h"

#define KEYS 40

static struct original {
    uint8_t *bytes;
    struct snapshot_info info;
    uint64_t n_keys;
} originals[LEVEL_NEWEST + 1];

static void apply_set(struct store *s, int i)
{
    struct buf b = {0};
    struct outcome_buf out = {0};
    char key[16], value[256];
    int64_t expiry[2] = {1000000 + i, 5};
    struct bytes args[2] = {{(uint8_t *)key, (size_t)snprintf(key, sizeof key, "key%d", i)},
                            {(uint8_t *)value, sizeof value}};
    memset(value, 'a' + i % 26, sizeof value);
    batch_begin(&b, 1, 1, store_applied(s) + 1);
    command_add(&b, OP_SET, i % 4 == 0 ? CMD_EXPIRE : 0, expiry, i % 4 == 0 ? 2 : 0, args, 2);
    batch_set_count(b.base, 1);
    batch_stamp(b.base, 1000);
    fuzz_store_apply(s, &b, &out);
    outcome_buf_release(&out);
    buf_release(&b);
}

/* At the first level there are only strings, because the corpus has offsets into that file. */
static void fill(struct store *s, unsigned level)
{
    struct driver d = {.store = s};
    for (int i = 0; i < KEYS; i++)
        apply_set(s, i);
    if (level == LEVEL_FIRST)
        return;
    fuzz_store_raise(s, level);
    for (size_t i = example_n_setups; i-- > 0;) {
        d.database = i % DATABASES;
        driver_run(&d, bytes_of_text("del a b\n"));
        driver_run(&d, bytes_of_text(example_setups[i].requests));
    }
    driver_release(&d);
}

static const struct original *original_at(unsigned level)
{
    struct original *o = &originals[level];
    char error[256];
    if (o->bytes != NULL)
        return o;
    struct store *s = fuzz_store_open(1 << 20, &scripts_host);
    fill(s, level);
    o->n_keys = store_keys(s);
    fuzz_must(store_flush_now(s) == 0, "a flush succeeds");
    fuzz_must(snapshot_make(fuzz_dir(), fuzz_file("made.db"), NULL, error, &o->info) == 0, "a snapshot is made");
    FILE *f = fopen(fuzz_file("made.db"), "rb");
    o->bytes = malloc(o->info.bytes);
    fuzz_must(f != NULL && o->bytes != NULL && fread(o->bytes, o->info.bytes, 1, f) == 1, "the snapshot can be read");
    fclose(f);
    store_close(s);
    fuzz_dir_empty();
    return o;
}

static void write_changed(const char *path, const struct original *o, struct fuzz_input *in)
{
    uint8_t *copy = fuzz_copy(o->bytes, o->info.bytes);
    size_t len = o->info.bytes;
    while (in->left > 0) {
        uint32_t at = (uint32_t)fuzz_take(in, 4);
        if (at == UINT32_MAX)
            len = fuzz_take(in, 3) % (o->info.bytes + 1);
        else
            copy[at % o->info.bytes] ^= (uint8_t)fuzz_take(in, 1);
    }
    fuzz_write_file(path, copy, len);
    free(copy);
}

/* An accepted file becomes the state, and every row of it is read. */
static void install(const struct original *o)
{
    static const struct bytes all = {(const uint8_t *)"*", 1};
    struct store *s = fuzz_store_open(1, NULL);
    struct buf b = {0};
    struct outcome_buf out = {0};
    size_t used;
    store_replace_files(s);
    int rc = store_install(s);
    if (rc != 0)
        fprintf(stderr, "%d: %s\n", rc, store_error(s));
    fuzz_must(rc == 0, "what was accepted can be installed");
    fuzz_must_hold(store_check_invariants(s));
    command_add(&b, OP_KEYS, 0, NULL, 0, &all, 1);
    fuzz_must(store_read(s, b.base, b.len, store_clock_ms(s), &out, &used) == 0, "and read");
    fuzz_outcomes_check(&out, 1);
    fuzz_must(store_keys(s) == o->n_keys && store_hash(s) == o->info.hash, "and is the state that was sent");
    outcome_buf_release(&out);
    buf_release(&b);
    store_abandon(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct fuzz_input in = {bytes, len};
    struct snapshot_info info;
    char error[256] = "";
    uint64_t how = fuzz_take(&in, 1);
    const struct original *o = original_at(fuzz_level(how));
    const char *path = fuzz_file(STORE_INCOMING);
    if (how == 0)
        fuzz_write_file(path, in.at, in.left);
    else
        write_changed(path, o, &in);
    int rc = snapshot_check(path, fuzz_cluster, NULL, error, &info);
    fuzz_must(rc == 0 || error[0] != '\0', "a refusal has words");
    if (rc == 0) {
        fuzz_must(info.applied == o->info.applied && info.hash == o->info.hash && info.revision == o->info.revision,
                  "what is accepted is what was sent");
        install(o);
        fuzz_accepted = true;
    }
    fuzz_dir_empty();
    return 0;
}
