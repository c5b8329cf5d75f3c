/* test_node_work_rates.c - no command takes much more CPU time than it charges to the work meter.
 *
 * For each row of the command table that has an encoder, the test generates requests from the row's syntax, with a mix
 * of ordinary and extreme values. Each request runs alone and repeated in a transaction, against a state with extreme
 * contents. These are dry runs, so every run sees the same state.
 *
 * The time per unit is compared with that of plain commands in the same process. A request that seems too slow is
 * measured again, and only its fastest run counts. The seeds are fixed, unless HOLDFAST_SEED is set. */
#include "node/server/commands/commands.h"
#include "node/server/commands/scripts.h"
#include "node/settings/config.h"
#include "store/base/little.h"
#include "store/context/op.h"
#include "tests/fuzz/driver.h"
#include "tests/fuzz/examples.h"
#include "tests/support/leader_apply.h"
#include "tests/support/size.h"
#include "tests/support/store_fixture.h"
#include "tests/support/unit.h"
#include <math.h>
#include <stdcountof.h>
#include <xxhash.h>

#define PLAIN_REQUEST "hset hash m1 a m1000 b m2000 c m3000 d"
#define RATIO_MAX 25    /* A unit may take so many times as long as a unit of PLAIN_REQUEST. */
#define ENTRY_WORK 1000 /* Allowed for any entry, beside its bytes. */
#define ENTRY_BYTES_A_UNIT 8
#define REQUEST_WORK 1000000 /* Replaces WORK_COMMAND_MAX, to keep the test short. */
#define ROW_REQUESTS_FULL 4000
#define ROW_REQUESTS test_rounds(ROW_REQUESTS_FULL) /* A row ends after so many requests, */
#define ROW_WORK ((uint64_t)test_rounds(16000000))  /* or after this much work. */
#define MEASUREMENTS 5
#define TRANSACTION_COMMANDS 50
#define REQUEST_BYTES_MAX (256 << 10)
#define REQUEST_WORDS_MAX 8192
#define WALL_MS 1700000000000
#define PICK(array) ((array)[chance_below(&chance, countof(array))])

/* ---- Values. In these templates, <text^N> repeats a text N times, and # is the number of the repetition. ---- */

#define LONG_KEY "<a^30000>"
#define LONG_NAME "<a^200>"

/* clang-format off */
static const char *const integers[] = {
    "0", "-1", "2", "100", "1000", "100000", "-100000", "4000000", "4294967295", "31536000000", "9223372036854775807",
    "-9223372036854775807", "#",
};
static const char *const floats[] = {
    "1e4900", "-1e4900", "1e-4900", "1e-4960", "1e308", "5e-324", "0x1p16000", "<7^4900>", "0.<7^4900>",
    "<7^300>e-4900", "2.2250738585072011e-308", "inf", "#.1",
};
static const char *const patterns[] = {
    "*", "*<a^100>b", "*<a^5000>b", "<*a^50>b", "*[<b^5000>]", "<*^20000>b", "<?^150>*b", "<a^30000>*",
};
static const char *const texts[] = {
    "''", "#", "m#", "-", "+", "(1", "[m", "0-1", "$", "0", "-1", "9223372036854775807", "1e4900", "1e308",
    "0.<7^4900>", LONG_NAME, LONG_NAME "#", "<a^100>b", "<a^3000>b#", LONG_KEY, "<a^200000>", "<[^100><]^100>",
    "[<1e308,^5000>1]", "{<\"a\":1,^5000>\"b\":1}", "\"<\\u00e9^5000>\"", "'0 0 29 2 *'", "'0 0 31 2 *'",
    "'59 59 23 29 2 1'", "'<1,^100>1 * * * *'", "~#", "~*<a^100>b#", "*->m1", "many:*",
};
/* clang-format on */

/* The state, on top of the setup that examples.c has for the row. */
static const struct {
    const char *group, *key; /* A command of this group prefers this key. */
    const char *request;
    unsigned n;
} contents[] = {
    {"string", "float", "set float 1e4900", 1},
    {"string", "tiny", "set tiny <7^4900>e-9800", 1},
    {"string", "sum", "incrbyfloat sum 1e4900", 1},
    {"string", "digits", "set digits <7^100000>", 1},
    {"string", "text", "set text <a^1000000>", 1},
    {"string", "word", "set word <ab^500>", 1},
    {"bitmap", "zeros", "setbit zeros 8000000 1", 1},
    {"string", LONG_KEY, "set " LONG_KEY " 1", 1},
    {"generic", "many:#", "set many:# #", 2000},
    {"generic", LONG_NAME "#", "set " LONG_NAME "# # PX 9000000", 200},
    {"list", "list", "rpush list #", 5000},
    {"list", LONG_KEY "l", "rpush " LONG_KEY "l #", 200},
    {"list", "wide-list", "rpush wide-list <a^30000>#", 20},
    {"generic", "floats", "rpush floats #.<7^4900> #e-320", 50},
    {"hash", "hash", "hset hash m# #", 5000},
    {"hash", LONG_KEY "h", "hset " LONG_KEY "h # #", 200},
    {"hash", "wide-hash", "hset wide-hash <a^30000># <a^30000> # 1e4900", 20},
    {"set", "set", "sadd set m#", 5000},
    {"set", "integers", "sadd integers #", 500},
    {"set", LONG_KEY "s", "sadd " LONG_KEY "s m#", 200},
    {"set", "wide-set", "sadd wide-set <a^30000>#", 20},
    {"sorted-set", "zset", "zadd zset #e-300 m#", 5000},
    {"sorted-set", LONG_KEY "z", "zadd " LONG_KEY "z # #", 200},
    {"sorted-set", "wide-zset", "zadd wide-zset 0 <a^30000>#", 20},
    {"hyperloglog", "dense", "pfadd dense # a# b# c# d#", 1000},
    {"hyperloglog", "sparse", "pfadd sparse #", 500},
    {"stream", "stream", "xadd stream # f v", 2000},
    {"stream", "stream", "xgroup create stream # 0", 100},
    {"stream", "stream", "xreadgroup GROUP 1 # COUNT 10 STREAMS stream >", 150},
    {"stream", LONG_KEY "x", "xadd " LONG_KEY "x # f v", 200},
    {"stream", "wide-stream", "xadd wide-stream # <a^30000> <a^30000>", 20},
    {"jobs", "jobs", "queue put jobs <a^1000> ID " LONG_NAME "# GROUP #", 500},
    {"jobs", LONG_NAME "#", "queue put " LONG_NAME "# <a^30000> ID j", 50},
    {"jobs", "schedule#", "schedule set schedule# '0 0 29 2 *' jobs", 50},
    {"jobs", "runs", "workflow create runs ID " LONG_NAME "#", 200},
    {"jobs", "signals", "workflow signal signals event# PAYLOAD <a^1000>", 100},
    {"versions", "versioned", "versions keep versioned", 1},
    {"versions", "versioned", "set versioned <a^1000>#", 100},
    {"versions", "versioned#", "set versioned# #", 300},
    {"session", "shared", "lock request shared $session OWNER o# TTL 60000 WAIT 600000", 500},
    {"session", "a", "session open TTL 60000", 200},
    {"session", LONG_NAME "#", "lock acquire " LONG_NAME "# $session", 300},
    {"server", "restricted", "acl setuser restricted ~<b^40># ~*<a^40>b", 200},
    {"server", "restricted", "acl setuser restricted on nopass ~?* &* +@all hide-names", 1},
};

/* ---- Requests ---- */

static struct chance chance;
static struct driver driver;

static struct {
    struct buf text; /* The words, each followed by a space. */
    size_t ends[REQUEST_WORDS_MAX], n;
    struct buf encoded;
    const char *user;
    unsigned repeats; /* Of each argument that may be repeated. */
    unsigned rarity;  /* One in so many values is extreme. */
    const char *templates[SYNTAX_ARGS_MAX];
} request;

static bool one_in(uint64_t n)
{
    return chance_below(&chance, n) == 0;
}

static bool is_request_full(void)
{
    return request.text.len > REQUEST_BYTES_MAX || request.n == REQUEST_WORDS_MAX;
}

static void end_word(void)
{
    if (request.n < REQUEST_WORDS_MAX)
        request.ends[request.n++] = request.text.len;
    buf_append(&request.text, " ", 1);
}

static void add_number(int64_t n)
{
    char digits[24];
    buf_append(&request.text, digits, (size_t)snprintf(digits, sizeof digits, "%" PRId64, n));
}

static void add_repeated(struct bytes unit, size_t n)
{
    size_t len = unit.len * n;
    assert_true(buf_reserve(&request.text, len));
    uint8_t *to = request.text.base + request.text.len;
    memcpy(to, unit.base, unit.len);
    for (size_t done = unit.len; done < len; done *= 2)
        memcpy(to + done, to, done < len - done ? done : len - done);
    request.text.len += len;
}

static void add_word(struct bytes word)
{
    buf_append(&request.text, word.base, word.len);
    end_word();
}

static void add_template(const char *template, unsigned number)
{
    bool is_quoted = false;
    for (const char *at = template; *at != '\0'; at++) {
        const char *times = *at == '<' ? strchr(at, '^') : NULL;
        if (times != NULL) {
            char *after;
            add_repeated(bytes_at(at + 1, (size_t)(times - at) - 1), strtoul(times + 1, &after, 10));
            at = after;
        } else if (strncmp(at, "$session", 8) == 0 || strncmp(at, "$token", 6) == 0) {
            add_number(at[1] == 's' ? driver.session : driver.token);
            at += strcspn(at, " ") - 1;
        } else if (*at == '#') {
            add_number(number);
        } else if (*at == '\'') {
            is_quoted = !is_quoted;
        } else if (*at == ' ' && !is_quoted) {
            end_word();
        } else {
            buf_append(&request.text, at, 1);
        }
    }
    end_word();
}

static const char *choose_key(const struct command_row *row)
{
    size_t i = chance_below(&chance, countof(contents));
    for (int tries = one_in(4) ? 0 : 50; tries > 0 && strcmp(contents[i].group, row->group) != 0; tries--)
        i = chance_below(&chance, countof(contents));
    return contents[i].key;
}

static const char *choose_value(const struct command_row *row, const struct syntax_arg *arg)
{
    const char *ordinary = example_value(row, arg, (unsigned)chance_below(&chance, EXAMPLE_CANDIDATES));
    if (strcmp(ordinary, "a") == 0 && !one_in(3))
        return choose_key(row);
    if (!one_in(request.rarity))
        return ordinary;
    if (arg->type == SYNTAX_INTEGER || arg->type == SYNTAX_UNIX_TIME)
        return PICK(integers);
    return arg->type == SYNTAX_DOUBLE ? PICK(floats) : arg->type == SYNTAX_PATTERN ? PICK(patterns) : PICK(texts);
}

static void add_arg(const struct syntax *syntax, const struct syntax_arg *arg, unsigned number);

static void add_arg_once(const struct syntax *syntax, const struct syntax_arg *arg, unsigned number)
{
    if (bytes_begin(arg->name, "num")) /* Such as numkeys. */
        add_template("#", request.repeats);
    else if (arg->name.len > 0)
        add_template(request.templates[arg - syntax->pool], number);
    size_t i = 0, chosen = arg->type == SYNTAX_ONEOF ? chance_below(&chance, syntax_count(arg->children)) : 0;
    for (const struct syntax_arg *child = arg->children; child != NULL; child = child->next, i++)
        if (arg->type == SYNTAX_BLOCK || i == chosen)
            add_arg(syntax, child, number);
}

static void add_arg(const struct syntax *syntax, const struct syntax_arg *arg, unsigned number)
{
    if (arg->optional && !one_in(3))
        return;
    for (unsigned i = 0; i < (arg->multiple ? request.repeats : 1) && !is_request_full(); i++) {
        if (arg->token.len > 0 && (i == 0 || arg->multiple_token))
            add_word(arg->token);
        add_arg_once(syntax, arg, number + i);
    }
}

static void generate(const struct command_row *row, const struct syntax *syntax)
{
    static const unsigned repeats[] = {1, 1, 1, 2, 30, 1000}, rarities[] = {1, 2, 4, 16};
    size_t container_len = strcspn(row->name, "|");
    request.text.len = request.n = 0;
    request.repeats = PICK(repeats);
    request.rarity = PICK(rarities);
    request.user = one_in(4) ? "restricted" : USER_DEFAULT;
    for (size_t i = 0; i < syntax->n_used; i++)
        request.templates[i] = choose_value(row, &syntax->pool[i]);
    add_word(bytes_at(row->name, container_len));
    if (command_row_is_sub(row))
        add_word(bytes_of_text(row->name + container_len + 1));
    for (const struct syntax_arg *arg = syntax->args; arg != NULL; arg = arg->next)
        add_arg(syntax, arg, 1);
}

static struct bytes request_word(size_t i)
{
    size_t start = i == 0 ? 0 : request.ends[i - 1] + 1;
    return bytes_at(request.text.base + start, request.ends[i] - start);
}

/* False: the encoder rejects the request. */
static bool encode(void)
{
    static const struct config config = {.max_key_bytes = 64 << 10, .max_value_bytes = 8 << 20};
    static struct bytes words[REQUEST_WORDS_MAX];
    struct encoding e = {.who = "test", .level = LEVEL_NEWEST};
    const struct command_row *row;
    for (size_t i = 0; i < request.n; i++)
        words[i] = request_word(i);
    request.encoded.len = 0;
    return commands_prepare_at(&config, words, request.n, &e, &row, WALL_MS, 1) == PREPARED_DATA &&
           encoding_add(&e, &request.encoded) >= 0;
}

static void encode_template(const char *template, unsigned number)
{
    request.text.len = request.n = 0;
    request.user = USER_DEFAULT;
    add_template(template, number);
    assert_true(encode());
}

/* Makes a batch with the encoded request, or with a transaction that has it n times. */
static void make_batch(uint32_t n, struct buf *ret)
{
    struct bytes copies[TRANSACTION_COMMANDS];
    uint8_t stamp[USER_STAMP_HEAD + USER_NAME_BYTES_MAX];
    uint64_t start, seq;
    store_origin(driver.store, 1, &start, &seq);
    ret->len = 0;
    batch_begin(ret, 1, start, seq + 1);
    for (uint32_t i = 0; i < n; i++)
        copies[i] = buf_bytes(&request.encoded);
    if (n == 1)
        command_append(ret, copies[0]);
    else
        command_add(ret, OP_EXEC, 0, &(int64_t){n}, 1, copies, n);
    little_put_u64(stamp, store_users_version(driver.store));
    int len = sprintf((char *)stamp + 8, "%.*s%s", USER_PROOF_CHARS,
                      driver.proof[0] != '\0' ? driver.proof : USER_PROOF_SELF, request.user);
    assert_true(command_stamp(ret, BATCH_HEADER_BYTES, bytes_at(stamp, 8 + (size_t)len)));
    batch_set_count(ret->base, 1);
    batch_stamp(ret->base, store_clock_ms(driver.store));
}

/* ---- Measuring ---- */

static struct buf batch, plain_batch;
static double plain_ns; /* For each unit of plain_batch. */
static struct run {
    uint64_t work, ns;
    bool has_succeeded;
} last_run;

static uint64_t thread_cpu_ns(void)
{
    struct timespec t;
    assert_int_equal(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t), 0);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

typeof(op_run) __real_op_run, __wrap_op_run;
void __wrap_op_run(struct op_context *cx, const struct command *c)
{
    size_t at = cx->out->len;
    bool is_outermost = cx->nesting.command == NULL;
    bool is_script = c->op == OP_EVAL || c->op == OP_EVAL_RO || c->op == OP_SCRIPT_LOAD;
    uint64_t began_ns = is_script ? thread_cpu_ns() : 0;
    if (is_outermost)
        cx->work.limit = cx->work.done + REQUEST_WORK;
    __real_op_run(cx, c);
    if (is_script) /* In the daemon, a timer adds the CPU time of a script to the meter. */
        work_add(&cx->work, (thread_cpu_ns() - began_ns) * WORK_A_US / 1000);
    if (is_outermost) {
        /* The store charges the reply next. The undo log is an extra cost of the dry run. */
        last_run.work = cx->work.done + (cx->out->len + rows_undo_bytes(cx->rows)) / WORK_BYTES_A_UNIT;
        last_run.has_succeeded = cx->out->base[at] != OUTCOME_REFUSAL;
    }
}

/* The size of an entry has a limit of its own, so its bytes count as work here. */
static double ns_per_unit(const struct buf *commands)
{
    static struct buf entry;
    entry.len = 0;
    last_run = (struct run){0};
    assert_int_equal(store_dry_run_begin(driver.store), 0);
    uint64_t began_ns = thread_cpu_ns();
    assert_int_equal(store_dry_run_record(driver.store, buf_bytes(commands), LEADER_ENTRY_BYTES_MAX, &entry), 0);
    last_run.ns = thread_cpu_ns() - began_ns;
    assert_int_equal(store_dry_run_end(driver.store), 0);
    last_run.work += ENTRY_WORK + commands->len / ENTRY_BYTES_A_UNIT;
    return (double)last_run.ns / (double)last_run.work;
}

static void calibrate(void)
{
    plain_ns = INFINITY;
    for (int i = 0; i < MEASUREMENTS; i++)
        plain_ns = fmin(plain_ns, ns_per_unit(&plain_batch));
}

/* The two batches take turns, so that a change in the machine's speed affects both. */
static double ratio_to_plain(void)
{
    double ratio = ns_per_unit(&batch) / plain_ns;
    for (int i = 1; i < MEASUREMENTS && ratio > RATIO_MAX; i++) {
        calibrate();
        ratio = fmin(ratio, ns_per_unit(&batch) / plain_ns);
    }
    return ratio;
}

/* ---- The test ---- */

static void report(const struct command_row *row, uint32_t n, double ratio)
{
    print_error("%s charges too little: %" PRIu64 " us for %" PRIu64 " units is %.0f times the plain rate\n", row->name,
                last_run.ns / 1000, last_run.work, ratio);
    print_error("    user %s, %u times:", request.user, n);
    for (size_t i = 0; i < request.n && i < 12; i++) {
        struct bytes word = request_word(i);
        print_error(" %.*s%s", word.len < 24 ? (int)word.len : 24, word.base, word.len > 24 ? "..." : "");
    }
    print_error(" (%zu words, %zu bytes)\n", request.n, request.text.len);
}

static bool is_fast_enough(const struct command_row *row, uint32_t n)
{
    make_batch(n, &batch);
    double ratio = ratio_to_plain();
    if (ratio > RATIO_MAX)
        report(row, n, ratio);
    return ratio <= RATIO_MAX;
}

static bool check_row(const struct command_row *row, uint64_t seed)
{
    struct syntax syntax;
    uint64_t work = 0;
    bool has_succeeded = false;
    assert_true(syntax_parse(row->syntax, &syntax));
    chance.state = XXH3_64bits_withSeed(row->name, strlen(row->name), seed);
    for (int i = 0; i < ROW_REQUESTS_FULL && (!has_succeeded || (i < ROW_REQUESTS && work < ROW_WORK)); i++) {
        generate(row, &syntax);
        if (!encode())
            continue;
        if (!is_fast_enough(row, 1))
            return false;
        has_succeeded |= last_run.has_succeeded;
        work += last_run.work;
        uint32_t n = (uint32_t)(REQUEST_BYTES_MAX / request.encoded.len);
        if (n > 1 && !is_fast_enough(row, n < TRANSACTION_COMMANDS ? n : TRANSACTION_COMMANDS))
            return false;
        work += last_run.work;
    }
    if (!has_succeeded)
        print_error("%s never succeeds: add a value or a setup to tests/fuzz/examples.c\n", row->name);
    return has_succeeded;
}

static void add_contents(void)
{
    struct outcome_buf out = {0};
    enum store_applied applied;
    for (size_t i = 0; i < countof(contents); i++) {
        for (unsigned number = 1; number <= contents[i].n; number++) {
            encode_template(contents[i].request, number);
            make_batch(1, &batch);
            out.len = 0;
            uint64_t index = store_applied(driver.store) + 1;
            assert_int_equal(store_apply(driver.store, index, 1, batch.base, batch.len, &out, &applied), 0);
            if (!last_run.has_succeeded)
                fail_msg("the store rejects '%s'", contents[i].request);
        }
    }
    outcome_buf_release(&out);
}

/* Returns the number of rows that fail. */
static unsigned check_rows_of(const struct example_setup *setup, uint64_t seed)
{
    char dir[FIXTURE_PATH];
    size_t n;
    unsigned n_failed = 0;
    fixture_dir(dir);
    struct store_options options = fixture_options(dir);
    options.script_host = &scripts_host;
    options.cache_bytes = 256 << 20;
    driver = (struct driver){.store = fixture_open(&options)};
    driver_run(&driver, bytes_of_text("session open TTL 600000\n"));
    add_contents();
    driver_run(&driver, bytes_of_text(setup->requests));
    encode_template(PLAIN_REQUEST, 0);
    make_batch(TRANSACTION_COMMANDS, &plain_batch);
    calibrate();
    const struct command_row *rows = commands_table(&n);
    for (size_t i = 0; i < n; i++)
        if (rows[i].encode != NULL && example_setup_of(&rows[i]) == setup)
            n_failed += !check_row(&rows[i], seed);
    driver_release(&driver);
    store_abandon(driver.store);
    fixture_remove_dir(dir);
    return n_failed;
}

TEST(every_command_charges_for_its_time)
{
    const char *seed = getenv("HOLDFAST_SEED");
    unsigned n_failed = 0;
    for (size_t i = 0; i < example_n_setups; i++)
        n_failed += check_rows_of(&example_setups[i], seed != NULL ? strtoull(seed, NULL, 10) : 1);
    assert_int_equal(n_failed, 0);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
