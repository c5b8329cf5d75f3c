/* test_node_session_keys.c - ephemeral keys: what attaches, keeps and detaches them, and what the end of a session
 * deletes and reports. */
#include "store/codec/feed.h"
#include "store/context/session_keys.h"
#include "tests/support/job_words.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define ID "%" PRIu64

/* The field `keys` of SESSION INFO, which is the last one. */
static long n_keys(struct coord *f, uint64_t session)
{
    const char *field = strstr(coord_session(f, OP_SESSION_INFO, session), "], keys: ");
    assert_non_null(field);
    return strtol(field + strlen("], keys: "), NULL, 10);
}

static void close_session(struct coord *f, uint64_t session)
{
    assert_string_equal(coord_session(f, OP_SESSION_CLOSE, session), "OK");
}

/* The keys of databases 0 and 1, such as "['k'] []". */
static const char *all_keys(struct coord *f)
{
    static char keys[128];
    int len = snprintf(keys, sizeof keys, "%.60s ", say(f, 0, "KEYS *"));
    snprintf(keys + len, sizeof keys - (size_t)len, "%.60s", say(f, 1, "KEYS *"));
    return keys;
}

TEST(each_command_keeps_or_ends_ownership)
{
    static const struct {
        const char *commands[2]; /* After `VSET k 5 SESSION s`. */
        long owned;
        const char *left; /* After the end of the session. */
    } cases[] = {
        {{"GET k"}, 1, "[] []"},
        {{"SET k 6"}, 0, "['k'] []"},
        {{"SET k 6 PX 90000"}, 0, "['k'] []"},
        {{"MSET k 6"}, 0, "['k'] []"},
        {{"VSET k 6"}, 0, "['k'] []"},
        {{"GETSET k 6"}, 0, "['k'] []"},
        {{"DEL k", "INCR k"}, 0, "['k'] []"},
        {{"GETDEL k", "SET k 6 KEEPTTL"}, 0, "['k'] []"},
        {{"PEXPIRE k 0", "RPUSH k a"}, 0, "['k'] []"},
        {{"SET k 6 NX"}, 1, "[] []"},
        {{"SET k 6 KEEPTTL"}, 1, "[] []"},
        {{"VSET k 6 KEEPTTL"}, 1, "[] []"},
        {{"CAS k 5 6", "CAS k 6 7 PX 90000"}, 1, "[] []"},
        {{"INCR k", "VINCR k 0.5"}, 1, "[] []"},
        {{"APPEND k x", "VAPPEND k y"}, 1, "[] []"},
        {{"INCRBYFLOAT k 1", "SETRANGE k 9 x"}, 1, "[] []"},
        {{"PEXPIRE k 90000", "PERSIST k"}, 1, "[] []"},
        {{"GETEX k PX 90000", "GETEX k PERSIST"}, 1, "[] []"},
        {{"VINCR k 1 TTLNX 90000"}, 1, "[] []"},
        {{"VSET k [] TYPE json KEEPTTL", "VPUSH k 1"}, 1, "[] []"},
        {{"VSET k [1] TYPE json KEEPTTL", "VPOP k RIGHT"}, 1, "[] []"},
        {{"RENAME k k"}, 1, "[] []"},
        {{"RENAME k new", "SET k 6"}, 1, "['k'] []"},
        {{"RPUSH list a", "RENAME list k"}, 0, "['k'] []"},
        {{"RPUSH list a", "RENAME k list"}, 1, "[] []"},
        {{"COPY k copy"}, 1, "['copy'] []"},
        {{"COPY k k DB 1"}, 1, "[] ['k']"},
        {{"MOVE k 1", "SET k 6"}, 1, "['k'] []"},
        {{"SWAPDB 0 1", "SET k 6"}, 1, "['k'] []"},
        {{"FLUSHALL", "SET k 6 KEEPTTL"}, 0, "['k'] []"},
        {{"FLUSHDB", "INCR k"}, 0, "['k'] []"},
        /* This script is stopped at the memory limit, so its changes are undone. */
        {{"EVAL redis.call('SET','k',6)local\ts='x'while\t1\tdo\ts=s..s\tend 0"}, 1, "[] []"},
    };
    struct coord *f = *state;
    for (size_t i = 0; i < countof(cases); i++) {
        uint64_t s = coord_open(f, "s", HOUR_MS);
        say(f, 0, "VSET k 5 SESSION " ID, s);
        for (size_t k = 0; k < 2 && cases[i].commands[k] != NULL; k++) {
            bool failed = strchr("!E", say(f, 0, "%s", cases[i].commands[k])[0]) != NULL;
            assert_int_equal(failed, strncmp(cases[i].commands[k], "EVAL", 4) == 0);
        }
        long owned = n_keys(f, s);
        close_session(f, s);
        if (owned != cases[i].owned || strcmp(all_keys(f), cases[i].left) != 0)
            fail_msg("after %s the session owned %ld keys, and left %s", cases[i].commands[0], owned, all_keys(f));
        say(f, 0, "FLUSHALL");
    }
    assert_int_equal(number_in_file(f, "SELECT count(*) FROM wait_rows"), 0);
}

TEST(a_detached_key_leaves_nothing_in_the_index)
{
    static const char *const commands[] = {"SET k 1", "DEL k", "RENAME plain k", "COPY plain k REPLACE", "PEXPIRE k 5"};
    struct coord *f = *state;
    uint64_t s = coord_open(f, "s", HOUR_MS);
    for (size_t i = 0; i < countof(commands); i++) {
        say(f, 0, "SET plain 1");
        say(f, 0, "VSET k 5 SESSION " ID, s);
        assert_true(number_in_file(f, "SELECT count(*) FROM wait_rows") > 0);
        say(f, 0, "%s", commands[i]);
        coord_pass(f, 5);
        assert_int_equal(number_in_file(f, "SELECT count(*) FROM wait_rows"), 0);
    }
}

TEST(another_session_takes_a_key_over)
{
    struct coord *f = *state;
    for (int flushes = 0; flushes < 2; flushes++) {
        uint64_t a = coord_open(f, "a", HOUR_MS), b = coord_open(f, "b", HOUR_MS);
        say(f, 0, "VSET k a SESSION " ID, a);
        assert_string_equal(say(f, 0, "VSET k b NX SESSION " ID, b), "nil");
        assert_int_equal(n_keys(f, b), 0);
        if (flushes)
            say(f, 0, "FLUSHALL");
        say(f, 0, "VSET k b KEEPTTL SESSION " ID, b);
        assert_int_equal(n_keys(f, a), 0);
        close_session(f, a);
        assert_string_equal(say(f, 0, "VSET k a SESSION " ID, a), "!10");
        assert_string_equal(coord_get(f, "k"), "'b'");
        close_session(f, b);
        assert_string_equal(coord_get(f, "k"), "nil");
    }
}

TEST(the_option_combines_with_the_others)
{
    struct coord *f = *state;
    char want[64];
    uint64_t s = coord_open(f, "s", HOUR_MS);
    uint64_t token = strtoull(say(f, 0, "LOCK ACQUIRE l " ID, s), NULL, 10);
    uint64_t version = strtoull(say(f, 0, "ONCE " ID " 1 VSET k 1 SESSION - TYPE int PX 500 IFVER 0", s), NULL, 10);
    snprintf(want, sizeof want, "['1' +int " ID " 500]", version);
    assert_string_equal(say(f, 0, "VGET k"), want);
    assert_non_null(strstr(say(f, 0, "VSET k 2 GET IFEQ 1 KEEPTTL SESSION " ID, s), want));
    say(f, 0, "ONCE " ID " 2 GUARD l " ID " VSET guarded 1 SESSION -", s, token);
    say(f, 0, "EVAL redis.call('VSET','scripted',1,'SESSION',ARGV[1]) 0 " ID, s);
    say(f, 0, "VSET past 1 PXAT 1 SESSION " ID, s);
    assert_int_equal(n_keys(f, s), 3);
    f->clock_ms += 500;
    coord_run(f, &(const struct coord_command){OP_TICK}); /* The TTL has expired, but the key is not removed yet. */
    assert_int_equal(n_keys(f, s), 2);
    assert_non_null(strstr(say(f, 0, "VSET k 1 SESSION -"), "ERR the session id must be"));
    assert_string_equal(say(f, 0, "VSET k 1 SESSION 1 SESSION 1"), "ERR syntax error");
    assert_string_equal(say(f, 0, "VSET k 1 SESSION"), "ERR syntax error");
    close_session(f, s);
    assert_int_equal(store_keys(f->store), 0);
}

TEST(expiry_deletes_the_keys_and_reports_each)
{
    struct coord *f = *state;
    struct feed feed = {0};
    struct feed_item item;
    uint64_t s = coord_open(f, "s", 1000), revision = 0;
    say(f, 0, "VSET a 1 SESSION " ID, s);
    coord_pass(f, 900);
    say(f, 2, "VSET b 1 SESSION " ID, s); /* This renews the session. */
    say(f, 0, "SWAPDB 2 7");
    coord_reopen(f);
    assert_file_whole(f->dir);
    store_feed(f->store, &feed);
    coord_pass(f, 999);
    assert_int_equal(store_keys(f->store), 2);
    coord_pass(f, 1);
    assert_int_equal(store_keys(f->store) + store_sessions(f->store), 0);
    f->text[0] = '\0';
    for (size_t at = 0; feed_next(&feed, &at, &item); revision = item.revision) {
        assert_true(item.kind == FEED_CHANGE && item.revision > revision);
        coord_add(f, "%s %.*s in %d;", item.event, (int)item.key.len, item.key.base, item.database);
    }
    assert_string_equal(f->text, "expired a in 0;expired b in 7;");
    store_feed(f->store, NULL);
    feed_release(&feed);
}

static void fill(struct coord *f, uint64_t session, int n)
{
    for (int i = 0; i < n; i++)
        assert_int_not_equal(say(f, 0, "VSET " ID ".%d 1 SESSION " ID, session, i, session)[0], '!');
}

TEST(a_session_owns_a_limited_number_of_keys)
{
    struct coord *f = *state;
    uint64_t s = coord_open(f, "s", HOUR_MS);
    fill(f, s, SESSION_KEYS_MAX);
    fill(f, s, 1); /* It owns this key already. */
    assert_string_equal(say(f, 0, "VSET more 1 GET SESSION " ID, s), "!142 1024");
    assert_string_equal(say(f, 0, "VSET more 1 XX SESSION " ID, s), "nil");
    assert_string_equal(say(f, 0, "RENAME " ID ".0 renamed", s), "OK");
    assert_int_equal(n_keys(f, s), SESSION_KEYS_MAX);
    say(f, 0, "PEXPIRE renamed 10");
    f->clock_ms += 10;
    fill(f, s, 1); /* Neither an expired key nor a flushed one counts. */
    say(f, 0, "FLUSHALL");
    assert_int_not_equal(say(f, 0, "VSET more 1 SESSION " ID, s)[0], '!');
    assert_int_equal(n_keys(f, s), 1);
}

/* How many sessions end in the leader's next entry. */
static uint64_t expire_once(struct coord *f)
{
    struct buf due = {0};
    uint64_t before = store_sessions(f->store);
    uint32_t n = store_due(f->store, f->clock_ms, 100, &due);
    assert_int_equal(n, 1);
    coord_apply(f, &due, n);
    buf_release(&due);
    return before - store_sessions(f->store);
}

TEST(sessions_with_many_or_large_keys_expire_in_separate_entries)
{
    struct coord *f = *state;
    for (int i = 0; i < 4; i++)
        fill(f, coord_open(f, "many", 100), 60);
    f->clock_ms += 100;
    assert_int_equal(expire_once(f), 2);
    assert_int_equal(expire_once(f), 2);
    for (int i = 0; i < 3; i++) {
        uint64_t s = coord_open(f, "large", 100);
        fill(f, s, 20);
        for (int k = 0; k < 20; k++)
            assert_string_equal(say(f, 0, "SETRANGE " ID ".%d 99999 x", s, k), "100000");
    }
    f->clock_ms += 100;
    for (int i = 0; i < 3; i++)
        assert_int_equal(expire_once(f), 1);
    assert_int_equal(store_keys(f->store), 0);
}

TEST_WITH(below_level_3_nothing_has_changed, words_setup, coord_teardown)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_DATABASES);
    uint64_t s = coord_open(f, "s", HOUR_MS);
    assert_null(strstr(coord_session(f, OP_SESSION_INFO, s), "keys"));
    assert_string_equal(say(f, 0, "VSET k 1 SESSION " ID, s), "!9");
    assert_non_null(strstr(say(f, 0, "EVAL redis.call('VSET','k',1,'SESSION',ARGV[1]) 0 " ID, s), "ERR syntax error"));
    coord_raise_level(f, LEVEL_THIRD);
    fill(f, s, 2);
    assert_int_equal(n_keys(f, s), 2);
}

int main(void)
{
    return unit_run(job_words_setup, coord_teardown);
}
