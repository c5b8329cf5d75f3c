/* help.c - prints the help pages from the tables of commands and options, wrapped to 80 columns. */
#include "node/cli/help.h"
#include "node/cli/suggest.h"
#include "node/settings/help_format.h"

#include <stdio.h>
#include <string.h>

#define EXIT_COLUMN 9 /* Where the description starts, in each kind of list. */
#define COMMAND_COLUMN 14
#define DETAIL_COLUMN 18
#define OPTION_COLUMN 26

static const char *const group_titles[N_GROUPS] = {
    [GROUP_KEYS] = "Key commands",
    [GROUP_COORDINATION] = "Coordination commands",
    [GROUP_JOBS] = "Job commands",
    [GROUP_MONITORING] = "Monitoring commands",
    [GROUP_ADMINISTRATION] = "Administration commands",
    [GROUP_BACKUP] = "Backup and migration commands",
    [GROUP_OTHER] = "Other commands",
};

static const char environment[] =
    "HOLDFAST_PROFILE\tThe client profile, a file with the cluster's addresses, CA and login; or 'none' (default: "
    "~/.config/holdfast/client.conf, then /etc/holdfast/client.conf). Options and the other variables override it.\n"
    "HOLDFAST_NODES\tThe default for --nodes.\n"
    "HOLDFAST_DATABASE\tThe default for --database. It does not apply to export, import, restore and sql.\n"
    "HOLDFAST_NAMESPACE\tThe default for --namespace. Commands without that option, such as backup, export, import, "
    "restore and sql, cover all namespaces.\n"
    "HOLDFAST_TIMEOUT\tThe time for one request, wherever that is 5 s by default. It does not limit a wait.\n"
    "HOLDFAST_SESSION_TTL\tThe default for --ttl of lock, ephemeral and queue work.\n"
    "HOLDFAST_NAME\tThe name that others see for a lock's holder or a worker (default: host name and process ID).\n"
    "HOLDFAST_FENCES\tThe enclosing locks, which fence every write. 'holdfast lock' and the 'execute' functions of the "
    "libraries set it. Pass it on unchanged through sudo, ssh or a container.\n"
    "HOLDFAST_USER\tThe default for --user.\n"
    "HOLDFAST_PASSWORD\tThe password to log in with.\n"
    "HOLDFAST_PASSWORD_FILE\tA file with the password on one line. HOLDFAST_PASSWORD overrides it.\n"
    "HOLDFAST_CA\tThe file with the cluster's CA certificate. Setting it enables TLS. An empty value or an unreadable "
    "file is an error.\n"
    "HOLDFAST_CERT\tThe file with the client certificate, for nodes that require one.\n"
    "HOLDFAST_KEY\tThe file with the client certificate's private key (default: the file in HOLDFAST_CERT).\n"
    "HOLDFAST_OFFLINE\tAny nonempty value but 0 has the effect of --offline on the setup commands.\n"
    "TMPDIR\tThe directory for the temporary files of export, import, restore and sql (default: /var/tmp).\n"
    "NO_COLOR\tAny nonempty value disables colors on a terminal.";

static const char exit_statuses[] =
    "0\tSuccess.\n"
    "1\tThe key, job or other object does not exist, a condition was not met, or a health check found a problem.\n"
    "2\tThe command line is invalid.\n"
    "3\tThe cluster is unavailable. The request was not executed.\n"
    "4\tThe outcome is unknown. The request may or may not have been executed.\n"
    "5\tThe cluster rejected the request or the login.\n"
    "6\tThe server is not a Holdfast node.\n"
    "7\tThe output or a file could not be written.\n"
    "8\tA value, or an input file, directory or source, is unusable. Nothing was changed.\n"
    "9\tA job, batch or workflow did not finish within --timeout.\n"
    "10\tThe condition of an --if option of set or del was not met. Nothing was changed.\n"
    "121-127\tSee 'holdfast help lock' and 'holdfast help queue work'. Any write exits with 122 if an enclosing "
    "lock was lost.\n"
    "128+N\tSignal N ended the command. During an outage, a command tries for about 3 s to release what it holds.";

/* ---- Layout ---- */

/* Each line is a paragraph, or an entry if it has a tab. */
static void print_text(const char *text, int column)
{
    for (const char *line = text; line != NULL; line = ctl_next_line(line)) {
        size_t len = strcspn(line, "\t\n");
        if (line[len] == '\t') {
            help_entry(line, len, line + len + 1, column);
        } else {
            putchar('\n');
            help_paragraph(line, 0);
        }
    }
}

static void print_example_lines(const char *examples)
{
    for (const char *line = examples; line != NULL; line = ctl_next_line(line))
        printf("%*s%.*s\n", HELP_TERM_COLUMN, "", (int)strcspn(line, "\n"), line);
}

/* ---- Options ---- */

static void print_option(const struct option_row *row, const char *description)
{
    char term[48], letter[] = {'-', row->letter, ',', ' ', '\0'};
    snprintf(term, sizeof term, "%s--%s%s%s", row->letter != 0 ? letter : "", row->name, row->value != NULL ? " " : "",
             row->value != NULL ? row->value : "");
    help_entry(term, strlen(term), description, OPTION_COLUMN);
}

static void print_option_table(const struct option_row *table)
{
    for (const struct option_row *row = table; row != NULL && row->name != NULL; row++)
        print_option(row, row->help);
}

static void print_options(const struct ctl_command *command, const struct ctl_help *help,
                          const struct option_row *table)
{
    char timeout[64];
    bool has_output = command->has_json && !help->omits_output;
    bool has_timeout = !help->is_offline && !command->help.is_offline;
    if (table != NULL || has_output || has_timeout)
        puts("\nOptions:");
    print_option_table(table);
    if (has_output)
        print_option_table(output_options);
    snprintf(timeout, sizeof timeout, "Give up after TIME (default: %g s).",
             (command->timeout_ms != 0 ? command->timeout_ms : CLIENT_TIMEOUT_MS_DEFAULT) / 1000.0);
    if (has_timeout)
        print_option(options_find(global_options, "timeout"), help->timeout != NULL ? help->timeout : timeout);
}

/* ---- Pages ---- */

void print_help(void)
{
    puts("Usage: holdfast [OPTION...] COMMAND [ARGUMENT...]");
    print_text("Use and administer a Holdfast cluster. Run 'holdfast help COMMAND' for a command's arguments, options "
               "and examples.",
               0);
    for (enum command_group group = 0; group < N_GROUPS; group++) {
        printf("\n%s:\n", group_titles[group]);
        for (size_t i = 0; i < n_commands; i++)
            if (commands[i]->group == group)
                help_entry(commands[i]->name, strlen(commands[i]->name), commands[i]->help.summary, COMMAND_COLUMN);
    }
    puts("\nGlobal options:");
    print_option_table(global_options);
    print_text("Options may appear before or after the command. Everything after '--' is an argument. TIME is a number "
               "of seconds or has units: 30, 1.5s, 500ms, 5min, 1h30m, '2 days', 1w.",
               0);
    puts("\nEnvironment:");
    print_text(environment, OPTION_COLUMN);
    puts("\nExit status:");
    print_text(exit_statuses, EXIT_COLUMN + HELP_TERM_GAP);
}

static void print_description(const struct ctl_help *help)
{
    printf("\n%s.\n", help->summary);
    print_text(help->details, DETAIL_COLUMN);
}

static void print_ending(const char *exits)
{
    puts("\nExit status:");
    print_text(exits, EXIT_COLUMN);
    puts("\nRun 'holdfast help' for the global options and the other exit statuses.");
}

static void print_verb_page(const struct ctl_command *command, const struct ctl_verb *verb)
{
    print_usage(stdout, command, verb);
    print_description(&verb->help);
    print_options(command, &verb->help, verb->options);
    puts("\nExamples:");
    print_example_lines(verb->help.examples);
    print_ending(verb->help.exits != NULL ? verb->help.exits : command->help.exits);
}

static void print_verbs(const struct ctl_command *command)
{
    puts("\nSubcommands:");
    const struct ctl_verb *v;
    for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
        help_entry(v->name, strlen(v->name), v->help.summary, DETAIL_COLUMN);
    printf("\nRun 'holdfast help %s SUBCOMMAND' for a subcommand's details and options.\n", command->name);
}

static void print_command_page(const struct ctl_command *command)
{
    print_usage(stdout, command, NULL);
    print_description(&command->help);
    if (command->verbs != NULL)
        print_verbs(command);
    if (command->usage != NULL)
        print_options(command, &command->help, command->options);
    puts("\nExamples:");
    print_example_lines(command->help.examples);
    const struct ctl_verb *v;
    for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
        print_example_lines(v->help.examples);
    print_ending(command->help.exits);
}

void print_command_help(const struct ctl_command *command, const char *word)
{
    const struct ctl_verb *verb = find_verb(command, word);
    if (verb != NULL)
        print_verb_page(command, verb);
    else
        print_command_page(command);
}

static enum ctl_exit cmd_help(struct ctl *ctl)
{
    if (ctl->argc == 0) {
        print_help();
        return CTL_OK;
    }
    const struct ctl_command *command = find_command(ctl->argv[0]);
    if (command == NULL)
        return unknown_command(ctl->argv[0], ctl->argv[1]);
    if (ctl->argc > 1 && find_verb(command, ctl->argv[1]) == NULL) {
        ctl_unknown_verb(command->name, ctl->argv[1]);
        suggest_command(command->name, ctl->argv[1]);
        return CTL_USAGE;
    }
    print_command_help(command, ctl->argv[1]);
    return CTL_OK;
}

// clang-format off
const struct ctl_command help_command = {
    .name = "help", .usage = "[COMMAND [SUBCOMMAND]]", .group = GROUP_OTHER, .run = cmd_help, .args_max = 2,
    .is_local = true,
    .help = {
        .summary = "Show the list of commands, or the help of one command",
        .is_offline = true,
        .examples = "holdfast help lock\n"
                    "holdfast help member replace",
        .exits = "0\tThe help was printed.\n"
                 "2\tThe command does not exist."}};
// clang-format on
