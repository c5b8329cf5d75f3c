/* dispatch.c - dispatches a command line, and turns errors into exit statuses. */
#include "node/cli/dispatch.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/process_title.h"
#include "node/cli/base/variables.h"
#include "node/cli/cluster/cmd_status.h"
#include "node/cli/help.h"
#include "node/cli/process/pool.h"
#include "node/cli/suggest.h"
#include "node/cli/users/user_compare.h"
#include "store/base/terminal.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Returns the first given option that the verb, or else the command, does not accept. */
static const char *find_foreign_option(const struct ctl_command *command, const struct ctl_verb *verb,
                                       const struct command_line *o)
{
    for (const struct option_slot *slot = o->slots; slot < o->slots + o->n_slots; slot++)
        if (slot->is_given && !ctl_accepts(command, verb, slot->name))
            return slot->name;
    return NULL;
}

static bool check_usage(const struct ctl_command *command, const struct command_line *o)
{
    int n = o->argc - 1;
    const char *option = find_foreign_option(command, NULL, o);
    if (option != NULL) {
        ctl_say(CTL_USAGE, "'%s' does not accept --%s; see 'holdfast help %s'", command->name, option, command->name);
        return false;
    }
    if (n < command->args_min || n > command->args_max) {
        ctl_usage(command, find_verb(command, o->argv[1]));
        return false;
    }
    return true;
}

/* Follows a usage error of a known command. With "--", the word after `lock` is the name of a lock. */
static void suggest_correction(const struct ctl_command *command, const struct command_line *o)
{
    const struct ctl_verb *verb = find_verb(command, o->argv[1]);
    const char *option = find_foreign_option(command, o->n_before < 0 || command->usage == NULL ? verb : NULL, o);
    if (option != NULL)
        suggest_option(o, command, verb, option);
    else if (command->verbs != NULL && verb == NULL && o->argc > 1 && (command->usage == NULL || o->n_before < 0))
        suggest_command(command->name, o->argv[1]);
}

/* ONCE accepts the writes of all commands for keys, locks and jobs. Those of administration it rejects. */
static bool writes_once(const struct ctl_command *command)
{
    return command->group <= GROUP_JOBS && !command->has_no_session;
}

static enum ctl_exit run_with_client(const struct ctl_command *command, struct ctl *ctl)
{
    enum ctl_exit status = CTL_OK;
    ctl->client = writes_once(command) ? ctl_open_writer(ctl, &status) : ctl_open(ctl, 0, command->timeout_ms, &status);
    if (ctl->client != nullptr)
        status = command->run(ctl);
    client_close(ctl->client);
    return status;
}

static enum ctl_exit run_command(struct command_line *o, const struct server_code *server)
{
    const struct ctl_command *command = find_command(o->argv[0]);
    if (command == NULL)
        return unknown_command(o->argv[0], o->argv[1]);
    if (option_given(o, "help")) {
        print_command_help(command, o->argv[1]);
        return CTL_OK;
    }
    if (!command->help.is_offline && (variables_read(o) != CTL_OK || variables_read_fences(o, command) != CTL_OK))
        return CTL_USAGE;
    struct ctl ctl = {.command = command,
                      .options = o,
                      .timeout_ms = effective_timeout_ms(o, command->timeout_ms),
                      .argc = o->argc - 1,
                      .argv = o->argv + 1,
                      .server = server,
                      .action = command->action};
    enum ctl_exit status = CTL_USAGE;
    status_note_users = user_note_differences;
    bool has_namespace = ctl_accepts(command, find_verb(command, o->argv[1]), "namespace");
    if (check_usage(command, o) && ctl_check_prefix(option_text(o, "prefix")) == CTL_OK &&
        (!has_namespace || namespace_select(o) == CTL_OK))
        status = command->is_local ? command->run(&ctl) : run_with_client(command, &ctl);
    if (status == CTL_USAGE)
        suggest_correction(command, o);
    return status;
}

static enum ctl_exit run(struct command_line *o, const struct server_code *server)
{
    if (option_given(o, "version")) {
        puts("holdfast " HOLDFAST_VERSION);
        return CTL_OK;
    }
    if (o->argc > 0)
        return run_command(o, server);
    if (!option_given(o, "help")) {
        fputs("Usage: holdfast [OPTION...] COMMAND [ARGUMENT...]\nRun 'holdfast help' for a list of commands.\n",
              stderr);
        return CTL_USAGE;
    }
    print_help();
    return CTL_OK;
}

static bool declare_options_of(struct command_line *line, const struct ctl_command *command)
{
    const struct ctl_verb *v;
    for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
        if (!options_declare(line, v->options))
            return false;
    return options_declare(line, command->options);
}

/* `words` are the arguments before the option. Its value is not repeated, because it may be a password. */
static enum ctl_exit reject_option(const struct command_line *line, char *const words[2])
{
    char name[64];
    const char *word = line->unknown_option;
    const struct ctl_command *command = find_command(words[0]);
    const struct ctl_verb *verb = command != NULL ? find_verb(command, words[1]) : NULL;
    if (line->invalid_option != NULL && command != NULL && !ctl_accepts(command, verb, line->invalid_option))
        suggest_option(line, command, verb, line->invalid_option); /* Such as --for, given for --force. */
    if (word == NULL)
        return CTL_USAGE;
    if (words[0] != NULL && command == NULL && resembles_command(words[0], words[1]))
        return unknown_command(words[0], words[1]);
    word += strspn(word, "-");
    snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
    if (line->unknown_letter != 0)
        ctl_say(CTL_USAGE, "unknown option -%c; try --help", line->unknown_letter);
    else
        ctl_say(CTL_USAGE, "unknown option --%s; try --help", name);
    suggest_option(line, command, verb, name);
    return CTL_USAGE;
}

/* Finding the command's name needs the options of all commands. The rows of that command and of its verb are then
 * declared again, so that they decide which values are valid. */
static enum ctl_exit parse(struct command_line *line, char **argv)
{
    char *words[2];
    bool ok = options_declare(line, global_options) && options_declare(line, output_options);
    for (size_t i = 0; ok && i < n_commands; i++)
        ok = declare_options_of(line, commands[i]);
    if (!ok)
        return ctl_say(CTL_UNAVAILABLE, "out of memory");
    if (!options_peek(line, argv, words))
        return reject_option(line, words);
    const struct ctl_command *command = find_command(words[0]);
    if (command != NULL) {
        const struct ctl_verb *verb = find_verb(command, words[1]);
        options_declare(line, output_options); /* A command can have its own --output. */
        declare_options_of(line, command);
        options_declare(line, verb != NULL ? verb->options : NULL);
    }
    return options_parse(line, argv, command != NULL ? command->ends_options : NULL) ? CTL_OK
                                                                                     : reject_option(line, words);
}

/* The command, its verb, and the name of the key, lock, queue or file. The bridge also shows whom it serves. */
static size_t count_public_words(const struct command_line *line)
{
    const struct ctl_command *command = line->argc > 0 ? find_command(line->argv[0]) : nullptr;
    if (command == nullptr)
        return 0;
    return find_verb(command, line->argv[1]) != nullptr || strcmp(command->name, "bridge") == 0 ? 3 : 2;
}

int dispatch_command_line(int argc, char **argv, const struct server_code *server)
{
    struct command_line line = {0};
    terminal_guard();
    char **copy = process_title_copy(argc, argv);
    enum ctl_exit status =
        copy != nullptr ? parse(&line, copy + (argc > 0)) : ctl_say(CTL_UNAVAILABLE, "out of memory");
    process_title_set(argc, argv, line.argv, status == CTL_OK ? count_public_words(&line) : 0);
    if (getpid() == 1) /* The first process of a container is immune to signals that it does not handle. */
        pool_begin(1);
    if (status == CTL_OK)
        status = loss_final_status(run(&line, server));
    options_release(&line);
    if (fflush(stdout) != 0 || ferror(stdout))
        return ctl_say(CTL_OUTPUT, "cannot write to standard output");
    return status;
}
