/* test_node_join.c - the file "join" and the tokens: what comes back, and what makes no sense. */
#include "node/server/joining/join.h"
#include "node/server/cluster/tokens.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CLUSTER "00112233445566778899aabbccddeeff"

static struct join sample(void)
{
    struct join j = {
        .cluster_id = CLUSTER, .node_id = 7, .wants_vote = true, .replaces = 3, .since = 99, .n_members = 2};
    j.members[0] = (struct config_member){1, "10.0.0.1:7501"};
    j.members[1] = (struct config_member){4, "[::1]:7504"};
    return j;
}

static void check_sample(const struct join *j)
{
    assert_string_equal(j->cluster_id, CLUSTER);
    assert_int_equal(j->node_id, 7);
    assert_true(j->wants_vote);
    assert_int_equal(j->replaces, 3);
    assert_int_equal(j->since, 99);
    assert_int_equal(j->n_members, 2);
    assert_int_equal(j->members[1].id, 4);
    assert_string_equal(j->members[1].address, "[::1]:7504");
}

TEST(what_is_written_comes_back)
{
    struct join in = sample(), out;
    char text[JOIN_TEXT_MAX];
    size_t len = join_format(&in, text);
    assert_true(join_parse(text, len, &out));
    check_sample(&out);
}

TEST(no_cut_of_it_is_taken_for_the_whole)
{
    struct join in = sample(), out;
    char text[JOIN_TEXT_MAX];
    size_t len = join_format(&in, text), lines = 0;
    for (size_t cut = 0; cut < len; cut++)
        if (join_parse(text, cut, &out))
            lines++; /* Only where a line of a member ends. */
    assert_int_equal(lines, 1);
}

TEST(nonsense_is_no_join)
{
    static const char *const texts[] = {
        "",
        "cluster " CLUSTER "\nnode 4\n",
        "cluster 00\nnode 4\nmember 1 a:1\n",
        "cluster " CLUSTER "\nnode 0\nmember 1 a:1\n",
        "cluster " CLUSTER "\nnode 4\nmember 0 a:1\n",
        "cluster " CLUSTER "\nnode 4\nmember 1 nowhere\n",
        "cluster " CLUSTER "\nnode 4\nvote 2\nmember 1 a:1\n",
        "cluster " CLUSTER "\nnode 4\nmember 1 a:1\nsomething else\n",
        "node 4\nmember 1 a:1\n",
    };
    struct join out;
    for (size_t i = 0; i < countof(texts); i++)
        assert_false(join_parse(texts[i], strlen(texts[i]), &out));
    char many[JOIN_TEXT_MAX] = "cluster " CLUSTER "\nnode 4\n";
    for (int i = 0; i <= CONFIG_MEMBERS_MAX; i++)
        snprintf(many + strlen(many), 32, "member %d a:%d\n", i + 1, i + 1);
    assert_false(join_parse(many, strlen(many), &out));
}

TEST(the_file_is_there_or_not)
{
    char dir[] = "/tmp/test_node_join.XXXXXX", path[64], error[256] = "";
    struct join in = sample(), out;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(join_load(dir, &out, error), 0);
    assert_int_equal(join_store(dir, &in, error), 0);
    assert_int_equal(join_load(dir, &out, error), 1);
    check_sample(&out);
    snprintf(path, sizeof path, "%s/" JOIN_FILE, dir);
    FILE *f = fopen(path, "a");
    assert_non_null(f);
    fputs("half a li", f);
    fclose(f);
    assert_int_equal(join_load(dir, &out, error), -1);
    assert_non_null(strstr(error, "corrupt"));
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

TEST(a_token_is_good_for_its_time)
{
    struct tokens t = {.next = 0};
    char token[] = "0123456789abcdef0123456789abcdef", other[] = "other";
    assert_false(tokens_accept(&t, "", 0, 0));
    assert_true(tokens_add(&t, token, 1000));
    assert_true(tokens_accept(&t, token, TOKEN_CHARS, 999));
    assert_false(tokens_accept(&t, token, TOKEN_CHARS, 1000));
    assert_false(tokens_accept(&t, token, TOKEN_CHARS - 1, 999));
    token[0] ^= 1;
    assert_false(tokens_accept(&t, token, TOKEN_CHARS, 999));
    token[0] ^= 1;
    for (uint8_t i = 0; i < TOKENS_MAX; i++) {
        other[0] = (char)('a' + i);
        assert_true(tokens_add(&t, other, 1000));
    }
    assert_false(tokens_accept(&t, token, TOKEN_CHARS, 999)); /* The oldest has gone. */
    assert_false(tokens_same("", 0, "", 0));
}

/* Clocks of two members count from different beginnings. */
TEST(a_token_is_known_to_all_who_heard_of_it)
{
    struct tokens a = {.next = 0}, b = {.next = 0};
    uint8_t frame[TOKEN_FRAME_BYTES];
    const char token[] = "0123456789abcdef0123456789abcdef";
    assert_true(tokens_add(&a, token, 1000));
    assert_false(tokens_tell(&a, 0, 1000, frame));
    assert_false(tokens_tell(&a, 1, 0, frame));
    assert_true(tokens_tell(&a, 0, 400, frame));
    for (size_t len = 0; len < sizeof frame; len++)
        tokens_hear(&b, frame, len, 50000);
    assert_false(tokens_accept(&b, token, TOKEN_CHARS, 50000));
    tokens_hear(&b, frame, sizeof frame, 50000);
    tokens_hear(&b, frame, sizeof frame, 50500); /* Told twice, it does not last longer. */
    assert_int_equal(b.next, 1);
    assert_true(tokens_accept(&b, token, TOKEN_CHARS, 50599));
    assert_false(tokens_accept(&b, token, TOKEN_CHARS, 50600));
    memset(frame, 0xff, sizeof frame); /* Good for ever, it says. */
    tokens_hear(&b, frame, sizeof frame, 50000);
    assert_int_equal(b.next, 1);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
