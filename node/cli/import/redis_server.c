/* redis_server.c - connects to a running Redis server by its URL, and checks that it has all of the data. */
#include "node/client/fields.h"
#include "node/client/leader_conn.h"
#include "node/cli/import/redis.h"
#include "store/base/hex.h"
#include "store/base/host_port.h"
#include <stdcountof.h>
#include <stdlib.h>

#define PORT_DEFAULT "6379"
#define URL_BYTES_MAX 4096 /* The tokens of cloud providers are long passwords. */

struct bytes redis_bytes(const struct resp_value *v)
{
    return bytes_at(v->bytes != NULL ? v->bytes : "", v->len);
}

bool redis_fail_form(struct dialog *d, const char *command)
{
    return job_fail(d->job, d->fault, "%s: unexpected reply to %s", d->name, command);
}

/* ---- The URL ---- */

static const char *unescape(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; to++) {
        int escaped = from[0] == '%' ? hex_number(from + 1, 2) : -1;
        *to = escaped >= 0 ? (char)escaped : *from;
        from += escaped >= 0 ? 3 : 1;
    }
    *to = '\0';
    return text;
}

static void parse_login(char *login, struct redis_login *u)
{
    char *first = strsep(&login, ":");
    u->user = login != NULL && first[0] != '\0' ? unescape(first) : NULL;
    if (login == NULL || login[0] != '\0')
        u->password = unescape(login != NULL ? login : first);
}

/* Returns the rest of the URL, or NULL. */
static const char *parse_scheme(const char *url, bool *ret_is_tls)
{
    static const char *const schemes[] = {"redis://", "rediss://", "valkey://", "valkeys://"};
    for (size_t i = 0; i < countof(schemes); i++) {
        *ret_is_tls = i % 2 == 1;
        if (strncmp(url, schemes[i], strlen(schemes[i])) == 0)
            return url + strlen(schemes[i]);
    }
    return NULL;
}

/* The user and the password point into `text`. */
static bool parse_url(const char *url, char text[URL_BYTES_MAX], struct redis_login *u, int *ret_database)
{
    char place[URL_BYTES_MAX + sizeof PORT_DEFAULT + 1];
    url = parse_scheme(url, &u->is_tls);
    if (url == NULL || snprintf(text, URL_BYTES_MAX, "%s", url) >= URL_BYTES_MAX)
        return false;
    char *at = strrchr(text, '@'), *rest = at != NULL ? at + 1 : text;
    if (at != NULL) {
        *at = '\0';
        parse_login(text, u);
    }
    const char *host = strsep(&rest, "/");
    struct host_port given;
    bool has_port = host_port_parse(bytes_of_text(host), &given) && given.port[0] != '\0';
    if (rest != NULL && (strlen(rest) > 4 || rest[strspn(rest, "0123456789")] != '\0'))
        return false;
    if (rest != NULL && rest[0] != '\0')
        *ret_database = atoi(rest);
    snprintf(place, sizeof place, "%s%s", host, has_port ? "" : ":" PORT_DEFAULT);
    return address_parse(place, strlen(place), &u->address);
}

/* ---- Connecting ---- */

/* Redis has TLS files of its own: those of the Holdfast cluster must not be presented to another server. */
static bool dial(const struct redis_login *login, const struct address *address, const char *name, struct channel *ch)
{
    const struct tls_files files = {.ca = getenv("REDIS_CA"), .cert = getenv("REDIS_CERT"), .key = getenv("REDIS_KEY")};
    int64_t deadline_ms = channel_now_ms() + login->source->timeout_ms;
    while (channel_awaits_lookup(address, deadline_ms))
        ;
    return channel_connect(ch, address, deadline_ms) == 0 &&
           (!login->is_tls || channel_secure(ch, &files, name, channel_now_ms() + login->source->probe_ms) == 0);
}

/* A Redis Cluster announces IP addresses, while its certificates usually have host names. */
static bool dial_by_any_name(const struct redis_login *login, const struct address *address, const char *hostname,
                             struct channel *ch)
{
    const char *const others[] = {hostname, login->address.host};
    bool ok = dial(login, address, address->host, ch);
    for (size_t i = 0; !ok && ch->cause == CAUSE_TLS_WRONG_HOST && i < countof(others); i++)
        if (others[i] != NULL && strcmp(others[i], address->host) != 0)
            ok = dial(login, address, others[i], ch);
    return ok;
}

/* Without a password, PING shows whether the server speaks this protocol. Any reply will do. */
static bool log_in(const struct redis_login *login, struct dialog *d)
{
    if (login->password == NULL)
        dialog_add(d, "PING", DIALOG_NO_ARG);
    else if (login->user == NULL)
        dialog_add(d, "AUTH ?", bytes_of_text(login->password));
    else
        dialog_add_args(d, "AUTH ? ?",
                        (const struct bytes[]){bytes_of_text(login->user), bytes_of_text(login->password)}, 2);
    if (!dialog_next(d))
        return job_add_advice(d->job, login->is_tls
                                          ? "if the server requires a client certificate, set REDIS_CERT and REDIS_KEY"
                                          : "if the server uses TLS, use rediss://");
    if (leader_conn_reply_is(d->reply, "NOAUTH"))
        return job_fail(d->job, d->fault, "%s: %s Put the password in REDISCLI_AUTH", d->name, d->reply->bytes);
    return login->password == NULL || dialog_is(d, RESP_SIMPLE);
}

bool redis_connect(const struct redis_login *login, const struct address *address, const char *hostname,
                   struct dialog *ret)
{
    *ret = (struct dialog){
        .job = login->job, .name = address->name, .fault = JOB_INPUT, .timeout_ms = login->source->timeout_ms};
    channel_init(&ret->channel);
    if (dial_by_any_name(login, address, hostname, &ret->channel))
        return log_in(login, ret);
    return job_fail(login->job, JOB_INPUT, "%s: %s%s", address->name, ret->channel.why,
                    ret->channel.cause == CAUSE_TLS_UNANSWERED ? "; for a server without TLS, use redis://" : "");
}

/* ---- What kind of server it is ---- */

struct resp_value *redis_info(struct dialog *d)
{
    if (!dialog_ask(d, RESP_BULK, DIALOG_NO_ARG, "INFO")) {
        if (d->reply != NULL && leader_conn_reply_is(d->reply, "NOPERM"))
            job_add_advice(d->job, "the import needs the permissions +@read +@connection +info");
        return NULL;
    }
    struct resp_value *info = d->reply;
    d->reply = NULL;
    return info;
}

bool redis_info_is(const struct resp_value *info, const char *field, const char *value)
{
    char found[64];
    return fields_copy(info->bytes, field, found, sizeof found) && strcmp(found, value) == 0;
}

static bool has_mode(const struct resp_value *info, const char *mode)
{
    return redis_info_is(info, "redis_mode", mode) || redis_info_is(info, "server_mode", mode);
}

static bool reject_sentinel(struct dialog *d, const struct resp_value *info)
{
    char master[300];
    fields_copy(info->bytes, "master0", master, sizeof master);
    const char *address = strstr(master, "address=");
    address = address != NULL ? address + strlen("address=") : "";
    return job_fail(d->job, JOB_INPUT, "%s is a Sentinel, which has no keys: import from the master instead%s%.*s",
                    d->name, address[0] != '\0' ? ", such as " : "", (int)strcspn(address, ","), address);
}

static bool read_holdfast(struct dialog *d, struct sink *s)
{
    return sink_foresee_loss(s, JOB_INPUT, "accept-loss", "source_is_holdfast",
                             "%s is a Holdfast node, and a copy over the Redis protocol lacks its queues, workflows, "
                             "schedules and versions, makes typed values plain strings, and makes ephemeral keys "
                             "permanent: use 'holdfast export' instead",
                             d->name) &&
           redis_scan(d, s, NULL);
}

/* A Holdfast node can present itself as a Redis Cluster or as a replica, but every node returns all current keys. */
static bool read_by_kind(const struct redis_login *login, struct dialog *d, const struct resp_value *info,
                         struct sink *s)
{
    if (fields_copy(info->bytes, "holdfast_version", (char[2]){0}, 2))
        return read_holdfast(d, s);
    if (has_mode(info, "sentinel"))
        return reject_sentinel(d, info);
    if (has_mode(info, "cluster"))
        return redis_read_cluster(login, d, s);
    return redis_check_replica(login, d, info, s) && redis_scan(d, s, NULL) && redis_omit_functions(d, s);
}

static bool read_server(const struct redis_login *login, struct dialog *d, struct sink *s)
{
    struct resp_value *info = redis_info(d);
    bool ok = info != NULL && read_by_kind(login, d, info, s);
    resp_value_free(info);
    return ok;
}

bool source_read_redis(const struct source *source, struct sink *s)
{
    char text[URL_BYTES_MAX];
    struct redis_login login = {.source = source, .job = s->job, .password = getenv("REDISCLI_AUTH")};
    struct dialog d;
    int database = s->database;
    if (!parse_url(source->name, text, &login, &database))
        return job_fail(s->job, JOB_INPUT,
                        "invalid URL: expected redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], or the same with "
                        "rediss://");
    if (s->database >= 0 && s->database != database)
        return job_fail(s->job, JOB_USAGE,
                        "--database %d conflicts with database %d in the URL: give only one of them. Both select "
                        "the source database, and keys keep their database number",
                        s->database, database);
    if (!source_check_options(source, SOURCE_REDIS_SERVER, s->job))
        return false;
    s->database = database;
    bool ok = redis_connect(&login, &login.address, NULL, &d) && read_server(&login, &d, s);
    dialog_close(&d);
    return ok;
}
