/* options.c - parses the command line. There is one slot for each name that any command declares. */
#include "node/cli/base/options.h"
#include "node/cli/base/ctl.h"
#include "store/base/buf.h"
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static bool is_format(const char *text)
{
    return strcmp(text, "table") == 0 || strcmp(text, "json") == 0;
}

// clang-format off
const struct option_row global_options[] = {
    {"nodes", "LIST", .letter = 'n',
     .help = "Connect to these nodes, a comma-separated list of HOST:PORT (default: HOLDFAST_NODES, the client "
             "profile, or ports 7401 to 7403 of 127.0.0.1)."},
    {"user", "NAME", .letter = 'u',
     .help = "Log in as NAME (default: HOLDFAST_USER, or the default user). The password comes from the environment."},
    {"timeout", "TIME", OPTION_DURATION, .letter = 't',
     .help = "Give up after TIME, including retries (default: HOLDFAST_TIMEOUT or 5 s, unless the command's help "
             "gives another value)."},
    {"unfenced",
     .help = "Ignore the enclosing locks, so that a write succeeds even if they were lost. The programs that the "
             "command runs ignore those locks too."},
    {"help", .letter = 'h', .help = "Show the help."},
    {"version", .letter = 'V', .help = "Show the version."},
    {NULL},
};

const struct option_row output_options[] = {
    {"output", "FORMAT", .is_valid = is_format, .expected = "table or json", .letter = 'o',
     .help = "Print 'table' for people or 'json' for programs (default: table)."},
    {NULL},
};
// clang-format on

/* ---- Values ---- */

bool options_duration_or_zero(const char *text, int64_t *ret_ms)
{
    int64_t ns = duration_parse(bytes_of_text(text), SECOND_NS);
    if (ns >= 0)
        *ret_ms = (ns + MILLISECOND_NS - 1) / MILLISECOND_NS;
    return ns >= 0;
}

bool options_duration(const char *text, int64_t *ret_ms)
{
    return options_duration_or_zero(text, ret_ms) && *ret_ms > 0;
}

bool options_integer(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    const char *digits = text + (text[0] == '-');
    size_t len = strlen(digits);
    if (len == 0 || len > 18 || strspn(digits, "0123456789") != len)
        return false;
    *ret = strtoll(text, NULL, 10);
    return *ret >= min && *ret <= max;
}

static bool read_value(const struct option_row *row, const char *text, int64_t *ret)
{
    if (row->is_valid != NULL && !row->is_valid(text))
        return false;
    if (row->kind == OPTION_INTEGER)
        return options_integer(text, row->min, row->max, ret);
    if (row->kind == OPTION_DURATION)
        return options_duration(text, ret);
    if (row->kind == OPTION_WAIT && strcmp(text, "forever") == 0) {
        *ret = INT64_MAX;
        return true;
    }
    return row->kind == OPTION_TEXT || options_duration_or_zero(text, ret);
}

static enum ctl_exit reject_value(const struct option_row *row, const char *text)
{
    char usual[128] = "a positive integer";
    if (row->kind == OPTION_WAIT)
        snprintf(usual, sizeof usual, DURATION_FORMS ", or 'forever'");
    else if (row->kind != OPTION_INTEGER)
        snprintf(usual, sizeof usual, DURATION_FORMS "%s", row->kind == OPTION_DURATION ? ", but not 0" : "");
    else if (row->min != 1 || row->max != INT64_MAX)
        snprintf(usual, sizeof usual, "an integer from %" PRId64 " to %" PRId64, row->min, row->max);
    return ctl_say(CTL_USAGE, "invalid value '%s' for --%s: expected %s", text, row->name,
                   row->expected != NULL ? row->expected : usual);
}

/* ---- Slots ---- */

const struct option_row *options_find(const struct option_row *table, const char *name)
{
    for (const struct option_row *row = table; row != NULL && row->name != NULL; row++)
        if (strcmp(row->name, name) == 0)
            return row;
    return NULL;
}

static struct option_slot *find_name(const struct command_line *line, const char *name, size_t len)
{
    for (size_t i = 0; i < line->n_slots; i++)
        if (strncmp(line->slots[i].name, name, len) == 0 && line->slots[i].name[len] == '\0')
            return &line->slots[i];
    return NULL;
}

static struct option_slot *find_letter(const struct command_line *line, char letter)
{
    for (size_t i = 0; i < line->n_slots; i++)
        if (line->slots[i].row != NULL && line->slots[i].row->letter == letter)
            return &line->slots[i];
    return NULL;
}

static struct option_slot *declared(const struct command_line *line, const char *name)
{
    struct option_slot *slot = find_name(line, name, strlen(name));
    assert(slot != NULL);
    return slot;
}

const struct option_slot *option_slot(const struct command_line *line, const char *name)
{
    return declared(line, name);
}

bool option_given(const struct command_line *line, const char *name)
{
    return declared(line, name)->is_given;
}

const char *option_text(const struct command_line *line, const char *name)
{
    return declared(line, name)->text;
}

const char *const *option_texts(const struct command_line *line, const char *name, size_t *ret_n)
{
    const struct option_slot *slot = declared(line, name);
    *ret_n = slot->n_texts;
    return slot->texts;
}

int64_t option_number(const struct command_line *line, const char *name, int64_t fallback)
{
    const struct option_slot *slot = declared(line, name);
    assert(slot->row->kind != OPTION_TEXT);
    return slot->text != NULL ? slot->number : fallback;
}

static bool needs_value(const struct option_row *row)
{
    return row->value != NULL && row->value[0] != '[';
}

static struct option_slot *add_slot(struct command_line *line, const char *name)
{
    if (!vec_reserve(&line->slots, &line->slots_cap, line->n_slots + 1))
        return NULL;
    line->slots[line->n_slots] = (struct option_slot){name};
    return &line->slots[line->n_slots++];
}

/* Every run declares all tables, so a row that conflicts with another fails at once, whatever the command is. */
bool options_declare(struct command_line *line, const struct option_row *table)
{
    for (const struct option_row *row = table; row != NULL && row->name != NULL; row++) {
        struct option_slot *slot = find_name(line, row->name, strlen(row->name));
        if (slot == NULL && (slot = add_slot(line, row->name)) == NULL)
            return false;
        if (slot->row != NULL) {
            assert(row->letter == slot->row->letter);
            assert(needs_value(row) == needs_value(slot->row));
        } else if (row->letter != 0) {
            assert(find_letter(line, row->letter) == NULL);
        }
        slot->row = row;
    }
    return true;
}

void options_release(struct command_line *line)
{
    for (size_t i = 0; i < line->n_slots; i++)
        free(line->slots[i].texts);
    free(line->slots);
}

/* ---- Parsing. An error repeats only the value of a known option, because other text may be a password. ---- */

struct parser {
    struct command_line *line;
    char **next;
    const char *word; /* The one being parsed. */
    bool is_peeking;  /* The command is not known yet, so values are skipped. */
};

static bool has_one_of(const struct command_line *line, const char *only_one)
{
    for (const struct option_slot *s = line->slots; s < line->slots + line->n_slots; s++)
        if (s->is_given && s->row->only_one != NULL && strcmp(s->row->only_one, only_one) == 0)
            return true;
    return false;
}

/* `text` is the value that is attached to the option, or NULL. */
static enum ctl_exit parse_value(struct parser *p, struct option_slot *slot, const char *text)
{
    const struct option_row *row = slot->row;
    if (text == NULL && needs_value(row) && (text = *p->next++) == NULL)
        return ctl_say(CTL_USAGE, "--%s needs a value", row->name);
    if (p->is_peeking)
        return CTL_OK;
    if (text != NULL && row->value == NULL)
        return ctl_say(CTL_USAGE, "--%s takes no value", row->name);
    if (text != NULL && !read_value(row, text, &slot->number))
        return reject_value(row, text);
    if (row->only_one != NULL && has_one_of(p->line, row->only_one))
        return ctl_say(CTL_USAGE, "use only one %s", row->only_one);
    if (row->value_of != NULL)
        declared(p->line, row->value_of)->text = row->name;
    if (!vec_reserve(&slot->texts, &slot->texts_cap, slot->n_texts + 1))
        return ctl_say(CTL_USAGE, "out of memory");
    slot->texts[slot->n_texts++] = text;
    slot->is_given = true;
    slot->text = text;
    return CTL_OK;
}

static enum ctl_exit note_unknown(struct parser *p, char letter)
{
    p->line->unknown_option = p->word;
    p->line->unknown_letter = letter;
    return CTL_USAGE;
}

static enum ctl_exit parse_name(struct parser *p, const char *name)
{
    size_t len = strcspn(name, "=");
    struct option_slot *slot = find_name(p->line, name, len);
    if (slot == NULL)
        return note_unknown(p, 0);
    enum ctl_exit status = parse_value(p, slot, name[len] == '=' ? name + len + 1 : NULL);
    if (status != CTL_OK)
        p->line->invalid_option = slot->name;
    return status;
}

static enum ctl_exit parse_letters(struct parser *p, const char *letters)
{
    enum ctl_exit status = CTL_OK;
    for (; status == CTL_OK && *letters != '\0'; letters++) {
        struct option_slot *slot = find_letter(p->line, *letters);
        if (slot == NULL)
            return note_unknown(p, *letters);
        if (slot->row->value != NULL && letters[1] != '\0')
            return parse_value(p, slot, letters + 1);
        status = parse_value(p, slot, NULL);
    }
    return status;
}

/* A command's first argument may be a query that begins with a line such as "-- a comment". */
static bool is_comment(const struct command_line *line, const char *word)
{
    bool has_value = word[1] == '-' && isalpha((unsigned char)word[2]) && word[strcspn(word, "= \n")] == '=';
    return line->argc == 1 && word[1] == '-' && strchr(word, '\n') != NULL && !has_value;
}

static bool parse(struct parser *p, bool (*ends_options)(int argc, char **argv))
{
    struct command_line *line = p->line;
    bool has_ended = false;
    while (*p->next != NULL && !(p->is_peeking && line->argc == 2)) {
        char *word = *p->next++;
        p->word = word;
        if (has_ended || word[0] != '-' || word[1] == '\0' || isdigit((unsigned char)word[1]) ||
            is_comment(line, word)) {
            line->argv[line->argc++] = word;
            has_ended |= ends_options != NULL && ends_options(line->argc, line->argv);
        } else if (strcmp(word, "--") == 0) {
            has_ended = true;
            line->n_before = line->argc;
        } else if ((word[1] == '-' ? parse_name(p, word + 2) : parse_letters(p, word + 1)) != CTL_OK) {
            return false;
        }
    }
    return true;
}

bool options_peek(struct command_line *line, char **argv, char *ret[2])
{
    struct command_line copy = {.slots = line->slots, .n_slots = line->n_slots, .argv = ret};
    ret[0] = ret[1] = NULL;
    bool ok = parse(&(struct parser){&copy, argv, .is_peeking = true}, NULL);
    line->unknown_option = copy.unknown_option;
    line->unknown_letter = copy.unknown_letter;
    line->invalid_option = copy.invalid_option;
    return ok;
}

bool options_parse(struct command_line *line, char **argv, bool (*ends_options)(int argc, char **argv))
{
    line->argv = argv;
    line->n_before = -1;
    if (!parse(&(struct parser){line, argv}, ends_options))
        return false;
    const char *format = option_text(line, "output");
    line->argv[line->argc] = NULL;
    line->nodes = option_text(line, "nodes");
    line->user = option_text(line, "user");
    line->database = option_text(line, "database");
    line->timeout_ms = option_number(line, "timeout", 0);
    line->json = format != NULL && strcmp(format, "json") == 0;
    return true;
}
