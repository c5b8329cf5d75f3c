/* record.c - a piece is a size_t and so many bytes. */
#include "node/records/record.h"
#include "store/language/glob.h"
#include <inttypes.h>

void pieces_add(struct resp_buf *pieces, struct bytes piece)
{
    resp_raw(pieces, &piece.len, sizeof piece.len);
    if (piece.len > 0)
        resp_raw(pieces, piece.base, piece.len);
}

bool pieces_next(const struct resp_buf *pieces, size_t *at, struct bytes *ret)
{
    *ret = bytes_of_text("");
    if (pieces->failed || *at >= pieces->len)
        return false;
    memcpy(&ret->len, pieces->base + *at, sizeof ret->len);
    ret->base = (const uint8_t *)pieces->base + *at + sizeof ret->len;
    *at += sizeof ret->len + ret->len;
    return true;
}

void record_begin(struct record *r, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms)
{
    *r = (struct record){database, type, ttl_ms, r->pieces};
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
    return type == VALUE_RAW || value_has_parts(type) ? value_kind_name(value_kind(type)) : value_type_name(type);
}

int record_type_from_name(const char *name)
{
    for (int type = VALUE_RAW; type <= VALUE_HASH; type++)
        if (type != VALUE_NIL && strcmp(record_type_name((enum value_type)type), name) == 0)
            return type;
    return -1;
}

bool sink_wants(const struct sink *s, unsigned database, struct bytes key)
{
    if ((s->database >= 0 && (unsigned)s->database != database) || bytes_equal(key, bytes_of_text(STAGED_KEY)))
        return false;
    if (s->prefix != NULL)
        return key.len >= strlen(s->prefix) &&
               bytes_equal(bytes_at(key.base, strlen(s->prefix)), bytes_of_text(s->prefix));
    return s->match == NULL || glob_match((const uint8_t *)s->match, strlen(s->match), key.base, key.len);
}

bool sink_put(struct sink *s)
{
    const struct record *r = &s->record;
    struct bytes key;
    size_t at = 0;
    if (!pieces_next(&r->pieces, &at, &key))
        return job_fail(s->job, JOB_OUTPUT, "out of memory");
    if (at == r->pieces.len || !sink_wants(s, r->database, key))
        return true;
    job_tell(s->job, "%" PRIu64 " keys read", ++s->n);
    return s->put(s->ctx, r);
}

bool sink_skip(struct sink *s, struct bytes key, const char *why)
{
    s->n_skipped++;
    return s->skips || job_fail(s->job, JOB_INPUT, "'%.*s' %s; use --skip to omit such keys", RECORD_SHOWN(key), why);
}
