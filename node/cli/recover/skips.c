/* skips.c - a skipped command becomes OP_NOP. Its batch keeps its sequence number and its other commands. */
#include "node/cli/recover/skips.h"
#include "store/text/number.h"
#include <inttypes.h>
#include <stdio.h>

static bool read_number(const char **at, int64_t max, int64_t *ret)
{
    size_t len = strspn(*at, "0123456789");
    *at += len;
    return number_read_int(*at - len, len, ret) && *ret > 0 && *ret <= max;
}

bool skips_parse(const char *text, struct skips *ret)
{
    int64_t index, position;
    do {
        if (ret->n == SKIPS_MAX || !read_number(&text, INT64_MAX, &index) || *text++ != ':' ||
            !read_number(&text, UINT32_MAX, &position))
            return false;
        ret->all[ret->n++] = (struct skip){(uint64_t)index, (uint32_t)position};
    } while (*text++ == ',');
    return text[-1] == '\0';
}

/* Fills in the mark. Returns the offset of the command, or 0 if there is none. */
static size_t find_command(struct skip *skip, struct bytes batch)
{
    struct batch_header h;
    struct command c = {0};
    size_t at = BATCH_HEADER_BYTES, used = 0;
    bool ok = batch_header_decode(batch.base, batch.len, &h) == 0 && skip->position <= h.n;
    for (uint32_t i = 0; ok && i < skip->position; i++) {
        at += used;
        ok = command_decode(batch.base + at, batch.len - at, &c, &used) == 0;
    }
    if (ok) {
        apply_mark_entry(&skip->mark, skip->index);
        apply_mark_command(&skip->mark, skip->position, h.node, &c);
    }
    command_release(&c);
    return ok ? at : 0;
}

bool skips_edit(struct skips *s, uint64_t index, struct bytes *batch, struct buf *scratch, char error[256])
{
    const struct bytes original = *batch;
    for (struct skip *skip = s->all; skip < s->all + s->n; skip++) {
        if (skip->index != index)
            continue;
        size_t at = find_command(skip, original);
        if (at == 0) {
            snprintf(error, 256, "--omit-command: log entry %" PRIu64 " has no command %" PRIu32, index,
                     skip->position);
            s->is_rejected = true;
            return false;
        }
        if (scratch->len == 0)
            buf_append(scratch, original.base, original.len);
        if (scratch->failed) {
            snprintf(error, 256, "out of memory");
            return false;
        }
        command_cancel(scratch->base + at);
        *batch = bytes_at(scratch->base, scratch->len);
        s->has_skipped = true;
    }
    return true;
}

/* A heavy command cuts batches short, and their origins then jump over BATCH_CUT_SKIP sequence numbers. Without the
 * command there is no cut, and the store would drop all later batches of those origins. An origin gets that far only
 * if a node has applied the command. */
bool skips_check_order(struct skips *s, uint64_t index, struct bytes batch, bool is_out_of_order, char error[256])
{
    struct batch_header h, *first = s->firsts;
    if (!s->has_skipped || batch_header_decode(batch.base, batch.len, &h) != 0)
        return true;
    while (first < s->firsts + s->n_origins && first->node != h.node)
        first++;
    if (first == s->firsts + SKIP_ORIGINS_MAX)
        first--;
    s->n_origins += first == s->firsts + s->n_origins;
    if (first->node != h.node || first->start < h.start)
        *first = h;
    if (!is_out_of_order || h.start != first->start || h.seq <= first->seq + BATCH_CUT_SKIP)
        return true;
    snprintf(error, 256,
             "--omit-command would lose log entry %" PRIu64 ", because a node has applied the command and continued. "
             "Recover on that node's machine without the option, or add its data directory after a clean shutdown",
             index);
    s->is_rejected = true;
    return false;
}
