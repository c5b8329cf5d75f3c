/* streams.c - the commands that add, remove and read the entries of streams. The order of the checks is Redis's. */
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/stream_args.h"
#include "store/ops/stream_ops.h"

#define TRIM_LIMIT_DEFAULT 10000

/* ---- IDs ---- */

void encode_stream_id(struct encoding *e, struct stream_id id)
{
    encode_num(e, (int64_t)id.ms);
    encode_num(e, (int64_t)id.seq);
}

static int encode_bound(struct encoding *e, struct bytes text, bool is_end)
{
    struct stream_id id;
    bool is_excluded = text.len > 1 && text.base[0] == '(';
    text = bytes_at(text.base + is_excluded, text.len - is_excluded);
    if ((is_excluded && (arg_is(&text, "-") || arg_is(&text, "+"))) ||
        !stream_id_read_bound(text, is_end ? UINT64_MAX : 0, &id))
        return encode_refuse(e, REPLY_STREAM_INVALID_ID);
    if (is_excluded && !(is_end ? stream_id_decrement(&id) : stream_id_increment(&id)))
        return encode_refuse(e, REPLY_STREAM_INTERVAL, is_end ? "end" : "start");
    encode_stream_id(e, id);
    return 0;
}

int encode_stream_start(struct encoding *e, size_t i)
{
    return encode_bound(e, e->argv[i], false);
}

int encode_stream_end(struct encoding *e, size_t i)
{
    return encode_bound(e, e->argv[i], true);
}

int64_t encoding_stream_wall_ms(const struct encoding *e)
{
    int64_t ms = encoding_wall_ms(e);
    return ms > 0 ? ms : 0;
}

static int read_id(struct encoding *e, size_t i, struct stream_id *ret)
{
    return stream_id_read(e->argv[i], ret) ? 0 : encode_refuse(e, REPLY_STREAM_INVALID_ID);
}

static int read_int(struct encoding *e, size_t i, int64_t *ret)
{
    return arg_int(&e->argv[i], ret) ? 0 : encode_refuse(e, REPLY_NOT_INTEGER);
}

/* ---- XADD and XTRIM ---- */

struct trim {
    enum stream_trim_by by;
    struct stream_id threshold;
    bool is_approximate;
    int64_t limit; /* -1: not given. */
};

static int read_not_negative(struct encoding *e, size_t i, const char *option, int64_t *ret)
{
    if (read_int(e, i, ret) != 0)
        return -1;
    return *ret >= 0 ? 0 : encode_refuse(e, REPLY_STREAM_NEGATIVE, option);
}

/* MAXLEN or MINID at argument i. Returns the number of its arguments, or -1. */
static int read_threshold(struct encoding *e, size_t i, struct trim *t)
{
    int64_t length = 0;
    if (t->by != STREAM_TRIM_NONE)
        return encode_refuse(e, REPLY_STREAM_TWO_STRATEGIES);
    t->by = arg_is(&e->argv[i], "maxlen") ? STREAM_TRIM_MAXLEN : STREAM_TRIM_MINID;
    t->is_approximate = encoding_has_next(e, i + 1) && arg_is(&e->argv[i + 1], "~");
    int n = t->is_approximate || (encoding_has_next(e, i + 1) && arg_is(&e->argv[i + 1], "=")) ? 3 : 2;
    size_t at = i + (size_t)n - 1;
    if (t->by == STREAM_TRIM_MINID)
        return read_id(e, at, &t->threshold) == 0 ? n : -1;
    if (read_not_negative(e, at, "MAXLEN", &length) != 0)
        return -1;
    t->threshold.ms = (uint64_t)length;
    return n;
}

/* Returns the number of arguments of the option at i, 0 if it is not about trimming, or -1. */
static int read_trim_option(struct encoding *e, size_t i, struct trim *t)
{
    if (!encoding_has_next(e, i))
        return 0;
    if (arg_is(&e->argv[i], "maxlen") || arg_is(&e->argv[i], "minid"))
        return read_threshold(e, i, t);
    if (arg_is(&e->argv[i], "limit"))
        return read_not_negative(e, i + 1, "LIMIT", &t->limit) == 0 ? 2 : -1;
    return 0;
}

static int encode_trim(struct encoding *e, const struct trim *t)
{
    if (t->limit > 0 && t->by == STREAM_TRIM_NONE)
        return encode_refuse(e, REPLY_STREAM_LIMIT_ALONE);
    if (t->limit >= 0 && !t->is_approximate)
        return encode_refuse(e, REPLY_STREAM_LIMIT_EXACT);
    if (t->by == STREAM_TRIM_NONE)
        return 0;
    encode_num(e, t->by);
    encode_stream_id(e, t->threshold);
    encode_num(e, t->is_approximate && t->limit < 0 ? TRIM_LIMIT_DEFAULT : t->limit);
    return 0;
}

static int encode_xtrim(struct encoding *e)
{
    struct trim t = {.limit = -1};
    for (size_t i = 2; i < e->argc;) {
        int n = read_trim_option(e, i, &t);
        if (n <= 0)
            return n < 0 ? -1 : encode_refuse(e, REPLY_SYNTAX);
        i += (size_t)n;
    }
    if (t.by == STREAM_TRIM_NONE && t.limit <= 0)
        return encode_refuse(e, REPLY_STREAM_NO_STRATEGY);
    return encode_trim(e, &t) != 0 ? -1 : encode_key(e, OP_XTRIM);
}

/* "*", "ms-*" or an ID. Appends the mode and the ID. */
static int encode_new_id(struct encoding *e, struct bytes text)
{
    struct stream_id id = STREAM_ID_MIN;
    enum stream_id_mode mode = arg_is(&text, "*") ? STREAM_ID_FROM_CLOCK : STREAM_ID_GIVEN;
    if (text.len > 2 && text.base[text.len - 1] == '*' &&
        memchr(text.base, '-', text.len) == text.base + text.len - 2) {
        mode = STREAM_ID_NEXT_SEQ;
        text.len -= 2;
    }
    if (mode == STREAM_ID_FROM_CLOCK)
        id.ms = (uint64_t)encoding_stream_wall_ms(e);
    else if (!stream_id_read(text, &id))
        return encode_refuse(e, REPLY_STREAM_INVALID_ID);
    encode_num(e, mode);
    encode_stream_id(e, id);
    return 0;
}

static int encode_xadd(struct encoding *e)
{
    struct trim t = {.limit = -1};
    size_t i = 2;
    for (int n = 1; i < e->argc && n > 0; i += (size_t)n) {
        bool is_nomkstream = arg_is(&e->argv[i], "nomkstream");
        e->flags |= is_nomkstream ? CMD_XX : 0;
        if ((n = is_nomkstream ? 1 : read_trim_option(e, i, &t)) < 0)
            return -1;
    }
    encode_num(e, (int64_t)i); /* The fields follow the ID, and the args begin after the command's name. */
    if (encode_new_id(e, i < e->argc ? e->argv[i] : bytes_of_text("*")) != 0 || encode_trim(e, &t) != 0)
        return -1;
    if (i + 3 > e->argc || (e->argc - i) % 2 == 0)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    if (e->nums[XADD_ID_MODE] == STREAM_ID_GIVEN && e->nums[XADD_MS] == 0 && e->nums[XADD_SEQ] == 0)
        return encode_refuse(e, REPLY_STREAM_ID_ZERO);
    return encode_args(e, OP_XADD, 1, e->argc - 1);
}

/* ---- XDEL and XSETID ---- */

static int encode_xsetid(struct encoding *e)
{
    struct stream_id id, max_deleted_id = STREAM_ID_MIN;
    int64_t entries_added = -1;
    if (read_id(e, 2, &id) != 0)
        return -1;
    for (size_t i = 3; i < e->argc; i += 2) {
        bool is_count = arg_is(&e->argv[i], "entriesadded");
        if (!encoding_has_next(e, i) || (!is_count && !arg_is(&e->argv[i], "maxdeletedid")))
            return encode_refuse(e, REPLY_SYNTAX);
        if ((is_count ? read_int(e, i + 1, &entries_added) : read_id(e, i + 1, &max_deleted_id)) != 0)
            return -1;
        if (is_count && entries_added < 0)
            return encode_refuse(e, REPLY_STREAM_ADDED_NEGATIVE);
        if (stream_id_less(id, max_deleted_id))
            return encode_refuse(e, REPLY_STREAM_SETID_BELOW_GIVEN);
    }
    encode_stream_id(e, id);
    encode_num(e, entries_added);
    encode_stream_id(e, max_deleted_id);
    return encode_key(e, OP_XSETID);
}

/* ---- Reading ---- */

static int encode_range(struct encoding *e, bool is_reversed)
{
    int64_t count = -1;
    if (encode_stream_start(e, is_reversed ? 3 : 2) != 0 || encode_stream_end(e, is_reversed ? 2 : 3) != 0)
        return -1;
    for (size_t i = 4; i < e->argc; i += 2) {
        if (!arg_is(&e->argv[i], "count") || !encoding_has_next(e, i))
            return encode_refuse(e, REPLY_SYNTAX);
        if (read_int(e, i + 1, &count) != 0)
            return -1;
        count = count > 0 ? count : 0;
    }
    encode_num(e, count);
    encode_num(e, is_reversed);
    return encode_key(e, OP_XRANGE);
}

static int encode_xrange(struct encoding *e)
{
    return encode_range(e, false);
}

static int encode_xrevrange(struct encoding *e)
{
    return encode_range(e, true);
}

struct read_options {
    int64_t count, block_ms;
    size_t group_at; /* 0: not given. */
    bool noack;
};

static int read_block(struct encoding *e, size_t i, int64_t *ret_ms)
{
    if (!arg_int(&e->argv[i], ret_ms))
        return encode_refuse(e, REPLY_TIMEOUT_NOT_INTEGER);
    if (*ret_ms < 0)
        return encode_refuse(e, REPLY_TIMEOUT_NEGATIVE);
    return *ret_ms <= INT64_MAX - encoding_stream_wall_ms(e) ? 0 : encode_refuse(e, REPLY_TIMEOUT_RANGE);
}

/* The option at argument i, which command_stream_option_words() has recognized. */
static int read_option(struct encoding *e, size_t i, bool has_group, struct read_options *o)
{
    if (arg_is(&e->argv[i], "count"))
        return read_int(e, i + 1, &o->count);
    if (arg_is(&e->argv[i], "block"))
        return read_block(e, i + 1, &o->block_ms);
    bool is_noack = arg_is(&e->argv[i], "noack");
    if (!has_group)
        return encode_refuse(e, REPLY_STREAM_GROUP_OPTION, is_noack ? "NOACK" : "GROUP");
    if (is_noack)
        o->noack = true;
    else
        o->group_at = i + 1;
    return 0;
}

/* Appends the numbers that XREAD and XREADGROUP share. */
static int encode_read(struct encoding *e, bool has_group, struct read_options *o)
{
    size_t i = 1;
    *o = (struct read_options){.block_ms = -1};
    for (size_t n; (n = command_stream_option_words(e->argv + i, e->argc - i)) > 0; i += n)
        if (read_option(e, i, has_group, o) != 0)
            return -1;
    if (!encoding_has_next(e, i) || !arg_is(&e->argv[i], "streams"))
        return encode_refuse(e, REPLY_SYNTAX);
    if ((e->argc - i) % 2 == 0)
        return encode_refuse(e, REPLY_STREAM_UNBALANCED, e->row->name, has_group ? '>' : '$');
    encode_num(e, (int64_t)i); /* The keys follow STREAMS, and the args begin after the command's name. */
    encode_num(e, o->count > 0 ? o->count : 0);
    encode_num(e, o->block_ms);
    encode_num(e, e->proto == 3);
    e->blocks = o->block_ms >= 0;
    return 0;
}

static int encode_xread(struct encoding *e)
{
    struct read_options o;
    return encode_read(e, false, &o) != 0 ? -1 : encode_args(e, OP_XREAD, 1, e->argc - 1);
}

static int encode_xreadgroup(struct encoding *e)
{
    struct read_options o;
    if (encode_read(e, true, &o) != 0)
        return -1;
    if (o.group_at == 0)
        return encode_refuse(e, REPLY_STREAM_MISSING_GROUP);
    encode_num(e, (int64_t)o.group_at - 1);
    encode_num(e, o.noack);
    encode_num(e, encoding_stream_wall_ms(e));
    return encode_args(e, OP_XREADGROUP, 1, e->argc - 1);
}

#define TRIM_SYNTAX "(MAXLEN | MINID) ([=] threshold | ~ threshold [LIMIT count:int])"

const struct command_row streams_commands[] = {
    {"xadd", -5, WRITE | OOM | FAST | STREAM, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_xadd), "stream", "5.0.0",
     "O(log N) in the length of the stream", "Append an entry to a stream",
     "key [NOMKSTREAM] [" TRIM_SYNTAX "] (* | id) (field value)...", .level = LEVEL_THIRD},
    {"xlen", 2, READ | FAST | STREAM | ROW_LOOKS_UP, ONE_KEY(KEYS_RO), DATA(encode_as_is), "stream", "5.0.0", "O(1)",
     "Return the number of entries in a stream", "key", .level = LEVEL_THIRD, .op = OP_XLEN},
    {"xrange", -4, READ | STREAM | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_xrange), "stream", "5.0.0",
     "O(log N + M) for M entries returned", "Return the entries of a stream between two IDs",
     "key start end [COUNT count:int]", .level = LEVEL_THIRD},
    {"xrevrange", -4, READ | STREAM | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_xrevrange), "stream", "5.0.0",
     "O(log N + M) for M entries returned", "Return the entries of a stream between two IDs, newest first",
     "key end start [COUNT count:int]", .level = LEVEL_THIRD},
    {"xread", -4, READ | ROW_BLOCKING | STREAM, STREAMS_KEYS(KEYS_RO_ACCESS), DATA(encode_xread), "stream", "5.0.0",
     "O(log N + M) for each stream, with M entries returned", "Return the entries of streams that follow given IDs",
     "[COUNT count:int] [BLOCK milliseconds:int] STREAMS key... id...", .streams_from = 1, .level = LEVEL_THIRD},
    {"xdel", -3, WRITE | FAST | STREAM, ONE_KEY(KEYS_RW_DELETE), DATA(encode_as_is), "stream", "5.0.0",
     "O(log N) for each ID", "Delete entries from a stream", "key id...", .level = LEVEL_THIRD, .op = OP_XDEL},
    {"xtrim", -4, WRITE | STREAM, ONE_KEY(KEYS_RW_DELETE), DATA(encode_xtrim), "stream", "5.0.0",
     "O(log N) in the length of the stream", "Remove the oldest entries of a stream", "key " TRIM_SYNTAX,
     .level = LEVEL_THIRD},
    {"xsetid", -3, WRITE | OOM | FAST | STREAM, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_xsetid), "stream", "5.0.0",
     "O(log N) in the length of the stream", "Set the last ID and the counters of a stream",
     "key last-id [ENTRIESADDED entries-added:int] [MAXDELETEDID max-deleted-id]", .level = LEVEL_THIRD},
    {"xreadgroup", -7, WRITE | ROW_BLOCKING | STREAM, STREAMS_KEYS(KEYS_RO_ACCESS), DATA(encode_xreadgroup), "stream",
     "5.0.0", "O(log N) for each entry returned", "Deliver entries of streams to a consumer of a group",
     "GROUP group consumer [COUNT count:int] [BLOCK milliseconds:int] [NOACK] STREAMS key... id...", .streams_from = 4,
     .level = LEVEL_THIRD},
    {NULL},
};
