/* command.c - the log's language, written and read.
 * Encoding sits on the path of every write, so a command is one reservation and a few copies. Decoding compares every
 * count and length with what is left before it is used; whatever bytes come, nothing outside them is read. */
#include "store/codec/command.h"
#include "store/base/little.h"
#include "store/codec/batch_time.h"
#include <assert.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define COMMAND_HEAD_BYTES 12
#define ESCAPE_AT_OP COMMAND_HEAD_BYTES
#define ESCAPE_AT_FLAGS (COMMAND_HEAD_BYTES + 4)

/* Where things stand in a batch header. */
enum {
    BATCH_AT_N = 4,
    BATCH_AT_NODE = 8,
    BATCH_AT_START = 16,
    BATCH_AT_SEQ = 24,
    BATCH_AT_CLOCK = 32,
    BATCH_AT_VALUE_MAX = 40,
    BATCH_AT_CHANGE_MAX = 44
};

static const char *const value_type_names[] = {"raw", "int", "float", "bool", "json", "str", "nil"};
#define VALUE_TYPE_N ((int)countof(value_type_names))

const char *value_type_name(int type)
{
    return type >= 0 && type < VALUE_TYPE_N ? value_type_names[type] : NULL;
}

int value_type_from_name(const void *name, size_t len)
{
    for (int type = 0; type < VALUE_TYPE_N; type++)
        if (strlen(value_type_names[type]) == len && strncasecmp(value_type_names[type], name, len) == 0)
            return type;
    return -1;
}

static const char *const value_kind_names[] = {
    [KIND_STRING] = "string", [KIND_OTHER] = "none",  [KIND_LIST] = "list",
    [KIND_HASH] = "hash",     [KIND_LIMIT] = "limit", [KIND_BREAKER] = "breaker",
    [KIND_SET] = "set",       [KIND_ZSET] = "zset",   [KIND_STREAM] = "stream"};

enum value_kind value_kind(int type)
{
    switch (type) {
    case VALUE_LIST:
        return KIND_LIST;
    case VALUE_HASH:
        return KIND_HASH;
    case VALUE_LIMIT:
        return KIND_LIMIT;
    case VALUE_BREAKER:
        return KIND_BREAKER;
    case VALUE_SET:
        return KIND_SET;
    case VALUE_ZSET:
        return KIND_ZSET;
    case VALUE_STREAM:
        return KIND_STREAM;
    default:
        return KIND_STRING;
    }
}

bool value_has_trees(int type)
{
    return type == VALUE_SET || type == VALUE_ZSET || type == VALUE_STREAM;
}

int value_has_parts(int type)
{
    return type == VALUE_LIST || type == VALUE_HASH || value_has_trees(type);
}

const char *value_kind_name(enum value_kind kind)
{
    return value_kind_names[kind];
}

enum value_kind value_kind_from_name(const void *name, size_t len)
{
    for (int kind = KIND_STRING; kind < KIND_N; kind++)
        if (kind != KIND_OTHER && strlen(value_kind_names[kind]) == len &&
            strncasecmp(value_kind_names[kind], name, len) == 0)
            return (enum value_kind)kind;
    return KIND_OTHER;
}

void command_release(struct command *c)
{
    free(c->args);
    *c = (struct command){0};
}

long command_append(struct buf *b, struct bytes encoded)
{
    uint8_t *at = buf_extend(b, encoded.len);
    if (at == NULL)
        return -1;
    memcpy(at, encoded.base, encoded.len);
    return at - b->base;
}

void batch_begin(struct buf *b, uint64_t node, uint64_t start, uint64_t seq)
{
    uint8_t *at = buf_extend(b, BATCH_HEADER_BYTES);
    if (at == NULL)
        return;
    memset(at, 0, BATCH_HEADER_BYTES);
    at[0] = BATCH_VERSION;
    little_put_u64(at + BATCH_AT_NODE, node);
    little_put_u64(at + BATCH_AT_START, start);
    little_put_u64(at + BATCH_AT_SEQ, seq);
}

void batch_set_count(uint8_t *batch, uint32_t n)
{
    little_put_u32(batch + BATCH_AT_N, n);
}

void batch_set_work_budget(uint8_t *batch, uint32_t work)
{
    uint32_t units = work / BATCH_BUDGET_UNIT;
    assert(units <= UINT16_MAX);
    batch[2] = (uint8_t)units;
    batch[3] = (uint8_t)(units >> 8);
}

void batch_set_level(uint8_t *batch, unsigned level)
{
    batch[0] = BATCH_VERSION_LEVEL;
    batch[1] = (uint8_t)level;
}

void batch_set_identity(uint8_t *batch, uint64_t identity)
{
    little_put_u64(batch + BATCH_AT_VALUE_MAX, identity);
}

void batch_set_value_max(uint8_t *batch, uint64_t bytes)
{
    assert(bytes <= UINT32_MAX);
    little_put_u32(batch + BATCH_AT_VALUE_MAX, (uint32_t)bytes);
}

void batch_set_change_max(uint8_t *batch, uint64_t bytes)
{
    uint64_t kib = bytes >> 10;
    if (little_u32(batch + BATCH_AT_N) > 0)
        little_put_u32(batch + BATCH_AT_CHANGE_MAX, kib < UINT32_MAX ? (uint32_t)kib : UINT32_MAX);
}

void batch_stamp(uint8_t *batch, uint64_t clock_ms)
{
    little_put_u64(batch + BATCH_AT_CLOCK, clock_ms);
}

int batch_header_decode(const uint8_t *batch, size_t len, struct batch_header *ret)
{
    if (len < BATCH_HEADER_BYTES)
        return COMMAND_EMALFORMED;
    bool raises = batch[0] == BATCH_VERSION_LEVEL && batch[1] > LEVEL_FIRST && batch[1] <= LEVEL_NEWEST;
    if (batch[0] != BATCH_VERSION && batch[0] != BATCH_VERSION_TIMED && !raises)
        return COMMAND_EVERSION;
    if (batch_commands_end(bytes_at(batch, len)) < BATCH_HEADER_BYTES)
        return COMMAND_EMALFORMED;
    /* Kept zero by version 1: anything else is damage, since a newer format has a newer version. */
    if (batch[1] != 0 && !raises)
        return COMMAND_EMALFORMED;
    uint64_t change_kib = little_u32(batch + BATCH_AT_CHANGE_MAX);
    bool has_identity = batch[1] >= LEVEL_THIRD && little_u32(batch + BATCH_AT_N) == 0;
    *ret = (struct batch_header){.node = little_u64(batch + BATCH_AT_NODE),
                                 .start = little_u64(batch + BATCH_AT_START),
                                 .seq = little_u64(batch + BATCH_AT_SEQ),
                                 .clock_ms = little_u64(batch + BATCH_AT_CLOCK),
                                 .value_bytes_max = has_identity ? 0 : little_u32(batch + BATCH_AT_VALUE_MAX),
                                 .change_bytes_max = has_identity ? 0 : change_kib << 10,
                                 .identity = has_identity ? little_u64(batch + BATCH_AT_VALUE_MAX) : 0,
                                 .n = little_u32(batch + BATCH_AT_N),
                                 .work_budget = (uint32_t)(batch[2] | batch[3] << 8) * BATCH_BUDGET_UNIT,
                                 .level = batch[1]};
    return 0;
}

/* Bytes of the body, or SIZE_MAX when its 32-bit count cannot hold them. */
static size_t command_body_bytes(uint8_t n_nums, const struct bytes *args, uint32_t n_args)
{
    uint64_t body = 8 * (uint64_t)n_nums + 4 * (uint64_t)n_args;
    for (uint32_t i = 0; i < n_args; i++) {
        if (args[i].len > UINT32_MAX)
            return SIZE_MAX;
        body += args[i].len;
    }
    return body > UINT32_MAX - COMMAND_HEAD_BYTES ? SIZE_MAX : (size_t)body;
}

static void command_put_body(uint8_t *at, const int64_t *nums, uint8_t n_nums, const struct bytes *args,
                             uint32_t n_args)
{
    for (uint8_t i = 0; i < n_nums; i++, at += 8)
        little_put_u64(at, (uint64_t)nums[i]);
    for (uint32_t i = 0; i < n_args; i++) {
        little_put_u32(at, (uint32_t)args[i].len);
        if (args[i].len > 0)
            memcpy(at + 4, args[i].base, args[i].len);
        at += 4 + args[i].len;
    }
}

long command_add(struct buf *b, enum command_op op, uint32_t flags, const int64_t *nums, uint8_t n_nums,
                 const struct bytes *args, uint32_t n_args)
{
    uint8_t n_escapes = op > OP_ESCAPE || flags > UINT16_MAX;
    size_t body = n_nums > COMMAND_NUMS_MAX ? SIZE_MAX : command_body_bytes(n_escapes + n_nums, args, n_args);
    if (body == SIZE_MAX) {
        b->failed = true;
        return -1;
    }
    uint8_t *at = buf_extend(b, COMMAND_HEAD_BYTES + body);
    if (at == NULL)
        return -1;
    at[0] = (uint8_t)op;
    at[1] = n_escapes + n_nums;
    little_put_u16(at + 2, (uint16_t)flags);
    little_put_u32(at + 4, n_args);
    little_put_u32(at + 8, (uint32_t)body);
    if (n_escapes > 0) {
        at[0] = OP_ESCAPE;
        little_put_u32(at + ESCAPE_AT_OP, op);
        little_put_u32(at + ESCAPE_AT_FLAGS, flags >> 16);
    }
    command_put_body(at + COMMAND_HEAD_BYTES + 8 * (size_t)n_escapes, nums, n_nums, args, n_args);
    return (long)(at - b->base);
}

static uint8_t n_nums_at(const uint8_t *at)
{
    return at[1] & (DATABASES - 1);
}

static bool is_escaped(const uint8_t *at)
{
    return at[0] == OP_ESCAPE && n_nums_at(at) > 0;
}

void command_set_database(uint8_t *at, unsigned database)
{
    assert(database < DATABASES);
    at[1] = (uint8_t)(n_nums_at(at) | database << 4);
}

void command_set_flag(uint8_t *at, uint16_t flag)
{
    little_put_u16(at + 2, little_u16(at + 2) | flag);
}

bool command_stamp(struct buf *b, size_t at, struct bytes stamp)
{
    uint8_t *end = buf_extend(b, 4 + stamp.len);
    if (end == NULL) {
        b->len = at;
        return false;
    }
    uint8_t *head = b->base + at;
    command_put_body(end, NULL, 0, &stamp, 1);
    little_put_u16(head + 2, little_u16(head + 2) | CMD_STAMPED);
    little_put_u32(head + 4, little_u32(head + 4) + 1);
    little_put_u32(head + 8, (uint32_t)(b->len - at - COMMAND_HEAD_BYTES));
    return true;
}

void command_cancel(uint8_t *at)
{
    if (is_escaped(at))
        little_put_u32(at + ESCAPE_AT_OP, OP_NOP);
    else
        at[0] = OP_NOP;
}

/* By its head alone. */
static size_t told_span(const uint8_t *at, size_t len)
{
    if (len < COMMAND_HEAD_BYTES || n_nums_at(at) > COMMAND_NUMS_MAX + (at[0] == OP_ESCAPE))
        return 0;
    uint64_t n_args = little_u32(at + 4);
    uint32_t body = little_u32(at + 8);
    if (body > len - COMMAND_HEAD_BYTES || 8 * (uint64_t)n_nums_at(at) + 4 * n_args > body)
        return 0;
    return COMMAND_HEAD_BYTES + (size_t)body;
}

enum command_op command_escaped_op(const uint8_t *at, size_t len)
{
    if (told_span(at, len) == 0 || !is_escaped(at) || little_u32(at + ESCAPE_AT_FLAGS) > UINT16_MAX)
        return OP_ESCAPE;
    uint32_t op = little_u32(at + ESCAPE_AT_OP);
    return op < OP_END ? (enum command_op)op : OP_ESCAPE;
}

size_t command_span(const uint8_t *at, size_t len)
{
    size_t span = told_span(at, len), from = COMMAND_HEAD_BYTES + 8 * (size_t)(span > 0 ? n_nums_at(at) : 0);
    uint32_t left = span > 0 ? little_u32(at + 4) : 0;
    for (; left > 0 && span - from >= 4 && little_u32(at + from) <= span - from - 4; left--)
        from += 4 + little_u32(at + from);
    return left == 0 && from == span ? span : 0;
}

const uint8_t *command_first_arg(const uint8_t *at, size_t len, size_t *ret_len)
{
    size_t span = told_span(at, len);
    if (span == 0 || little_u32(at + 4) == 0)
        return NULL;
    size_t head = COMMAND_HEAD_BYTES + 8 * (size_t)n_nums_at(at) + 4;
    uint32_t arg_len = little_u32(at + head - 4);
    if (arg_len > span - head)
        return NULL;
    *ret_len = arg_len;
    return at + head;
}

struct bytes command_stamp_at(const uint8_t *at)
{
    struct bytes arg = bytes_at(at + COMMAND_HEAD_BYTES + 8 * (size_t)n_nums_at(at), 0);
    for (uint32_t left = (little_u16(at + 2) & CMD_STAMPED) != 0 ? little_u32(at + 4) : 0; left > 0; left--)
        arg = bytes_at(arg.base + arg.len + 4, little_u32(arg.base + arg.len));
    return arg;
}

/* The args fill the rest of the body exactly, else the command is malformed. */
static int command_decode_args(const uint8_t *at, const uint8_t *end, struct command *c)
{
    for (uint32_t i = 0; i < c->n_args; i++) {
        if (end - at < 4)
            return COMMAND_EMALFORMED;
        uint32_t len = little_u32(at);
        at += 4;
        if (len > (size_t)(end - at))
            return COMMAND_EMALFORMED;
        c->args[i] = (struct bytes){.base = at, .len = len};
        at += len;
    }
    return at == end ? 0 : COMMAND_EMALFORMED;
}

int command_decode(const uint8_t *at, size_t len, struct command *ret, size_t *ret_used)
{
    size_t span = told_span(at, len);
    if (span == 0)
        return COMMAND_EMALFORMED;
    uint32_t n_args = little_u32(at + 4); /* At most a quarter of the bytes at hand, as the span has shown. */
    if (!vec_reserve(&ret->args, &ret->args_cap, n_args))
        return COMMAND_ENOMEM;
    ret->op = at[0];
    ret->n_nums = n_nums_at(at);
    ret->database = at[1] >> 4;
    ret->flags = little_u16(at + 2);
    ret->n_args = n_args;
    const uint8_t *body = at + COMMAND_HEAD_BYTES;
    ret->is_escaped = is_escaped(at);
    if (ret->is_escaped) {
        ret->op = command_escaped_op(at, len);
        ret->flags |= (uint32_t)little_u16(at + ESCAPE_AT_FLAGS) << 16;
        ret->n_nums--;
        body += 8;
    }
    for (uint8_t i = 0; i < ret->n_nums; i++)
        ret->nums[i] = (int64_t)little_u64(body + 8 * (size_t)i);
    int rc = command_decode_args(body + 8 * (size_t)ret->n_nums, at + span, ret);
    if (rc != 0)
        return rc;
    ret->stamp = (ret->flags & CMD_STAMPED) != 0 && n_args > 0 ? ret->args[--ret->n_args] : bytes_at(NULL, 0);
    ret->flags &= ~(uint32_t)CMD_STAMPED;
    *ret_used = span;
    return 0;
}
