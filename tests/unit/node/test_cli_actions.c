/* test_cli_actions.c - expands request templates, including those of all rows in the table of commands. */
#include "node/cli/base/action.h"
#include "node/cli/commands.h"
#include "node/cli/jobs/job_call.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#define ARGS_MAX 9

/* The rows whose `run` or `prepare` function requires more than args_min and no options. */
static const struct {
    const char *row;
    int n_args;
    const char *options;
} guarded[] = {{"lock extend", 1, "owner ttl"}, {"lock release", 1, "owner"}, {"lock break", 1, ""},
               {"queue resume", 1, ""},         {"schedule resume", 1, ""},   {"versions keep", 1, ""}};

/* Expansion alone would not find a wrong name in brackets, because it omits those words. */
static void check_names(const struct ctl *ctl, const char *text, int args_max)
{
    for (const char *at = text; (at = strchr(at, '$')) != NULL; at++) {
        char name[32] = "";
        sscanf(at, "$%31[0-9A-Za-z-]", name);
        bool is_argument = name[0] >= '1' && name[0] <= '0' + args_max && name[1] == '\0';
        bool is_value = (strcmp(name, "VALUE") == 0 || strcmp(name, "TYPE") == 0) && ctl->action->prepare != NULL;
        if (!is_argument && !is_value && !ctl_accepts(ctl->command, ctl->verb, name))
            fail_msg("$%s has no value in \"%s\"", name, text);
    }
}

/* `given` lists the names of the options that are given. NULL means all. */
static void expand(struct ctl ctl, int n_args, const char *given)
{
    struct command_line line = {0};
    struct buf message = {0};
    struct ctl_request request;
    assert_true(options_declare(&line, ctl.verb != NULL ? ctl.verb->options : ctl.command->options));
    for (struct option_slot *slot = line.slots; slot < line.slots + line.n_slots; slot++) {
        slot->is_given = given == NULL || strstr(given, slot->name) != NULL;
        slot->text = slot->is_given ? "1" : NULL;
    }
    ctl.options = &line;
    ctl.argc = n_args + (ctl.verb != NULL);
    ctl.argv = (char * [ARGS_MAX + 1]){"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
    ctl.value = &(struct buf){.text = "value", .len = 5};
    action_request(&ctl, &request);
    assert_true(request.argc > 0);
    assert_true(ctl.action->none == NULL || ctl_expand_message(&ctl, ctl.action->none, &message));
    buf_release(&message);
    options_release(&line);
}

/* A missing field would crash the CLI, perhaps after a write has been sent. */
static void check_fields(const struct ctl *ctl)
{
    const struct ctl_action *action = ctl->action;
    const char *template = action->read != NULL ? action->read : action->write;
    enum ctl_exit (*run)(struct ctl *) = ctl->verb != NULL ? ctl->verb->run : ctl->command->run;
    assert_true((action->read != NULL) != (action->write != NULL));
    assert_non_null(run);
    assert_non_null(ctl->verb != NULL ? ctl->verb->help.summary : ctl->command->help.summary);
    assert_true(run != action_run || action->print != NULL);
    assert_true(action->print != action_print_integer || action->json_name != NULL);
    assert_true(ctl->command->run != job_run_verb || action->prepare != action_expand_name);
    for (const char *at = template; (at = strchr(at, '$')) != NULL; at++)
        assert_true(at > template && (at[-1] == ' ' || at[-1] == '[')); /* A placeholder is a whole word. */
}

static void check_row(struct ctl ctl, int args_min, int args_max)
{
    const struct ctl_action *action = ctl.action;
    const char *required = "";
    char row[64];
    if (action == NULL)
        return;
    snprintf(row, sizeof row, "%s %s", ctl.command->name, ctl.verb != NULL ? ctl.verb->name : "");
    print_message("%s\n", row); /* An assertion in request.c does not name the row. */
    for (size_t i = 0; i < countof(guarded); i++) {
        if (strcmp(guarded[i].row, row) == 0) {
            args_min = guarded[i].n_args;
            required = guarded[i].options;
        }
    }
    args_max = args_max < ARGS_MAX ? args_max : ARGS_MAX;
    check_fields(&ctl);
    check_names(&ctl, action->read != NULL ? action->read : action->write, args_max);
    check_names(&ctl, action->none != NULL ? action->none : "", args_max);
    expand(ctl, args_min, required);
    expand(ctl, args_min, NULL);
    expand(ctl, args_max, required);
    expand(ctl, args_max, NULL);
}

static void every_row_expands(void **state)
{
    (void)state;
    for (size_t i = 0; i < n_commands; i++) {
        const struct ctl_command *c = commands[i];
        const struct ctl_verb *v;
        check_row((struct ctl){.command = c, .action = c->action}, c->args_min, c->args_max);
        for (size_t j = 0; (v = verb_at(c, j)) != NULL; j++)
            check_row((struct ctl){.command = c, .verb = v, .action = v->action}, v->args_min, v->args_max);
    }
}

static void assert_words(const struct ctl_request *r, struct bytes expected)
{
    struct buf words = {0};
    for (int i = 0; i < r->argc; i++) {
        buf_append(&words, r->argv[i], r->lens[i]);
        buf_append(&words, "|", 1);
    }
    assert_int_equal(words.len, expected.len);
    assert_memory_equal(words.base, expected.base, expected.len);
    buf_release(&words);
}

static void a_value_is_one_word_and_only_a_missing_one_is_omitted(void **state)
{
    (void)state;
    const struct ctl *ctl = &(struct ctl){.argc = 2, .argv = (char *[]){"$2 [%s]", ""}};
    assert_words(NEW_READ(ctl, "GET $1 [A $2] [B $3] C"), bytes_of_text("GET|$2 [%s]|A||C|"));
    assert_words(NEW_READ(ctl, "[A $3 %d] [%s] B %d", 1, ctl->argv[1], -2), bytes_of_text("|B|-2|"));
    assert_words(NEW_WRITE(ctl, "%.*s %.*s", 3, "a\0b", 0, "c"), bytes_at("a\0b||", 5));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_value_is_one_word_and_only_a_missing_one_is_omitted),
                                       cmocka_unit_test(every_row_expands)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
