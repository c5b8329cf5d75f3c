/* help.c - prints the help pages from the tables of commands and options. */
#include "node/ctl/help.h"

#include <stdio.h>

static void print_exit_status(void)
{
    puts("Exit status:\n"
         "  0  done\n"
         "  1  no such key, or the condition was not met; of status and check: something is wrong\n"
         "  2  the command line is wrong\n"
         "  3  the cluster is unavailable; nothing was done\n"
         "  4  the outcome is unknown: it may or may not have been done\n"
         "  5  refused by the cluster\n"
         "  6  what answered is not a Holdfast node\n"
         "  7  the output could not be written\n"
         "  8  a file, directory or source that was named cannot be used; nothing was done\n"
         "'holdfast help lock' has those of a command that runs under a lock.");
}

void print_help(void)
{
    puts("Usage: holdfast [OPTION...] COMMAND [ARGUMENT...]\n"
         "The command line of a Holdfast cluster.\n\n"
         "Commands:");
    for (size_t i = 0; i < n_commands; i++) {
        char left[40];
        snprintf(left, sizeof left, "%s %s", commands[i].name, commands[i].usage);
        printf("  %-24s  %s\n", left, commands[i].help);
    }
    puts("\nOptions of every command:");
    options_print(OPTION_EVERYWHERE);
    puts("");
    print_exit_status();
}

void print_command_help(const struct command *command)
{
    printf("Usage: holdfast [OPTION...] %s%s%s\n%s.\n", command->name, command->usage[0] != '\0' ? " " : "",
           command->usage, command->help);
    if (command->more != NULL)
        printf("%s\n", command->more);
    puts("\nOptions:");
    options_print(command->options);
    options_print(OPTION_EVERYWHERE);
    if (!command->is_local)
        printf("Without --timeout it tries for %g s.\n",
               (command->timeout_ms != 0 ? command->timeout_ms : CLIENT_TIMEOUT_MS_DEFAULT) / 1000.0);
}

enum ctl_exit cmd_help(struct ctl *ctl)
{
    if (ctl->argc == 0) {
        print_help();
        return CTL_OK;
    }
    const struct command *command = find_command(ctl->argv[0]);
    if (command == NULL)
        return CTL_USAGE;
    print_command_help(command);
    return CTL_OK;
}
