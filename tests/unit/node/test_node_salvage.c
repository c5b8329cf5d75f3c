/* test_node_salvage.c - a salvage keeps every job, run and schedule that a lost row does not hold, and reports the
 * rest. */
#include "tests/support/job_words.h"
#include "store/dump/clean_copy.h"
#include "store/files/copy.h"
#include "store/salvage/salvage.h"
#include "tests/support/unit.h"

#define JOBS 90
#define JOBS_IN_A_LEAF_MAX 20
#define RUNS 3
#define THINGS (JOBS + RUNS + 3)
#define PATH_BYTES (FIXTURE_PATH + 32)

/* Something that a user can look at. It may change if `name`, `owner` or `job` is lost. */
struct thing {
    char command[64], name[32];
    const char *owner, *job;
    char *reply;
};

static struct thing things[THINGS];
static char original[PATH_BYTES], earlier[PATH_BYTES], damaged[PATH_BYTES], result[PATH_BYTES];

static void copy_file(const char *from, const char *to)
{
    struct content c = content_read(from);
    content_write(to, c.base, c.len);
    free(c.base);
}

static void save_state(struct coord *f, const char *to)
{
    char error[256];
    store_close(f->store);
    assert_int_equal(copy_checkpoint(result, error), 0);
    copy_file(result, to);
    f->store = fixture_open(&f->options);
}

static void add_jobs(struct coord *f, long long session)
{
    run(f, "QUEUE CONFIG q RATE 1000 PER 60000 PERGROUP 50 FAIR 1 ORDERED 1");
    save_state(f, earlier);
    for (int i = 0; i < JOBS; i++)
        run(f, "QUEUE PUT q %0*d ID j%d GROUP g%d BATCH b DELAY %d", i % 9 == 0 ? 500 : 20, i, i, i % 3,
            i % 10 == 9 ? HOUR_MS : 0);
    for (int i = 0; i < JOBS / 3; i++) {
        const char *reply = run(f, "QUEUE TAKE q %lld", session);
        long long id = number_after(reply, "id: 'j"), token = number_after(reply, "token: ");
        if (i < RUNS) {
            token = number_after(run(f, "WORKFLOW START w%d %lld QUEUE q ID j%lld TOKEN %lld", i, session, id, token),
                                 "token: ");
            run(f, "WORKFLOW STEP w%d %lld 1 a", i, token);
            run(f, "WORKFLOW COMPLETE w%d %lld 1 RESULT %0*d", i, token, 250 * i + 1, i);
        } else if (i % 4 != 0) {
            assert_string_equal(run(f, "QUEUE COMPLETE q j%lld %lld RESULT %0*d", id, token, 18 * i, i), "OK");
        } else if (i % 8 != 0) {
            assert_contains(run(f, "QUEUE FAIL q j%lld %lld no", id, token), "delayed");
        }
    }
    run(f, "QUEUE CONFIG other ATTEMPTS 7 FAIR 1");
    run(f, "QUEUE PUT other x ID j");
    assert_begins(run(f, "QUEUE PUT q x UNIQUE u"), "[");
    run(f, "SCHEDULE SET nightly @daily other PAYLOAD x");
}

static void note_things(struct coord *f)
{
    struct thing *t = things;
    for (int i = 0; i < JOBS; i++, t++) {
        *t = (struct thing){.owner = "q"};
        snprintf(t->command, sizeof t->command, "QUEUE GET q j%d", i);
        snprintf(t->name, sizeof t->name, "q:j%d", i);
    }
    for (int i = 0; i < RUNS; i++, t++) {
        *t = (struct thing){.owner = "q", .job = things[i].name};
        snprintf(t->command, sizeof t->command, "WORKFLOW GET w%d", i);
        snprintf(t->name, sizeof t->name, "w%d", i);
    }
    *t++ = (struct thing){"QUEUE GET other j", "other:j", "other"};
    *t++ = (struct thing){"QUEUE INFO other", "other:j", "other"};
    *t++ = (struct thing){"SCHEDULE GET nightly", "nightly", "nightly"};
    for (t = things; t < things + THINGS; t++) {
        t->reply = strdup(run(f, "%s", t->command));
        assert_contains(t->reply, "{");
    }
}

static int setup(void **state)
{
    job_words_setup_level_4(state);
    struct coord *f = *state;
    snprintf(result, sizeof result, "%s/" STORE_FILE, f->dir);
    snprintf(original, sizeof original, "%s/original", f->dir);
    snprintf(earlier, sizeof earlier, "%s/earlier", f->dir);
    snprintf(damaged, sizeof damaged, "%s/damaged", f->dir);
    add_jobs(f, open_session(f));
    note_things(f);
    save_state(f, original);
    return 0;
}

static int teardown(void **state)
{
    for (struct thing *t = things; t < things + THINGS; t++)
        free(t->reply);
    return coord_teardown(state);
}

/* Damages one row with this statement, and opens the salvaged state. False: there is no such row. */
static bool salvage_after(struct coord *f, const char *sql, struct salvage_donor donor, struct losses *ret)
{
    char error[SCHEMA_ERROR_BYTES];
    sqlite3 *db;
    copy_file(original, damaged);
    assert_int_equal(sqlite3_open(damaged, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
    bool exists = sqlite3_changes(db) == 1;
    sqlite3_close(db);
    if (!exists)
        return false;
    store_close(f->store);
    assert_int_equal(copy_checkpoint(result, error), 0);
    unlink(result);
    struct losses corrected = {0};
    assert_int_equal(salvage_state(damaged, &donor, donor.path != NULL, result, error, &corrected, ret), 0);
    assert_int_equal(corrected.n, 0);
    f->store = fixture_open(&f->options);
    assert_invariants(f);
    return true;
}

/* Corrupts the n-th row of jobs that meets the condition. */
static bool salvage_without(struct coord *f, const char *condition, int n, const char *donor, struct losses *ret)
{
    char sql[256];
    snprintf(sql, sizeof sql,
             "UPDATE job_rows SET value = x'00' WHERE key = (SELECT key FROM job_rows WHERE %s LIMIT 1 OFFSET %d)",
             condition, n);
    return salvage_after(f, sql, (struct salvage_donor){donor}, ret);
}

static bool is_named(const struct losses *l, const char *name)
{
    for (const struct loss *loss = l->all; loss < l->all + l->n; loss++)
        if (bytes_equal(bytes_at(loss->name, loss->name_len), text(name)))
            return true;
    return false;
}

/* Returns how many things have changed. Each of them must be named. */
static int count_changed(struct coord *f, const struct losses *l)
{
    int n = 0;
    for (const struct thing *t = things; t < things + THINGS; t++) {
        if (strcmp(run(f, "%s", t->command), t->reply) == 0)
            continue;
        if (!is_named(l, t->name) && !is_named(l, t->owner) && (t->job == NULL || !is_named(l, t->job)))
            fail_msg("%s returns %s instead of %s", t->command, f->text, t->reply);
        n++;
    }
    return n;
}

TEST(a_value_that_a_later_backup_has_overwritten_is_lost_and_not_zeros)
{
    struct coord *f = *state;
    struct losses l;
    char error[256];
    run(f, "SET code secret PX 5");
    save_state(f, original);
    f->clock_ms += 10;
    coord_run(f, &(const struct coord_command){OP_TICK});
    assert_int_equal(store_flush_now(f->store), 0);
    unlink(earlier);
    assert_int_equal(clean_copy_of_node(result, earlier, nullptr, error), 0);
    assert_true(salvage_after(f, "UPDATE keys SET value = x'00'", (struct salvage_donor){earlier}, &l));
    assert_true(is_named(&l, "code"));
    losses_release(&l);
}

TEST(a_lost_row_costs_only_what_it_holds)
{
    struct coord *f = *state;
    struct losses l;
    int n = 0, n_harmless = 0;
    for (; salvage_without(f, "substr(key, 9) != CAST('xtime' AS BLOB)", n, NULL, &l); n++) {
        int n_changed = count_changed(f, &l);
        assert_true(n_changed <= JOBS_IN_A_LEAF_MAX || is_named(&l, "q"));
        n_harmless += n_changed == 0;
        losses_release(&l);
    }
    assert_in_range(n_harmless, 10, n - 10);
}

TEST(a_batch_counts_its_lost_jobs_as_dead)
{
    struct coord *f = *state;
    struct losses l;
    assert_true(salvage_without(f, "length(value) > 500 AND substr(value, -3) = CAST('081' AS BLOB)", 0, NULL, &l));
    assert_true(is_named(&l, "q:j81"));
    assert_int_equal(count_changed(f, &l), 1);
    assert_int_equal(number_after(run(f, "QUEUE BATCH q b"), "total: "), JOBS);
    assert_int_equal(number_after(f->text, "dead: "), 1);
    losses_release(&l);
}

TEST(an_earlier_record_leads_to_the_jobs_of_a_queue)
{
    struct losses l;
    assert_true(salvage_without(*state, "substr(key, 9) = CAST('qq' AS BLOB)", 0, earlier, &l));
    assert_true(l.n == 1 && l.all[0].fate == LOSS_UNVERIFIED && is_named(&l, "q"));
    assert_int_equal(count_changed(*state, &l), 0);
    losses_release(&l);
}

TEST(a_lost_time_is_taken_from_the_file)
{
    struct coord *f = *state;
    struct losses l;
    struct stat st;
    assert_true(salvage_without(f, "substr(key, 9) = CAST('xtime' AS BLOB)", 0, NULL, &l));
    assert_int_equal(stat(damaged, &st), 0);
    run(f, "QUEUE PUT q x ID new");
    assert_int_equal(number_after(run(f, "QUEUE GET q new"), "created-at: ") / 1000, st.st_mtime);
    losses_release(&l);
}

TEST(a_restored_deleted_key_does_not_hide_a_lost_one)
{
    struct coord *f = *state;
    struct losses l;
    run(f, "SET deleted 1");
    save_state(f, earlier);
    run(f, "DEL deleted");
    run(f, "SET lost 1");
    save_state(f, original);
    assert_true(salvage_after(f, "DELETE FROM keys", (struct salvage_donor){earlier, .is_approximate = true}, &l));
    assert_true(is_named(&l, "deleted"));
    assert_int_equal(l.n, 2);
    assert_int_equal(l.all[1].fate, LOSS_UNNAMED);
    losses_release(&l);
}

int main(void)
{
    return unit_run(setup, teardown);
}
