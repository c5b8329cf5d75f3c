/* show.c - the cluster's own field names are the columns, so what a newer node tells besides is shown, too. */
#include "node/cli/base/show.h"
#include "store/base/escape.h"
#include "store/files/copy.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/table.h"
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int64_t show_pairs(const struct resp_value *v)
{
    bool is_map = v->type == RESP_MAP || (v->type == RESP_ARRAY && v->n > 0 && v->n % 2 == 0);
    int64_t pairs = !is_map ? -1 : v->type == RESP_MAP ? v->n : v->n / 2;
    for (int64_t i = 0; i < pairs; i++)
        if (v->parts[2 * i].bytes == NULL)
            return -1;
    return pairs;
}

void show_key(const char *bytes, size_t len)
{
    escape_print(stdout, bytes_at(bytes, len), text_is_for_terminal() ? ESCAPE_LINE : ESCAPE_PIPED_KEY);
}

static void print_name(FILE *to, struct bytes name)
{
    if (text_is_for_terminal())
        escape_print(to, name, ESCAPE_LINE);
    else
        for (size_t i = 0; i < name.len; i++)
            fputc(escape_plain_len(bytes_at(name.base + i, 1), ESCAPE_PIPED_KEY) > 0 ? name.base[i] : '?', to);
}

static void print_cell(FILE *to, const struct resp_value *v)
{
    if (v->type == RESP_INT || v->type == RESP_BOOL)
        fprintf(to, "%" PRId64, v->n);
    else if (v->type == RESP_ARRAY || v->type == RESP_MAP)
        fprintf(to, "%" PRId64 " item%s", v->n, v->n == 1 ? "" : "s");
    else
        print_name(to, v->bytes != NULL ? bytes_at(v->bytes, v->len) : bytes_of_text("-"));
}

/* "session=5  token=7" */
static void print_inline(const struct resp_value *map)
{
    for (int64_t i = 0; i < show_pairs(map); i++) {
        printf("  %s=", map->parts[2 * i].bytes);
        print_cell(stdout, &map->parts[2 * i + 1]);
    }
    putchar('\n');
}

static void print_field(const struct resp_value *name, const struct resp_value *value)
{
    printf("%-10s  ", name->bytes);
    print_cell(stdout, value);
    putchar('\n');
    for (int64_t i = 0; value->type == RESP_ARRAY && i < value->n; i++)
        if (show_pairs(&value->parts[i]) >= 0)
            print_inline(&value->parts[i]);
}

enum ctl_exit show_map(const struct ctl *ctl, const struct resp_value *map)
{
    int64_t pairs = show_pairs(map);
    if (pairs < 0)
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(view_json_as(VIEW_PLAIN, map));
    for (int64_t i = 0; i < pairs; i++)
        print_field(&map->parts[2 * i], &map->parts[2 * i + 1]);
    return CTL_OK;
}

/* Columns of a list of maps alike; -1: it is none. */
static int64_t count_columns(const struct resp_value *maps)
{
    int64_t columns = 0;
    if (maps->type != RESP_ARRAY)
        return -1;
    for (int64_t i = 0; i < maps->n; i++) {
        int64_t pairs = show_pairs(&maps->parts[i]);
        if (pairs < 1 || (i > 0 && pairs != columns))
            return -1;
        columns = pairs;
    }
    return columns;
}

static enum ctl_exit show_maps(const struct ctl *ctl, const struct resp_value *maps, const char *none)
{
    int64_t columns = count_columns(maps);
    if (columns < 0)
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(view_json_as(VIEW_PLAIN, maps));
    if (maps->n == 0) {
        fprintf(stderr, "%s\n", none);
        return CTL_OK;
    }
    struct table t = {calloc((size_t)columns, sizeof *t.columns), (size_t)columns, .is_piped_raw = true};
    if (t.columns == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    for (int64_t row = -1; row < maps->n && table_row(&t, SCREEN_PLAIN); row++) { /* Row -1 has the fields' names. */
        for (int64_t c = 0; c < columns; c++)
            print_cell(table_cell(&t), row < 0 ? &maps->parts[0].parts[2 * c] : &maps->parts[row].parts[2 * c + 1]);
    }
    enum ctl_exit status = table_flush(&t);
    free(t.columns);
    return status;
}

enum ctl_exit show_listing(const struct ctl *ctl, int argc, const char *const *argv, const char *none)
{
    struct resp_value *reply = NULL;
    enum ctl_exit status = ctl_ask(ctl, false, argc, argv, NULL, &reply);
    for (int64_t i = 0; status == CTL_OK && reply->type == RESP_ARRAY && i < reply->n; i++)
        namespace_strip_field(&reply->parts[i], "name");
    if (status == CTL_OK)
        status = show_maps(ctl, reply, none);
    resp_value_free(reply);
    return status;
}

enum ctl_exit show_write(const struct ctl *ctl, int argc, const char *const *argv, const char *name, int64_t *ret)
{
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, true, argc, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    bool is_int = reply->type == RESP_INT;
    int64_t n = reply->n;
    resp_value_free(reply);
    if (!is_int)
        return ctl_surprised();
    *ret = n;
    return show_integer(ctl, name, n);
}

enum ctl_exit show_integer(const struct ctl *ctl, const char *name, int64_t n)
{
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I}", name, (json_int_t)n));
    printf("%" PRId64 "\n", n);
    return CTL_OK;
}

const char *show_cluster(const uint8_t *cluster_id, uint64_t identity, char ret[SHOW_CLUSTER_BYTES])
{
    char id[STORE_CLUSTER_HEX_BYTES], hex[STORE_IDENTITY_HEX_BYTES];
    if (identity == 0)
        return store_cluster_hex(cluster_id, ret);
    snprintf(ret, SHOW_CLUSTER_BYTES, "%s (identity %s)", store_cluster_hex(cluster_id, id),
             store_identity_hex(identity, hex));
    return ret;
}

const char *show_contents(uint64_t keys, const struct copy_jobs *jobs, char ret[SHOW_CONTENTS_BYTES])
{
    int len = snprintf(ret, SHOW_CONTENTS_BYTES, "%" PRIu64 " key%s", keys, keys == 1 ? "" : "s");
    if (jobs->queues + jobs->workflows + jobs->schedules > 0)
        snprintf(ret + len, SHOW_CONTENTS_BYTES - (size_t)len,
                 ", %" PRId64 " queue%s, %" PRId64 " workflow%s and %" PRId64 " schedule%s", jobs->queues,
                 jobs->queues == 1 ? "" : "s", jobs->workflows, jobs->workflows == 1 ? "" : "s", jobs->schedules,
                 jobs->schedules == 1 ? "" : "s");
    return ret;
}
