/* work_versions.c - several users write keys, revert them, and change the rules that keep their versions. The oracle
 * (tests/support/version_model.h) follows the committed commands, because a request without a reply may have had an
 * effect. It recognizes a request by the name of its client. In addition:
 *   - an acknowledged request has run exactly once, and has got the reply that the oracle has checked;
 *   - a rejected request never runs;
 *   - at the end, each node has the versions that the oracle expects, and none that is too old. */
#include "tests/sim/workloads/work_versions.h"
#include "tests/sim/wall.h"
#include "tests/sim/workloads/workload.h"
#include "tests/support/version_model.h"
#include <xxhash.h>

#define TIMERS_LATE_MS 3000

struct request_record {
    struct step step;
    uint64_t reply_digest; /* 0: it has not run. */
    bool is_rejected;
};

/* A command of the entry that is being applied. The entry may still fail on a faulty disk. */
struct pending {
    uint32_t id;
    size_t reply_at, reply_len;
    struct command_end end;
};

static struct request_record *records; /* By ID, from 1. */
static size_t n_records, records_cap;
static struct pending *pending;
static size_t n_pending, pending_cap;
static struct store *applying; /* NULL unless an entry is being applied for the first time. */
static uint64_t followed_index;

static void report(const char *message)
{
    fail("versions: %s", message);
}

static uint64_t draw_below(uint64_t n)
{
    return below(CHANCE_CLIENTS, n);
}

static void begin(void)
{
    n_records = 1;
    followed_index = 0;
    version_model_begin(report);
}

/* ---- Requests ---- */

/* op->key is the ID. */
static void choose(struct op *op)
{
    op->key = n_records++;
    must_reserve(&records, &records_cap, n_records);
    records[op->key] = (struct request_record){version_model_draw(draw_below, (uint32_t)op->key, false)};
    const struct step_call *call = &records[op->key].step.calls[0];
    op->kind = (int)call->kind;
    op->is_write = call->kind != CALL_GET || call->target != TARGET_REVISION || percent(CHANCE_CLIENTS, 50);
}

static long encode(const struct op *op, struct buf *buf)
{
    return step_encode(&records[op->key].step, (int64_t)wall_of_node_ms(op->node), buf);
}

static uint64_t digest_of(struct bytes reply)
{
    return XXH3_64bits(reply.base, outcome_span(reply.base, reply.len)) | 1;
}

static void answered(struct op *op, struct response r)
{
    struct request_record *record = &records[op->key];
    bool is_error = r.head.tag == OUTCOME_REFUSAL;
    if (!op->is_write && (!is_error || response_is_error(r, "NOVERSION")))
        version_model_check_read(&record->step, r.encoded);
    else if (record->reply_digest == 0 && is_error)
        record->is_rejected = true; /* For example, its user does not exist yet. */
    else if (record->reply_digest != digest_of(r.encoded))
        fail("versions: the reply to step %llu is not that of its entry", (unsigned long long)op->key);
    if (op->kind == CALL_GET)
        tally(is_error ? "versions: reads rejected" : "versions: reads answered", 1);
    if (op->kind == CALL_REVERT)
        tally(is_error ? "versions: reverts rejected" : "versions: reverts done", 1);
}

static void ended(struct op *op, enum op_end how)
{
    if (op->is_write && how == OP_REFUSED)
        records[op->key].is_rejected = true;
}

static void check_node(int node)
{
    if (checks_caught_up(node))
        version_model_check_store(nodes[node].cluster->store, profile.backlog_bytes == 0 ? TIMERS_LATE_MS : INT32_MAX);
}

const struct workload work_versions = {"versions", 2, begin, choose, encode, answered, ended, .check_node = check_node};

/* ---- The log ---- */

void work_versions_begin_entry(struct store *s, uint64_t index)
{
    applying = profile.workload == &work_versions && index > followed_index ? s : NULL;
    n_pending = 0;
}

void work_versions_note_command(const struct command *c, size_t reply_at, size_t reply_end)
{
    char id[16];
    if (applying == NULL)
        return;
    struct bytes client = user_stamp_author(c->stamp).client;
    snprintf(id, sizeof id, "%.*s", (int)client.len, client.len > 0 ? (const char *)client.base : "");
    must_reserve(&pending, &pending_cap, n_pending + 1);
    pending[n_pending++] =
        (struct pending){(uint32_t)strtoul(id, NULL, 10), reply_at, reply_end - reply_at, command_end_of(applying)};
}

static void follow(const struct pending *p, struct bytes reply)
{
    struct request_record *record = p->id != 0 ? &records[p->id] : NULL;
    if (record != NULL && (record->is_rejected || record->reply_digest != 0))
        fail("versions: step %u runs although it has run or was rejected", p->id);
    for (int i = 0; record != NULL && world.verbose && i < record->step.n_calls; i++)
        say("step %u in database %d ends at revision %llu, time %lld: %s", p->id, record->step.database,
            (unsigned long long)p->end.at.revision, (long long)p->end.at.time_ms,
            call_text(&record->step, &record->step.calls[i]));
    if (record != NULL)
        record->reply_digest = digest_of(reply);
    version_model_follow(record != NULL ? &record->step : NULL, reply, &p->end);
}

void work_versions_end_entry(uint64_t index, const struct outcome_buf *outcomes)
{
    if (applying != NULL && outcomes != NULL) {
        followed_index = index;
        for (const struct pending *p = pending; p < pending + n_pending; p++)
            follow(p, bytes_at(outcomes->base + p->reply_at, p->reply_len));
    }
    applying = NULL;
}
