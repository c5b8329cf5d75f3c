/* json.c - what is not text must not be lost in text's clothes. */
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include "node/cli/import/json_out.h"
#include "store/base/escape.h"
#include "store/files/copy.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

json_t *ctl_json_bytes(const char *bytes, size_t len)
{
    return json_out_bytes(bytes_at(bytes, len));
}

json_t *ctl_json_identity(const char *hex)
{
    return hex[0] != '\0' ? json_string(hex) : json_null();
}

json_t *ctl_json_copy(const struct copy_info *c)
{
    char hex[STORE_CLUSTER_HEX_BYTES], identity[STORE_IDENTITY_HEX_BYTES];
    return json_pack("{s:s, s:o, s:I, s:I, s:I, s:I, s:o, s:I, s:I, s:I, s:I, s:I}", "cluster_id",
                     store_cluster_hex(c->cluster_id, hex), "cluster_identity",
                     ctl_json_identity(store_identity_hex(c->identity.value, identity)), "index",
                     (json_int_t)c->state.applied, "term", (json_int_t)c->state.applied_term, "keys",
                     (json_int_t)c->keys, "bytes", (json_int_t)c->state.bytes, "state_hash",
                     json_sprintf("%016" PRIx64, c->source_hash), "feature_level", (json_int_t)c->level, "made",
                     (json_int_t)c->made_s, "queues", (json_int_t)c->jobs.queues, "workflows",
                     (json_int_t)c->jobs.workflows, "schedules", (json_int_t)c->jobs.schedules);
}

static enum ctl_exit print(json_t *json, size_t flags)
{
    char *text = json != NULL ? json_dumps(json, JSON_ENCODE_ANY | flags) : NULL;
    json_decref(json);
    if (text == NULL)
        return ctl_say(CTL_OUTPUT, "cannot format the output as JSON");
    if (text_is_for_terminal())
        escape_print(stdout, bytes_of_text(text), ESCAPE_JSON);
    else
        fputs(text, stdout);
    free(text);
    putchar('\n');
    return ferror(stdout) ? CTL_OUTPUT : CTL_OK;
}

enum ctl_exit ctl_print_json(json_t *json)
{
    return print(json, JSON_COMPACT);
}

enum ctl_exit ctl_print_json_indented(json_t *json)
{
    return print(json, JSON_INDENT(2));
}
