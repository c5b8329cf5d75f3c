/* unknown_command.c - the error for a name that is no command, and the search for the commands that it resembles.
 *
 * The candidates are the rows of the command table, so a new command needs no entry here. The typed words are read as a
 * command and its verb, as a verb alone, and as a verb and its command. The closest candidates are printed. */
#include "node/cli/commands.h"
#include "node/cli/suggest.h"
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#define SUGGESTIONS_MAX 8
#define SERVER_COMMAND "This is a server command: send it with 'holdfast call' (see docs/reference/commands.md)."

/* Phrases of other tools that cannot be translated word by word. */
static const struct {
    const char *first, *second; /* second NULL: any. */
    const char *command, *verb;
} phrases[] = {
    {"snapshot", "restore", "restore"},
    {"snapshot", "status", "backup", "verify"},
    {"snapshot", "inspect", "backup", "verify"},
    {"backup", "save", "backup"},
    {"backup", "create", "backup"},
    {"backup", "restore", "restore"},
    {"endpoint", "hashkv", "check"},
    {"move-leader", NULL, "leader", "transfer"},
    {"failover", NULL, "leader", "transfer"},
    {"force-leave", NULL, "member", "remove"},
    {"leave", NULL, "member", "remove"},
    {"operator", "raft", "member", "list"},
    {"cluster", "nodes", "member", "list"},
    {"acl", "setuser", "user", "add"},
    {"acl", "getuser", "user", "show"},
    {"acl", "deluser", "user", "remove"},
    {"kv", NULL, "set"},
    {"kv", NULL, "get"},
    {"kv", NULL, "del"},
    {"kv", NULL, "keys"},
};

/* Words that only group the commands of other tools. */
static const char *const groups[] = {"kv", "key", "cluster", "endpoint", "operator", NULL};

static const char *const redis_commands[] = {
    "hset",     "hget",    "hgetall", "hdel",  "lpush",  "rpush",    "lpop",    "rpop",   "lrange", "sadd",
    "smembers", "zadd",    "zrange",  "xadd",  "xread",  "mget",     "mset",    "expire", "ttl",    "exists",
    "type",     "publish", "eval",    "multi", "dbsize", "flushall", "flushdb", "client", NULL};

struct suggestions {
    unsigned distance; /* Of all entries. */
    size_t n;
    struct suggestion {
        const struct ctl_command *command;
        const struct ctl_verb *verb; /* May be NULL. */
    } all[SUGGESTIONS_MAX];
};

static bool is_one_of(const char *word, const char *const *list)
{
    while (*list != NULL && strcasecmp(word, *list) != 0)
        list++;
    return *list != NULL;
}

static void offer(struct suggestions *s, unsigned distance, const struct ctl_command *command,
                  const struct ctl_verb *verb)
{
    if (distance >= WORD_UNRELATED || (s->n > 0 && distance > s->distance))
        return;
    if (distance < s->distance)
        s->n = 0;
    s->distance = distance;
    for (size_t i = 0; i < s->n; i++)
        if (s->all[i].command == command && s->all[i].verb == verb)
            return;
    if (s->n < SUGGESTIONS_MAX)
        s->all[s->n++] = (struct suggestion){command, verb};
}

/* ---- Readings of the typed words ---- */

static void read_as_phrase(struct suggestions *s, const char *first, const char *second)
{
    for (size_t i = 0; i < countof(phrases); i++) {
        const struct ctl_command *command = find_command(phrases[i].command);
        if (command != NULL && strcasecmp(first, phrases[i].first) == 0 &&
            (phrases[i].second == NULL || (second != NULL && strcasecmp(second, phrases[i].second) == 0)))
            offer(s, 0, command, find_verb(command, phrases[i].verb));
    }
}

static void read_as_pair(struct suggestions *s, const char *command_word, const char *verb_word)
{
    const struct ctl_verb *v;
    for (size_t c = 0; c < n_commands; c++)
        for (size_t i = 0; (v = verb_at(commands[c], i)) != NULL; i++)
            offer(s, word_distance(command_word, commands[c]->name) + word_distance(verb_word, v->name), commands[c],
                  v);
}

/* A plural, such as "members", asks for a list. */
static void read_as_command(struct suggestions *s, const char *word)
{
    size_t len = strlen(word);
    bool is_plural = len > 0 && word[len - 1] == 's';
    for (size_t c = 0; c < n_commands; c++)
        offer(s, word_distance(word, commands[c]->name), commands[c],
              is_plural ? find_verb(commands[c], "list") : NULL);
}

/* An exact verb ranks with the synonyms of commands, so that "put" finds both `set` and `queue put`. */
static void read_as_verb(struct suggestions *s, const char *word)
{
    const struct ctl_verb *v;
    for (size_t c = 0; c < n_commands; c++) {
        for (size_t i = 0; (v = verb_at(commands[c], i)) != NULL; i++) {
            unsigned distance = word_distance(word, v->name);
            offer(s, distance <= 1 ? 1 : distance + 1, commands[c], v);
        }
    }
}

/* The command exists, and its verb does not. The verb may be another command's, as in `member drain`. */
static void search_verbs(struct suggestions *s, const struct ctl_command *command, const char *word)
{
    const struct ctl_verb *v;
    for (size_t i = 0; (v = verb_at(command, i)) != NULL; i++)
        offer(s, word_distance(word, v->name), command, v);
    if (s->n > 0 || command->usage != NULL)
        return;
    if (find_command(word) != NULL) {
        offer(s, 0, find_command(word), NULL);
        return;
    }
    for (size_t c = 0; c < n_commands; c++)
        if (find_verb(commands[c], word) != NULL)
            offer(s, 0, commands[c], find_verb(commands[c], word));
}

static void search_commands(struct suggestions *s, const char *first, const char *second)
{
    if (second != NULL) {
        read_as_pair(s, first, second);
        read_as_pair(s, second, first);
    }
    if (s->n > 0 && s->distance <= 4)
        return;
    s->n = 0;
    read_as_command(s, first);
    read_as_verb(s, first);
}

static struct suggestions search(const char *first, const char *second)
{
    struct suggestions s = {.n = 0}, phrased = {.n = 0};
    read_as_phrase(&phrased, first, second);
    if (second != NULL && is_one_of(first, groups)) {
        read_as_command(&s, second);
        if (s.n > 0)
            return s;
    }
    if (phrased.n > 0)
        return phrased;
    if (find_command(first) != NULL && second != NULL)
        search_verbs(&s, find_command(first), second);
    else
        search_commands(&s, first, second);
    return s;
}

/* ---- Printing ---- */

static int name_width(const struct suggestion *s)
{
    return (int)(strlen(s->command->name) + (s->verb != NULL ? 1 + strlen(s->verb->name) : 0));
}

bool resembles_command(const char *first, const char *second)
{
    return is_one_of(first, redis_commands) || search(first, second).n > 0;
}

void suggest_command(const char *first, const char *second)
{
    if (is_one_of(first, redis_commands)) {
        fputs(SERVER_COMMAND "\n", stderr);
        return;
    }
    struct suggestions found = search(first, second);
    int width = 0;
    for (const struct suggestion *s = found.all; s < found.all + found.n; s++)
        width = name_width(s) > width ? name_width(s) : width;
    if (found.n > 0)
        fputs(found.n == 1 ? "Did you mean this?\n" : "Did you mean one of these?\n", stderr);
    for (const struct suggestion *s = found.all; s < found.all + found.n; s++)
        fprintf(stderr, "  holdfast %s%s%s%*s  %s\n", s->command->name, s->verb != NULL ? " " : "",
                s->verb != NULL ? s->verb->name : "", width - name_width(s), "",
                s->verb != NULL ? s->verb->help.summary : s->command->help.summary);
}

enum ctl_exit unknown_command(const char *name, const char *next)
{
    ctl_say(CTL_USAGE, "unknown command '%s'; run 'holdfast help' for a list", name);
    if (strcasecmp(name, "version") == 0)
        fputs("Did you mean 'holdfast --version'?\n", stderr);
    else
        suggest_command(name, next);
    return CTL_USAGE;
}
