/* key_preview.c - sends EXISTS in pipelines. */
#include "node/cli/import/key_preview.h"
#include "node/cli/import/loader_internal.h"

constexpr size_t KEYS_BYTES_MAX = 256 << 10;

static void count(struct key_preview *p, struct bytes key)
{
    p->existing.n++;
    omission_row_add_example(&p->existing, key);
}

static bool ask(struct key_preview *p, struct loader_pipeline *pipeline)
{
    struct loader *l = p->loader;
    struct client *own = l->client, *client = loader_client_of(l, p->database);
    struct bytes key;
    if (client == nullptr)
        return false;
    for (size_t at = 0; pieces_next(&p->keys, &at, &key);) {
        ADD(l, "EXISTS");
        loader_add(l, key);
        pipeline->requests[pipeline->n++].argc = 2;
    }
    l->client = client;
    l->pipeline = pipeline;
    bool ok = loader_ask(l, false, 0);
    l->pipeline = nullptr;
    l->client = own;
    return ok;
}

bool key_preview_flush(struct key_preview *p)
{
    struct loader_pipeline pipeline = {};
    struct bytes key;
    bool ok = p->n_keys == 0 || ask(p, &pipeline);
    for (size_t i = 0, at = 0; ok && pieces_next(&p->keys, &at, &key); i++) {
        const struct resp_value *reply = pipeline.replies[i];
        if (reply->type == RESP_ERROR)
            ok = job_fail(p->loader->job, JOB_REFUSED, "%s", reply->bytes);
        else if (reply->n > 0)
            count(p, key);
    }
    for (size_t i = 0; i < pipeline.n; i++)
        resp_value_free(pipeline.replies[i]);
    p->keys.len = 0;
    p->n_keys = 0;
    return ok;
}

bool key_preview_add(struct key_preview *p, const struct record *r)
{
    const struct bytes key = record_key(r);
    bool is_full = p->n_keys == LOADER_PIPELINE_MAX || p->keys.len >= KEYS_BYTES_MAX;
    if ((is_full || r->database != p->database) && !key_preview_flush(p))
        return false;
    p->database = r->database;
    enum key_set_result result = key_set_add(&p->seen, r->database, key, bytes_of_text(""), 0);
    if (result == KEY_SET_NEW) {
        pieces_add(&p->keys, key);
        p->n_keys++;
    } else {
        count(p, key);
    }
    return (result != KEY_SET_NO_MEMORY && !p->keys.failed) || job_fail(p->loader->job, JOB_OUTPUT, "out of memory");
}

void key_preview_release(struct key_preview *p)
{
    key_set_release(&p->seen);
    buf_release(&p->keys);
}
