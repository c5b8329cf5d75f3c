/* test_node_versions.c - the versions of keys in one store: random requests against a model, and the limits that a
 * transcript cannot reach. */
#include "store/versions/key_history.h"
#include "tests/support/job_words.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include "tests/support/version_model.h"
#include <stdcountof.h>

#define RUNS 12
#define STEPS 1500
#define MANY_KEYS 100
#define SMALL_LIMIT_BYTES 20000 /* Less than the versions of MANY_KEYS take. */
#define MIB (1 << 20)

static struct chance chance;

static int setup(void **state)
{
    job_words_setup_level_4(state);
    coord_raise_level(*state, LEVEL_FIFTH);
    return 0;
}

/* A batch of one command from node 1, which has a user, unlike those of the leader itself. */
static struct buf batch_of(struct coord *f, struct bytes command, size_t value_max, size_t change_max)
{
    struct buf batch = {0};
    uint64_t start, seq;
    store_origin(f->store, 1, &start, &seq);
    batch_begin(&batch, 1, 1, seq + 1);
    buf_append(&batch, command.base, command.len);
    batch_set_count(batch.base, 1);
    batch_set_value_max(batch.base, value_max);
    batch_set_change_max(batch.base, change_max);
    batch_stamp(batch.base, f->clock_ms);
    return batch;
}

/* Releases the command. */
static void apply_within(struct coord *f, struct buf *command, size_t value_max, size_t change_max)
{
    enum store_applied applied;
    struct buf batch = batch_of(f, buf_bytes(command), value_max, change_max);
    f->out.len = 0;
    assert_int_equal(leader_apply(f->store, store_applied(f->store) + 1, 1, batch.base, batch.len, &f->out, &applied),
                     0);
    assert_int_equal(applied, STORE_APPLIED);
    buf_release(&batch);
    buf_release(command);
}

static struct buf encode(const char *line)
{
    struct bytes words[2 * MANY_KEYS + 1];
    struct buf command = {0};
    size_t n = 0;
    for (const char *end; *line != '\0'; line = end + (*end == ' ')) {
        end = strchrnul(line, ' ');
        words[n++] = bytes_at(line, (size_t)(end - line));
    }
    words_encode(&command, words, n, WALL_MS, 1);
    return command;
}

/* ---- The model ---- */

static uint64_t below(uint64_t n)
{
    return chance_below(&chance, n);
}

static void report(const char *message)
{
    fail_msg("%s", message);
}

static void follow(struct coord *f, const struct step *step)
{
    const struct command_end end = command_end_of(f->store);
    version_model_follow(step, bytes_at(f->out.base, f->out.len), &end);
    assert_invariants(f);
}

static void run_step(struct coord *f, uint32_t id)
{
    struct buf command = {0};
    const struct step step = version_model_draw(below, id, true);
    assert_true(step_encode(&step, WALL_MS, &command) >= 0);
    apply_within(f, &command, STEP_VALUE_BYTES_MAX, STEP_CHANGE_BYTES_MAX);
    for (int i = 0; getenv("HOLDFAST_VERBOSE") != NULL && i < step.n_calls; i++)
        printf("step %" PRIu32 " (form %d, database %d) ends at revision %" PRIu64 ", %" PRIu64 " ms: %s\n", id,
               (int)step.form, step.database, store_revision(f->store), f->clock_ms, call_text(&step, &step.calls[i]));
    follow(f, &step);
}

/* Timers run only before some steps, so that others meet expired keys and versions that are too old. */
static void run_steps(struct coord *f)
{
    run(f, "ACL SETUSER ana on nopass ~* +@all");
    run(f, "ACL SETUSER bob on nopass ~* +@all");
    coord_run(f, &(struct coord_command){OP_JOBS_TIME, .n_nums = 2, .nums = {WALL_MS}});
    version_model_begin(report);
    follow(f, NULL);
    for (uint32_t id = 1; id <= STEPS; id++) {
        bool runs_timers = below(4) == 0;
        f->clock_ms += below(3) == 0 ? 0 : below(below(30) == 0 ? 1000 : 20);
        if (runs_timers) {
            coord_run(f, &(struct coord_command){OP_TICK});
            coord_expire(f);
            follow(f, NULL);
            version_model_check_store(f->store, 0);
        }
        run_step(f, id);
        version_model_check_store(f->store, WALL_MS);
        if (below(STEPS / 2) == 0)
            coord_reopen(f);
    }
    version_model_end();
}

TEST(random_requests_agree_with_the_model)
{
    chance.state = fixture_seed();
    for (int i = 0; i < test_rounds(RUNS); i++) {
        if (i % 3 > 0)
            coord_raise_level(*state, LEVEL_FIFTH + (unsigned)i % 3);
        run_steps(*state);
        coord_teardown(state);
        setup(state);
    }
}

/* ---- Repeats ---- */

#define LAST_MAX 40

struct written {
    uint64_t revision;
    int value;
};

/* Removes the oldest repeat that is not the newest version, or else the oldest version. */
static int limit_written(struct written *list, int n, int last)
{
    for (; n > last; n--) {
        int i = 1;
        while (i < n - 1 && list[i].value != list[i - 1].value)
            i++;
        i = i < n - 1 ? i : 0;
        memmove(list + i, list + i + 1, (size_t)(n - i - 1) * sizeof *list);
    }
    return n;
}

static void check_written(struct coord *f, const struct written *list, int n)
{
    for (int i = 0; i <= n; i++) {
        char expected[48] = "[nil []]";
        if (i > 0)
            sprintf(expected, "revision: %" PRIu64 ",", list[i - 1].revision);
        assert_contains(run(f, "VERSIONS LIST k COUNT 1 BEFORE %" PRIu64, i < n ? list[i].revision : INT64_MAX),
                        expected);
    }
    assert_invariants(f);
}

TEST(the_oldest_repeats_are_dropped_first)
{
    static const int lens[] = {1, 1, 300, 1100};
    struct coord *f = *state;
    struct written list[LAST_MAX + 1];
    int n = 0, last = 0, value = 0, changes_percent = 0;
    chance.state = fixture_seed();
    coord_raise_level(f, LEVEL_SIXTH);
    for (int step = 0; step < 3000; step++) {
        char line[1200];
        if (step % 150 == 0) {
            last = 1 + (int)below(LAST_MAX);
            changes_percent = (int[]){2, 20, 50, 95}[below(4)];
            run(f, "VERSIONS KEEP k LAST %d", last);
            n = limit_written(list, n, last);
        }
        value += (int)below(100) < changes_percent;
        sprintf(line, "VSET k %0*d", lens[value % 4], value);
        struct buf command = encode(line);
        apply_within(f, &command, 2000, 16 * MIB);
        list[n] = (struct written){strtoull(coord_text(f), NULL, 10), value};
        n = limit_written(list, n + 1, last);
        check_written(f, list, n);
    }
    run(f, "VERSIONS STOP k");
    assert_invariants(f);
}

/* ---- Limits ---- */

/* The command is `head`, followed by each key and `after`, unless that is NULL. */
static void check_too_large(struct coord *f, const char *head, const char *after)
{
    char line[32 * MANY_KEYS], *end = stpcpy(line, head);
    for (int i = 0; i < MANY_KEYS; i++) {
        run(f, "SET k:%d old", i);
        if (after != NULL)
            end += sprintf(end, " k:%d%s", i, after);
    }
    run(f, "VERSIONS KEEP k:");
    uint64_t hash = store_hash(f->store), revision = store_revision(f->store);
    struct buf command = encode(line);
    apply_within(f, &command, 1000, SMALL_LIMIT_BYTES);
    assert_contains(coord_text(f), "TOOLARGE the command would add versions");
    assert_true(store_hash(f->store) == hash && store_revision(f->store) == revision);
    assert_string_equal(run(f, "GET k:0"), "'old'");
    assert_invariants(f);

    command = encode(line);
    apply_within(f, &command, 1000, 20 * SMALL_LIMIT_BYTES);
    assert_int_not_equal(coord_text(f)[0], '!');
    assert_contains(run(f, "VERSIONS REVERT k:%d", MANY_KEYS - 1), "to-value: 'old'");
}

TEST(flushall_is_rejected_if_its_versions_exceed_the_limit)
{
    check_too_large(*state, "FLUSHALL", NULL);
}

TEST(swapdb_is_rejected_if_its_versions_exceed_the_limit)
{
    check_too_large(*state, "SWAPDB 1 0", NULL);
}

TEST(del_is_rejected_if_its_versions_exceed_the_limit)
{
    check_too_large(*state, "DEL", "");
}

TEST(mset_is_rejected_if_its_versions_exceed_the_limit)
{
    check_too_large(*state, "MSET", " new");
}

TEST(a_revert_of_a_prefix_beyond_the_limit_is_rolled_back)
{
    struct coord *f = *state;
    char line[64];
    run(f, "VERSIONS KEEP k:");
    sprintf(line, "VERSIONS REVERTPREFIX k: REVISION %" PRIu64, store_revision(f->store));
    for (int i = 0; i < MANY_KEYS; i++)
        run(f, "SET k:%d %0500d", i, i);
    uint64_t hash = store_hash(f->store);
    struct buf command = encode(line);
    apply_within(f, &command, 1000, SMALL_LIMIT_BYTES);
    assert_true(outcome_is_refusal(f->out.base, f->out.len, REFUSAL_CHANGE_TOO_LARGE));
    assert_true(store_hash(f->store) == hash);
    assert_string_equal(run(f, "%s", line), "[100 0]");
}

static bool is_known(struct coord *f, uint64_t revision)
{
    char number[24];
    sprintf(number, "%" PRIu64, revision);
    const struct bytes words[] = {text("VERSIONS"), text("GET"), text("k"), text("REVISION"), text(number)};
    return words_apply(f, words, 5, WALL_MS, 1).tag == OUTCOME_MAP;
}

TEST(the_versions_of_one_key_take_at_most_32_mib)
{
    struct coord *f = *state;
    uint64_t revisions[HISTORY_BYTES_MAX / MIB + 4];
    const int n = countof(revisions), n_kept = HISTORY_BYTES_MAX / MIB - 1; /* Each has a header. */
    run(f, "VERSIONS KEEP k");
    for (int i = 0; i < n; i++) {
        char line[64];
        sprintf(line, "SETRANGE k %d %02d", MIB - 2, i);
        struct buf command = encode(line);
        apply_within(f, &command, MIB, 0);
        revisions[i] = store_revision(f->store);
    }
    for (int i = 0; i < n; i++)
        assert_int_equal(is_known(f, revisions[i]), i >= n - n_kept);
    assert_contains(run(f, "VERSIONS GET k REVISION %" PRIu64, revisions[0]), "NOVERSION");
    assert_int_equal(strtol(run(f, "VERSIONS ERASE k"), NULL, 10), n_kept);
}

TEST(large_repeats_do_not_displace_a_change)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_SIXTH);
    run(f, "VERSIONS KEEP k");
    uint64_t first = strtoull(run(f, "VSET k small"), NULL, 10);
    for (unsigned i = 0; i < HISTORY_BYTES_MAX / MIB + 4; i++) {
        struct buf command = encode("SETRANGE k 1048574 xx");
        apply_within(f, &command, MIB, 64 * MIB);
    }
    assert_true(is_known(f, first));
    assert_in_range(strtol(run(f, "VERSIONS ERASE k"), NULL, 10), 2, HISTORY_BYTES_MAX / MIB);
    assert_invariants(f);
}

/* ---- Rules ---- */

/* A leader replays its uncommitted entries before it runs a script, and then takes them back. */
static void replay_and_roll_back(struct coord *f, const char *line)
{
    struct buf command = encode(line), batch = batch_of(f, buf_bytes(&command), 0, 0);
    uint64_t before = store_fingerprint(f->store);
    assert_int_equal(store_dry_run_begin(f->store), 0);
    assert_int_equal(store_dry_run_replay(f->store, buf_bytes(&batch)), 0);
    assert_true(store_fingerprint(f->store) != before);
    assert_int_equal(store_dry_run_end(f->store), 0);
    assert_true(store_fingerprint(f->store) == before);
    buf_release(&command);
    buf_release(&batch);
}

TEST(a_dry_run_leaves_no_rule_behind)
{
    struct coord *f = *state;
    replay_and_roll_back(f, "VERSIONS KEEP k");
    run(f, "SET k 1");
    assert_string_equal(run(f, "VERSIONS RULES"), "[]");
    assert_int_equal(job_rows(f), 0);
}

TEST(a_dry_run_neither_changes_nor_removes_a_rule)
{
    static const char *const lines[] = {"VERSIONS STOP k", "VERSIONS KEEP k LAST 1", "VERSIONS KEEP k: LAST 0"};
    struct coord *f = *state;
    run(f, "VERSIONS KEEP k");
    run(f, "SET k:1 first");
    for (int i = 0; i < 3; i++) {
        replay_and_roll_back(f, lines[i]);
        run(f, "SET k:1 %d", i);
        assert_contains(run(f, "VERSIONS LIST k:1"), "'first'");
        assert_invariants(f);
    }
    assert_string_equal(run(f, "VERSIONS ERASE k:1"), "4");
}

/* SWAPDB does not change the revisions of the keys. */
TEST(the_revision_of_a_key_does_not_date_its_state_before_the_rule)
{
    struct coord *f = *state;
    say(f, 1, "SET k staged");
    run(f, "SET k live");
    uint64_t before_swap = store_revision(f->store);
    run(f, "SWAPDB 0 1");
    run(f, "VERSIONS KEEP k");
    assert_contains(run(f, "VERSIONS GET k REVISION %" PRIu64, before_swap), "NOVERSION");
    run(f, "SET k new");
    assert_contains(run(f, "VERSIONS REVERT k REVISION %" PRIu64, before_swap), "NOVERSION");
    assert_contains(run(f, "VERSIONS REVERT k"), "to-value: 'staged'");
}

TEST(an_erase_covers_a_key_that_has_expired_but_is_not_removed_yet)
{
    struct coord *f = *state;
    run(f, "SET k secret PX 10");
    run(f, "VERSIONS KEEP k");
    f->clock_ms += 20;
    run(f, "VERSIONS ERASE k");
    coord_expire(f);
    assert_null(strstr(run(f, "VERSIONS LIST k"), "secret"));
}

TEST(writes_continue_while_a_stopped_rule_is_swept)
{
    struct coord *f = *state;
    run(f, "VERSIONS KEEP k:");
    run(f, "VERSIONS KEEP k:9");
    run(f, "EVAL for\ti=1,5000\tdo\tredis.call('SET','k:'..i,1)end 0");
    assert_string_equal(run(f, "VERSIONS STOP k:"), "1");
    run(f, "SET k:8999 unrecorded");
    run(f, "SET k:999 recorded");
    assert_contains(run(f, "VERSIONS KEEP k:"), "TRYAGAIN");
    for (int i = 0; i < 100 && strstr(run(f, "VERSIONS KEEP k:"), "TRYAGAIN") != NULL; i++)
        coord_pass(f, 1);
    assert_string_equal(run(f, "VERSIONS KEYS k:8"), "[nil []]");
    assert_string_equal(run(f, "VERSIONS ERASE k:999"), "2");
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
