/* program_transactions.c - every transaction increments the shared counters a and b, and sets a bit of its own. Its
 * commands are sent one by one, or as a pipeline.
 *   - A transaction is atomic: a and b are always equal, and count the bits.
 *   - A transaction that is discarded, aborted or refused is never applied, and one that returns replies is applied.
 *   - No update is lost: after WATCH, EXEC succeeds only if the counters have not changed, and returns nil only if
 *     they have.
 *   - EXEC returns EXECABORT if, and only if, WATCH or the queuing of a command has failed, or the node has just
 *     learned that it lacks a change of the users.
 *   - EXEC and DISCARD end the transaction and its watches, whatever they return.
 *   - If MULTI is refused, none of the transaction's commands runs. */
#include "tests/sim/whole/connection.h"

#define TRANSACTIONS_MAX 65536
#define STEPS_MAX 8

enum step { WATCH, READ, MULTI, INCR_A, BAD_COMMAND, INCR_B, SET_BIT, DISCARD, EXEC };

struct transaction {
    int id;
    enum step steps[STEPS_MAX];
    int n_steps;
    bool watches, is_spoiled, is_multi_refused;
    int64_t before; /* The counters had at least this value before WATCH. */
    int64_t read;   /* Their value after WATCH; -1: not known. */
};

static enum result results[TRANSACTIONS_MAX]; /* RESULT_REFUSED for all that were not applied. */
static int n_transactions;
static int64_t highest; /* Of the values that any client has seen. */

/* The reply begins with the values of a and b. */
static int64_t check_counters(const struct connection *c, int64_t least)
{
    connection_check(c, c->reply->type == RESP_ARRAY && c->reply->n >= 2, "the reply has no counters");
    int64_t a = value_number(&c->reply->parts[0]);
    connection_check(c, a == value_number(&c->reply->parts[1]), "a transaction was applied in part");
    connection_check(c, a >= least, "the counters must be at least %lld", (long long)least);
    highest = a > highest ? a : highest;
    return a;
}

static void queue(struct connection *c, const struct transaction *t, enum step step)
{
    static const char *const commands[] = {
        [WATCH] = "WATCH tx:a", [READ] = "MGET tx:a tx:b", [MULTI] = "MULTI",     [INCR_A] = "INCR tx:a",
        [BAD_COMMAND] = "INCR", [INCR_B] = "INCR tx:b",    [DISCARD] = "DISCARD", [EXEC] = "EXEC"};
    if (step == SET_BIT)
        connection_queue(c, "SETBIT tx:bits %d 1", t->id);
    else
        connection_queue(c, "%s", commands[step]);
}

static void check_exec(struct connection *c, const struct transaction *t, enum result r)
{
    bool is_nil = r == RESULT_DONE && c->reply->type == RESP_NIL;
    bool is_loading = r == RESULT_ERROR && strstr(c->reply->bytes, "because of: LOADING") != NULL;
    bool aborts = t->is_spoiled || is_loading;
    results[t->id] = aborts || is_nil || !result_may_be_applied(r) ? RESULT_REFUSED : r;
    connection_check(c, r == RESULT_LOST || aborts == value_is(c->reply, "EXECABORT"),
                     t->is_spoiled ? "EXEC runs although a step before it has failed" : "EXEC aborts without a cause");
    connection_check(c, !is_nil || t->watches, "EXEC returns nil without a WATCH");
    if (is_nil && connection_call(c, "MGET tx:a tx:b") == RESULT_DONE)
        check_counters(c, t->before + 1);
    if (results[t->id] != RESULT_DONE)
        return;
    int64_t value = check_counters(c, t->before + 1);
    connection_check(c, t->read < 0 || value == t->read + 1, "EXEC runs although the watched key has changed");
    program_progresses(&program_transactions);
}

static void receive(struct connection *c, struct transaction *t, enum step step)
{
    enum result r = connection_receive(c);
    if (t->is_multi_refused) {
        connection_check(c, r != RESULT_DONE && r != RESULT_UNKNOWN, "a command runs although MULTI was refused");
    } else if (step == EXEC) {
        check_exec(c, t, r);
    } else if (step == READ) {
        t->read = r == RESULT_DONE ? check_counters(c, t->before) : -1;
    } else if (r == RESULT_DONE || r == RESULT_ERROR) {
        bool is_queued = step >= INCR_A && step <= SET_BIT;
        connection_check(c,
                         value_is(c->reply, step == BAD_COMMAND ? "ERR"
                                            : is_queued         ? "QUEUED"
                                                                : "OK"),
                         "a step of transaction %d has a wrong reply", t->id);
    }
    t->is_spoiled |= step != READ && r != RESULT_DONE && r != RESULT_LOST;
    t->is_multi_refused |= step == MULTI && r == RESULT_REFUSED;
}

static void run_transaction(struct connection *c)
{
    struct transaction t = {
        .id = n_transactions++, .watches = percent(CHANCE_CLIENTS, 60), .before = highest, .read = -1};
    bool is_pipeline = percent(CHANCE_CLIENTS, 50), reads = t.watches && percent(CHANCE_CLIENTS, 70);
    bool has_error = percent(CHANCE_CLIENTS, 10);
    enum step last = percent(CHANCE_CLIENTS, 10) ? DISCARD : EXEC;
    if (n_transactions == TRANSACTIONS_MAX)
        fail("transactions: the run is too long");
    results[t.id] = RESULT_REFUSED;
    for (enum step s = t.watches ? WATCH : MULTI; s <= SET_BIT; s++)
        if ((s != READ || reads) && (s != BAD_COMMAND || has_error))
            t.steps[t.n_steps++] = s;
    t.steps[t.n_steps++] = last;
    for (int i = 0; i < t.n_steps && is_pipeline; i++)
        queue(c, &t, t.steps[i]);
    for (int i = 0; i < t.n_steps && (is_pipeline || connection_is_open(c)); i++) {
        if (!is_pipeline)
            queue(c, &t, t.steps[i]);
        receive(c, &t, t.steps[i]);
    }
    if (t.is_multi_refused && value_is(c->reply, "ERR")) /* "EXEC without MULTI" leaves the watches. */
        connection_close(c);
}

static void run_read_only(struct connection *c)
{
    int64_t before = highest;
    enum result r = RESULT_PENDING;
    connection_queue(c, "MULTI");
    connection_queue(c, "GET tx:a");
    connection_queue(c, "GET tx:b");
    connection_queue(c, "EXEC");
    for (int i = 0; i < 4; i++)
        r = connection_receive(c);
    if (r == RESULT_DONE)
        check_counters(c, before);
}

static void run(struct connection *c)
{
    c->errors = "ERR EXECABORT";
    while (program_goes_on()) {
        if (percent(CHANCE_CLIENTS, 3))
            connection_close(c);
        if (connection_open(c))
            (percent(CHANCE_CLIENTS, 15) ? run_read_only : run_transaction)(c);
    }
}

static void finish(struct connection *c)
{
    int64_t n_applied = 0;
    connection_call(c, "MGET tx:a tx:b tx:bits");
    int64_t value = check_counters(c, highest);
    const struct resp_value *bits = &c->reply->parts[2];
    for (int id = 0; id < n_transactions; id++) {
        bool is_set = (size_t)id / 8 < bits->len && (bits->bytes[id / 8] & 0x80 >> id % 8) != 0;
        connection_check(c, is_set ? result_may_be_applied(results[id]) : results[id] != RESULT_DONE,
                         "transaction %d %s", id, is_set ? "was applied although it failed" : "is lost");
        n_applied += is_set;
    }
    connection_check(c, value == n_applied, "the counters differ from the %lld bits", (long long)n_applied);
}

const struct program program_transactions = {.name = "transactions", .run = run, .finish = finish};
