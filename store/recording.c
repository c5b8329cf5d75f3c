/* recording.c - see recording.h. */
#include "store/recording.h"

#define CUT_COMMAND_BYTES 20   /* effects_add_cut() */
#define EFFECTS_HEAD_BYTES 128 /* More than OP_EFFECTS adds to its arguments. */

size_t recording_room(const struct recording *r)
{
    return r->bytes_max - CUT_COMMAND_BYTES - r->entry->len;
}

/* The undo log of a dry run takes back even a half-done command, so it is enough to reject the command. */
void recording_reject_without_memory(struct recording *r, struct op_context *cx)
{
    struct effects *e = cx->scripts->effects;
    bool has_failed = cx->out->failed || e->recorded.failed;
    size_t bytes = e->command.len + e->recorded.len + EFFECTS_HEAD_BYTES;
    if (e->n_scripts == 0 || r->entry->failed || (!has_failed && buf_reserve(r->entry, bytes)))
        return;
    cx->out->failed = r->entry->failed = false;
    buf_release(&e->recorded);
    cx->ready->lists.len = cx->ready->wakeups.len = 0;
    e->rejection = SCRIPT_ERROR_NO_MEMORY;
}

size_t recording_add(struct recording *r, struct effects *effects, struct command *decoded, struct bytes command)
{
    size_t at = r->entry->len;
    if (effects != NULL)
        effects_end_recording(effects, decoded, r->entry);
    else
        command_append(r->entry, command);
    r->n++;
    return r->entry->len - at;
}

void recording_end(struct recording *r, uint32_t n)
{
    bool is_cut = r->n < n || n == 0;
    if (is_cut)
        effects_add_cut(r->entry);
    if (!r->entry->failed)
        batch_set_count(r->entry->base, r->n + is_cut);
}
