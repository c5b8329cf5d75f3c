/* stream_reply.c - the parts of replies that several stream commands share. */
#include "store/ops/stream_ops.h"
#include <stdio.h>

#define NAME_SHOWN_MAX 200

void stream_reply_id(struct outcome_buf *out, struct stream_id id)
{
    char text[STREAM_ID_TEXT_BYTES_MAX];
    outcome_bulk(out, text, stream_id_write(text, id));
}

void stream_reply_entry(struct outcome_buf *out, const struct stream *s, struct stream_entry entry)
{
    struct bytes name, value;
    uint32_t n = 0;
    outcome_array(out, 2);
    stream_reply_id(out, entry.id);
    size_t at = out->len;
    outcome_array(out, 0);
    for (; stream_next_field(s, &entry, &name, &value); n += 2) {
        outcome_bulk(out, name.base, name.len);
        outcome_bulk(out, value.base, value.len);
        work_add(&s->value.cx->work, 2 * WORK_ELEMENT + (name.len + value.len) / WORK_BYTES_A_UNIT);
    }
    outcome_array_recount(out, at, n);
}

void stream_reply_span(struct stream *s, struct stream_span span, uint64_t count, bool is_reversed)
{
    struct op_context *cx = s->value.cx;
    struct stream_entry entry;
    uint64_t n = span.end > span.first ? span.end - span.first : 0;
    n = count > 0 && count < n ? count : n;
    outcome_array(cx->out, (uint32_t)n);
    for (uint64_t i = 0; i < n && op_step(cx, 2 * WORK_ELEMENT); i++) {
        if (stream_at(s, is_reversed ? span.end - 1 - i : span.first + i, &entry))
            stream_reply_entry(cx->out, s, entry);
        else
            outcome_nil(cx->out); /* It could not be read. The store has recorded that error. */
    }
}

struct stream_read_reply stream_read_reply_begin(struct op_context *cx, const struct command *c)
{
    struct stream_read_reply r = {.out = cx->out, .at = cx->out->len, .is_map = c->nums[XREAD_AS_MAP] != 0};
    if (r.is_map)
        outcome_map(r.out, 0);
    else
        outcome_array(r.out, 0);
    return r;
}

void stream_read_reply_add(struct stream_read_reply *r, struct bytes key)
{
    r->n++;
    if (!r->is_map)
        outcome_array(r->out, 2);
    outcome_bulk(r->out, key.base, key.len);
}

void stream_read_reply_end(struct stream_read_reply *r)
{
    if (r->n > 0) {
        outcome_array_recount(r->out, r->at, r->n);
        return;
    }
    r->out->len = r->at;
    outcome_nil_array(r->out);
}

static int shown(struct bytes name)
{
    return name.len < NAME_SHOWN_MAX ? (int)name.len : NAME_SHOWN_MAX;
}

void stream_refuse_no_group(struct op_context *cx, enum stream_no_group text, struct bytes key, struct bytes group)
{
    char detail[2 * NAME_SHOWN_MAX + 100];
    const char *key_text = (const char *)key.base, *group_text = (const char *)group.base;
    if (text == NO_GROUP_IN_KEY)
        snprintf(detail, sizeof detail, "No such consumer group '%.*s' for key name '%.*s'", shown(group), group_text,
                 shown(key), key_text);
    else
        snprintf(detail, sizeof detail, "No such key '%.*s' or consumer group '%.*s'%s", shown(key), key_text,
                 shown(group), group_text, text == NO_KEY_OR_GROUP_TO_READ ? " in XREADGROUP with GROUP option" : "");
    outcome_refusal(cx->out, REFUSAL_STREAM_NO_GROUP, detail, strlen(detail));
}
