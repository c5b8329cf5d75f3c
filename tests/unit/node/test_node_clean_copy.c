/* test_node_clean_copy.c - a clean copy lacks data whose rows have not been freed yet, and later entries do to the copy what
 * they do to the state. tests/cluster/storage/test_erasure.py searches the outputs of a running cluster. */
#include "store/dump/clean_copy.h"
#include "store/files/copy.h"
#include "tests/support/job_words.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define CANARY "CANARY"

/* In a command, # is the number of the write, $ a canary with that number, and @ the ID of a session. */
static const struct {
    const char *prepare, *write;
    int n_writes;
    const char *remove;
} cases[] = {
    {nullptr, "RPUSH k $", 900, "DEL k"},
    {nullptr, "HSET k $ $", 400, "UNLINK k"},
    {nullptr, "SADD k $", 500, "SET k other"},
    {nullptr, "SADD k $$", 200, "DEL k"},
    {nullptr, "ZADD k 0 $ 0 Z#", 600, "ZREMRANGEBYLEX k - (Z"},
    {nullptr, "ZADD k 0 A# 0 $ 0 Z#", 600, "ZREMRANGEBYLEX k (B (Z"},
    {nullptr, "XADD k * field $", 600, "XTRIM k MAXLEN 0"},
    {nullptr, "QUEUE PUT q $", 500, "QUEUE DELETE q FORCE"},
    {nullptr, "SET k $", 1, "PEXPIRE k 5"},
    {nullptr, "ZADD k 1 $", 1, "PEXPIRE k 5"},
    {nullptr, "RPUSH k $", 50, "PEXPIRE k 5"},
    {nullptr, "SADD k $", 50, "PEXPIRE k 5"},
    {nullptr, "SET k $", 1, "ONCE @ 1 GETDEL k"},
    {"VERSIONS KEEP k LAST 3", "SET k $", 1, "EVAL for\ti=1,3\tdo\tredis.call('SET','k',string.rep(i,250))\tend 0"},
    {"VERSIONS KEEP k", "SET k# $", 4000, "FLUSHALL;VERSIONS STOP k"},
};

static void run_command(struct coord *f, struct bytes template, int number, long long session)
{
    char line[1024];
    size_t len = 0;
    for (const uint8_t *c = template.base; c < template.base + template.len; c++) {
        if (*c == '$')
            len += (size_t)snprintf(line + len, sizeof line - len, CANARY "%04d%0390d", number, 0);
        else if (*c == '@' || *c == '#')
            len += (size_t)snprintf(line + len, sizeof line - len, "%lld", *c == '@' ? session : number);
        else
            line[len++] = (char)*c;
    }
    if (run(f, "%.*s", (int)len, line)[0] == '!' || strncmp(f->text, "ERR", 3) == 0)
        fail_msg("%.*s: %s", (int)template.len, template.base, f->text);
}

/* Semicolons separate the commands. */
static void run_template(struct coord *f, const char *template, int number, long long session)
{
    for (size_t len; (len = strcspn(template, ";")) > 0; template += len + (template[len] == ';'))
        run_command(f, bytes_at(template, len), number, session);
}

static bool has_canary(const char *path)
{
    struct content c = content_read(path);
    bool has = memmem(c.base, c.len, CANARY, strlen(CANARY)) != nullptr;
    free(c.base);
    return has;
}

static struct coord *open_newest(void)
{
    void *f;
    words_setup(&f);
    for (unsigned level = LEVEL_THIRD; level <= LEVEL_NEWEST; level++)
        coord_raise_level(f, level);
    return f;
}

/* The copy takes the place of the new store's state file. */
static struct coord *open_clean_copy(struct coord *of)
{
    char state[FIXTURE_PATH], path[FIXTURE_PATH], error[256];
    struct coord *f = open_newest();
    store_close(f->store);
    fixture_empty_dir(f->dir);
    fixture_path(state, of->dir, STORE_FILE);
    fixture_path(path, f->dir, STORE_FILE);
    if (clean_copy_of_node(state, path, nullptr, error) != 0)
        fail_msg("%s", error);
    f->store = fixture_open(&f->options);
    f->clock_ms = of->clock_ms;
    return f;
}

static void check_case(size_t i)
{
    char path[FIXTURE_PATH];
    struct coord *f = open_newest();
    long long session = open_session(f);
    if (cases[i].prepare != nullptr)
        run_template(f, cases[i].prepare, 0, session);
    for (int n = 0; n < cases[i].n_writes; n++)
        run_template(f, cases[i].write, n, session);
    run_template(f, cases[i].remove, 0, session);
    f->clock_ms += 10;
    coord_run(f, &(const struct coord_command){OP_TICK});
    if (number_in_file(f,
                       "SELECT count(*) FROM (SELECT value FROM keys UNION ALL SELECT value FROM part_rows UNION ALL "
                       "SELECT value FROM job_rows UNION ALL SELECT value FROM session_rows) "
                       "WHERE instr(value, CAST('" CANARY "' AS BLOB))") == 0)
        fail_msg("%s, %s: no row has the deleted data, so the case tests nothing", cases[i].write, cases[i].remove);

    struct coord *copy = open_clean_copy(f);
    fixture_path(path, copy->dir, STORE_FILE);
    if (has_canary(path))
        fail_msg("%s, %s: the copy has deleted data", cases[i].write, cases[i].remove);
    pass_seconds(f, 2);
    pass_seconds(copy, 2);
    assert_int_equal(store_revision(copy->store), store_revision(f->store));
    coord_teardown((void *[]){copy});
    coord_teardown((void *[]){f});
}

TEST(deleted_data_is_blanked_and_then_freed_as_in_the_state)
{
    for (size_t i = 0; i < countof(cases); i++)
        check_case(i);
}

TEST(a_retry_after_a_temporary_refusal_runs_in_the_copy_too)
{
    struct coord *f = open_newest();
    long long session = open_session(f);
    run(f, "VERSIONS KEEP k");
    for (int n = 0; n < 4000; n++)
        run(f, "SET k%d value", n);
    run(f, "VERSIONS STOP k");
    assert_contains(run(f, "ONCE %lld 1 VERSIONS KEEP k", session), "TRYAGAIN");
    assert_int_equal(store_flush_now(f->store), 0);
    struct coord *copy = open_clean_copy(f);
    pass_seconds(f, 10);
    pass_seconds(copy, 10);
    assert_string_equal(run(copy, "ONCE %lld 1 VERSIONS KEEP k", session),
                        run(f, "ONCE %lld 1 VERSIONS KEEP k", session));
    assert_contains(run(copy, "VERSIONS RULES"), "prefix");
    coord_teardown((void *[]){copy});
    coord_teardown((void *[]){f});
}

TEST(a_copy_without_deleted_data_has_the_hash_of_the_state)
{
    struct coord *f = open_newest();
    run(f, "VERSIONS KEEP k LAST 50");
    for (int n = 0; n < 20; n++)
        run_template(f, "SET k $;RPUSH list $;QUEUE PUT q $", n, 0);
    say(f, 3, "SET other database EX 100");
    assert_int_equal(store_flush_now(f->store), 0);
    struct coord *copy = open_clean_copy(f);
    assert_true(store_fingerprint(copy->store) == store_fingerprint(f->store));
    assert_int_equal(number_in_file(copy, "PRAGMA auto_vacuum"), number_in_file(f, "PRAGMA auto_vacuum"));
    assert_int_equal(number_in_file(copy, "SELECT count(*) FROM sqlite_master"),
                     number_in_file(f, "SELECT count(*) FROM sqlite_master"));
    coord_teardown((void *[]){copy});
    coord_teardown((void *[]){f});
}

int main(void)
{
    return unit_run(nullptr, nullptr);
}
