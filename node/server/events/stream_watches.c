/* stream_watches.c - each watched stream has a list of its watches, and a lower bound of their IDs. */
#include "node/server/events/stream_watches.h"
#include <stdlib.h>
#include <string.h>

struct watched_stream {
    struct hashtable_link link;
    LIST_HEAD(, stream_watch) watches;
    struct stream_id least; /* No watch has a smaller `after`. */
    unsigned database;
    size_t len;
    uint8_t key[];
};

struct watched_stream *stream_watches_find(const struct stream_watches *s, unsigned database, struct bytes key)
{
    if (s->streams.n == 0)
        return NULL;
    for (struct hashtable_link *x = hashtable_first(&s->streams, hash_of(key)); x != NULL; x = hashtable_next(x)) {
        struct watched_stream *stream = hashtable_entry(x, struct watched_stream, link);
        if (stream->database == database && bytes_equal(bytes_at(stream->key, stream->len), key))
            return stream;
    }
    return NULL;
}

static struct watched_stream *add_stream(struct stream_watches *s, unsigned database, struct bytes key)
{
    struct watched_stream *stream = hashtable_reserve(&s->streams) ? malloc(sizeof *stream + key.len) : NULL;
    if (stream == NULL)
        return NULL;
    *stream = (struct watched_stream){.least = STREAM_ID_MAX, .database = database, .len = key.len};
    if (key.len > 0)
        memcpy(stream->key, key.base, key.len);
    hashtable_add(&s->streams, &stream->link, hash_of(key));
    return stream;
}

bool stream_watches_add(struct stream_watches *s, struct stream_watch *watch, unsigned database, struct bytes key)
{
    struct watched_stream *stream = stream_watches_find(s, database, key);
    if (stream == NULL && (stream = add_stream(s, database, key)) == NULL)
        return false;
    if (stream_id_less(watch->after, stream->least))
        stream->least = watch->after;
    watch->stream = stream;
    LIST_INSERT_HEAD(&stream->watches, watch, link);
    return true;
}

void stream_watches_remove(struct stream_watches *s, struct stream_watch *watch)
{
    LIST_REMOVE(watch, link);
    if (!LIST_EMPTY(&watch->stream->watches))
        return;
    hashtable_remove(&s->streams, &watch->stream->link);
    free(watch->stream);
}

void stream_watches_each_met(struct watched_stream *stream, struct stream_id newest,
                             void (*met)(void *ctx, void *owner), void *ctx)
{
    if (!stream_id_less(stream->least, newest))
        return;
    stream->least = STREAM_ID_MAX;
    for (struct stream_watch *w = LIST_FIRST(&stream->watches); w != NULL; w = LIST_NEXT(w, link)) {
        if (stream_id_less(w->after, stream->least))
            stream->least = w->after;
        if (stream_id_less(w->after, newest))
            met(ctx, w->owner);
    }
}
