/* version_log.c - see version_log.h. docs/internals/row-format.md has the format of the rows. */
#include "store/versions/version_log.h"
#include "store/base/little.h"
#include <assert.h>

#define HEAD_BYTES (sizeof(uint64_t) * LOG_FIELDS)
#define PAGE_HEAD_BYTES 8
#define RECORD_HEAD_BYTES 34
#define AT_TYPE 24
#define AT_FLAGS 25
#define AT_TEXT_LENS 26
#define AT_VALUE_LEN 30
#define TEXTS 4

/* ---- Records ---- */

static size_t record_len(const uint8_t *at)
{
    const uint8_t *lens = at + AT_TEXT_LENS;
    return (size_t)RECORD_HEAD_BYTES + lens[0] + lens[1] + lens[2] + lens[3] + little_u32(at + AT_VALUE_LEN);
}

static size_t encoded_len(const struct version *v)
{
    return RECORD_HEAD_BYTES + v->author.user.len + v->author.address.len + v->author.client.len + v->event.len +
           v->value.len;
}

static void encode(const struct version *v, uint8_t *at)
{
    const struct bytes texts[TEXTS + 1] = {v->author.user, v->author.address, v->author.client, v->event, v->value};
    little_put_u64(at, v->at.revision);
    little_put_u64(at + 8, (uint64_t)v->at.time_ms);
    little_put_u64(at + 16, (uint64_t)v->ttl_ms);
    at[AT_TYPE] = (uint8_t)v->type;
    at[AT_FLAGS] = (uint8_t)v->flags;
    for (size_t i = 0; i < TEXTS; i++)
        at[AT_TEXT_LENS + i] = (uint8_t)texts[i].len;
    little_put_u32(at + AT_VALUE_LEN, (uint32_t)v->value.len);
    at += RECORD_HEAD_BYTES;
    for (size_t i = 0; i <= TEXTS; at += texts[i++].len)
        if (texts[i].len > 0)
            memcpy(at, texts[i].base, texts[i].len);
}

static void decode(const uint8_t *at, struct version *ret)
{
    struct bytes *const texts[TEXTS] = {&ret->author.user, &ret->author.address, &ret->author.client, &ret->event};
    const uint8_t *text = at + RECORD_HEAD_BYTES;
    *ret = (struct version){.at = {little_u64(at), (int64_t)little_u64(at + 8)},
                            .ttl_ms = (int64_t)little_u64(at + 16),
                            .type = (enum value_type)at[AT_TYPE],
                            .flags = at[AT_FLAGS]};
    for (size_t i = 0; i < TEXTS; text += at[AT_TEXT_LENS + i++])
        *texts[i] = bytes_at(text, at[AT_TEXT_LENS + i]);
    ret->value = bytes_at(text, little_u32(at + AT_VALUE_LEN));
}

/* The offset of the n-th record, or the length if there are fewer. */
static size_t skip(struct bytes records, uint64_t n)
{
    size_t at = 0;
    for (; n > 0 && at < records.len; n--)
        at += record_len(records.base + at);
    return at;
}

static struct bytes tail_of(const struct version_log *log)
{
    return bytes_at(log->row + HEAD_BYTES, log->tail_len);
}

/* ---- The head ---- */

static size_t count_stored_fields(enum value_type head_type)
{
    return head_type == VALUE_RAW ? LOG_REPEAT_END : LOG_FIELDS;
}

void version_log_open(struct op_context *cx, struct bytes key, const struct row *head, struct version_log *ret)
{
    size_t n = head == NULL ? 0 : count_stored_fields(head->type);
    ret->cx = cx;
    ret->key = key;
    ret->tail_len = head == NULL ? 0 : head->value_len - 8 * n;
    assert(ret->tail_len <= LOG_TAIL_BYTES_MAX);
    if (head != NULL)
        memcpy(ret->row + HEAD_BYTES, head->value + 8 * n, ret->tail_len);
    for (size_t i = 0; i < LOG_FIELDS; i++)
        ret->fields[i] = i < n ? little_u64(head->value + 8 * i) : 0;
    ret->last_page = ret->fields[LOG_END_PAGE] - 1;
}

struct bytes version_log_head(struct version_log *log, enum value_type *ret_type)
{
    *ret_type = log->fields[LOG_REPEAT_END] == 0 ? VALUE_RAW : VALUE_STR;
    size_t n = count_stored_fields(*ret_type);
    uint8_t *head = log->row + HEAD_BYTES - 8 * n;
    for (size_t i = 0; i < n; i++)
        little_put_u64(head + 8 * i, log->fields[i]);
    return bytes_at(head, 8 * n + log->tail_len);
}

/* ---- Reading ---- */

static const struct row *page_at(struct version_log *log, uint64_t page)
{
    return version_row(log->cx, VERSION_ROW_PAGE, page, log->key);
}

/* A binary search whose first two guesses serve a reader that goes through the versions in order. */
static bool find_in_pages(struct version_log *log, uint64_t number, struct version *ret)
{
    uint64_t low = log->fields[LOG_FIRST_PAGE], high = log->fields[LOG_END_PAGE], page = log->last_page;
    for (unsigned tries = 0; low < high; tries++) {
        if (tries > 1 || page < low || page >= high)
            page = low + (high - low) / 2;
        const struct row *row = page_at(log, page);
        if (row == NULL)
            return false;
        uint64_t first = little_u64(row->value);
        struct bytes records = bytes_at(row->value + PAGE_HEAD_BYTES, row->value_len - PAGE_HEAD_BYTES);
        size_t at = number < first ? records.len : skip(records, number - first);
        if (at < records.len) {
            log->last_page = page;
            decode(records.base + at, ret);
            return true;
        }
        if (number < first)
            high = page--;
        else
            low = ++page;
    }
    return false;
}

bool version_log_at(struct version_log *log, uint64_t i, struct buf *copy, struct version *ret)
{
    assert(i < version_log_count(log));
    uint64_t number = log->fields[LOG_FIRST] + i;
    work_add(&log->cx->work, WORK_ARGUMENT);
    if (number >= log->fields[LOG_TAIL_FIRST])
        decode(log->row + HEAD_BYTES + skip(tail_of(log), number - log->fields[LOG_TAIL_FIRST]), ret);
    else if (!find_in_pages(log, number, ret))
        return false;
    if (copy == NULL)
        return true;
    copy->len = 0;
    uint8_t *record = buf_extend(copy, encoded_len(ret));
    log->cx->out->failed |= record == NULL;
    if (record == NULL)
        return false;
    encode(ret, record);
    decode(record, ret);
    return true;
}

/* ---- Changes ---- */

/* The page holds the versions from the head's first one to the newest. Its first bytes are filled in here. */
static void add_page(struct version_log *log, uint8_t *page, size_t len)
{
    uint64_t *fields = log->fields;
    little_put_u64(page, fields[LOG_TAIL_FIRST]);
    space_put(log->cx, SPACE_JOBS, version_row_key(log->cx, VERSION_ROW_PAGE, fields[LOG_END_PAGE], log->key), NULL,
              VALUE_RAW, bytes_at(page, len), EXPIRY_NEVER);
    if (fields[LOG_END_PAGE]++ == fields[LOG_FIRST_PAGE])
        fields[LOG_SECOND_PAGE_FIRST] = fields[LOG_END];
    fields[LOG_PAGE_BYTES] += len;
    fields[LOG_TAIL_FIRST] = fields[LOG_END];
    log->tail_len = 0;
}

void version_log_append(struct version_log *log, const struct version *version)
{
    size_t len = encoded_len(version);
    if (log->tail_len > 0 && log->tail_len + len > LOG_TAIL_BYTES_MAX)
        add_page(log, log->row + HEAD_BYTES - PAGE_HEAD_BYTES, PAGE_HEAD_BYTES + log->tail_len);
    log->fields[LOG_END]++;
    log->fields[LOG_NEWEST_MS] = (uint64_t)version->at.time_ms;
    log->fields[LOG_CLIENT_REVISION] = version->author.user.len > 0 ? version->at.revision : 0;
    if (len <= LOG_TAIL_BYTES_MAX) {
        encode(version, log->row + HEAD_BYTES + log->tail_len);
        log->tail_len += len;
        return;
    }
    uint8_t *page = op_scratch(log->cx, SCRATCH_NEW_VALUE, PAGE_HEAD_BYTES + len);
    if (page == NULL)
        return;
    encode(version, page + PAGE_HEAD_BYTES);
    add_page(log, page, PAGE_HEAD_BYTES + len);
}

static void drop_first_page(struct version_log *log)
{
    uint64_t *fields = log->fields;
    const struct row *row = page_at(log, fields[LOG_FIRST_PAGE]);
    fields[LOG_PAGE_BYTES] -= row == NULL ? 0 : row->value_len;
    space_delete(log->cx, SPACE_JOBS, version_row_key(log->cx, VERSION_ROW_PAGE, fields[LOG_FIRST_PAGE]++, log->key),
                 NULL);
    row = fields[LOG_FIRST_PAGE] + 1 < fields[LOG_END_PAGE] ? page_at(log, fields[LOG_FIRST_PAGE] + 1) : NULL;
    fields[LOG_SECOND_PAGE_FIRST] = row == NULL ? fields[LOG_TAIL_FIRST] : little_u64(row->value);
}

void version_log_trim(struct version_log *log, uint64_t n)
{
    uint64_t *fields = log->fields;
    assert(n <= version_log_count(log));
    fields[LOG_FIRST] += n;
    while (fields[LOG_FIRST_PAGE] < fields[LOG_END_PAGE] && fields[LOG_FIRST] >= fields[LOG_SECOND_PAGE_FIRST])
        drop_first_page(log);
    if (fields[LOG_FIRST] <= fields[LOG_TAIL_FIRST])
        return;
    size_t dropped = skip(tail_of(log), fields[LOG_FIRST] - fields[LOG_TAIL_FIRST]);
    log->tail_len -= dropped;
    memmove(log->row + HEAD_BYTES, log->row + HEAD_BYTES + dropped, log->tail_len);
    fields[LOG_TAIL_FIRST] = fields[LOG_FIRST];
}

void version_log_blank(const struct row *row, bool is_head, uint64_t end, uint8_t *copy)
{
    struct version v;
    size_t at = is_head ? 8 * count_stored_fields(row->type) : PAGE_HEAD_BYTES;
    uint64_t number = little_u64(row->value + (is_head ? 8 * LOG_TAIL_FIRST : 0));
    for (; at < row->value_len && number < end; at += encoded_len(&v), number++) {
        decode(row->value + at, &v);
        memset(copy + (v.value.base - row->value), 0, v.value.len);
    }
}
