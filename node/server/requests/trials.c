/* trials.c - see trials.h. */
#include "node/server/requests/requests_internal.h"
#include "store/ops/op_table.h"
#include "store/trial.h"

#define WRITER_MS 60000 /* A script that writes is tried as a read so rarely. */

static size_t place_of(uint64_t key)
{
    return (key >> 1) % TRIALS_WRITERS;
}

bool pipeline_needs_log(const struct pipeline *p, const struct command *c)
{
    const struct requests *q = p->requests;
    uint64_t key = admission_is_flooded(q) ? 0 : trial_key(c);
    if (key == 0)
        return op_is_write(c->op);
    const struct trial_writer *w = &q->trials.writers[place_of(key)];
    return (w->key == key && now_ms(q) < w->until_ms) || trial_must_store(q->store, c);
}

void trials_mark(struct request *r)
{
    if (r->path == PATH_READ && trial_may_hold_script(command_op_at(r->bytes.base, r->command_len)))
        command_set_flag(r->bytes.base, CMD_TRIAL);
}

static void remember_writer(struct requests *q, const struct request *r)
{
    struct command c = {0};
    size_t used;
    uint64_t key = command_decode(r->bytes.base, r->command_len, &c, &used) == 0 ? trial_key(&c) : 0;
    q->trials.writers[place_of(key)] = (struct trial_writer){key, now_ms(q) + WRITER_MS};
    command_release(&c);
}

void trials_move(struct requests *q, struct request *r, struct bytes outcome)
{
    if (outcome.base[outcome.len - 1] == TRIAL_WRITES)
        remember_writer(q, r);
    pipeline_requeue_after(r);
    request_require_log(r);
    pipeline_requeue(r);
}
