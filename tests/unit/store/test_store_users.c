/* test_store_users.c - what rules make of a user, and which commands of a node that is behind still run. */
#include "tests/support/store_fixture.h"
#include "store/base/little.h"
#include "tests/support/unit.h"
#include "tests/support/store_read.h"
#include <stdcountof.h>

#define A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

TEST(rules_change_a_user)
{
    static const struct {
        const char *before, *rules, *after; /* NULL: refused. */
        bool narrows;
    } cases[] = {
        {USER_TEXT_NEW, "+get &c ~k #" A " on", "on #" A "\n~k &c -@all +get"},
        {USER_TEXT_DEFAULT, "#" A " #" B " #" A " !" B, "on #" A "\n" USER_ALL_RIGHTS},
        {"off #" A "\n%R~a &b -@all +get", "nopass on +@all &* ~*", USER_TEXT_DEFAULT},
        {USER_TEXT_DEFAULT, "reset on nopass +@all ~* &*", USER_TEXT_DEFAULT},
        {"on\n-@all +get +@read", "-get", "on\n-@all +@read -get", true},
        {USER_TEXT_DEFAULT, "resetkeys ~a resetpass", "on\n~a &* +@all", true},
        {USER_TEXT_NEW, "hide-names +get hide-names ~k", "off\n~k -@all +get hide-names"},
        {"on\n+@all hide-names", "show-names", "on\n+@all"},
        {USER_TEXT_DEFAULT, "reset", USER_TEXT_NEW, true},
        {USER_TEXT_DEFAULT, "?#" A " #" B, "on #" A " #" B "\n" USER_ALL_RIGHTS},
        {"on #" B "\n-@all", "?#" A " +get", "on #" B "\n-@all +get"},
        {USER_TEXT_DEFAULT, "~a"},
        {USER_TEXT_DEFAULT, "&a"},
        {USER_TEXT_NEW, "!" A},
        {USER_TEXT_NEW, "#a"},
        {USER_TEXT_NEW, "+"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct user_draft d = {0};
        assert_int_equal(user_change(text(cases[i].before), text(cases[i].rules), &d) == NULL, cases[i].after != NULL);
        d.text[d.len] = '\0';
        assert_string_equal((char *)d.text, cases[i].after != NULL ? cases[i].after : "");
        assert_int_equal(d.narrows, cases[i].narrows);
    }
}

TEST(a_pattern_is_parsed_in_every_spelling)
{
    static const struct {
        const char *rule, *sign, *glob; /* NULL: no pattern. */
    } cases[] = {
        {"~a*", "~", "a*"},
        {"~", "~", ""},
        {"&~c", "&", "~c"},
        {"%R~a~", "%R~", "a~"},
        {"%w~A", "%W~", "A"},
        {"%wR~a", "~", "a"},
        {"%RR~", "%R~", ""},
        {"%"},
        {"%R"},
        {"%~a"},
        {"%RX~a"},
        {"+get"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct user_pattern p;
        assert_int_equal(user_parse_pattern(text(cases[i].rule), &p), cases[i].sign != NULL);
        if (cases[i].sign == NULL)
            continue;
        assert_string_equal(p.sign, cases[i].sign);
        assert_true(bytes_equal(p.glob, text(cases[i].glob)));
    }
}

TEST(patterns_are_selected_by_their_access)
{
    const struct bytes user = text("on #" A "\n%R~r:* %W~w:* &c:* -@all");
    assert_true(user_has_pattern_under(user, ACCESS_READ, text("r:")));
    assert_false(user_has_pattern_under(user, ACCESS_READ, text("w:")));
    assert_true(user_has_pattern_under(user, ACCESS_KEYS, text("w:")));
    assert_false(user_has_pattern_under(user, ACCESS_KEYS, text("c:")));
    assert_true(user_has_pattern_under(user, ACCESS_CHANNELS, text("c:")));
}

TEST(a_user_grows_to_its_limit)
{
    struct user_draft d = {.text = USER_TEXT_NEW, .len = sizeof USER_TEXT_NEW - 1};
    char rule[128];
    const char *why = NULL;
    for (int i = 0; why == NULL; i++) {
        snprintf(rule, sizeof rule, "~%0100d", i);
        why = user_change(bytes_at(d.text, d.len), text(rule), &d);
    }
    assert_string_equal(why, USER_TOO_LONG);
    assert_in_range(d.len, USER_BYTES_MAX - sizeof rule, USER_BYTES_MAX);
}

/* Its refusal, or 0. who: proof and name; NULL: no stamp. */
static int ask(struct store *s, uint64_t version, const char *who, enum command_op op, const char *key,
               const char *value)
{
    struct buf b = {0};
    struct outcome_buf out = {0};
    struct outcome o;
    enum store_applied applied;
    uint8_t stamp[64];
    size_t used;
    const struct bytes args[] = {text(key), text(value)};
    batch_begin(&b, 1, 1, store_applied(s) + 1);
    batch_set_level(b.base, LEVEL_NEWEST);
    batch_set_count(b.base, 1);
    size_t at = (size_t)command_add(&b, op, 0, NULL, 0, args, op == OP_GET ? 1 : 2);
    little_put_u64(stamp, version);
    if (who != NULL)
        assert_true(command_stamp(
            &b, at, bytes_at(stamp, 8 + (size_t)snprintf((char *)stamp + 8, sizeof stamp - 8, "%s", who))));
    assert_int_equal(op == OP_GET ? store_read(s, b.base + at, b.len - at, 0, &out, &used)
                                  : store_apply(s, store_applied(s) + 1, 1, b.base, b.len, &out, &applied),
                     0);
    outcome_next(out.base, out.len, &o);
    buf_release(&b);
    outcome_buf_release(&out);
    return o.tag == OUTCOME_REFUSAL ? (int)o.n : 0;
}

static uint64_t change(struct store *s, const char *name, const char *rules)
{
    assert_int_equal(ask(s, 0, NULL, OP_USER_SET, name, rules), 0);
    return store_revision(s);
}

static int verdict(struct store *s, uint64_t version, const char *who)
{
    uint64_t before = store_revision(s);
    int refusal = ask(s, version, who, OP_SET, "k", "v");
    assert_int_equal(store_revision(s), before + (refusal == 0));
    assert_int_equal(ask(s, version, who, OP_GET, "k", ""), refusal);
    return refusal;
}

TEST(a_stamp_holds_until_something_is_taken_away)
{
    char dir[FIXTURE_PATH];
    fixture_dir(dir);
    const struct store_options o = fixture_options(dir);
    struct store *s = fixture_open(&o);
    uint64_t first = change(s, "app", "on #" A " #" B " ~k +@string");
    change(s, "app", "~more +del !" B);
    assert_int_equal(verdict(s, first, "aaaaaaaaapp"), 0);
    assert_int_equal(verdict(s, first, "bbbbbbbbapp"), REFUSAL_LOGGED_OUT);
    uint64_t second = change(s, "app", "-del");
    store_close(s);
    assert_file_whole(dir);
    s = fixture_open(&o);
    assert_int_equal(verdict(s, first, "aaaaaaaaapp"), REFUSAL_RIGHTS_CHANGED);
    assert_int_equal(verdict(s, second, "aaaaaaaaapp"), 0);
    uint64_t third = change(s, "app", "off");
    assert_int_equal(verdict(s, second, "aaaaaaaaapp"), REFUSAL_LOGGED_OUT);
    assert_int_equal(verdict(s, third, USER_PROOF_SELF "app"), 0);
    assert_int_equal(ask(s, 0, NULL, OP_USER_DEL, "app", USER_DEFAULT), 0);
    assert_int_equal(verdict(s, second, USER_PROOF_SELF "app"), REFUSAL_LOGGED_OUT);
    change(s, "app", "on #" A);
    assert_int_equal(verdict(s, second, "aaaaaaaaapp"), REFUSAL_RIGHTS_CHANGED);
    assert_int_equal(verdict(s, 0, NULL), 0);
    change(s, USER_DEFAULT, "#" A);
    assert_int_equal(verdict(s, 0, NULL), REFUSAL_LOGGED_OUT);
    assert_int_equal(verdict(s, 0, "aaaaaaaa" USER_DEFAULT), 0);
    store_close(s);
    fixture_remove_dir(dir);
}

/* Applies a command about the list "l", with the stamp of the user app if version is not 0. Returns the first outcome. */
static struct outcome on_list(struct store *s, uint64_t version, enum command_op op, const int64_t *nums,
                              uint8_t n_nums, uint32_t n_args)
{
    struct buf b = {0};
    struct outcome_buf out = {0};
    struct outcome o;
    enum store_applied applied;
    uint8_t stamp[] = "........aaaaaaaaapp";
    batch_begin(&b, 1, 1, store_applied(s) + 1);
    batch_set_count(b.base, 1);
    size_t at = (size_t)command_add(&b, op, 0, nums, n_nums, (struct bytes[]){text("l"), text("element")}, n_args);
    little_put_u64(stamp, version);
    assert_true(version == 0 || command_stamp(&b, at, bytes_at(stamp, sizeof stamp - 1)));
    assert_int_equal(store_apply(s, store_applied(s) + 1, 1, b.base, b.len, &out, &applied), 0);
    outcome_next(out.base, out.len, &o);
    buf_release(&b);
    outcome_buf_release(&out);
    return (struct outcome){.tag = o.tag, .n = o.n};
}

TEST(an_offer_goes_back_if_its_waiter_is_revoked_before_taking_it)
{
    char dir[FIXTURE_PATH];
    fixture_dir(dir);
    const struct store_options o = fixture_options(dir);
    struct store *s = fixture_open(&o);
    uint64_t version = change(s, "app", "on #" A " ~l +@all");
    struct outcome wait = on_list(s, version, OP_BPOP, (int64_t[]){0, 0, -1}, 3, 1);
    assert_int_equal(wait.tag, OUTCOME_LATER);
    on_list(s, 0, OP_PUSH, (int64_t[]){1}, 1, 2);
    assert_int_equal(on_list(s, 0, OP_LLEN, NULL, 0, 1).n, 0);
    change(s, "app", "resetkeys");
    struct outcome taken = on_list(s, 0, OP_WAIT_TAKE, &wait.n, 1, 0);
    assert_int_equal(taken.tag, OUTCOME_REFUSAL);
    assert_int_equal(taken.n, REFUSAL_RIGHTS_CHANGED);
    assert_int_equal(on_list(s, 0, OP_LLEN, NULL, 0, 1).n, 1);
    store_close(s);
    fixture_remove_dir(dir);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
