/* key_history.c - see key_history.h. docs/internals/row-format.md has the format of the rows. */
#include "store/versions/key_history.h"
#include "store/base/little.h"
#include <assert.h>

#define HEAD_BYTES (sizeof(uint64_t) * HISTORY_FIELDS)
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

static struct bytes tail_of(const struct key_history *h)
{
    return bytes_at(h->row + HEAD_BYTES, h->tail_len);
}

/* ---- Reading ---- */

bool key_history_open(struct family *f, struct bytes key, struct key_history *ret)
{
    const struct row *row = version_row(f, VERSION_ROW_HEAD, 0, key);
    ret->f = f;
    ret->key = key;
    ret->exists = row != NULL;
    ret->timer_ms = ret->stored_timer_ms = row == NULL ? ROW_NO_EXPIRY : row->expire_ms;
    ret->tail_len = row == NULL ? 0 : row->value_len - HEAD_BYTES;
    assert(ret->tail_len <= HISTORY_TAIL_BYTES_MAX);
    if (row != NULL)
        memcpy(ret->row, row->value, row->value_len);
    for (size_t i = 0; i < HISTORY_FIELDS; i++)
        ret->fields[i] = row == NULL ? 0 : little_u64(ret->row + 8 * i);
    ret->last_page = ret->fields[HISTORY_END_PAGE] - 1;
    return ret->exists;
}

static const struct row *page_at(struct key_history *h, uint64_t page)
{
    return version_row(h->f, VERSION_ROW_PAGE, page, h->key);
}

/* A binary search whose first two guesses serve a reader that goes through the versions in order. */
static bool find_in_pages(struct key_history *h, uint64_t number, struct version *ret)
{
    uint64_t low = h->fields[HISTORY_FIRST_PAGE], high = h->fields[HISTORY_END_PAGE], page = h->last_page;
    for (unsigned tries = 0; low < high; tries++) {
        if (tries > 1 || page < low || page >= high)
            page = low + (high - low) / 2;
        const struct row *row = page_at(h, page);
        if (row == NULL)
            return false;
        uint64_t first = little_u64(row->value);
        struct bytes records = bytes_at(row->value + PAGE_HEAD_BYTES, row->value_len - PAGE_HEAD_BYTES);
        size_t at = number < first ? records.len : skip(records, number - first);
        if (at < records.len) {
            h->last_page = page;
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

bool key_history_at(struct key_history *h, uint64_t i, struct version *ret)
{
    assert(i < key_history_count(h));
    uint64_t number = h->fields[HISTORY_FIRST] + i;
    work_add(&h->f->work, WORK_ARGUMENT);
    if (number < h->fields[HISTORY_TAIL_FIRST])
        return find_in_pages(h, number, ret);
    decode(h->row + HEAD_BYTES + skip(tail_of(h), number - h->fields[HISTORY_TAIL_FIRST]), ret);
    return true;
}

bool key_history_copy_at(struct key_history *h, uint64_t i, struct buf *copy, struct version *ret)
{
    if (!key_history_at(h, i, ret))
        return false;
    copy->len = 0;
    uint8_t *record = buf_extend(copy, encoded_len(ret));
    h->f->out->failed |= record == NULL;
    if (record == NULL)
        return false;
    encode(ret, record);
    decode(record, ret);
    return true;
}

/* The first guess is the newest version, because most keys have not changed since a recent moment. */
uint64_t key_history_count_until(struct key_history *h, enum version_target target, int64_t n)
{
    struct version v;
    uint64_t low = 0, high = key_history_count(h);
    for (uint64_t i = high - 1; low < high && key_history_at(h, i, &v); i = low + (high - low) / 2) {
        if ((target == TARGET_REVISION ? (int64_t)v.at.revision : v.at.time_ms) <= n)
            low = i + 1;
        else
            high = i;
    }
    return low;
}

/* ---- Changes ---- */

/* The page holds the versions from the head's first one to the newest. Its first bytes are filled in here. */
static void add_page(struct key_history *h, uint8_t *page, size_t len)
{
    uint64_t *fields = h->fields;
    little_put_u64(page, fields[HISTORY_TAIL_FIRST]);
    family_put_in(h->f, SPACE_JOBS, version_row_key(h->f, VERSION_ROW_PAGE, fields[HISTORY_END_PAGE], h->key), NULL,
                  VALUE_RAW, bytes_at(page, len), EXPIRY_NEVER);
    if (fields[HISTORY_END_PAGE]++ == fields[HISTORY_FIRST_PAGE])
        fields[HISTORY_SECOND_PAGE_FIRST] = fields[HISTORY_END];
    fields[HISTORY_PAGE_BYTES] += len;
    fields[HISTORY_TAIL_FIRST] = fields[HISTORY_END];
    h->tail_len = 0;
}

void key_history_append(struct key_history *h, const struct version *version)
{
    size_t len = encoded_len(version);
    if (h->tail_len > 0 && h->tail_len + len > HISTORY_TAIL_BYTES_MAX)
        add_page(h, h->row + HEAD_BYTES - PAGE_HEAD_BYTES, PAGE_HEAD_BYTES + h->tail_len);
    h->fields[HISTORY_END]++;
    h->fields[HISTORY_NEWEST_MS] = (uint64_t)version->at.time_ms;
    h->fields[HISTORY_CLIENT_REVISION] = version->author.user.len > 0 ? version->at.revision : 0;
    if (len <= HISTORY_TAIL_BYTES_MAX) {
        encode(version, h->row + HEAD_BYTES + h->tail_len);
        h->tail_len += len;
        return;
    }
    uint8_t *page = family_kept(h->f, KEEP_NEW_VALUE, PAGE_HEAD_BYTES + len);
    if (page == NULL)
        return;
    encode(version, page + PAGE_HEAD_BYTES);
    add_page(h, page, PAGE_HEAD_BYTES + len);
}

static void drop_first_page(struct key_history *h)
{
    uint64_t *fields = h->fields;
    const struct row *row = page_at(h, fields[HISTORY_FIRST_PAGE]);
    fields[HISTORY_PAGE_BYTES] -= row == NULL ? 0 : row->value_len;
    family_delete_in(h->f, SPACE_JOBS, version_row_key(h->f, VERSION_ROW_PAGE, fields[HISTORY_FIRST_PAGE]++, h->key),
                     NULL);
    if (fields[HISTORY_FIRST] < fields[HISTORY_SECOND_PAGE_FIRST])
        fields[HISTORY_FIRST] = fields[HISTORY_SECOND_PAGE_FIRST];
    row = fields[HISTORY_FIRST_PAGE] + 1 < fields[HISTORY_END_PAGE] ? page_at(h, fields[HISTORY_FIRST_PAGE] + 1) : NULL;
    fields[HISTORY_SECOND_PAGE_FIRST] = row == NULL ? fields[HISTORY_TAIL_FIRST] : little_u64(row->value);
}

void key_history_trim(struct key_history *h, uint64_t n)
{
    uint64_t *fields = h->fields;
    assert(n <= key_history_count(h));
    fields[HISTORY_FIRST] += n;
    while (
        fields[HISTORY_FIRST_PAGE] < fields[HISTORY_END_PAGE] &&
        (fields[HISTORY_FIRST] >= fields[HISTORY_SECOND_PAGE_FIRST] ||
         (fields[HISTORY_PAGE_BYTES] > HISTORY_BYTES_MAX && fields[HISTORY_FIRST_PAGE] + 2 < fields[HISTORY_END_PAGE])))
        drop_first_page(h);
    if (fields[HISTORY_FIRST] <= fields[HISTORY_TAIL_FIRST])
        return;
    size_t dropped = skip(tail_of(h), fields[HISTORY_FIRST] - fields[HISTORY_TAIL_FIRST]);
    h->tail_len -= dropped;
    memmove(h->row + HEAD_BYTES, h->row + HEAD_BYTES + dropped, h->tail_len);
    fields[HISTORY_TAIL_FIRST] = fields[HISTORY_FIRST];
}

/* An entry of the index is named like the head, without the first bytes: by the database and the key. */
static struct bytes index_name(struct family *f, struct bytes key)
{
    struct bytes name = version_row_key(f, VERSION_ROW_HEAD, 0, key);
    return name.len == 0 ? name : bytes_at(name.base + VERSION_ROW_KIND_AT + 1, name.len - VERSION_ROW_KIND_AT - 1);
}

static void update_index(struct key_history *h)
{
    struct job_tree index;
    job_tree_open_shared(h->f, HISTORY_INDEX, true, &index);
    if (h->exists)
        btree_put(&index.tree, index_name(h->f, h->key), bytes_of_text(""), NULL);
    else
        btree_delete(&index.tree, index_name(h->f, h->key));
    job_tree_close_shared(&index, HISTORY_INDEX);
}

void key_history_store(struct key_history *h)
{
    struct family *f = h->f;
    bool existed = h->exists;
    const struct row stored = {.expire_ms = h->stored_timer_ms}, *old = existed ? &stored : NULL;
    struct bytes name = version_row_key(f, VERSION_ROW_HEAD, 0, h->key);
    for (size_t i = 0; i < HISTORY_FIELDS; i++)
        little_put_u64(h->row + 8 * i, h->fields[i]);
    h->exists = key_history_count(h) > 0;
    if (h->exists)
        family_put_in(f, SPACE_JOBS, name, old, VALUE_RAW, bytes_at(h->row, HEAD_BYTES + h->tail_len),
                      (struct expiry){.ms = h->timer_ms});
    else if (existed)
        family_delete_in(f, SPACE_JOBS, name, old);
    h->stored_timer_ms = h->timer_ms;
    if (h->exists != existed)
        update_index(h);
}

/* ---- The keys that have versions ---- */

void history_walk_begin(struct family *f, struct bytes prefix, struct bytes from, struct history_walk *ret)
{
    struct bytes name = index_name(f, prefix);
    ret->name = (struct buf){0};
    ret->prefix_len = name.len;
    f->out->failed |= !buf_append(&ret->name, name.base, name.len);
    job_tree_open_shared(f, HISTORY_INDEX, false, &ret->index);
    ret->rank = btree_rank(&ret->index.tree, index_name(f, bytes_compare(from, prefix) > 0 ? from : prefix), NULL);
}

bool history_walk_next(struct history_walk *w, struct bytes *ret_key)
{
    struct btree_entry entry;
    struct family *f = w->index.tree.f;
    if (f->out->failed || !btree_at(&w->index.tree, w->rank++, &entry) ||
        !bytes_have_prefix(entry.key, bytes_at(w->name.base, w->prefix_len)))
        return false;
    w->name.len = 0;
    f->out->failed |= !buf_append(&w->name, entry.key.base, entry.key.len);
    *ret_key = bytes_at(w->name.base + 1, entry.key.len - 1);
    return !f->out->failed;
}

void history_walk_end(struct history_walk *w)
{
    buf_release(&w->name);
}
