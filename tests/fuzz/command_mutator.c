/* command_mutator.c - libFuzzer's mutator for fuzz_command. Changes of single bytes mostly produce syntax errors, so
 * this mutator also inserts and deletes whole requests, and replaces arguments with boundary values. */
#include "node/server/commands/commands.h"
#include "tests/fuzz/examples.h"
#include "tests/fuzz/fuzz.h"

size_t LLVMFuzzerMutate(uint8_t *bytes, size_t len, size_t cap);
size_t LLVMFuzzerCustomMutator(uint8_t *bytes, size_t len, size_t cap, unsigned seed);

#define ROW_TRIES 40

/* Each item ends with the list's last character. */
static const char arguments[] =
    "a b j k 0 1 2 3 -1 -2 '' * - + > $ (1 [1 1.5 -0 inf -inf 1e308 [1,2] 1-1 i64 1000 60000 "
    "65536 2147483647 4294967296 9007199254740992 4611686018427387904 9223372036854775807 "
    "-9223372036854775807 -9223372036854775808 18446744073709551615 "
    "18446744073709551615-18446744073709551615 \"\\xff\\x00\" $session $token ";
static const char requests[] = "@wait 1000\n@wait 70000\n@wait 3000000000\n@time 90001\n@time -90000\n@take\n@leave\n"
                               "@restart\n@flush\n@level 1\n@level 2\n@level 0\nselect 1\nselect 0\n"
                               "session open\nsession close $session\n";

struct text {
    uint8_t *base;
    size_t len, cap;
    unsigned seed;
};

static size_t draw(struct text *t, size_t n)
{
    return (size_t)rand_r(&t->seed) % n;
}

/* A random item of a list, with the separator that ends it. */
static struct bytes draw_item(struct text *t, struct bytes list, const char *separators)
{
    struct bytes item = {list.base, 0};
    for (size_t start = 0, at = 0, n = 0; at < list.len; at++) {
        if (strchr(separators, list.base[at]) == NULL)
            continue;
        if (draw(t, ++n) == 0)
            item = bytes_at(list.base + start, at + 1 - start);
        start = at + 1;
    }
    return item;
}

static void replace(struct text *t, const uint8_t *start, size_t len, struct bytes with)
{
    size_t at = (size_t)(start - t->base);
    if (t->len - len + with.len > t->cap)
        return;
    memmove(t->base + at + with.len, start + len, t->len - at - len);
    memcpy(t->base + at, with.base, with.len);
    t->len = t->len - len + with.len;
}

/* Prefers a command of the same group as the given line's. */
static const struct command_row *draw_row(struct text *t, struct bytes line)
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    const uint8_t *space = memchr(line.base, ' ', line.len);
    const struct command_row *near = space != NULL ? commands_find(line.base, (size_t)(space - line.base)) : NULL;
    for (int i = 0;; i++) {
        const struct command_row *row = &rows[draw(t, n)];
        if (row->encode != NULL && (near == NULL || i >= ROW_TRIES || strcmp(row->group, near->group) == 0))
            return row;
    }
}

static void insert_example(struct text *t, struct bytes after)
{
    char line[EXAMPLE_BYTES_MAX];
    uint64_t wanted = 0;
    for (size_t n = draw(t, 16); n > 0; n--)
        wanted |= UINT64_C(1) << draw(t, SYNTAX_ARGS_MAX);
    const struct command_row *row = draw_row(t, after);
    example_write(row, wanted, (unsigned)draw(t, EXAMPLE_CANDIDATES), line);
    replace(t, after.base + after.len, 0, bytes_of_text(line));
}

static void replace_argument(struct text *t)
{
    struct bytes old = draw_item(t, bytes_at(t->base, t->len), " \n");
    struct bytes with = draw_item(t, bytes_of_text(arguments), " ");
    if (old.base > t->base && old.base[-1] == ' ')
        replace(t, old.base, old.len - 1, bytes_at(with.base, with.len - 1));
}

static void wrap_in_transaction(struct text *t, struct bytes first)
{
    struct bytes last = draw_item(t, bytes_at(first.base, t->len - (size_t)(first.base - t->base)), "\n");
    replace(t, last.base + last.len, 0, bytes_of_text("exec\n"));
    replace(t, first.base, 0, bytes_of_text("multi\n"));
}

static void mutate(struct text *t)
{
    struct bytes line = draw_item(t, bytes_at(t->base, t->len), "\n");
    size_t percent = draw(t, 100);
    if (percent < 35)
        insert_example(t, line);
    else if (percent < 75)
        replace_argument(t);
    else if (percent < 83)
        replace(t, line.base, 0, draw_item(t, bytes_of_text(requests), "\n"));
    else if (percent < 89)
        replace(t, line.base, line.len, bytes_of_text(""));
    else if (percent < 92)
        replace(t, line.base, 0, bytes_of_text(draw(t, 2) == 0 ? "once $session 1 " : "once $session 2 ACK 1 "));
    else if (percent < 94)
        wrap_in_transaction(t, line);
    else
        t->len = LLVMFuzzerMutate(t->base, t->len, t->cap);
}

/* Opening a store costs more than many requests, so each run gets several changes. */
size_t LLVMFuzzerCustomMutator(uint8_t *bytes, size_t len, size_t cap, unsigned seed)
{
    struct text t = {bytes, len, cap, seed};
    commands_init();
    for (size_t n = 1 + draw(&t, 8); n > 0; n--)
        mutate(&t);
    return t.len;
}
