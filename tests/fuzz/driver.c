/* driver.c - each request becomes a batch of its own. */
#include "tests/fuzz/driver.h"
#include "store/base/little.h"
#include "node/server/commands/commands.h"
#include "node/server/dispatch/table.h"
#include "node/settings/config.h"
#include "store/ops/op_table.h"
#include "store/text/number.h"
#include "tests/fuzz/fuzz_reply.h"
#include "tests/fuzz/fuzz_store.h"
#include "tests/support/store_read.h"

#define REQUESTS_MAX 128
#define WALL_MS 1700000000000
#define REQUEST_MS 7
#define NUMBER_MAX (INT64_C(1) << 36) /* In the driver's own requests. As a time, it is two years. */
#define TIMER_ROUNDS 3
#define TIMERS_MAX 16 /* In one round. */

enum origin_id { LEADER, NODE };

static const struct config config = {.max_key_bytes = 2048, .max_value_bytes = 4096};

/* ---- Results ---- */

static void check_outcome(const struct outcome_buf *out)
{
    struct outcome o;
    fuzz_outcomes_check(out, 1);
    outcome_next(out->base, out->len, &o);
    fuzz_must(o.tag != OUTCOME_REFUSAL || o.n != REFUSAL_UNKNOWN_COMMAND, "the store accepts what was encoded");
    fuzz_reply_check(out);
}

static void note_error(struct driver *d, const struct outcome_buf *out)
{
    struct buf reply = {0};
    reply_outcome(&reply, 2, out->base, out->len);
    snprintf(d->error, sizeof d->error, "%.*s", (int)reply.len - 3, reply.text + 1);
    buf_release(&reply);
}

static void note_ids(struct driver *d, enum command_op op, const struct outcome_buf *out)
{
    bool is_token = op == OP_LOCK_ACQUIRE;
    for (size_t at = 0; at < out->len;) {
        struct outcome o;
        at += outcome_next(out->base + at, out->len - at, &o);
        if (o.tag == OUTCOME_LATER)
            d->waiter = o.n;
        else if (o.tag == OUTCOME_INT && op == OP_SESSION_OPEN)
            d->session = o.n;
        else if (o.tag == OUTCOME_INT && is_token)
            d->token = o.n;
        is_token =
            (o.tag == OUTCOME_BULK || o.tag == OUTCOME_SIMPLE) && bytes_is_word(bytes_at(o.bytes, o.len), "token");
    }
}

/* ---- Batches ---- */

static void apply(struct driver *d, enum origin_id origin, const struct buf *commands, uint32_t n, uint64_t after_ms)
{
    struct buf b = {0};
    struct outcome_buf out = {0};
    uint64_t start, seq;
    store_origin(d->store, origin, &start, &seq);
    bool restarts = origin == NODE && (d->restarts || start == 0);
    d->restarts &= !restarts;
    batch_begin(&b, origin, start + restarts, restarts ? 1 : seq + 1);
    if (n > 0)
        command_append(&b, bytes_at(commands->base, commands->len));
    batch_set_count(b.base, n);
    batch_set_value_max(b.base, config.max_value_bytes);
    batch_stamp(b.base, store_clock_ms(d->store) + after_ms);
    fuzz_store_apply(d->store, &b, &out);
    fuzz_outcomes_check(&out, n);
    if (origin == NODE) {
        check_outcome(&out);
        note_ids(d, op_inside(commands->base, commands->len), &out);
        if (out.base[0] == OUTCOME_REFUSAL)
            note_error(d, &out);
    }
    outcome_buf_release(&out);
    buf_release(&b);
}

static void apply_op(struct driver *d, enum origin_id origin, enum command_op op, const int64_t *nums, uint8_t n_nums)
{
    struct buf b = {0};
    command_add(&b, op, 0, nums, n_nums, NULL, 0);
    apply(d, origin, &b, 1, REQUEST_MS);
    buf_release(&b);
}

static void read_directly(struct store *s, const struct buf *command)
{
    struct outcome_buf out = {0};
    size_t used;
    uint64_t before = store_fingerprint(s);
    int rc = store_read(s, command->base, command->len, store_clock_ms(s) + 3, &out, &used);
    fuzz_must(rc == 0 && used == command->len, "a read succeeds");
    fuzz_must(store_fingerprint(s) == before, "a read changes nothing");
    check_outcome(&out);
    outcome_buf_release(&out);
}

/* ---- Requests ---- */

static void run_timers(struct driver *d, uint64_t after_ms)
{
    for (int round = 0; round < TIMER_ROUNDS; round++, after_ms = 0) {
        struct buf due = {0};
        uint32_t n = store_due(d->store, store_clock_ms(d->store) + after_ms, TIMERS_MAX, &due);
        if (n > 0 || after_ms > 0)
            apply(d, LEADER, &due, n, after_ms);
        buf_release(&due);
    }
}

static void run_exec(struct driver *d)
{
    struct bytes commands[DRIVER_QUEUED_MAX];
    struct buf b = {0};
    for (size_t i = 0, at = 0; i < d->n_queued; at += commands[i++].len)
        commands[i] = bytes_at(d->queued.base + at, command_span(d->queued.base + at, d->queued.len - at));
    if (d->n_queued > 0) {
        command_add(&b, OP_EXEC, 0, &(int64_t){d->n_queued}, 1, commands, d->n_queued);
        apply(d, NODE, &b, 1, REQUEST_MS);
    }
    buf_release(&b);
    d->queued.len = d->n_queued = 0;
    d->is_in_multi = false;
}

static void stamp(struct driver *d)
{
    uint8_t bytes[USER_STAMP_HEAD + sizeof USER_DEFAULT];
    little_put_u64(bytes, store_users_version(d->store));
    memcpy(bytes + 8, d->proof, USER_PROOF_CHARS);
    memcpy(bytes + USER_STAMP_HEAD, USER_DEFAULT, sizeof USER_DEFAULT);
    fuzz_must(command_stamp(&d->encoded, 0, bytes_at(bytes, sizeof bytes - 1)), "the command can be stamped");
}

/* A read runs twice, because it goes through the log if it follows a write of its connection. */
static void run_encoded(struct driver *d, const struct encoding *e)
{
    fuzz_must(encoding_add(e, &d->encoded) >= 0, "the command can be encoded");
    if (d->proof[0] != '\0' && store_level(d->store) >= LEVEL_DATABASES)
        stamp(d);
    if (!op_is_write(e->op))
        read_directly(d->store, &d->encoded);
    if (!d->is_in_multi) {
        apply(d, NODE, &d->encoded, 1, REQUEST_MS);
    } else if (d->n_queued < DRIVER_QUEUED_MAX && (e->row->flags & ROW_NO_MULTI) == 0) {
        encoding_add(e, &d->queued);
        d->n_queued++;
    }
}

static void run_command(struct driver *d, const struct bytes *args, size_t n)
{
    uint64_t index = store_applied(d->store);
    struct encoding e = {
        .who = "fuzz", .proto = 2 + (int)(index % 2), .database = d->database, .level = store_level(d->store)};
    const struct command_row *row = NULL;
    d->encoded.len = 0;
    d->error[0] = '\0';
    switch (commands_prepare_at(&config, args, n, &e, &row, WALL_MS + (int64_t)store_clock_ms(d->store), index)) {
    case PREPARED_DATA:
        run_encoded(d, &e);
        break;
    case PREPARED_REFUSED:
        fuzz_must(memchr(e.error, '\0', sizeof e.error) != NULL && e.error[0] != '\0', "an error has a message");
        memcpy(d->error, e.error, sizeof d->error);
        break;
    case PREPARED_LOCAL:
        fuzz_must(row != NULL && row->run != NULL, "a local command has a handler");
        break;
    }
}

static void run_request(struct driver *d, const struct bytes *args, size_t n)
{
    int64_t number = 0;
    number = n > 1 && arg_int(&args[1], &number) ? number % NUMBER_MAX : 0;
    if (store_applied(d->store) == 0 && !arg_is(args, "@level"))
        fuzz_store_raise(d->store, LEVEL_NEWEST);
    if (arg_is(args, "@level"))
        fuzz_store_raise(d->store, number >= LEVEL_FIRST && number < LEVEL_NEWEST ? (unsigned)number : LEVEL_NEWEST);
    else if (arg_is(args, "@wait"))
        run_timers(d, (uint64_t)llabs(number));
    else if (arg_is(args, "@time") && store_has_jobs(d->store))
        apply_op(d, LEADER, OP_JOBS_TIME, (const int64_t[]){WALL_MS + number, number & 1}, 2);
    else if (arg_is(args, "@take") || arg_is(args, "@leave"))
        apply_op(d, NODE, arg_is(args, "@take") ? OP_WAIT_TAKE : OP_WAIT_LEAVE, &d->waiter, 1);
    else if (arg_is(args, "@login") && n > 1 && args[1].len >= USER_PROOF_CHARS)
        memcpy(d->proof, args[1].base, USER_PROOF_CHARS);
    else if (arg_is(args, "@restart"))
        d->restarts = true;
    else if (arg_is(args, "@flush"))
        fuzz_must(store_flush_now(d->store) == 0, "a flush succeeds");
    else if (arg_is(args, "select") && store_level(d->store) >= LEVEL_DATABASES)
        d->database = (unsigned)number % DATABASES;
    else if (arg_is(args, "multi"))
        d->is_in_multi = true;
    else if (arg_is(args, "exec"))
        run_exec(d);
    else
        run_command(d, args, n);
}

/* Each argument gets an allocation of its own, so that the sanitizer detects a read past its end. */
static struct bytes copy_argument(const struct driver *d, struct bytes arg)
{
    char digits[NUMBER_INT_BYTES_MAX];
    if (arg_is(&arg, "$session") || arg_is(&arg, "$token"))
        arg = bytes_at(digits, number_write_int(digits, arg_is(&arg, "$token") ? d->token : d->session));
    return (struct bytes){fuzz_copy(arg.base, arg.len), arg.len};
}

static void run_parsed(struct driver *d, const struct bytes *parsed, size_t n)
{
    struct bytes *args = calloc(n, sizeof *args);
    fuzz_must(args != NULL, "there is enough memory");
    for (size_t i = 0; i < n; i++)
        args[i] = copy_argument(d, parsed[i]);
    run_request(d, args, n);
    for (size_t i = 0; i < n; i++)
        free((void *)args[i].base);
    free(args);
}

void driver_run(struct driver *d, struct bytes requests)
{
    static const struct resp_limits limits = {
        .inline_bytes_max = 65536, .args_max = 65536, .bulk_bytes_max = 8 << 20, .request_bytes_max = 16 << 20};
    struct resp_parser p;
    char *copy = (char *)fuzz_copy(requests.base, requests.len);
    size_t at = 0, used = 0;
    commands_init();
    resp_parser_init(&p, &limits);
    for (int i = 0; i < REQUESTS_MAX && resp_parse(&p, copy + at, requests.len - at, &used) == RESP_REQUEST; i++) {
        if (p.n_args > 0)
            run_parsed(d, p.args, p.n_args);
        at += used;
    }
    resp_parser_release(&p);
    free(copy);
}

void driver_release(struct driver *d)
{
    buf_release(&d->queued);
    buf_release(&d->encoded);
}
