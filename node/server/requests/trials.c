/* trials.c - see trials.h. */
#include "node/server/requests/requests_internal.h"
#include "store/ops/op_table.h"
#include "store/trial.h"

#define WRITER_MS 60000 /* A script that writes is tried as a read so rarely. */

static size_t place_of(uint64_t key)
{
    return (key >> 1) % TRIALS_WRITERS;
}

bool requests_needs_log(const struct requests *q, const struct command *c)
{
    uint64_t key = store_level(q->store) >= LEVEL_FIFTH && requests_have_room(q) ? trial_key(c) : 0;
    if (key == 0)
        return op_is_write(c->op);
    const struct trial_writer *w = &q->trials.writers[place_of(key)];
    return (w->key == key && q->now_ms(q->ctx) < w->until_ms) || trial_must_store(q->store, c);
}

void trials_mark(const struct requests *q, uint8_t *command, size_t len)
{
    if (trial_may_hold_script(command_op_at(command, len)) && store_level(q->store) >= LEVEL_FIFTH)
        command_set_flag(command, CMD_TRIAL);
}

static void remember_writer(struct requests *q, const struct held *h)
{
    struct command c = {0};
    size_t used;
    uint64_t key = command_decode(h->command, h->len, &c, &used) == 0 ? trial_key(&c) : 0;
    q->trials.writers[place_of(key)] = (struct trial_writer){key, q->now_ms(q->ctx) + WRITER_MS};
    command_release(&c);
}

/* As in requests_write(), but an error must wait for its turn. */
static void admit(struct requests *q, struct held *h)
{
    struct shortage shortage;
    if (!replica_ready(q->replica) || !admission_is_short(q, &shortage))
        return;
    h->waiter.refused = !admission_allows(&shortage, bytes_at(h->command, h->len));
    h->waiter.refusal = REQUEST_NO_SPACE;
    if (h->waiter.refused)
        q->shortage = shortage;
    admission_restrict(h->command, h->len);
}

void trials_move(struct requests *q, struct held *h, struct bytes outcome)
{
    struct held_queue later = STAILQ_HEAD_INITIALIZER(later);
    if (outcome.base[outcome.len - 1] == TRIAL_WRITES)
        remember_writer(q, h);
    held_take_reads(q, h->waiter.conn, &later);
    q->conns->moved_to_writes(h->waiter.conn);
    for (; h != NULL; h = held_pop(&later)) {
        if (q->stopping) {
            held_fail(q, h, false, REQUEST_STOPPING);
            continue;
        }
        admit(q, h);
        requests_write_instead(q, h);
        q->trials.has_moved = true;
    }
}
