/* loader.c - records wait in a file without a name, and go to the cluster as the arguments of one script, a few hundred
 * at a time, under a lock's token. A value too large for one request grows under another name and is renamed. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/fences/fenced_call.h"
#include "node/client/fields.h"
#include "node/client/leader_conn.h"
#include "node/settings/config.h"
#include "node/client/channel.h"
#include "node/cli/transfer/cleanup.h"
#include <inttypes.h>
#include <stdlib.h>

#define LOCK_WAIT "15000" /* Longer than the session of a loader that was killed. */
#define REQUEST_ARGS 4000
#define REQUEST_BYTES (256 << 10)
#define SCRIPT_KEY_BYTES (64 << 10)  /* Scripts have this limit, whatever the settings. */
#define SCRIPT_UNIT_BYTES (12 << 20) /* Far below the memory of a script. */
#define STRING_WORDS_BYTES 40        /* Of VSET and its options. */
#define WHY_BYTES 200
#define SPOOL_HEAD_BYTES (5 * sizeof(int64_t))
#define TTL_MS_MAX (INT64_MAX / 2)

/* ARGV: replaces; then for each: database, key, type, ttl, is it the first and the last stretch, n, n pieces.
 * Returns the number of keys written, followed by the names of the first few that were not.
 * XCLAIM creates a pending entry only if the stream has the entry, but a pending entry may have outlived its entry. So
 * groups are written while the stream is empty, each pending entry with a placeholder that is trimmed at once. */
static const char write_script[] =
    "local at, result, call = 2, {0}, redis.call\n"
    "local function empty(to) call('XTRIM', to, 'MAXLEN', 0) call('XSETID', to, '0-0') end\n"
    "local function add_items(to, i, last)\n"
    "  if call('EXISTS', to) == 0 then call('XADD', to, '0-1', '', '') empty(to) end\n"
    "  while i <= last do\n"
    "    local item, n, a, b, c, d, e = unpack(ARGV, i, i + 6)\n"
    "    if item == 'e' then call('XADD', to, unpack(ARGV, i + 2, i + 1 + n))\n"
    "    elseif item == 'g' then call('XGROUP', 'CREATE', to, a, b, 'ENTRIESREAD', c)\n"
    "    elseif item == 'c' then call('XGROUP', 'CREATECONSUMER', to, a, b)\n"
    "    elseif item == 'n' then call('XSETID', to, a, 'ENTRIESADDED', b, 'MAXDELETEDID', c)\n"
    "    else\n"
    "      call('XADD', to, c, '', '')\n"
    "      call('XCLAIM', to, a, b, 0, c, 'IDLE', d, 'RETRYCOUNT', e, 'FORCE', 'JUSTID')\n"
    "      empty(to)\n"
    "    end\n"
    "    i = i + 2 + n\n"
    "  end\n"
    "end\n"
    "local adds = {list = 'RPUSH', hash = 'HSET', set = 'SADD', zset = 'ZADD'}\n"
    "local function add(kind, to, first, last)\n"
    "  if kind == 'stream' then return add_items(to, first, last) end\n"
    "  local parts = {unpack(ARGV, first, last)}\n"
    "  for i = 1, kind == 'zset' and #parts or 0, 2 do parts[i], parts[i + 1] = parts[i + 1], parts[i] end\n"
    "  call(adds[kind], to, unpack(parts))\n"
    "end\n"
    "while ARGV[at] do\n"
    "  local database, key, kind, ttl, ends, n = unpack(ARGV, at, at + 5)\n"
    "  call('SELECT', database)\n"
    "  local to = ends == '[]' and key or KEYS[1]\n"
    "  local wanted = ARGV[1] == '1' or call('EXISTS', key) == 0\n"
    "  if kind ~= 'stream' and not adds[kind] then\n"
    "    if wanted then call('VSET', key, ARGV[at + 6], 'TYPE', kind) end\n"
    "  elseif wanted or ends ~= '[]' then\n"
    "    if ends == '[]' or ends == '[-' then call('DEL', to)\n"
    "    elseif call('EXISTS', to) == 0 then error(to .. ' was deleted during the load') end\n"
    "    add(kind, to, at + 6, at + 5 + n)\n"
    "    if ends == '-]' and wanted then call('PERSIST', to) call('RENAME', to, key)\n"
    "    elseif ends == '-]' then call('DEL', to)\n"
    "    elseif ends ~= '[]' then call('EXPIRE', to, 60) wanted = false end\n"
    "  end\n"
    "  if wanted and ttl ~= '0' then call('PEXPIRE', key, ttl) end\n"
    "  if wanted then result[1] = result[1] + 1\n"
    "  elseif #result < 4 and (ends == '[]' or ends == '-]') then result[#result + 1] = key end\n"
    "  at = at + 6 + n\n"
    "end\n"
    "return result";

/* Deletes the large value that an interrupted loader was building.
 * The value also expires, so an error reply, such as for a missing permission, is ignored. */
static const char tidy_script[] = "for database = 0, 15 do\n"
                                  "  redis.call('SELECT', database)\n"
                                  "  redis.call('DEL', KEYS[1])\n"
                                  "end";

/* The keys of the databases that are staged (ARGV[1] is 1), or of the others (0). */
static const char count_script[] =
    "local n = 0\n"
    "for database = 0, 15 do\n"
    "  redis.call('SELECT', database)\n"
    "  if redis.call('EXISTS', '" STAGED_KEY "') == 0 + ARGV[1] then n = n + redis.call('DBSIZE') end\n"
    "end\n"
    "return n";

/* ---- Requests ---- */

void loader_add(struct loader *l, struct bytes arg)
{
    pieces_add(&l->request, arg);
    l->n_args++;
}

void loader_add_words(struct loader *l, const char *const *words)
{
    for (; *words != NULL; words++)
        loader_add(l, bytes_of_text(*words));
}

void loader_add_number(struct loader *l, int64_t n)
{
    pieces_add_int(&l->request, n);
    l->n_args++;
}

enum route { AS_READ, AS_WRITE, AS_UNWRAPPED_WRITE };

static int send_request(struct loader *l, enum route route, unsigned wait_ms)
{
    const char **argv = calloc((size_t)l->n_args, sizeof *argv);
    size_t *lens = calloc((size_t)l->n_args, sizeof *lens), at = 0;
    int argc = 0, rc = argv == NULL || lens == NULL || l->request.failed ? CLIENT_ENOMEM : 0;
    for (struct bytes arg; rc == 0 && pieces_next(&l->request, &at, &arg); argc++) {
        argv[argc] = (const char *)arg.base;
        lens[argc] = arg.len;
    }
    struct loader_pipeline *p = l->pipeline;
    for (size_t i = 0, first = 0; rc == 0 && p != NULL && i < p->n; first += (size_t)p->requests[i++].argc)
        p->requests[i] = (struct client_request){p->requests[i].argc, argv + first, lens + first};
    if (rc == 0 && p != NULL)
        rc = client_read_many(l->client, p->n, p->requests, p->replies);
    else if (rc == 0 && route == AS_WRITE)
        rc = fenced_call(l->client, true, wait_ms, &(struct client_request){argc, argv, lens}, &l->reply);
    else if (rc == 0 && route == AS_UNWRAPPED_WRITE)
        rc = client_call_unwrapped(l->client, argc, argv, lens, &l->reply);
    else if (rc == 0)
        rc = client_call_wait(l->client, false, wait_ms, argc, argv, lens, &l->reply);
    free(argv);
    free(lens);
    return rc;
}

static bool exchange(struct loader *l, enum route route, unsigned wait_ms)
{
    resp_value_free(l->reply);
    l->reply = NULL;
    int rc = send_request(l, route, wait_ms);
    l->request.len = 0;
    l->n_args = 0;
    if (rc == CLIENT_ENOMEM)
        return job_fail(l->job, JOB_OUTPUT, "out of memory");
    if (rc == FENCED_CALL_ELOST)
        return job_fail(l->job, JOB_LOCK_LOST, "%s", fenced_call_message());
    if (rc == CLIENT_EDENIED && route == AS_WRITE && fenced_call_message()[0] != '\0')
        return job_fail(l->job, JOB_REFUSED, "%s; %s", client_message(l->client), fenced_call_message());
    if (rc != 0)
        return job_fail(l->job,
                        rc == CLIENT_EUNKNOWN  ? JOB_UNKNOWN
                        : rc == CLIENT_EDENIED ? JOB_REFUSED
                                               : JOB_UNAVAILABLE,
                        "%s", client_message(l->client));
    return l->pipeline != NULL || l->reply->type != RESP_ERROR || job_fail(l->job, JOB_REFUSED, "%s", l->reply->bytes);
}

bool loader_ask(struct loader *l, bool is_write, unsigned wait_ms)
{
    return exchange(l, is_write ? AS_WRITE : AS_READ, wait_ms);
}

bool loader_ask_unwrapped(struct loader *l)
{
    return exchange(l, AS_UNWRAPPED_WRITE, 0);
}

bool loader_ignore_refusal(struct loader *l)
{
    if (l->job->fault == JOB_REFUSED)
        l->job->fault = JOB_FINE;
    return l->job->fault == JOB_FINE;
}

struct client *loader_client_of(struct loader *l, unsigned database)
{
    struct client **client = &l->plain_clients[database];
    if (*client == NULL && (*client = l->connect(l->ctx, database)) == NULL)
        job_fail(l->job, JOB_UNAVAILABLE, "cannot open a connection to database %u", database);
    return *client;
}

/* ---- Taking records in ---- */

static bool read_limit(struct loader *l, const char *name, int64_t *ret)
{
    uint64_t n = 0;
    ADD(l, "CONFIG", "GET", name);
    if (!loader_ask(l, false, 0))
        return false;
    bool is_told = l->reply->type == RESP_ARRAY && l->reply->n == 2 && l->reply->parts[1].type == RESP_BULK &&
                   config_bytes_from_text(l->reply->parts[1].bytes, &n);
    *ret = (int64_t)n;
    return is_told || job_fail(l->job, JOB_REFUSED, "%s is not a Holdfast node", client_node(l->client));
}

/* The fences take their share of every request. */
static bool read_limits(struct loader *l)
{
    int64_t n_fence_args, fence_bytes;
    fenced_call_overhead(&n_fence_args, &fence_bytes);
    bool ok = read_limit(l, "max_key_bytes", &l->key_max) && read_limit(l, "max_value_bytes", &l->value_max) &&
              read_limit(l, "max_request_bytes", &l->bytes_max) && read_limit(l, "max_args", &l->args_max);
    l->args_max -= n_fence_args;
    l->bytes_max -= fence_bytes;
    return ok;
}

static bool is_past(int64_t n, int64_t most, const char *what, const char *limit, char why[WHY_BYTES])
{
    if (n > most)
        snprintf(why, WHY_BYTES, "%s %" PRId64 ", which exceeds %" PRId64 " (%s)", what, n, most, limit);
    return n > most;
}

/* The n pieces at `at` must go into one command of loader_plain.c. */
static bool is_unit_too_large(const struct loader *l, const struct record *r, size_t at, size_t n, char why[WHY_BYTES])
{
    size_t len = value_has_parts(r->type) ? strlen("RPUSH" LOADER_NAME) : record_key(r).len + STRING_WORDS_BYTES;
    struct bytes piece;
    for (size_t i = 0; i < n && pieces_next(&r->pieces, &at, &piece); i++) {
        len += piece.len;
        if (is_past((int64_t)piece.len, l->value_max, "has a value of length", "raise max_value_bytes", why))
            return true;
    }
    if (r->type == VALUE_RAW)
        return false; /* It can be written in parts. */
    return is_past((int64_t)len, LOADER_COMMAND_BYTES_MAX, "needs a request of length", "the limit for a command",
                   why) ||
           is_past((int64_t)len, l->bytes_max, "needs a request of length", "raise max_request_bytes", why) ||
           is_past((int64_t)n, l->args_max, "has an entry that needs an argument count of", "raise max_args", why);
}

static bool is_name_too_long(const struct record *r, size_t at, char why[WHY_BYTES])
{
    enum stream_item item;
    size_t n_parts;
    struct bytes name;
    if (!record_next_item(r, &at, &item, &n_parts) || item == STREAM_ITEM_ENTRY)
        return false;
    for (size_t i = 0; i < n_parts && pieces_next(&r->pieces, &at, &name); i++)
        if (is_past((int64_t)name.len, STREAM_NAME_BYTES_MAX, "has a group or consumer name of length",
                    "the limit for names", why))
            return true;
    return false;
}

static bool is_too_large(const struct loader *l, const struct record *r, char why[WHY_BYTES])
{
    struct bytes key;
    size_t at = 0;
    pieces_next(&r->pieces, &at, &key);
    for (size_t unit = at, n; (n = record_next_unit(r, &at)) > 0; unit = at)
        if (is_unit_too_large(l, r, unit, n, why) || (r->type == VALUE_STREAM && is_name_too_long(r, unit, why)))
            return true;
    return is_past((int64_t)key.len, l->key_max, "has a key length of", "raise max_key_bytes", why) ||
           is_past(r->database, DATABASES - 1, "is in database", "the highest database number", why);
}

static bool take_record(void *ctx, const struct record *r)
{
    struct loader *l = ctx;
    char why[WHY_BYTES];
    if (is_too_large(l, r, why))
        return sink_skip(l->sink, OMIT_LIMIT, record_key(r), why);
    const int64_t head[] = {r->database, r->type, r->ttl_ms < TTL_MS_MAX ? r->ttl_ms : TTL_MS_MAX,
                            (int64_t)r->pieces.len, r->since_ms};
    l->n++;
    l->uses[r->database] = true;
    return (fwrite(head, sizeof head, 1, l->spool.file) == 1 &&
            fwrite(r->pieces.text, r->pieces.len, 1, l->spool.file) == 1) ||
           draft_fail(l->job, &l->spool);
}

bool loader_read_back(struct loader *l, struct record *r)
{
    int64_t head[5];
    r->pieces.len = 0;
    if (fread(head, sizeof head, 1, l->spool.file) != 1 || !buf_reserve(&r->pieces, (size_t)head[3]) ||
        fread(r->pieces.text, (size_t)head[3], 1, l->spool.file) != 1)
        return job_fail_errno(l->job, JOB_OUTPUT, l->spool.path);
    *r = (struct record){l->places[head[0]], (enum value_type)head[1], head[2], head[4], r->pieces};
    r->pieces.len = (size_t)head[3];
    return true;
}

static bool take_script(void *ctx, struct bytes source)
{
    struct loader *l = ctx;
    pieces_add(&l->scripts, source);
    return !l->scripts.failed || job_fail(l->job, JOB_OUTPUT, "out of memory");
}

void loader_want_scripts(struct loader *l)
{
    l->sink->put_script = take_script;
}

/* A user may lack the permission for INFO. */
static bool read_info(struct loader *l)
{
    char identity[24];
    ADD(l, "INFO", "holdfast");
    if (!loader_ask(l, false, 0))
        return loader_ignore_refusal(l);
    if (l->reply->type != RESP_BULK && l->reply->type != RESP_VERBATIM)
        return true;
    fields_copy(l->reply->bytes, "cluster_identity", identity, sizeof identity);
    l->identity = strtoull(identity, NULL, 16);
    l->level = fields_int(l->reply->bytes, "feature_level");
    l->change_bytes_max = fields_int(l->reply->bytes, "change_limit_bytes");
    return true;
}

bool loader_open(struct loader *l, struct sink *sink)
{
    l->sink = sink;
    sink->put = take_record;
    sink->put_item = loader_jobs_take;
    sink->put_rule = l->takes_versions ? loader_versions_take_rule : NULL;
    sink->put_version = l->takes_versions ? loader_versions_take : NULL;
    sink->ctx = l;
    return draft_open_unnamed(l->job, &l->spool) && read_limits(l) && read_info(l);
}

void loader_close(struct loader *l)
{
    draft_close(&l->spool);
    loader_jobs_close(l);
    loader_users_close(l);
    loader_versions_close(l);
    for (size_t i = 0; i < DATABASES; i++)
        client_close(l->plain_clients[i]);
    buf_release(&l->scripts);
    buf_release(&l->request);
    resp_value_free(l->reply);
}

/* ---- Writing them ---- */

static void note_progress(const struct loader *l)
{
    if (!l->is_staging)
        cleanup_set_message("the copy is partial: at least %" PRIu64 " of %" PRIu64
                            " keys were written, each atomically; run the same command again%s to write the rest",
                            l->n_written, l->n, l->retry_options);
}

static bool flush(struct loader *l)
{
    if (l->n_args == 0)
        return true;
    note_progress(l);
    if (!loader_ask(l, true, 0)) {
        l->has_script_failed =
            l->reply != NULL && (leader_conn_reply_is(l->reply, "ERR") || leader_conn_reply_is(l->reply, "TOOLARGE"));
        return false;
    }
    if (l->reply->type != RESP_ARRAY || l->reply->n == 0)
        return job_fail(l->job, JOB_UNKNOWN, "%s: unexpected reply to a write", client_node(l->client));
    l->n_written += (uint64_t)l->reply->parts[0].n;
    for (int64_t i = 1; i < l->reply->n; i++)
        omissions_add_example(&l->sink->omissions, OMIT_EXISTS,
                              bytes_at(l->reply->parts[i].bytes, l->reply->parts[i].len));
    return true;
}

/* The cluster applies the request later than now, so a key expires at its original deadline or slightly after it. */
static int64_t ttl_left_ms(const struct record *r)
{
    return r->since_ms == 0 ? r->ttl_ms : r->ttl_ms - (channel_now_ms() - r->since_ms);
}

struct bytes loader_ttl(const struct record *r, char room[LOADER_NUMBER_BYTES])
{
    int64_t left_ms = ttl_left_ms(r);
    snprintf(room, LOADER_NUMBER_BYTES, "%" PRId64, r->ttl_ms == 0 ? 0 : left_ms > 0 ? left_ms : 1);
    return bytes_of_text(room);
}

bool loader_has_room(const struct loader *l, int args, size_t bytes)
{
    args += l->n_args + 2 * LOADER_SLACK_ARGS;
    bytes += l->request.len;
    return args <= REQUEST_ARGS && args <= l->args_max && bytes <= REQUEST_BYTES && (int64_t)bytes <= l->bytes_max / 2;
}

int loader_measure(const struct loader *l, const struct record *r, size_t from, size_t *ret_end)
{
    size_t at = from;
    int fit = 0;
    for (int n; (n = (int)record_next_unit(r, &at)) > 0; fit += n) {
        if (fit > 0 && !loader_has_room(l, fit + n, record_key(r).len + at - from))
            break;
        *ret_end = at;
    }
    return fit;
}

static void add_stretch(struct loader *l, const struct record *r, bool is_first, size_t *at)
{
    size_t end = *at;
    char ttl[LOADER_NUMBER_BYTES];
    int n = loader_measure(l, r, *at, &end);
    if (l->n_args == 0)
        ADD(l, "GUARD", LOADER_NAME, l->token, "EVAL", write_script, "1", LOADER_NAME, l->replaces ? "1" : "0");
    loader_add_number(l, r->database);
    loader_add(l, record_key(r));
    ADD(l, value_has_parts(r->type) ? record_type_name(r->type) : value_type_name(r->type));
    loader_add(l, loader_ttl(r, ttl));
    loader_add(l, bytes_at((const char[]){is_first ? '[' : '-', end == r->pieces.len ? ']' : '-'}, 2));
    loader_add_number(l, n);
    for (struct bytes piece; *at < end && pieces_next(&r->pieces, at, &piece);)
        loader_add(l, piece);
}

/* The script and the key are arguments, for which max_value_bytes applies. */
static bool fits_script(const struct loader *l, const struct record *r)
{
    int64_t args_max = (l->args_max < REQUEST_ARGS ? l->args_max : REQUEST_ARGS) - 2 * LOADER_SLACK_ARGS;
    int64_t bytes_max = (l->bytes_max < SCRIPT_UNIT_BYTES ? l->bytes_max : SCRIPT_UNIT_BYTES) - LOADER_SLACK_BYTES;
    struct bytes key;
    size_t at = 0;
    pieces_next(&r->pieces, &at, &key);
    for (size_t unit = at, n; (n = record_next_unit(r, &at)) > 0; unit = at)
        if ((int64_t)n > args_max || (int64_t)(key.len + at - unit) > bytes_max)
            return false;
    return key.len <= SCRIPT_KEY_BYTES && (int64_t)key.len <= l->value_max &&
           (int64_t)sizeof write_script <= l->value_max;
}

static bool write_record(struct loader *l, const struct record *r, bool may_use_script)
{
    struct bytes piece;
    size_t at = 0;
    int n = 0;
    if (r->ttl_ms != 0 && ttl_left_ms(r) < 0) {
        l->n_expired++;
        omissions_add(&l->sink->omissions, OMIT_EXPIRED, record_key(r));
        return true;
    }
    if (!may_use_script || !fits_script(l, r)) {
        note_progress(l);
        return flush(l) && loader_plain_write(l, r);
    }
    while (n < REQUEST_ARGS && pieces_next(&r->pieces, &at, &piece))
        n++;
    at = 0;
    pieces_next(&r->pieces, &at, &piece);
    for (bool is_first = true; at < r->pieces.len; is_first = false) {
        if (!(is_first && loader_has_room(l, n, r->pieces.len)) && !flush(l))
            return false;
        if (l->n_args == 0)
            l->unwritten = l->current;
        add_stretch(l, r, is_first, &at);
    }
    return true;
}

static bool write_until(struct loader *l, uint64_t end, bool may_use_script)
{
    struct loader_position *at = &l->current;
    for (; at->index < end; at->index++) {
        job_tell(l->job, "%" PRIu64 " of %" PRIu64 " keys written", at->index, l->n);
        *at = (struct loader_position){at->index, at->offset, l->sink->omissions.rows[OMIT_EXPIRED], l->n_expired};
        if (!loader_read_back(l, &l->sink->record) || !write_record(l, &l->sink->record, may_use_script))
            return false;
        at->offset += (off_t)(SPOOL_HEAD_BYTES + l->sink->record.pieces.len);
    }
    return flush(l);
}

static bool rewind_to(struct loader *l, struct loader_position to)
{
    l->job->fault = JOB_FINE;
    l->current = to;
    l->n_expired = to.n_expired;
    l->sink->omissions.rows[OMIT_EXPIRED] = to.expired;
    return fseeko(l->spool.file, to.offset, SEEK_SET) == 0 || draft_fail(l->job, &l->spool);
}

/* A script is stopped if it exceeds its limits, for example because it replaces large values. It then changes nothing.
 * The codes do not show that cause, but any other error comes again without the script. */
static bool write_request_again(struct loader *l)
{
    uint64_t end = l->current.index < l->n ? l->current.index + 1 : l->n;
    if (!l->has_script_failed)
        return false;
    l->has_script_failed = false;
    return rewind_to(l, l->unwritten) && write_until(l, end, false);
}

bool loader_write_one(struct loader *l, const struct record *r)
{
    return write_record(l, r, true) && flush(l);
}

bool loader_rewind(struct loader *l)
{
    return (fflush(l->spool.file) == 0 && fseek(l->spool.file, 0, SEEK_SET) == 0) || draft_fail(l->job, &l->spool);
}

bool loader_write_all(struct loader *l)
{
    if (!loader_rewind(l))
        return false;
    while (!write_until(l, l->n, true))
        if (!write_request_again(l))
            return false;
    return true;
}

bool loader_take_lock(struct loader *l)
{
    ADD(l, "LOCK", "ACQUIRE", LOADER_NAME, "-", "WAIT", LOCK_WAIT);
    if (!loader_ask(l, true, (unsigned)atoi(LOCK_WAIT)))
        return false;
    snprintf(l->token, sizeof l->token, "%" PRId64, l->reply->n);
    if (l->reply->type != RESP_INT)
        return job_fail(l->job, JOB_BUSY,
                        "another restore or import is in progress, or a recovery still holds its lock; see: "
                        "holdfast lock info " LOADER_NAME " --namespace=");
    ADD(l, "GUARD", LOADER_NAME, l->token, "EVAL", tidy_script, "1", LOADER_NAME);
    return loader_ask(l, true, 0) || loader_ignore_refusal(l);
}

bool loader_reset_staged(struct loader *l, uint64_t revision)
{
    l->request.len = 0;
    l->n_args = 0;
    ADD(l, "GUARD", LOADER_NAME, l->token, "STAGED", "RESET");
    loader_add_number(l, (int64_t)revision);
    return loader_ask(l, true, 0);
}

bool loader_count_keys(struct loader *l, bool are_staged, uint64_t *ret)
{
    ADD(l, "EVAL_RO", count_script, "0", are_staged ? "1" : "0");
    if (!loader_ask(l, false, 0))
        return false;
    *ret = (uint64_t)l->reply->n;
    return true;
}

/* The cluster checks the permission before the revision, which is invalid here. */
static bool may_reset_staged(struct loader *l)
{
    ADD(l, "STAGED", "RESET", "-1");
    loader_ask(l, false, 0);
    return loader_ignore_refusal(l) && l->reply != NULL && leader_conn_reply_is(l->reply, "ERR");
}

/* STAGED RESET also deletes staged keys, which a merge may not do. A user who may not run that command can still load
 * keys, unless they are known to be of another cluster. */
static bool raise_revision(struct loader *l)
{
    uint64_t n_staged = 0;
    if (l->revision == 0 || l->n + l->jobs.n + l->versions.n_keys + l->versions.rules.len == 0)
        return true;
    bool is_allowed = loader_count_keys(l, true, &n_staged) &&
                      (l->is_dry || n_staged > 0 ? may_reset_staged(l) : loader_reset_staged(l, l->revision));
    if (!loader_ignore_refusal(l))
        return false;
    if (is_allowed && n_staged == 0)
        return true;
    if (!is_allowed && l->jobs.n == 0 && (l->sink->is_export || l->identity == 0)) {
        sink_note(l->sink, "revision_not_raised",
                  "this user cannot raise the revision, which the keys do not need. If the clients of another cluster "
                  "move here with their fencing tokens, an administrator first sends STAGED RESET %" PRIu64,
                  l->revision);
        return true;
    }
    return sink_foresee_loss(l->sink, JOB_REFUSED, "accept-loss", "revision_not_raised",
                             "fencing tokens and job IDs may repeat those of the source, because %s",
                             is_allowed ? "the revision cannot be raised while the keys of an interrupted restore are "
                                          "staged (STAGED RESET deletes them)"
                                        : "only an administrator can raise the revision");
}

bool loader_merge(struct loader *l)
{
    for (unsigned i = 0; i < DATABASES; i++)
        l->places[i] = i;
    if (!loader_jobs_end(l) || !(l->is_dry || loader_take_lock(l)) || !loader_versions_plan(l) || !raise_revision(l))
        return false;
    bool ok = l->is_dry || (loader_write_all(l) && loader_versions_write_rules(l) && loader_jobs_write(l, false) &&
                            loader_versions_write(l));
    omissions_add_count(&l->sink->omissions, OMIT_EXISTS, ok ? loader_count_kept(l) : 0);
    return ok;
}

uint64_t loader_count_kept(const struct loader *l)
{
    return l->is_dry ? 0 : l->n - l->n_written - l->n_expired;
}
