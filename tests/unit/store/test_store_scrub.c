/* test_store_scrub.c - all of the state file looked at, beside a store that works: what is whole is called so, and what
 * is not is found wherever it is. */
#include "store/files/scrub.h"
#include "tests/support/store_history.h"
#include "tests/support/unit.h"
#include <pthread.h>
#include <sched.h>
#include <sqlite3.h>

static struct scrub *start(struct fixture *f, bool gentle)
{
    struct scrub *s;
    assert_int_equal(scrub_start(f->dir, fixture_cluster, gentle, &s), 0);
    return s;
}

static struct scrub_report wait_for(struct scrub *s)
{
    struct scrub_report r;
    for (scrub_report(s, &r); r.state == SCRUB_RUNNING; scrub_report(s, &r))
        sched_yield();
    scrub_end(s);
    return r;
}

static struct scrub_report scrub(struct fixture *f)
{
    return wait_for(start(f, false));
}

TEST(what_is_whole_is_sound)
{
    struct fixture *f = *state;
    uint64_t rows = 0;
    for (uint64_t to = 50; to <= ENTRIES; to += 50) { /* The last entry may have emptied it. */
        entries_apply(f->store, f->history.seed, to);
        assert_int_equal(store_flush_now(f->store), 0);
        struct scrub_report r = scrub(f);
        assert_string_equal(r.error, "");
        assert_int_equal(r.state, SCRUB_SOUND);
        assert_int_equal(r.applied, to);
        assert_true(r.hash == store_hash(f->store));
        assert_true(r.rows == r.of);
        rows += r.rows;
    }
    assert_true(rows > 0);
}

/* Each flush in between is another state than the one looked at. */
TEST(it_sees_one_state_while_others_follow)
{
    struct fixture *f = *state;
    for (uint64_t to = 20; to <= ENTRIES; to += 20) {
        entries_apply(f->store, f->history.seed, to);
        assert_int_equal(store_flush_now(f->store), 0);
        struct scrub *s = start(f, to % 40 == 0);
        entries_apply(f->store, f->history.seed, to + 10);
        assert_int_equal(store_flush_now(f->store), 0);
        scrub_hurry(s);
        struct scrub_report r = wait_for(s);
        assert_string_equal(r.error, "");
        assert_int_equal(r.state, SCRUB_SOUND);
        assert_true(r.applied == to || r.applied == to + 10);
    }
}

/* Damage the key where it stands next, and only there; whether that was found. */
static bool damage_is_found(struct fixture *f, const struct content *c, uint8_t *at)
{
    store_close(f->store);
    at[4] ^= 1;
    content_write(f->path, c->base, c->len);
    at[4] ^= 1;
    f->store = fixture_open(&f->options);
    struct scrub_report r = scrub(f);
    if (r.state == SCRUB_SOUND)
        return false;
    assert_int_equal(r.state, SCRUB_DAMAGED);
    assert_int_equal(r.rc, STORE_ECORRUPT);
    assert_non_null(strstr(r.error, "the state file is corrupt"));
    return true;
}

/* A damaged key looks missing to whoever asks for it, but not to one who looks at all rows. It stands in the table and
 * in the index; where rows have moved it may have left bytes that mean nothing. */
TEST(a_damaged_key_is_found)
{
    static const uint8_t key[] = "the-key-that-is-hit";
    struct fixture *f = *state;
    struct buf b = {0};
    struct outcome_buf out = {0};
    enum store_applied what;
    int found = 0;
    entries_apply(f->store, f->history.seed, 200);
    batch_begin(&b, 0, 0, 0);
    batch_set_count(b.base, 1);
    command_add(&b, OP_SET, 0, NULL, 0, (struct bytes[]){{key, sizeof key - 1}, {key, 3}}, 2);
    assert_int_equal(store_apply(f->store, 201, 1, b.base, b.len, &out, &what), 0);
    store_close(f->store);
    f->store = NULL;
    struct content c = content_read(f->path);
    for (uint8_t *at = c.base; (at = memmem(at, c.len - (size_t)(at - c.base), key, sizeof key - 1)) != NULL; at++)
        found += damage_is_found(f, &c, at);
    assert_int_equal(found, 2);
    buf_release(&b);
    outcome_buf_release(&out);
    free(c.base);
}

/* Whatever bit it is: either nothing of the state has changed, or it is found, if not by opening the file. */
TEST(any_bit_is_found_or_means_nothing)
{
    struct fixture *f = *state;
    entries_apply(f->store, f->history.seed, 300);
    store_close(f->store);
    f->store = NULL;
    struct content c = content_read(f->path);
    size_t found = 0;
    for (int i = 0; i < 80; i++) {
        size_t at = chance_below(&f->chance, c.len);
        uint8_t bit = (uint8_t)(1u << chance_below(&f->chance, 8));
        c.base[at] ^= bit;
        content_write(f->path, c.base, c.len);
        c.base[at] ^= bit;
        struct scrub_report r = scrub(f);
        found += r.state != SCRUB_SOUND;
        if (r.state == SCRUB_SOUND)
            assert_true(r.rows == r.of && r.rows > 0);
        else
            assert_null(strchr(r.error, '\n')); /* It is kept, and shown, as one line. */
    }
    assert_true(found > 0); /* Most of a small file is unused. */
    content_write(f->path, c.base, c.len);
    f->store = fixture_open(&f->options);
    assert_int_equal(scrub(f).state, SCRUB_SOUND);
    free(c.base);
}

TEST(one_that_is_stopped_says_nothing)
{
    struct fixture *f = *state;
    entries_apply(f->store, f->history.seed, ENTRIES);
    assert_int_equal(store_flush_now(f->store), 0);
    for (int i = 0; i < 20; i++)
        scrub_end(start(f, true));
    scrub_end(NULL);
    assert_int_equal(scrub(f).state, SCRUB_SOUND);
}

TEST(without_a_file_it_fails)
{
    struct fixture *f = *state;
    struct scrub *s;
    assert_int_equal(scrub_start("/nonexistent", fixture_cluster, false, &s), 0);
    struct scrub_report r = wait_for(s);
    assert_int_equal(r.state, SCRUB_FAILED);
    assert_true(strlen(r.error) > 10);
    (void)f;
}

int main(void)
{
    return unit_run(setup, teardown);
}
