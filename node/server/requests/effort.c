/* effort.c - see effort.h. Means that forget, over commands rather than over batches: so one that was held up by other
 * processes counts for as much as it brought. The greater of two is believed: one learns within a few batches that
 * commands have become slower, the other remembers for a while that they sometimes are. Of a batch with both kinds,
 * what is beyond the usual for its commands was its programs'. */
#include "node/server/requests/effort.h"
#include <string.h>

/* Of what was known, when a batch is learned from. */
#define EFFORT_MEMORY_LATELY 0.5
#define EFFORT_MEMORY_LONGER 0.95
/* No less is reckoned with, however fast they were: the next may have to look for its row on the disk. */
static const double least_us[EFFORT_KINDS] = {[EFFORT_COMMAND] = 10, [EFFORT_PROGRAM] = 100};
/* Nor more: where others have the processor, a batch of one is held up as long as one of forty. */
static const double most_us[EFFORT_KINDS] = {[EFFORT_COMMAND] = 250, [EFFORT_PROGRAM] = 10000};

void effort_init(struct effort *e)
{
    memset(e, 0, sizeof *e);
}

static double mean_us(const struct effort_sum *s)
{
    return s->n > 0 ? s->us / s->n : 0;
}

double effort_us(const struct effort *e, enum effort_kind kind)
{
    double lately = mean_us(&e->past[kind].lately), longer = mean_us(&e->past[kind].longer);
    double us = lately > longer ? lately : longer;
    return us < least_us[kind] ? least_us[kind] : us > most_us[kind] ? most_us[kind] : us;
}

void effort_begin(struct effort *e, uint64_t seq, const uint32_t n[EFFORT_KINDS])
{
    struct effort_note *note = &e->notes[seq % EFFORT_NOTES];
    note->seq = seq;
    memcpy(note->n, n, sizeof note->n);
}

static void add(struct effort_sum *s, double memory, double us, double n)
{
    s->us = s->us * memory + us;
    s->n = s->n * memory + n;
}

static void learn(struct effort_past *p, double us, double n)
{
    add(&p->lately, EFFORT_MEMORY_LATELY, us, n);
    add(&p->longer, EFFORT_MEMORY_LONGER, us, n);
}

void effort_end(struct effort *e, uint64_t seq, uint64_t us)
{
    const struct effort_note *note = &e->notes[seq % EFFORT_NOTES];
    if (note->seq != seq)
        return;
    double commands = note->n[EFFORT_COMMAND], programs = note->n[EFFORT_PROGRAM], took = (double)us;
    double usual = commands * mean_us(&e->past[EFFORT_COMMAND].longer);
    if (programs == 0 && commands > 0)
        learn(&e->past[EFFORT_COMMAND], took, commands);
    else if (programs > 0)
        learn(&e->past[EFFORT_PROGRAM], took > usual ? took - usual : 0, programs);
}
