/* completion.c - prints the completion script for bash and zsh from the tables of commands and options. */
#include "node/cli/commands.h"
#include "node/settings/config.h"

#include <stdio.h>
#include <string.h>

/* Prints the options of the command and its verbs, each once. */
static void print_options(const struct command_line *line, const struct ctl_command *command)
{
    for (size_t i = 0, n = 0; i < line->n_slots; i++)
        if (ctl_accepts(command, NULL, line->slots[i].name))
            printf("%s--%s", n++ > 0 ? " " : "", line->slots[i].name);
}

static void print_settings(void)
{
    const struct config_setting *setting;
    fputs("; [ \"$COMP_CWORD\" -le $((at + 1)) ] || words+='", stdout);
    for (size_t i = 0; (setting = config_setting_at(i)) != nullptr; i++)
        printf(" %s", config_setting_name(setting));
    putchar('\'');
}

static void print_words_of(const struct command_line *line, const struct ctl_command *command)
{
    printf("    %s) words='", command->name);
    print_options(line, command);
    putchar('\'');
    if (command->verbs != NULL || command->choices != NULL) {
        fputs("; [ \"$COMP_CWORD\" -ne $((at + 1)) ] || words+='", stdout);
        const struct ctl_verb *v;
        for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
            printf(" %s", v->name);
        printf("%s%s'", command->choices != NULL ? " " : "", command->choices != NULL ? command->choices : "");
    }
    if (strcmp(command->name, "config") == 0)
        print_settings();
    puts(" ;;");
}

static void print_commands(const char *between)
{
    for (size_t i = 0; i < n_commands; i++)
        printf("%s%s", i > 0 ? between : "", commands[i]->name);
}

/* The command need not come first: options may stand before it. While there is none, one is offered. */
static void print_completion(const struct command_line *line)
{
    fputs("_holdfast() {\n  local words= word=${COMP_WORDS[COMP_CWORD]} at=1\n"
          "  while [ \"$at\" -lt \"$COMP_CWORD\" ]; do\n    case \"${COMP_WORDS[at]}\" in ",
          stdout);
    print_commands("|");
    puts(") break ;; esac\n    at=$((at + 1))\n  done\n  case \"${COMP_WORDS[at]}\" in");
    for (size_t i = 0; i < n_commands; i++)
        print_words_of(line, commands[i]);
    fputs("  esac\n  if [ \"$at\" -eq \"$COMP_CWORD\" ] || [ \"${COMP_WORDS[at]}\" = help ]; then\n    words='",
          stdout);
    print_commands(" ");
    fputs("'\n    case \"$word\" in -*) words='", stdout);
    print_options(line, &(struct ctl_command){0});
    fputs(
        "' ;; esac\n  fi\n"
        "  case \"${COMP_WORDS[COMP_CWORD - 1]}\" in\n"
        "    -o | --output) words='table json' ;;\n"
        "    --type) words='str int float bool json' ;;\n"
        "    --missed) words='last all skip' ;;\n"
        "    --state) words='waiting delayed active done dead canceled'\n"
        "      [ \"${COMP_WORDS[at]}\" != workflow ] || words='pending running idle stopped done failed canceled' ;;\n"
        "  esac\n"
        "  COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n}\ncomplete -o default -F _holdfast holdfast\n",
        stdout);
}

/* Both shells run one function; zsh has bash's way of asking for one. */
static enum ctl_exit cmd_completion(struct ctl *ctl)
{
    bool is_zsh = strcmp(ctl->argv[0], "zsh") == 0;
    if (!is_zsh && strcmp(ctl->argv[0], "bash") != 0)
        return ctl_usage(ctl->command, NULL);
    if (is_zsh)
        puts("autoload -U +X bashcompinit && bashcompinit");
    print_completion(ctl->options);
    return CTL_OK;
}

// clang-format off
const struct ctl_command completion_command = {
    .name = "completion", .usage = "bash|zsh", .group = GROUP_OTHER, .run = cmd_completion, .args_min = 1,
    .args_max = 1, .is_local = true, .choices = "bash zsh",
    .help = {
        .summary = "Print the completion script for bash or zsh",
        .is_offline = true,
        .examples = "source <(holdfast completion bash)",
        .exits = "0\tThe script was printed."}};
// clang-format on
