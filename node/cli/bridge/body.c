/* body.c - the depth of a value is bounded by RESP_VALUE_DEPTH_MAX. */
#include "node/cli/bridge/body.h"

#define RESP3 3

static void body_parts(struct buf *body, const struct resp_value *parts, int64_t n)
{
    for (int64_t i = 0; i < n; i++)
        body_value(body, &parts[i]);
}

void body_value(struct buf *body, const struct resp_value *v)
{
    switch (v->type) {
    case RESP_NIL:
        resp_nil(body, RESP3);
        break;
    case RESP_INT:
        resp_int(body, v->n);
        break;
    case RESP_BOOL:
        resp_bool(body, RESP3, v->n != 0);
        break;
    case RESP_DOUBLE:
        resp_double(body, RESP3, v->d);
        break;
    case RESP_ARRAY:
    case RESP_SET:
    case RESP_PUSH:
        resp_array(body, (size_t)v->n);
        body_parts(body, v->parts, v->n);
        break;
    case RESP_MAP:
        resp_map(body, RESP3, (size_t)v->n);
        body_parts(body, v->parts, 2 * v->n);
        break;
    case RESP_SIMPLE:
    case RESP_ERROR:
    case RESP_BULK:
    case RESP_BIGNUM:
    case RESP_VERBATIM:
        resp_bulk(body, v->bytes, v->len);
        break;
    }
}

void body_failure(struct buf *body, const char *message, const char *code)
{
    buf_append(body, "!", 1);
    resp_array(body, 2);
    resp_text(body, message);
    resp_text(body, code);
}
