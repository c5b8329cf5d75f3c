/* scan.c - what is deleted is what was counted: a key that comes while the question stands stays. */
#include "node/cli/keys/scan.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/operator.h"
#include "node/cli/import/record.h"
#include "store/base/escape.h"
#include <inttypes.h>
#include <stdio.h>

#define SCAN_COUNT "1000"
#define CURSOR_BYTES 32
#define DEL_KEYS 500          /* In one request, */
#define DEL_BYTES (32u << 10) /* which is sent when it has so many bytes. */

/* One page of SCAN: [cursor, [key, ...]]. */
static enum ctl_exit walk_page(const struct ctl *ctl, const struct resp_value *page, scan_each each, void *ctx,
                               char cursor[CURSOR_BYTES])
{
    enum ctl_exit status = CTL_OK;
    if (page->type != RESP_ARRAY || page->n != 2 || page->parts[0].type != RESP_BULK ||
        page->parts[1].type != RESP_ARRAY || page->parts[0].len >= CURSOR_BYTES)
        return ctl_surprised();
    memcpy(cursor, page->parts[0].bytes, page->parts[0].len + 1);
    for (int64_t i = 0; status == CTL_OK && i < page->parts[1].n; i++) {
        const struct resp_value *key = &page->parts[1].parts[i];
        status = key->type == RESP_BULK ? each(ctl, ctx, key) : ctl_surprised();
    }
    return status;
}

enum ctl_exit scan_keys(const struct ctl *ctl, const char *pattern, scan_each each, void *ctx)
{
    char cursor[CURSOR_BYTES] = "0";
    const char *const argv[] = {"SCAN", cursor, "COUNT", SCAN_COUNT, "MATCH", pattern};
    enum ctl_exit status;
    do {
        struct resp_value *page = NULL;
        status = ctl_ask(ctl, false, 6, argv, NULL, &page);
        if (status == CTL_OK)
            status = walk_page(ctl, page, each, ctx, cursor);
        resp_value_free(page);
    } while (status == CTL_OK && strcmp(cursor, "0") != 0 && !ferror(stdout));
    return status;
}

/* ---- Deleting ---- */

struct doomed {
    struct buf keys; /* Pieces. */
    size_t at;       /* Those before have been deleted. */
    int64_t n, deleted;
};

static enum ctl_exit doom(const struct ctl *ctl, void *ctx, const struct resp_value *key)
{
    struct doomed *d = ctx;
    pieces_add(&d->keys, bytes_at(key->bytes, key->len));
    d->n++;
    return d->keys.failed ? ctl_failed(ctl, CLIENT_ENOMEM) : CTL_OK;
}

static enum ctl_exit count(const struct ctl *ctl, struct doomed *d)
{
    const char *prefix = option_text(ctl->options, "prefix"), *match = option_text(ctl->options, "match");
    if (match != NULL)
        return match[0] == '\0' ? CTL_OK : scan_keys(ctl, namespace_pattern("", match), doom, d);
    return scan_keys(ctl, namespace_pattern(prefix, "*"), doom, d);
}

static enum ctl_exit delete_some(const struct ctl *ctl, struct doomed *d)
{
    const char *argv[1 + DEL_KEYS] = {"DEL"};
    size_t lens[1 + DEL_KEYS] = {strlen("DEL")}, until = d->at + DEL_BYTES;
    struct resp_value *reply = NULL;
    int argc = 1;
    for (struct bytes key; argc <= DEL_KEYS && d->at < until && pieces_next(&d->keys, &d->at, &key); argc++) {
        argv[argc] = (const char *)key.base;
        lens[argc] = key.len;
    }
    enum ctl_exit status = ctl_ask(ctl, true, argc, argv, lens, &reply);
    if (status == CTL_OK)
        d->deleted += reply->n;
    else if (status == CTL_LOCK_LOST)
        ctl_say(status, "keys deleted before the lock was lost: %" PRId64, d->deleted);
    else
        fprintf(stderr,
                "holdfast: at least %" PRId64 " keys were deleted; run the same command again to delete the rest\n",
                d->deleted);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit delete_counted(const struct ctl *ctl, struct doomed *d)
{
    const struct command_line *o = ctl->options;
    const char *prefix = option_text(o, "prefix"), *match = option_text(o, "match");
    const char *text = prefix != NULL ? namespace_key(prefix) : namespace_pattern("", match);
    bool deletes = d->n > 0 && !option_given(o, "dry-run");
    fprintf(stderr, "keys that %s '", prefix != NULL ? "start with" : "match");
    escape_print(stderr, bytes_of_text(text), ESCAPE_LINE);
    fprintf(stderr, "': %" PRId64 "\n", d->n);
    bool is_all = prefix != NULL ? prefix[0] == '\0' : match[strspn(match, "*?")] == '\0';
    enum ctl_exit status = deletes ? operator_confirm(o, "Delete these keys?", is_all, "deleted") : CTL_OK;
    if (deletes && status == CTL_OK)
        operator_audit(ctl->client, prefix != NULL ? "del --prefix" : "del --match", text);
    while (deletes && status == CTL_OK && d->at < d->keys.len)
        status = delete_some(ctl, d);
    if (status == CTL_OK && o->json)
        status =
            ctl_print_json(json_pack("{s:I, s:I}", "matched", (json_int_t)d->n, "deleted", (json_int_t)d->deleted));
    else if (status == CTL_OK)
        printf("%" PRId64 "\n", deletes ? d->deleted : d->n);
    return status == CTL_OK && d->n == 0 ? CTL_NO : status;
}

enum ctl_exit scan_delete(const struct ctl *ctl)
{
    struct doomed d = {0};
    operator_sign(ctl->client);
    enum ctl_exit status = count(ctl, &d);
    if (status == CTL_OK)
        status = delete_counted(ctl, &d);
    buf_release(&d.keys);
    return status;
}
