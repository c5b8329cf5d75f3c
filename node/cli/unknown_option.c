/* unknown_option.c - finds what to use instead of an option: its full name, a variable, a similar option, or another
 * command. */
#include "node/cli/commands.h"
#include "node/cli/suggest.h"
#include <stdcountof.h>
#include <string.h>

#define CLOSEST_MAX 3
#define OWNERS_MAX 6
#define USE_PASSWORD "Set HOLDFAST_PASSWORD or HOLDFAST_PASSWORD_FILE, or use a client profile."
#define USE_CA "Set HOLDFAST_CA, which enables TLS, or use a client profile."
#define USE_CERT "Set HOLDFAST_CERT and HOLDFAST_KEY, or use a client profile."
#define USE_PROFILE "Set HOLDFAST_PROFILE to the path of the client profile."

/* Options of other tools that are environment variables here, and options that no longer exist. */
static const struct {
    const char *option, *advice;
} replacements[] = {
    {"password", USE_PASSWORD},
    {"password-file", USE_PASSWORD},
    {"pass", USE_PASSWORD},
    {"a", USE_PASSWORD},
    {"token", USE_PASSWORD},
    {"tls", USE_CA},
    {"ca", USE_CA},
    {"cacert", USE_CA},
    {"ca-file", USE_CA},
    {"cert", USE_CERT},
    {"key", USE_CERT},
    {"profile", USE_PROFILE},
    {"config", USE_PROFILE},
    {"context", USE_PROFILE},
    {"from-step", "A run never repeats a finished step. To continue a stopped run, omit the option.\n"
                  "To do the work again, cancel the run, and start a run with a new ID."},
};

struct closest {
    const char *typed;
    unsigned distance;
    size_t n;
    const char *names[CLOSEST_MAX];
};

static void search_table(struct closest *c, const struct option_row *table)
{
    for (const struct option_row *row = table; row != NULL && row->name != NULL; row++) {
        unsigned distance = word_distance(c->typed, row->name);
        if (distance == WORD_UNRELATED && c->typed[0] != '\0' && strncmp(c->typed, row->name, strlen(c->typed)) == 0)
            distance--; /* A letter, which may be the initial of the option. */
        if (distance < c->distance) {
            c->distance = distance;
            c->n = 0;
        }
        bool is_new = distance == c->distance && distance < WORD_UNRELATED && c->n < CLOSEST_MAX;
        for (size_t i = 0; i < c->n; i++)
            is_new &= strcmp(c->names[i], row->name) != 0;
        if (is_new)
            c->names[c->n++] = row->name;
    }
}

static void search_command(struct closest *c, const struct ctl_command *command, const struct ctl_verb *verb)
{
    const struct ctl_verb *v;
    search_table(c, command->has_json ? output_options : NULL);
    search_table(c, verb != NULL ? verb->options : command->options);
    for (size_t i = 0; verb == NULL && command->usage == NULL && (v = verb_at(command, i)) != NULL; i++)
        search_table(c, v->options);
}

static void print_owner(size_t *n, const char *option, const char *command, const char *verb)
{
    if (*n == 0)
        fprintf(stderr, "--%s is an option of", option);
    if (*n < OWNERS_MAX)
        fprintf(stderr, "%s '%s%s%s'", *n > 0 ? "," : "", command, verb[0] != '\0' ? " " : "", verb);
    ++*n;
}

/* Returns false if no command has the option. */
static bool print_owners(const char *option)
{
    const struct ctl_verb *v;
    size_t n = 0;
    for (size_t c = 0; c < n_commands; c++) {
        if (options_find(commands[c]->options, option) != NULL)
            print_owner(&n, option, commands[c]->name, "");
        for (size_t i = 0; (v = verb_at(commands[c], i)) != NULL; i++)
            if (options_find(v->options, option) != NULL)
                print_owner(&n, option, commands[c]->name, v->name);
    }
    if (n > 0)
        fputs(n > OWNERS_MAX ? " and others.\n" : ".\n", stderr);
    return n > 0;
}

static const char *find_replacement(const char *typed)
{
    for (size_t i = 0; i < countof(replacements); i++)
        if (strcmp(typed, replacements[i].option) == 0)
            return replacements[i].advice;
    return NULL;
}

/* Returns false if `typed` abbreviates no option of the command. */
static bool print_full_names(const struct command_line *line, const struct ctl_command *command,
                             const struct ctl_verb *verb, const char *typed)
{
    size_t len = strlen(typed), n = 0;
    for (const struct option_slot *slot = line->slots; len > 0 && slot < line->slots + line->n_slots; slot++) {
        bool is_longer = strncmp(slot->name, typed, len) == 0 && slot->name[len] != '\0';
        if (is_longer && (command == NULL || ctl_accepts(command, verb, slot->name)))
            fprintf(stderr, "%s--%s", n++ == 0 ? "Options cannot be abbreviated. Did you mean " : " or ", slot->name);
    }
    if (n > 0)
        fputs("?\n", stderr);
    return n > 0;
}

void suggest_option(const struct command_line *line, const struct ctl_command *command, const struct ctl_verb *verb,
                    const char *typed)
{
    struct closest c = {typed, WORD_UNRELATED};
    const char *replacement = find_replacement(typed);
    bool may_be_abbreviated = line->unknown_letter == 0 && (command != NULL || replacement == NULL);
    if (may_be_abbreviated && print_full_names(line, command, verb, typed))
        return;
    if (replacement != NULL) {
        fprintf(stderr, "%s\n", replacement);
        return;
    }
    if (command != NULL && command->has_json && strcmp(typed, "json") == 0) {
        fputs("Did you mean --output json?\n", stderr);
        return;
    }
    search_table(&c, global_options);
    for (size_t i = 0; i < n_commands; i++)
        if (command == NULL || command == commands[i])
            search_command(&c, commands[i], verb);
    if (c.distance > 1 && print_owners(typed))
        return;
    for (size_t i = 0; i < c.n; i++)
        fprintf(stderr, "%s--%s%s", i == 0 ? "Did you mean " : " or ", c.names[i], i + 1 == c.n ? "?\n" : "");
}
