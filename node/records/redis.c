/* redis.c - the keys of a Redis that runs, by SCAN: only reads. It is not of one instant, so its writers are best
 * stopped. Strings come in one pipeline for each page of keys, other values in pieces after it. */
#include "node/records/sources.h"
#include "node/client/leader_conn.h"
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PAGE 200
#define CURSOR_BYTES 32
#define SCHEME "redis://"
#define SCHEME_TLS "rediss://"
#define PORT_DEFAULT "6379"

static struct bytes bytes_of(const struct resp_value *v)
{
    return bytes_at(v->bytes != NULL ? v->bytes : "", v->len);
}

/* The last reply as [cursor, [...]]. */
static bool take_cursor(struct dialog *d, char cursor[CURSOR_BYTES])
{
    const struct resp_value *v = d->reply;
    if (v->n != 2 || v->parts[0].type != RESP_BULK || v->parts[0].len >= CURSOR_BYTES || v->parts[1].type != RESP_ARRAY)
        return job_fail(d->job, d->fault, "%s: unexpected reply to a scan", d->name);
    memcpy(cursor, v->parts[0].bytes, v->parts[0].len + 1);
    return true;
}

static bool read_list(struct dialog *d, struct bytes key, struct sink *s)
{
    for (int64_t at = 0; dialog_ask(d, RESP_ARRAY, key, "LRANGE ? %" PRId64 " %" PRId64, at, at + PAGE - 1);
         at += PAGE) {
        record_add_strings(&s->record, d->reply);
        if (d->reply->n < PAGE)
            return sink_put(s);
    }
    return false;
}

static bool read_by_scan(struct dialog *d, const char *command, struct bytes key, struct sink *s)
{
    char cursor[CURSOR_BYTES] = "0";
    while (dialog_ask(d, RESP_ARRAY, key, "%s ? %s COUNT %d", command, cursor, PAGE) && take_cursor(d, cursor)) {
        record_add_strings(&s->record, &d->reply->parts[1]);
        if (strcmp(cursor, "0") == 0)
            return sink_put(s);
    }
    return false;
}

/* Of PTTL's answer. A key that has gone since has a last millisecond. */
static int64_t ttl_of(const struct resp_value *reply)
{
    return reply->n == -1 ? 0 : reply->n > 0 ? reply->n : 1;
}

static bool read_other(struct dialog *d, unsigned database, struct bytes key, struct sink *s)
{
    char why[96];
    if (!dialog_ask(d, RESP_SIMPLE, key, "TYPE ?"))
        return false;
    int type = record_type_from_name(d->reply->bytes);
    snprintf(why, sizeof why, "is a %.40s, which Holdfast does not support", d->reply->bytes);
    if (!value_has_parts(type))
        return strcmp(d->reply->bytes, "none") == 0 || sink_skip(s, key, why);
    if (!dialog_ask(d, RESP_INT, key, "PTTL ?"))
        return false;
    record_begin(&s->record, database, key, (enum value_type)type, ttl_of(d->reply));
    if (type == VALUE_LIST)
        return read_list(d, key, s);
    if (type == VALUE_STREAM)
        return source_read_redis_stream(d, key, &s->record) && sink_put(s);
    return read_by_scan(d, type == VALUE_HASH ? "HSCAN" : type == VALUE_SET ? "SSCAN" : "ZSCAN", key, s);
}

/* The answers to PTTL and GET. A key of another type goes to `others`. */
static bool take_string(struct dialog *d, unsigned database, struct bytes key, struct resp_buf *others, struct sink *s)
{
    if (!dialog_next(d) || !dialog_is(d, RESP_INT))
        return false;
    record_begin(&s->record, database, key, VALUE_RAW, ttl_of(d->reply));
    if (!dialog_next(d))
        return false;
    if (leader_conn_reply_is(d->reply, "WRONGTYPE"))
        pieces_add(others, key);
    else if (d->reply->type == RESP_BULK)
        pieces_add(&s->record.pieces, bytes_of(d->reply));
    else
        return dialog_is(d, RESP_NIL);
    return sink_put(s);
}

static bool read_page(struct dialog *d, unsigned database, struct sink *s)
{
    struct resp_buf keys = {0}, others = {0};
    struct bytes key;
    bool ok = true;
    for (int64_t i = 0; i < d->reply->parts[1].n; i++) {
        key = bytes_of(&d->reply->parts[1].parts[i]);
        if (!sink_wants(s, database, key))
            continue;
        pieces_add(&keys, key);
        dialog_add(d, "PTTL ?", key);
        dialog_add(d, "GET ?", key);
    }
    for (size_t at = 0; ok && pieces_next(&keys, &at, &key);)
        ok = take_string(d, database, key, &others, s);
    for (size_t at = 0; ok && pieces_next(&others, &at, &key);)
        ok = read_other(d, database, key, s);
    if (keys.failed || others.failed)
        ok = job_fail(s->job, JOB_OUTPUT, "out of memory");
    resp_buf_release(&keys);
    resp_buf_release(&others);
    return ok;
}

static bool read_database(struct dialog *d, unsigned database, struct sink *s)
{
    char cursor[CURSOR_BYTES] = "0";
    if (!dialog_ask(d, RESP_SIMPLE, DIALOG_NO_ARG, "SELECT %u", database))
        return false;
    while (dialog_ask(d, RESP_ARRAY, DIALOG_NO_ARG, "SCAN %s COUNT %d", cursor, PAGE) && take_cursor(d, cursor) &&
           read_page(d, database, s))
        if (strcmp(cursor, "0") == 0)
            return true;
    return false;
}

bool source_scan_redis(struct dialog *d, struct sink *s)
{
    if (!dialog_ask(d, RESP_BULK, DIALOG_NO_ARG, "INFO keyspace"))
        return false;
    struct resp_value *info = d->reply;
    bool ok = true;
    d->reply = NULL;
    for (const char *line = info->bytes; ok && (line = strstr(line, "\ndb")) != NULL; line++) {
        unsigned database = (unsigned)strtoul(line + strlen("\ndb"), NULL, 10);
        if (s->database < 0 || (unsigned)s->database == database)
            ok = read_database(d, database, s);
    }
    resp_value_free(info);
    return ok;
}

/* ---- By its URL ---- */

struct url {
    char text[1024];
    const char *user, *password; /* NULL: none. */
    struct address address;
    bool is_tls;
};

static const char *unescape(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; to++) {
        bool escaped = from[0] == '%' && isxdigit((unsigned char)from[1]) && isxdigit((unsigned char)from[2]);
        *to = escaped ? (char)strtol((const char[]){from[1], from[2], '\0'}, NULL, 16) : *from;
        from += escaped ? 3 : 1;
    }
    *to = '\0';
    return text;
}

static void parse_login(char *login, struct url *u)
{
    char *first = strsep(&login, ":");
    u->user = login != NULL && first[0] != '\0' ? unescape(first) : NULL;
    if (login == NULL || login[0] != '\0')
        u->password = unescape(login != NULL ? login : first);
}

static bool parse_url(const char *name, struct url *u, int *ret_database)
{
    char place[sizeof u->text + sizeof PORT_DEFAULT + 1];
    u->is_tls = strncmp(name, SCHEME_TLS, strlen(SCHEME_TLS)) == 0;
    const char *scheme = u->is_tls ? SCHEME_TLS : SCHEME;
    if (strncmp(name, scheme, strlen(scheme)) != 0 ||
        snprintf(u->text, sizeof u->text, "%s", name + strlen(scheme)) >= (int)sizeof u->text)
        return false;
    char *at = strrchr(u->text, '@'), *rest = at != NULL ? at + 1 : u->text;
    if (at != NULL) {
        *at = '\0';
        parse_login(u->text, u);
    }
    const char *host = strsep(&rest, "/"), *colon = strrchr(host, ':');
    if (rest != NULL && (strlen(rest) > 4 || rest[strspn(rest, "0123456789")] != '\0'))
        return false;
    if (rest != NULL && rest[0] != '\0')
        *ret_database = atoi(rest);
    snprintf(place, sizeof place, "%s%s", host, colon != NULL && strchr(colon, ']') == NULL ? "" : ":" PORT_DEFAULT);
    return address_parse(place, strlen(place), &u->address);
}

/* The cluster's own files are not for a stranger. */
static bool dial(struct dialog *d, const struct url *u)
{
    const struct tls_files files = {.ca = getenv("REDIS_CA"), .cert = getenv("REDIS_CERT"), .key = getenv("REDIS_KEY")};
    int64_t deadline_ms = channel_now_ms() + d->timeout_ms;
    return channel_connect(&d->channel, &u->address, deadline_ms) == 0 &&
           (!u->is_tls || channel_secure(&d->channel, &files, u->address.host, deadline_ms) == 0);
}

bool source_read_redis(const struct source *source, struct sink *s)
{
    struct url u = {.password = getenv("REDISCLI_AUTH")};
    struct dialog d = {.job = s->job, .name = u.address.name, .fault = JOB_INPUT, .timeout_ms = source->timeout_ms};
    if (!parse_url(source->name, &u, &s->database))
        return job_fail(s->job, JOB_INPUT,
                        "invalid URL: expected " SCHEME
                        "[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], or the same with " SCHEME_TLS);
    channel_init(&d.channel);
    bool ok = dial(&d, &u) || job_fail(s->job, JOB_INPUT, "%s: %s", d.name, d.channel.why);
    if (ok && u.password != NULL)
        ok = dialog_ask(&d, RESP_SIMPLE, bytes_of_text(u.password), "AUTH %.200s%s?", u.user != NULL ? u.user : "",
                        u.user != NULL ? " " : "");
    ok = ok && source_scan_redis(&d, s);
    dialog_close(&d);
    return ok;
}
