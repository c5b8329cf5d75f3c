/* logged_args.c - an argument is shown only if the syntax of its command proves that it is a key, a keyword, a name or a
 * number that controls the command. The arguments of a new command are therefore hidden by default. */
#include "node/server/dispatch/logged_args.h"
#include <ctype.h>
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

/* Takes the next word off a syntax (node/server/commands/syntax.h). It is empty at the end. */
static struct bytes take_word(const char **syntax)
{
    static const char signs[] = " []()|.";
    const char *word = *syntax + strspn(*syntax, signs);
    size_t len = strcspn(word, signs);
    *syntax = word + len;
    return bytes_at(word, len);
}

static bool is_value(struct bytes word)
{
    return word.len > 0 && islower(word.base[0]);
}

static bool is_keyword(struct bytes word, struct bytes arg)
{
    return !is_value(word) && word.len == arg.len &&
           strncasecmp((const char *)word.base, (const char *)arg.base, word.len) == 0;
}

static bool names_no_data(struct bytes word, struct bytes arg)
{
    static const char *const names[] = {"key",      "pattern", "prefix", "cursor", "name",  "id",       "queue",
                                        "workflow", "signal",  "step",   "lock",   "group", "consumer", "channel",
                                        "script",   "sha1",    "batch",  "owner",  "cron"};
    const char *type = memchr(word.base, ':', word.len);
    if (type != nullptr)
        return type[1] == 'k' || type[1] == 'p' || arg_int(&arg, &(int64_t){0});
    for (size_t i = 0; i < countof(names); i++)
        if (arg_is(&word, names[i]))
            return true;
    return false;
}

/* The arguments begin after the command's name. Those before the first option or group have fixed positions. */
static bool is_shown_by_syntax(const char *syntax, const struct bytes *args, size_t i)
{
    const char *fixed_end = syntax + strcspn(syntax, "[(");
    struct bytes before = {}, word = take_word(&syntax);
    for (size_t at = 0; word.len > 0; before = word, word = take_word(&syntax), at++) {
        if (at == i && syntax <= fixed_end && is_value(word))
            return names_no_data(word, args[i]);
        bool is_option_value = is_value(word) && before.len > 0 && word.base == before.base + before.len + 1;
        bool follows_keyword = is_option_value && i > 0 && is_keyword(before, args[i - 1]);
        if (is_keyword(word, args[i]) || (follows_keyword && names_no_data(word, args[i])))
            return true;
    }
    return false;
}

static bool is_key(const struct command_row *row, const struct bytes *args, size_t n, size_t i)
{
    int64_t count;
    size_t first = (size_t)row->first_key, count_at = (size_t)row->key_count_at;
    if (first > 0 && i >= first && i <= command_row_last_key(row, n) && (i - first) % (size_t)row->key_step == 0)
        return true;
    return count_at > 0 && i > count_at && arg_int(&args[count_at], &count) && (int64_t)(i - count_at) <= count;
}

static bool is_shown(const struct bytes *args, size_t n, size_t i)
{
    size_t at = 0;
    const struct command_row *row = command_row_innermost(commands_match(args, n), args, n, &at);
    if (i <= at || row == nullptr)
        return i <= at;
    size_t first = at + 1 + command_row_is_sub(row);
    return i < first || row->streams_from > 0 || is_key(row, args + at, n - at, i - at) ||
           (row->syntax != nullptr && is_shown_by_syntax(row->syntax, args + first, i - first));
}

bool logged_arg_is_hidden(const struct bytes *args, size_t n, size_t i)
{
    return args[i].len > 1 && !is_shown(args, n, i); /* A single byte is no secret. */
}
