/* entry.c - an element of VLIST is the key, followed by the fields of VGET. */
#include "node/cli/keys/entry.h"

enum { VALUE, TYPE, VERSION, TTL, N_FIELDS };

static bool read_fields(struct bytes key, const struct resp_value *fields, struct entry *ret)
{
    *ret = (struct entry){key, bytes_at(fields[VALUE].bytes, fields[VALUE].len), fields[TYPE].bytes, fields[VERSION].n,
                          fields[TTL].n};
    return ret->type != NULL && fields[VERSION].type == RESP_INT && fields[TTL].type == RESP_INT;
}

bool entry_from_vget(const char *key, const struct resp_value *reply, struct entry *ret)
{
    return reply->type == RESP_ARRAY && reply->n == N_FIELDS && reply->parts[VALUE].type == RESP_BULK &&
           read_fields(bytes_of_text(key), reply->parts, ret);
}

bool entry_from_vlist(const struct resp_value *element, struct entry *ret)
{
    return element->type == RESP_ARRAY && element->n == 1 + N_FIELDS && element->parts[0].type == RESP_BULK &&
           read_fields(bytes_at(element->parts[0].bytes, element->parts[0].len), element->parts + 1, ret);
}
