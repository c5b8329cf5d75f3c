/* store_warm.c - after a start, rows come into memory one space after the other, for as long as there is room.
 * The key indexes are built at the same time. */
#include "store/store_internal.h"

#define BUSY_CHANGES 100 /* Since the piece before: the loop thread and the disk have other work, */
#define BUSY_REST_MS 100 /* and the next one comes so much later. */
#define INDEX_STEP_KEYS 500
#define INDEX_STEP_KEYS_UNTHREADED 5 /* So that entries are applied between the steps of a small simulated state. */

static bool has_room(const struct store *s)
{
    return rows_cache_bytes(s->rows) < s->cache_bytes / 8 * 7;
}

/* Where there is something left to be read; false: nowhere. */
static bool find_space(struct store *s)
{
    while (s->piece.space < SPACE_N && rows_all_read(s->rows, s->piece.space))
        s->piece = (struct piece){.space = s->piece.space + 1};
    return s->piece.space < SPACE_N;
}

/* The state file may have changed since it was read: then this piece is read once more. */
static void take_piece(struct store *s, struct piece *p)
{
    bool sound = s->piece_view == rows_view(s->rows);
    struct trash unused = {0};
    rows_add_read(s->rows, p->items, sound, &unused);
    flusher_discard(s->flusher, unused);
    p->items = NULL;
    if (sound && p->end)
        *p = (struct piece){.space = p->space + 1};
    else if (sound)
        p->from = p->next;
}

static bool is_time(struct store *s, uint64_t now_ms)
{
    bool busy = s->revision - s->piece_revision > BUSY_CHANGES;
    if (busy && now_ms - s->piece_ms < BUSY_REST_MS)
        return false;
    s->piece_revision = s->revision;
    s->piece_ms = now_ms;
    return true;
}

void store_read_ahead(struct store *s, uint64_t now_ms)
{
    if (s->warmer == NULL)
        return;
    if (s->reading_ahead) {
        struct piece *p = warmer_take(s->warmer);
        if (p == NULL)
            return;
        s->reading_ahead = false;
        take_piece(s, p);
    }
    if (!has_room(s) || !find_space(s)) {
        store_stop_reading_ahead(s);
        return;
    }
    if (!is_time(s, now_ms))
        return;
    s->piece_view = rows_view(s->rows);
    s->reading_ahead = true;
    warmer_start(s->warmer, &s->piece);
}

void store_stop_reading_ahead(struct store *s)
{
    warmer_close(s->warmer);
    struct trash items = {.items = s->piece.items}; /* Of a piece that was under way. */
    trash_free(&items);
    s->warmer = NULL;
    s->reading_ahead = false;
    s->piece = (struct piece){0};
}

/* The notification brings the next step in the next iteration of the loop. */
void store_build_key_index(struct store *s)
{
    bool threaded = s->flush_interval_ms > 0;
    bool has_built = rows_build_key_index(s->rows, threaded ? INDEX_STEP_KEYS : INDEX_STEP_KEYS_UNTHREADED);
    if (has_built && threaded && s->notify != NULL)
        s->notify(s->notify_ctx);
}
