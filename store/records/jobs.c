/* jobs.c - a topic is encoded as u8 kind, u64 number, u16 length of the name, the name, the detail. */
#include "store/records/jobs.h"
#include "store/base/little.h"
#include "store/coordination/wakeup.h"
#include "store/records/job_time.h"
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#define TOPIC_HEAD_BYTES 11
#define TOPIC_BYTES_MAX (TOPIC_HEAD_BYTES + JOB_NAME_BYTES_MAX + JOB_ID_BYTES_MAX)
#define REFUSAL_BYTES_MAX 2048
#define OUTAGE_GRACE_MS_MIN 5000 /* A new leader does not know for how long its predecessor rejected writes. */
#define OUTAGE_GRACE_MS_MAX 60000
#define UTF8_CONTINUES(byte) (((byte) & 0xc0) == 0x80)

/* ---- Records ---- */

void jobs_put_record(struct op_context *cx, enum job_kind kind, struct bytes name, struct bytes value, int64_t due_ms)
{
    jobs_write_record(cx, kind, name, value, due_ms);
    if (kind != JOB_KIND_SHARED)
        job_time_start(cx);
}

/* ---- Timers ---- */

int64_t jobs_backoff_ms(int64_t first_ms, int64_t max_ms, uint32_t n)
{
    int64_t ms = first_ms;
    for (uint32_t i = 1; i < n && ms > 0 && ms < max_ms; i++)
        ms = 2 * ms < max_ms ? 2 * ms : max_ms;
    return ms;
}

int64_t jobs_deadline_after_outage(struct op_context *cx, uint64_t token)
{
    const struct command *c = cx->nesting.command;
    int64_t now_ms = jobs_after_ms(cx, 0);
    if (cx->level < LEVEL_FOURTH || c->n_nums < 3 || c->nums[0] < 0 || token > (uint64_t)c->nums[2])
        return 0;
    int64_t ago_ms = c->nums[0] < now_ms ? now_ms - c->nums[0] : 0;
    int64_t grace_ms = c->nums[1] < OUTAGE_GRACE_MS_MAX ? c->nums[1] : OUTAGE_GRACE_MS_MAX;
    grace_ms = grace_ms > OUTAGE_GRACE_MS_MIN ? grace_ms : OUTAGE_GRACE_MS_MIN;
    return ago_ms < grace_ms ? jobs_after_ms(cx, grace_ms - ago_ms) : 0;
}

/* ---- Commands ---- */

bool jobs_read_args(struct op_context *cx, const struct command *c, struct job_args *ret)
{
    char error[JOB_ERROR_TEXT_BYTES];
    if (job_args_read((enum command_op)c->op, cx->level, c->args, c->n_args, ret, error))
        return true;
    jobs_refuse(cx, "%s", error);
    return false;
}

void jobs_refuse(struct op_context *cx, const char *format, ...)
{
    char text[REFUSAL_BYTES_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    outcome_refusal(cx->out, REFUSAL_TEXT, text, strlen(text));
}

struct bytes jobs_truncate(struct bytes text, size_t len_max)
{
    if (text.len <= len_max)
        return text;
    size_t len = len_max;
    while (len > len_max - 3 && UTF8_CONTINUES(text.base[len]))
        len--;
    return bytes_at(text.base, len);
}

static uint8_t lower_case(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
}

bool jobs_text_contains(struct op_context *cx, struct bytes text, struct bytes wanted)
{
    size_t n_equal = 0;
    work_add(&cx->work, WORK_ELEMENT);
    for (size_t at = 0; n_equal < wanted.len && at + wanted.len <= text.len; at++) {
        n_equal = 0;
        while (n_equal < wanted.len && lower_case(text.base[at + n_equal]) == lower_case(wanted.base[n_equal]))
            n_equal++;
        work_add(&cx->work, n_equal + 1);
    }
    return n_equal == wanted.len;
}

void jobs_reply_name(struct op_context *cx, const char *name)
{
    outcome_bulk_text(cx->out, name);
}

void jobs_reply_int(struct op_context *cx, const char *name, int64_t n)
{
    jobs_reply_name(cx, name);
    outcome_int(cx->out, n);
}

void jobs_reply_text(struct op_context *cx, const char *name, struct bytes text)
{
    jobs_reply_name(cx, name);
    outcome_bulk(cx->out, text.base, text.len);
}

void jobs_reply_int_or_nil(struct op_context *cx, const char *name, int64_t n)
{
    jobs_reply_name(cx, name);
    if (n == 0)
        outcome_nil(cx->out);
    else
        outcome_int(cx->out, n);
}

void jobs_reply_text_or_nil(struct op_context *cx, const char *name, struct bytes text)
{
    jobs_reply_name(cx, name);
    if (text.len == 0)
        outcome_nil(cx->out);
    else
        outcome_bulk(cx->out, text.base, text.len);
}

void jobs_reply_items(struct outcome_buf *out, struct outcome_buf *items, uint32_t n)
{
    outcome_array(out, n);
    outcome_append(out, items->base, items->len);
    out->failed = out->failed || items->failed;
    outcome_buf_release(items);
}

/* ---- Blocking ---- */

static struct bytes topic_encode(struct job_topic topic, uint8_t to[TOPIC_BYTES_MAX])
{
    assert(topic.name.len <= JOB_NAME_BYTES_MAX && topic.detail.len <= JOB_ID_BYTES_MAX);
    to[0] = (uint8_t)topic.kind;
    little_put_u64(to + 1, topic.number);
    little_put_u16(to + 9, (uint16_t)topic.name.len);
    memcpy(to + TOPIC_HEAD_BYTES, topic.name.base, topic.name.len);
    if (topic.detail.len > 0)
        memcpy(to + TOPIC_HEAD_BYTES + topic.name.len, topic.detail.base, topic.detail.len);
    return bytes_at(to, TOPIC_HEAD_BYTES + topic.name.len + topic.detail.len);
}

struct job_topic jobs_topic_decode(struct bytes encoded)
{
    struct bytes name = bytes_at(encoded.base + TOPIC_HEAD_BYTES, little_u16(encoded.base + 9));
    return (struct job_topic){.kind = (enum job_topic_kind)encoded.base[0],
                              .number = little_u64(encoded.base + 1),
                              .name = name,
                              .detail = bytes_at(name.base + name.len, encoded.len - TOPIC_HEAD_BYTES - name.len)};
}

/* Waiters are filed by database. All topics are filed under database 0. */
static void wait_for_keys(struct op_context *cx, const struct job_topic *topics, const struct wait *want,
                          int64_t wait_ms)
{
    for (uint32_t i = 0; i < want->n_keys; i++) {
        if (wakeup_queue_full(cx, want, want->keys[i])) {
            op_refuse_queue_full(cx, topics[i].name);
            return;
        }
    }
    wait_begin(cx, want, wait_ms);
}

void jobs_wait_any(struct op_context *cx, const struct job_topic *topics, uint32_t n, int64_t wait_ms)
{
    uint8_t buffers[QUEUE_TAKE_ANY_MAX][TOPIC_BYTES_MAX];
    struct bytes keys[QUEUE_TAKE_ANY_MAX];
    assert(n >= 1 && n <= QUEUE_TAKE_ANY_MAX);
    if (cx->nesting.at_once || wait_ms == 0) {
        outcome_nil_array(cx->out);
        return;
    }
    for (uint32_t i = 0; i < n; i++)
        keys[i] = topic_encode(topics[i], buffers[i]);
    unsigned database = op_enter_database(cx, 0);
    wait_for_keys(cx, topics, &(struct wait){.kind = WAIT_FOR_JOBS, .count = 1, .keys = keys, .n_keys = n}, wait_ms);
    op_enter_database(cx, database);
}

void jobs_wake(struct op_context *cx, struct job_topic topic)
{
    uint8_t buffer[TOPIC_BYTES_MAX];
    unsigned database = op_enter_database(cx, 0);
    wakeup_note(cx, topic_encode(topic, buffer));
    op_enter_database(cx, database);
}

void jobs_wake_all(struct op_context *cx)
{
    wakeup_note_all(cx, 0);
}

void jobs_each_waiter(struct op_context *cx, struct job_topic topic, void (*each)(void *ctx, const struct command *c),
                      void *ctx)
{
    uint8_t buffer[TOPIC_BYTES_MAX];
    wakeup_each_of_topic(cx, topic_encode(topic, buffer), each, ctx);
}
