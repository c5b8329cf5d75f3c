/* examples.c - a new command needs an entry here only if the default values or its group's setup do not suit it. The
 * test fuzz_seeds reports that. In both tables, the first match counts. */
#include "tests/fuzz/examples.h"
#include "tests/fuzz/fuzz.h"
#include <stdcountof.h>

#define SCRIPT "'return redis.call(\"GET\",KEYS[1])'"
#define SCRIPT_SHA1 "e4c38c69bba84a1142e79b1323ecf44eee500feb"
#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define SESSION "session open TTL 60000\n"
#define TAKEN_JOB SESSION "queue put a 1 ID j GROUP 1 BATCH 1\nqueue put a 2 ID k GROUP 1\nqueue take a $session\n"
#define RUN TAKEN_JOB "workflow start a $session QUEUE a ID j TOKEN $token\n"
#define STEP RUN "workflow step a $token 1 1 ATTEMPTS 2 IFINTERRUPTED STOP\n"

const struct example_setup example_setups[] = {
    {"list sort sort_ro", "rpush a 1 2 3 1 4 5\nblpop b 5\n"},
    {"hash", "hset a 1 1 2 x\n"},
    {"set", "sadd a 1 2 x\nsadd b 2 3\n"},
    {"sorted-set", "zadd a 1 1 1 2 2.5 x\nbzpopmin b 5\n"},
    {"stream", "xadd a 1 f v\nxadd a 2 f w\nxgroup create a 1 0\nxreadgroup GROUP 1 1 COUNT 1 STREAMS a >\n"},
    {"hyperloglog", "pfadd a x y\n"},
    {"limit", "limit b ALGO GCRA RATE 1 PER 1000\n"},
    {"scripting", "set a 1\nscript load " SCRIPT "\n"},
    {"acl|installed", "acl setuser default #" HASH "\n@login " HASH "\nacl rotate default >new 1000 1\n"},
    {"acl", "acl setuser 1 on nopass ~a* +@read\n"},
    {"session", SESSION "lock acquire a $session TTL 5000\nvset b 1 SESSION $session\n"},
    {"queue|retry queue|remove", TAKEN_JOB "queue fail a j $token why DEAD\n"},
    {"queue", TAKEN_JOB},
    {"workflow|start", TAKEN_JOB "workflow signal a 1\n"},
    {"workflow|retry workflow|skip", STEP "session close $session\n"},
    {"workflow|checkpoint workflow|complete workflow|fail workflow|get", STEP},
    {"workflow|resume", SESSION "workflow create a ID j\nqueue take a $session\n"},
    {"workflow|results", RUN "workflow map a $token 1 a 1 ITEMS raw 1 1\n"},
    {"workflow|unlock", RUN "workflow lock a $token 1\n"},
    {"workflow", RUN},
    {"versions", "set b 1\nset c 1\nversions keep a SINCE 0 0\nset a 1\nset a 2\n"},
    {"schedule", "schedule set a '* * * * *' a\n@time 0\n@wait 60000\n"},
    {"", SESSION "set a 1 PX 50000\n"},
};
const size_t example_n_setups = countof(example_setups);

/* Any other key is "a", any other pattern is "*", and any other value is "1". */
static const struct {
    const char *scopes, *names;
    const char *candidates[EXAMPLE_CANDIDATES];
} values[] = {
    {"bitmap", "type", {"u8"}},
    {"acl|rotate", "password", {">new"}},
    {"scan", "type", {"string"}},
    {"sorted-set", "min start", {"0", "-"}},
    {"sorted-set", "max stop", {"2", "+"}},
    {"xadd xsetid", "id last-id entries-added", {"1800000000000"}},
    {"xreadgroup", "id", {">"}},
    {"xgroup|create", "group", {"2"}},
    {"queue|put", "id", {"new"}},
    {"jobs", "id", {"j"}},
    {"jobs", "payload result value", {"1", "true"}},
    {"versions|load", "ttl", {"0"}},
    {"importjobs", "kind", {"queue"}},
    {"importjobs", "field", {"name"}},
    {"", "cursor offset start steps parts acknowledged database1", {"0"}},
    {"", "name queue workflow prefix argument", {"a"}},
    {"", "destination newkey", {"b"}},
    {"", "type expected-type new-type", {"int"}},
    {"", "milliseconds", {"1000", "1"}},
    {"", "unix-seconds", {"1700000030"}},
    {"", "unix-milliseconds", {"1700000030000"}},
    {"", "session", {"$session"}},
    {"", "token", {"$token"}},
    {"", "command", {"del a"}},
    {"", "script", {SCRIPT}},
    {"", "sha1", {SCRIPT_SHA1}},
    {"", "rule", {"+@write"}},
    {"", "cron", {"'*/20 * * * * *'"}},
    {"", "zone", {"UTC"}},
};

static bool has_word(const char *list, struct bytes word)
{
    for (size_t len; (len = strcspn(list, " ")) > 0; list += len + (list[len] == ' '))
        if (bytes_equal(bytes_at(list, len), word))
            return true;
    return false;
}

/* SET is not in the group of the same name. */
static bool is_in_scope(const struct command_row *row, const char *scopes)
{
    if (scopes[0] == '\0' || has_word(scopes, bytes_of_text(row->group)))
        return true;
    return strcmp(row->name, "set") != 0 && (has_word(scopes, bytes_of_text(row->name)) ||
                                             has_word(scopes, bytes_at(row->name, strcspn(row->name, "|"))));
}

const struct example_setup *example_setup_of(const struct command_row *row)
{
    const struct example_setup *setup = example_setups;
    while (!is_in_scope(row, setup->scopes))
        setup++;
    return setup;
}

struct writer {
    const struct command_row *row;
    struct syntax syntax;
    uint64_t wanted, written;
    unsigned candidate;
    char *line;
    size_t len;
};
static_assert(SYNTAX_ARGS_MAX <= 64, "each element has a bit in `wanted`");

const char *example_value(const struct command_row *row, const struct syntax_arg *arg, unsigned candidate)
{
    for (size_t i = 0; i < countof(values); i++)
        if (is_in_scope(row, values[i].scopes) && has_word(values[i].names, arg->name))
            return values[i].candidates[values[i].candidates[candidate] != NULL ? candidate : 0];
    return arg->type == SYNTAX_KEY ? "a" : arg->type == SYNTAX_PATTERN ? "*" : "1";
}

static bool is_wanted(const struct writer *w, const struct syntax_arg *arg)
{
    for (const struct syntax_arg *child = arg->children; child != NULL; child = child->next)
        if (is_wanted(w, child))
            return true;
    return (w->wanted >> (arg - w->syntax.pool) & 1) != 0;
}

static void write_word(struct writer *w, struct bytes word)
{
    fuzz_must(w->len + word.len + 1 < EXAMPLE_BYTES_MAX, "an example fits into a line");
    w->len += (size_t)sprintf(w->line + w->len, "%.*s ", (int)word.len, (const char *)word.base);
}

static void write_arg(struct writer *w, const struct syntax_arg *arg)
{
    if (arg->optional && !is_wanted(w, arg))
        return;
    w->written |= UINT64_C(1) << (arg - w->syntax.pool);
    if (arg->token.len > 0)
        write_word(w, arg->token);
    if (arg->name.len > 0)
        write_word(w, bytes_of_text(example_value(w->row, arg, w->candidate)));
    const struct syntax_arg *chosen = arg->children;
    for (const struct syntax_arg *child = arg->children; child != NULL; child = child->next)
        chosen = is_wanted(w, child) ? child : chosen;
    for (const struct syntax_arg *child = arg->children; child != NULL; child = child->next)
        if (arg->type == SYNTAX_BLOCK || child == chosen)
            write_arg(w, child);
}

bool example_write(const struct command_row *row, uint64_t wanted, unsigned candidate, char ret[EXAMPLE_BYTES_MAX])
{
    struct writer w = {.row = row, .wanted = wanted, .candidate = candidate, .line = ret};
    fuzz_must(syntax_parse(row->syntax, &w.syntax), "the syntax string is valid");
    write_word(&w, bytes_of_text(row->name));
    ret[strcspn(row->name, "|")] = ' ';
    for (const struct syntax_arg *arg = w.syntax.args; arg != NULL; arg = arg->next)
        write_arg(&w, arg);
    ret[w.len - 1] = '\n';
    return (wanted & ~w.written) == 0;
}
