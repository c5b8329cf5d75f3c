/* strays.c - a list. Its length is that of the waits whose clients hung up during the last two seconds. */
#include "node/server/events/strays.h"
#include <stdlib.h>
#include <string.h>

struct stray {
    struct stray *next;
    uint64_t session, token, version;
    uint64_t patience_ms, due_ms; /* due_ms is 0 until the clock has been looked at. */
    size_t name_len;
    uint8_t name[];
};

void strays_add(struct strays *s, struct bytes name, uint64_t session, uint64_t token)
{
    uint64_t version = 0, ttl_ms = 0;
    if (store_session_version(s->store, session, &version, &ttl_ms) != 0 || version == 0)
        return;
    struct stray *x = malloc(sizeof *x + name.len);
    if (x == NULL)
        return;
    *x = (struct stray){.next = s->first,
                        .session = session,
                        .token = token,
                        .version = version,
                        .patience_ms = ttl_ms / 5 < STRAYS_PATIENCE_MS_MAX ? ttl_ms / 5 : STRAYS_PATIENCE_MS_MAX,
                        .name_len = name.len};
    if (name.len > 0)
        memcpy(x->name, name.base, name.len);
    s->first = x;
    s->next_due_ms = 0;
}

static bool is_back(const struct strays *s, const struct stray *x)
{
    uint64_t version = 0, ttl_ms;
    return store_session_version(s->store, x->session, &version, &ttl_ms) != 0 || version != x->version;
}

void strays_expire(struct strays *s, uint64_t now_ms,
                   void (*leave)(void *ctx, struct bytes name, uint64_t session, uint64_t token, uint64_t version),
                   void *ctx)
{
    if (s->first == NULL || now_ms < s->next_due_ms)
        return;
    s->next_due_ms = UINT64_MAX;
    for (struct stray **at = &s->first, *x; (x = *at) != NULL;) {
        if (x->due_ms == 0)
            x->due_ms = now_ms + x->patience_ms;
        bool back = is_back(s, x), due = x->due_ms <= now_ms;
        if (!back && due)
            leave(ctx, (struct bytes){.base = x->name, .len = x->name_len}, x->session, x->token, x->version);
        if (back || due) {
            *at = x->next;
            free(x);
            continue;
        }
        if (x->due_ms < s->next_due_ms)
            s->next_due_ms = x->due_ms;
        at = &x->next;
    }
}

void strays_release(struct strays *s)
{
    for (struct stray *x; (x = s->first) != NULL; free(x))
        s->first = x->next;
}
