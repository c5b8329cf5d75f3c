/* options.h - splits a command line into options and arguments, as the commands' option tables describe them.
 *
 * Options may appear anywhere, even before the command's name. Options with the same name must therefore agree on their
 * letter and on whether they take a value. A number such as -5 is an argument, and so is everything after "--".
 * Names cannot be abbreviated, so a new option never changes the meaning of a script. */
#pragma once
#include "store/base/duration.h"

enum option_kind {
    OPTION_TEXT,     /* Also the kind of an option without a value. */
    OPTION_INTEGER,  /* From `min` to `max`. */
    OPTION_DURATION, /* Its number is in milliseconds. */
    OPTION_DURATION_OR_ZERO,
    OPTION_WAIT, /* A duration, zero, or "forever", whose number is INT64_MAX. */
};

struct option_row {
    const char *name;
    const char *value; /* The placeholder in the help. NULL: it takes no value. In brackets: the value is optional. */
    enum option_kind kind;
    int64_t min, max;
    const char *help;

    /* The other fields are optional. */
    char letter;
    bool (*is_valid)(const char *text); /* A further check of the value. */
    const char *expected;               /* Describes a valid value in errors (default: from the kind and range). */
    const char *value_of;               /* --NAME is short for --VALUE_OF NAME. */
    const char *only_one;               /* Of the options that have this text, one may be given, and only once. */
};

// clang-format off
/* A table of options, in the order of the help. */
#define OPTIONS(...) (const struct option_row[]){__VA_ARGS__, {NULL}}

/* Rows that commands in several directories have. */
#define OPTION_DATABASE {"database", "N", .letter = 'd', \
    .help = "Use database N, from 0 to 15 (default: HOLDFAST_DATABASE, or 0)."}
#define OPTION_DRY_RUN {"dry-run", .help = "Check the request, but change nothing."}
#define OPTION_YES {"yes", .letter = 'y', .help = "Do not ask for confirmation."}
#define OPTION_TTL(text) {"ttl", "TIME", OPTION_DURATION, .help = (text)}
#define OPTION_TYPE_AND_JSON(what) \
    {"type", "TYPE", .help = "Store " what " as str, int, float, bool or json, or without a type as raw " \
                             "(default: json for a JSON object or array, and otherwise raw)."}, \
    {"json", .value_of = "type", .help = "The same as '--type json'."}
#define OPTION_PREFIX_AND_MATCH \
    {"prefix", "TEXT", .only_one = "--prefix or --match", .help = "Select the keys that start with TEXT."}, \
    {"match", "PATTERN", .only_one = "--prefix or --match", \
     .help = "Select the keys that match a glob pattern, which may use '*', '?' and '[a-z]'."}
// clang-format on

/* The options of every command, and --output for the commands that can print JSON. */
extern const struct option_row global_options[], output_options[];

/* A declared name, and what the command line says about it. */
struct option_slot {
    const char *name;
    const struct option_row *row;
    bool is_given;
    const char *text;
    int64_t number;
    const char **texts; /* Every value, if the option is repeated. */
    size_t n_texts, texts_cap;
};

struct command_line {
    struct option_slot *slots;
    size_t n_slots, slots_cap;
    int argc;     /* The command's name and its arguments. */
    char **argv;  /* Ends with NULL. */
    int n_before; /* The number of arguments before the first "--", or -1 if there is none. */

    /* The values that the code for all commands uses. They are NULL or 0 unless given. */
    const char *nodes, *user, *database;
    int64_t timeout_ms;
    bool json;
    int64_t default_timeout_ms, default_ttl_ms; /* These three come from variables.h. */
    const char *session_name;

    const char *unknown_option; /* The word that made parsing fail, with its dashes and value; or NULL. */
    char unknown_letter;        /* The letter in that word, or 0 if the option is a long one. */
    const char *invalid_option; /* The name of the long option whose value made parsing fail, or NULL. */
};

/* ---- For commands. Some table must declare `name`. ---- */

const struct option_slot *option_slot(const struct command_line *line, const char *name);
bool option_given(const struct command_line *line, const char *name);
/* Returns NULL if no value was given. */
const char *option_text(const struct command_line *line, const char *name);
/* Returns all values of an option that can be repeated. */
const char *const *option_texts(const struct command_line *line, const char *name, size_t *ret_n);
/* Returns an integer, a duration in milliseconds, or `fallback` if no value was given. */
int64_t option_number(const struct command_line *line, const char *name, int64_t fallback);

/* Parses a positive duration, and rounds it up to milliseconds. A bare number is in seconds. */
bool options_duration(const char *text, int64_t *ret_ms);
/* The same, or zero. */
bool options_duration_or_zero(const char *text, int64_t *ret_ms);
/* A decimal integer from min to max. */
bool options_integer(const char *text, int64_t min, int64_t max, int64_t *ret);
/* Returns NULL if the table, which may be NULL, has no such row. */
const struct option_row *options_find(const struct option_row *table, const char *name);

/* ---- For main() ---- */

/* Adds a table, which may be NULL, to a line that was zeroed at first. A row replaces an earlier row of its name.
 * Returns false if memory runs out. */
bool options_declare(struct command_line *line, const struct option_row *table);
/* Finds the first two arguments, which select the command and its verb. Those that are missing are NULL.
 * This function and the next return false if the line is invalid. They print the error, unless they set
 * `unknown_option`. */
bool options_peek(struct command_line *line, char **argv, char *ret[2]);
/* Borrows and reorders argv, which lacks the program's name. If ends_options() returns true for the arguments so far,
 * the rest are arguments too. It may be NULL. */
[[nodiscard]] bool options_parse(struct command_line *line, char **argv, bool (*ends_options)(int argc, char **argv));
void options_release(struct command_line *line);
