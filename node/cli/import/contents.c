/* contents.c - see contents.h. */
#include "node/cli/import/contents.h"
#include <inttypes.h>
#include <string.h>

const char *content_name(enum content kind)
{
    static const char *const names[CONTENTS] = {"keys",      "queues", "jobs",          "workflows",
                                                "schedules", "users",  "version rules", "versions"};
    return names[kind];
}

const char *contents_text(const struct contents *c, char ret[CONTENTS_TEXT_BYTES])
{
    enum content last = CONTENTS - 1;
    size_t len = 0;
    while (last > CONTENT_KEYS && c->n[last] == 0)
        last--;
    for (enum content kind = CONTENT_KEYS; kind <= last; kind++) {
        const char *before = kind == CONTENT_KEYS ? "" : kind == last ? " and " : ", ";
        if (kind == CONTENT_KEYS || c->n[kind] > 0)
            len += (size_t)snprintf(ret + len, CONTENTS_TEXT_BYTES - len, "%s%" PRIu64 " %.*s", before, c->n[kind],
                                    (int)strlen(content_name(kind)) - (c->n[kind] == 1), content_name(kind));
    }
    return ret;
}

json_t *contents_json(const struct contents *c)
{
    json_t *json = json_object();
    for (enum content kind = CONTENT_KEYS; kind <= CONTENT_USERS; kind++)
        json_object_set_new(json, content_name(kind), json_integer((json_int_t)c->n[kind]));
    return json;
}
