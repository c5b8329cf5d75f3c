/* test_node_syntax.c - the syntax parser, and that each row's syntax agrees with its arity, keys and encoder. */
#include "node/server/commands/commands.h"
#include "node/server/commands/syntax.h"
#include "node/server/dispatch/table.h"
#include "tests/support/chance.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#define WORDS_MAX 64
#define SAMPLES 300
#define SUMMARY_LEN_MAX 71 /* Fits one line of HELP. */

static void append(char *text, struct bytes word, char separator)
{
    if (word.len > 0)
        snprintf(text + strlen(text), 64, "%.*s%c", (int)word.len, (const char *)word.base, separator);
}

/* Writes each argument as TOKEN=name:type(children), followed by ? (optional), + (multiple) and ! (multiple_token). */
static void describe(const struct syntax_arg *arg, char *text)
{
    for (; arg != NULL; arg = arg->next) {
        append(text, arg->token, '=');
        append(text, arg->name, ':');
        strcat(text, syntax_type_name(arg->type));
        if (arg->children != NULL) {
            describe(arg->children, strcat(text, "("));
            strcat(text, ")");
        }
        strcat(text, arg->optional ? "?" : "");
        strcat(text, arg->multiple ? "+" : "");
        strcat(text, arg->multiple_token ? "!" : "");
        strcat(text, arg->next != NULL ? " " : "");
    }
}

TEST(notation_becomes_a_tree)
{
    static const char *const cases[][2] = {
        {NULL, ""},
        {"key pattern time at:time to:key", "key:key pattern:pattern time:string at:unix-time to:key"},
        {"[GET] [PX ms:int]", "GET=pure-token? PX=ms:integer?"},
        {"[NX | IFEQ v]", "oneof(NX=pure-token IFEQ=v:string)?"},
        {"ALGO (A | B) x:float", "ALGO=oneof(A=pure-token B=pure-token) x:double"},
        {"(field value)...", "block(field:string value:string)+"},
        {"[n [ALL]]", "block(n:string ALL=pure-token?)?"},
        {"[ID id...] [GET p]...", "ID=id:string?+ GET=p:string?+!"},
        {"(RESET [n] | ADOPT)", "oneof(block(RESET=pure-token n:string?) ADOPT=pure-token)"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct syntax syntax;
        char text[512] = "";
        assert_true(syntax_parse(cases[i][0], &syntax));
        describe(syntax.args, text);
        assert_string_equal(text, cases[i][1]);
    }
}

TEST(malformed_notation_is_rejected)
{
    static const char *const cases[] = {"",      "[a", "a]",     "(a]", "[]",     "a | b",
                                        "[a |]", "a:", "a:text", "...", "A (B c)"};
    struct syntax syntax;
    char too_many[2 * SYNTAX_ARGS_MAX + 3] = "";
    for (size_t i = 0; i < countof(cases); i++)
        if (syntax_parse(cases[i], &syntax))
            fail_msg("'%s' was accepted", cases[i]);
    for (size_t i = 0; i <= SYNTAX_ARGS_MAX; i++)
        strcat(too_many, "a ");
    assert_false(syntax_parse(too_many, &syntax));
}

/* ---- Random requests that follow the syntax of a row ---- */

struct request {
    struct bytes words[WORDS_MAX];
    bool is_key[WORDS_MAX];
    size_t n, n_keys;
    uint64_t seed;
    bool is_shortest; /* It has no optional argument. */
};

static void add_word(struct request *r, struct bytes word, bool is_key)
{
    assert_true(r->n < WORDS_MAX);
    r->is_key[r->n] = is_key;
    r->words[r->n++] = word;
    r->n_keys += is_key;
}

static void add_arg(struct request *r, const struct syntax_arg *arg);

static void add_value(struct request *r, const struct syntax_arg *arg)
{
    const struct syntax_arg *child = arg->children;
    if (arg->type == SYNTAX_ONEOF) {
        for (size_t skipped = chance_draw(&r->seed) % syntax_count(child); skipped > 0; skipped--)
            child = child->next;
        add_arg(r, child);
    } else if (arg->type == SYNTAX_BLOCK) {
        for (; child != NULL; child = child->next)
            add_arg(r, child);
    } else if (arg->type != SYNTAX_TOKEN) {
        add_word(r, bytes_of_text("1"), arg->type == SYNTAX_KEY);
    }
}

static void add_arg(struct request *r, const struct syntax_arg *arg)
{
    if (arg->optional && (r->is_shortest || chance_draw(&r->seed) % 2 == 0))
        return;
    for (size_t i = 0, times = arg->multiple ? 1 + chance_draw(&r->seed) % 2 : 1; i < times; i++) {
        if (arg->token.len > 0 && (i == 0 || arg->multiple_token))
            add_word(r, arg->token, false);
        add_value(r, arg);
    }
}

static void make_request(const struct command_row *row, struct request *r)
{
    static const char *const counts[] = {"0", "1", "2"};
    struct syntax syntax;
    if (!syntax_parse(row->syntax, &syntax))
        fail_msg("the syntax of %s is malformed", row->name);
    r->n = r->n_keys = 0;
    add_word(r, bytes_at(row->name, strcspn(row->name, "|")), false);
    if (command_row_is_sub(row))
        add_word(r, bytes_of_text(strchr(row->name, '|') + 1), false);
    for (const struct syntax_arg *arg = syntax.args; arg != NULL; arg = arg->next)
        add_arg(r, arg);
    if (row->key_count_at > 0)
        r->words[row->key_count_at] = bytes_of_text(counts[r->n_keys - (row->first_key > 0)]);
}

static bool row_has_key_at(const struct command_row *row, const struct request *r, size_t i)
{
    size_t first = (size_t)row->first_key, count_at = (size_t)row->key_count_at;
    if (row->streams_from > 0) {
        size_t n = command_stream_keys(r->words, r->n, &first);
        return n == r->n_keys ? i >= first && i < first + n : r->is_key[i]; /* The notation cannot pair keys and IDs. */
    }
    if (count_at > 0 && i > count_at)
        return i <= count_at + r->n_keys - (first > 0);
    return first > 0 && i >= first && i <= command_row_last_key(row, r->n) && (i - first) % (size_t)row->key_step == 0;
}

/* The values are arbitrary, so an encoder may reject them, but it must not report a syntax or arity error. */
static void check_request(const struct command_row *row, const struct request *r)
{
    static const struct config limits = {.max_key_bytes = 1000, .max_value_bytes = 1000};
    struct encoding e = {.who = "", .level = LEVEL_NEWEST};
    const struct command_row *found;
    if (commands_match(r->words, r->n) != row)
        fail_msg("the syntax of %s allows %zu words, but its arity is %d", row->name, r->n, row->arity);
    for (size_t i = 0; i < r->n; i++)
        if (r->is_key[i] != row_has_key_at(row, r, i))
            fail_msg("the syntax and the key positions of %s differ at argument %zu", row->name, i);
    bool has_dependent_options =
        row->syntax != NULL && (strstr(row->syntax, "WEIGHTS") || strstr(row->syntax, "BYLEX"));
    if (!has_dependent_options && commands_prepare(&limits, r->words, r->n, &e, &found) == PREPARED_REFUSED &&
        (strstr(e.error, "ERR syntax error") != NULL || strstr(e.error, "wrong number of arguments") != NULL))
        fail_msg("%s rejects a request that its syntax allows: %s", row->name, e.error);
}

TEST(each_syntax_agrees_with_its_row)
{
    size_t n_rows;
    struct request r = {.seed = 1};
    commands_init();
    const struct command_row *rows = commands_table(&n_rows);
    for (const struct command_row *row = rows; row < rows + n_rows; row++) {
        size_t fewest = WORDS_MAX;
        if ((row->flags & ROW_CONTAINER) != 0)
            continue;
        for (int i = 0; i < SAMPLES; i++) {
            r.is_shortest = i % 4 == 0; /* Its alternatives are still chosen at random. */
            make_request(row, &r);
            check_request(row, &r);
            fewest = r.n < fewest ? r.n : fewest;
        }
        if (row->arity < 0 && fewest != (size_t)-row->arity)
            fail_msg("the syntax of %s needs %zu words, but its arity is %d", row->name, fewest, row->arity);
    }
}

/* The error for an unknown subcommand recommends HELP. */
TEST(each_command_has_help)
{
    size_t n_rows;
    commands_init();
    const struct command_row *rows = commands_table(&n_rows);
    for (const struct command_row *row = rows; row < rows + n_rows; row++) {
        if (strlen(row->summary) == 0 || strlen(row->summary) > SUMMARY_LEN_MAX)
            fail_msg("the summary of %s must have 1 to %d characters", row->name, SUMMARY_LEN_MAX);
        if ((row->flags & ROW_CONTAINER) != 0 && commands_find_sub(row, "help", 4) == NULL)
            fail_msg("%s has no HELP subcommand", row->name);
    }
}

int main(void)
{
    return unit_run(NULL, NULL);
}
