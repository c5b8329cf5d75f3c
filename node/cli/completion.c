/* completion.c - prints the completion script for bash and zsh from the tables of commands and options. */
#include "node/cli/commands.h"

#include <stdio.h>
#include <string.h>

static void print_words_of(const struct ctl_command *command)
{
    char names[512];
    options_names(command_options(command) | OPTION_EVERYWHERE, names, sizeof names);
    printf("    %s) words='%s'", command->name, names);
    if (command->verbs != NULL || command->choices != NULL) {
        fputs("; [ \"$COMP_CWORD\" -ne $((at + 1)) ] || words+='", stdout);
        for (const struct ctl_verb *v = command->verbs; v != NULL && v->name != NULL; v++)
            printf(" %s", v->name);
        printf("%s%s'", command->choices != NULL ? " " : "", command->choices != NULL ? command->choices : "");
    }
    puts(" ;;");
}

static void print_commands(const char *between)
{
    for (size_t i = 0; i < n_commands; i++)
        printf("%s%s", i > 0 ? between : "", commands[i].name);
}

/* The command need not come first: options may stand before it. While there is none, one is offered. */
static void print_completion(void)
{
    char names[512];
    options_names(OPTION_EVERYWHERE, names, sizeof names);
    fputs("_holdfast() {\n  local words= word=${COMP_WORDS[COMP_CWORD]} at=1\n"
          "  while [ \"$at\" -lt \"$COMP_CWORD\" ]; do\n    case \"${COMP_WORDS[at]}\" in ",
          stdout);
    print_commands("|");
    puts(") break ;; esac\n    at=$((at + 1))\n  done\n  case \"${COMP_WORDS[at]}\" in");
    for (size_t i = 0; i < n_commands; i++)
        print_words_of(&commands[i]);
    fputs("  esac\n  if [ \"$at\" -eq \"$COMP_CWORD\" ] || [ \"${COMP_WORDS[at]}\" = help ]; then\n    words='",
          stdout);
    print_commands(" ");
    printf(
        "'\n    case \"$word\" in -*) words='%s' ;; esac\n  fi\n"
        "  case \"${COMP_WORDS[COMP_CWORD - 1]}\" in\n"
        "    -o | --output) words='table json' ;;\n"
        "    --type) words='str int float bool json' ;;\n"
        "    --missed) words='last all skip' ;;\n"
        "    --state) words='waiting delayed active done dead canceled'\n"
        "      [ \"${COMP_WORDS[at]}\" != workflow ] || words='pending running idle stopped done failed canceled' ;;\n"
        "  esac\n"
        "  COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n}\ncomplete -o default -F _holdfast holdfast\n",
        names);
}

/* Both shells run one function; zsh has bash's way of asking for one. */
enum ctl_exit cmd_completion(struct ctl *ctl)
{
    bool is_zsh = strcmp(ctl->argv[0], "zsh") == 0;
    if (!is_zsh && strcmp(ctl->argv[0], "bash") != 0)
        return ctl_usage(ctl->command, NULL);
    if (is_zsh)
        puts("autoload -U +X bashcompinit && bashcompinit");
    print_completion();
    return CTL_OK;
}
