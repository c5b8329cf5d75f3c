/* record.c - a piece is a size_t and so many bytes. */
#include "node/cli/import/record.h"
#include "store/text/number.h"

void pieces_add(struct buf *pieces, struct bytes piece)
{
    buf_append(pieces, &piece.len, sizeof piece.len);
    if (piece.len > 0)
        buf_append(pieces, piece.base, piece.len);
}

void pieces_add_int(struct buf *pieces, int64_t n)
{
    char text[NUMBER_INT_BYTES_MAX];
    pieces_add(pieces, bytes_at(text, number_write_int(text, n)));
}

bool pieces_next(const struct buf *pieces, size_t *at, struct bytes *ret)
{
    *ret = bytes_of_text("");
    if (pieces->failed || *at >= pieces->len)
        return false;
    memcpy(&ret->len, pieces->text + *at, sizeof ret->len);
    ret->base = (const uint8_t *)pieces->text + *at + sizeof ret->len;
    *at += sizeof ret->len + ret->len;
    return true;
}

void record_begin(struct record *r, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms)
{
    *r = (struct record){database, type, ttl_ms, 0, r->pieces};
    r->pieces.len = 0;
    pieces_add(&r->pieces, key);
}

struct bytes record_key(const struct record *r)
{
    struct bytes key;
    pieces_next(&r->pieces, &(size_t){0}, &key);
    return key;
}

const char *record_type_name(enum value_type type)
{
    return type == VALUE_RAW || type > VALUE_NIL ? value_kind_name(value_kind(type)) : value_type_name(type);
}

int record_type_from_name(const char *name)
{
    for (int type = VALUE_RAW; type <= VALUE_STREAM; type++)
        if (record_can_hold(type) && strcmp(record_type_name((enum value_type)type), name) == 0)
            return type;
    return -1;
}

bool record_can_hold(int type)
{
    return type < VALUE_NIL || value_has_parts(type);
}

bool record_has_pairs(enum value_type type)
{
    return type == VALUE_HASH || type == VALUE_ZSET;
}

void record_add_item(struct record *r, enum stream_item item, size_t n_parts)
{
    pieces_add(&r->pieces, bytes_at(&(char){(char)item}, 1));
    record_add_int(r, (int64_t)n_parts);
}

void record_add_int(struct record *r, int64_t n)
{
    pieces_add_int(&r->pieces, n);
}

void record_add_id(struct record *r, struct stream_id id)
{
    char text[STREAM_ID_TEXT_BYTES_MAX];
    pieces_add(&r->pieces, bytes_at(text, stream_id_write(text, id)));
}

void record_add_strings(struct record *r, const struct resp_value *array)
{
    for (int64_t i = 0; i < array->n; i++)
        pieces_add(&r->pieces, bytes_at(array->parts[i].bytes, array->parts[i].len));
}

bool record_add_entries(struct record *r, const struct resp_value *entries)
{
    for (int64_t i = 0; i < entries->n; i++) {
        const struct resp_value *entry = &entries->parts[i];
        if (entry->type != RESP_ARRAY || entry->n != 2 || entry->parts[0].type != RESP_BULK ||
            entry->parts[1].type != RESP_ARRAY)
            return false;
        record_add_item(r, STREAM_ITEM_ENTRY, 1 + (size_t)entry->parts[1].n);
        pieces_add(&r->pieces, bytes_at(entry->parts[0].bytes, entry->parts[0].len));
        record_add_strings(r, &entry->parts[1]);
    }
    return true;
}

bool record_next_item(const struct record *r, size_t *at, enum stream_item *ret, size_t *ret_n_parts)
{
    struct bytes letter, count;
    int64_t n;
    if (!pieces_next(&r->pieces, at, &letter) || !pieces_next(&r->pieces, at, &count) ||
        !number_read_int(count.base, count.len, &n))
        return false;
    *ret = (enum stream_item)letter.base[0];
    *ret_n_parts = (size_t)n;
    return true;
}

size_t record_next_unit(const struct record *r, size_t *at)
{
    enum stream_item item;
    size_t n_parts = record_has_pairs(r->type) ? 2 : 1;
    size_t n = r->type == VALUE_STREAM && record_next_item(r, at, &item, &n_parts) ? 2 : 0;
    for (struct bytes piece; n_parts > 0 && pieces_next(&r->pieces, at, &piece); n_parts--)
        n++;
    return n;
}
