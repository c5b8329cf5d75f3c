/* words.c - see words.h */
#include "tests/sim/words.h"
#include "node/server/commands/commands.h"
#include "tests/sim/profile.h"
#include "tests/sim/wall.h"
#include "tests/sim/world.h"
#include "node/settings/config.h"
#include "store/base/little.h"
#include "store/codec/user.h"
#include <stdio.h>

#define DIGITS_BYTES 24
#define LINE_BYTES 4096

int words_node;

const char *digits(uint64_t n)
{
    static char texts[DIGITS_N][DIGITS_BYTES];
    static unsigned next;
    char *at = &texts[next++ % DIGITS_N][DIGITS_BYTES - 1]; /* Its last byte is 0 for ever. */
    do
        *--at = (char)('0' + n % 10);
    while ((n /= 10) != 0);
    return at;
}

size_t words_split(char *line, const char *ret[WORDS_MAX])
{
    size_t n = 0;
    while (line != NULL && n < WORDS_MAX) {
        char *word = strsep(&line, " ");
        for (char *tab = word; (tab = strchr(tab, '\t')) != NULL;)
            *tab = ' ';
        ret[n++] = word;
    }
    if (line != NULL)
        fail("a request has more than %d words", WORDS_MAX);
    return n;
}

static bool prepare_at_level(unsigned level, struct encoding *e, const struct command_row **ret_row, size_t n,
                             const char *const *words)
{
    static const struct config limits = {
        .max_key_bytes = 1 << 16, .max_value_bytes = 1 << 20, .max_request_bytes = 1 << 24, .max_args = 1 << 16};
    static struct bytes args[WORDS_MAX];
    commands_init();
    if (n > WORDS_MAX)
        fail("a request of %zu words", n);
    for (size_t i = 0; i < n; i++)
        args[i] = bytes_of_text(words[i]);
    *e = (struct encoding){.who = "sim", .level = level, .database = profile.database};
    return commands_prepare_at(&limits, args, n, e, ret_row, (int64_t)wall_of_node_ms(words_node), world.now_us) ==
           PREPARED_DATA;
}

void words_prepare(struct encoding *e, const struct command_row **ret_row, size_t n, const char *const *words)
{
    if (!prepare_at_level(LEVEL_NEWEST, e, ret_row, n, words))
        fail("a request is refused by its node: %s", e->error);
}

bool words_need_higher_level(unsigned level, size_t n, const char *const *words)
{
    struct encoding e;
    const struct command_row *row;
    return !prepare_at_level(level, &e, &row, n, words) && e.lacks_level != 0;
}

long words_encode(struct buf *buf, size_t n, const char *const *words)
{
    struct encoding e;
    const struct command_row *row;
    words_prepare(&e, &row, n, words);
    return encoding_add(&e, buf);
}

long words_vformat(struct buf *buf, const char *format, va_list args)
{
    char line[LINE_BYTES];
    const char *words[WORDS_MAX];
    vsnprintf(line, sizeof line, format, args);
    return words_encode(buf, words_split(line, words), words);
}

long words_format(struct buf *buf, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    long at = words_vformat(buf, format, args);
    va_end(args);
    return at;
}

long words_add(struct buf *buf, enum command_op op, uint32_t flags, const int64_t *nums, uint8_t n_nums,
               const struct bytes *args, uint32_t n_args)
{
    long at = command_add(buf, op, flags, nums, n_nums, args, n_args);
    if (at >= 0)
        command_set_database(buf->base + at, profile.database);
    return at;
}

long words_add_transaction(struct buf *buf, enum command_op op, struct buf *commands, size_t n)
{
    struct bytes args[WORDS_MAX] = {0};
    for (size_t i = 0; i < n; i++)
        args[i] = buf_bytes(&commands[i]);
    long at = words_add(buf, op, 0, &(int64_t){(int64_t)n}, 1, args, (uint32_t)n);
    for (size_t i = 0; i < n; i++)
        buf_release(&commands[i]);
    return at;
}

static long add_stamp(struct buf *buf, long at, uint64_t version, const char *user, const char *proof)
{
    uint8_t stamp[LINE_BYTES];
    little_put_u64(stamp, version);
    memcpy(stamp + sizeof(uint64_t), proof, USER_PROOF_CHARS);
    size_t len = USER_STAMP_HEAD + (size_t)sprintf((char *)stamp + USER_STAMP_HEAD, "%s", user);
    return at >= 0 && command_stamp(buf, (size_t)at, bytes_at(stamp, len)) ? at : -1;
}

long words_as_user(struct buf *buf, long at, const char *user, const char *proof)
{
    return add_stamp(buf, at, UINT64_MAX, user, proof);
}

long words_as_machine(struct buf *buf, long at, uint64_t id, unsigned level)
{
    char name[32];
    snprintf(name, sizeof name, USER_NODE_PREFIX "%llu", (unsigned long long)id);
    return add_stamp(buf, at, USER_STAMP_NODE + id, level >= LEVEL_SEVENTH ? name : USER_DEFAULT, USER_PROOF_SELF);
}
