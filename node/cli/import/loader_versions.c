/* loader_versions.c - version rules and versions on their way into a cluster. They follow the keys, so that the load
 * itself is not recorded as a change. What the cluster rejects is left out and counted, and the load goes on.
 *
 * Every request can be repeated, so it is sent as a read, on a connection to its database. The spool holds the
 * arguments of one VERSIONS LOAD for each key, as a struct key_versions and pieces. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/transfer/cleanup.h"
#include "store/codec/revision.h"
#include <inttypes.h>

#define REVISION_LEAD_MAX (1000ull * REVISION_LEAP) /* Each recovery of the source may have added one leap. */
#define BATCH_BYTES (1u << 20)
#define REJECTED "some versions or version rules were rejected: "
#define OUT_OF_ORDER "the versions of '%.*s' must be on consecutive lines, with ascending revisions and times"

struct loader_rule {
    struct version_rule rule; /* Its prefix has only the length. */
    uint8_t prefix[VERSION_PREFIX_BYTES_MAX];
    bool is_wanted;
    bool has_all_changes; /* The cluster gets every change since the start of the source's rule. */
};

/* The keys of one database whose requests are sent together. */
struct batch {
    size_t n;
    struct key_versions keys[LOADER_PIPELINE_MAX];
    size_t starts[LOADER_PIPELINE_MAX]; /* Of their arguments in l->versions.held. */
};

static struct loader_rule *rule_at(const struct loader *l, size_t i)
{
    return i < l->versions.rules.len / sizeof(struct loader_rule) ? (struct loader_rule *)l->versions.rules.base + i
                                                                  : NULL;
}

static struct bytes prefix_of(const struct loader_rule *r)
{
    return bytes_at(r->prefix, r->rule.prefix.len);
}

static void leave_out(struct loader *l, enum omission reason, struct bytes name, uint64_t n)
{
    omissions_add_count(&l->sink->omissions, reason, n);
    omissions_add_example(&l->sink->omissions, reason, name);
}

/* ---- Reading the source ---- */

/* The cluster takes only revisions that it has reached. */
static void note_revision(struct loader *l, uint64_t revision)
{
    if (l->revision != 0 && revision > l->revision && revision - l->revision < REVISION_LEAD_MAX)
        l->revision = revision;
}

bool loader_versions_take_rule(void *ctx, const struct version_rule *rule)
{
    struct loader *l = ctx;
    struct loader_rule r = {.rule = *rule};
    if (rule->prefix.len > 0)
        memcpy(r.prefix, rule->prefix.base, rule->prefix.len);
    note_revision(l, rule->since.revision);
    buf_append(&l->versions.rules, &r, sizeof r);
    return !l->versions.rules.failed || job_fail(l->job, JOB_OUTPUT, "out of memory");
}

static bool spool_key(struct loader *l)
{
    struct loader_versions *v = &l->versions;
    v->current.len = v->key.len + v->held.len - v->oldest;
    if (v->current.n == 0)
        return true;
    if (v->spool.file == NULL && !draft_open_unnamed(l->job, &v->spool))
        return false;
    v->n_keys++;
    return (fwrite(&v->current, sizeof v->current, 1, v->spool.file) == 1 &&
            fwrite(v->key.text, v->key.len, 1, v->spool.file) == 1 &&
            fwrite(v->held.text + v->oldest, v->held.len - v->oldest, 1, v->spool.file) == 1) ||
           draft_fail(l->job, &v->spool);
}

static bool begin_key(struct loader *l, const struct key_version *kv)
{
    struct loader_versions *v = &l->versions;
    if (!spool_key(l))
        return false;
    v->current = (struct key_versions){.database = kv->database};
    v->key.len = v->held.len = v->oldest = 0;
    pieces_add(&v->key, kv->key);
    enum key_set_result result = key_set_add(&v->seen, kv->database, kv->key, kv->key, 0);
    return result == KEY_SET_NEW || (result == KEY_SET_NO_MEMORY && job_fail(l->job, JOB_OUTPUT, "out of memory")) ||
           job_fail(l->job, JOB_INPUT, OUT_OF_ORDER, RECORD_SHOWN(kv->key));
}

static void hold(struct loader_versions *v, const struct version *version)
{
    pieces_add_int(&v->held, (int64_t)version->at.revision);
    pieces_add_int(&v->held, version->at.time_ms);
    pieces_add(&v->held, version->author.user);
    pieces_add(&v->held, version->author.address);
    pieces_add(&v->held, version->author.client);
    pieces_add(&v->held, version->event);
    pieces_add(&v->held, bytes_of_text(version->type == VALUE_NIL ? "nil" : version_type_name(version->type)));
    size_t value_at = v->held.len;
    pieces_add(&v->held, version->value);
    pieces_add_int(&v->held, version->ttl_ms);
    pieces_add_int(&v->held, version->flags);
    v->current.n++;
    v->current.newest = *version;
    v->current.value_at = v->held.len - value_at;
}

/* All versions of a key go into one request, so the oldest give way to the newest. */
bool loader_versions_take(void *ctx, const struct key_version *kv)
{
    struct loader *l = ctx;
    struct loader_versions *v = &l->versions;
    struct version version = kv->version;
    struct bytes key;
    int64_t room = (l->bytes_max < LOADER_COMMAND_BYTES_MAX ? l->bytes_max : LOADER_COMMAND_BYTES_MAX) -
                   LOADER_SLACK_BYTES - (int64_t)kv->key.len;
    if ((int64_t)kv->key.len > l->key_max || room < 0) {
        leave_out(l, OMIT_VERSIONS_OTHER_KEY, kv->key, 1);
        return true;
    }
    if (!pieces_next(&v->key, &(size_t){0}, &key) || v->current.database != kv->database ||
        !bytes_equal(key, kv->key)) {
        if (!begin_key(l, kv))
            return false;
    } else if (l->sink->is_export && (version.at.revision <= v->current.newest.at.revision ||
                                      version.at.time_ms < v->current.newest.at.time_ms)) {
        return job_fail(l->job, JOB_INPUT, OUT_OF_ORDER, RECORD_SHOWN(kv->key));
    }
    if ((int64_t)version.value.len > l->value_max || (int64_t)version.value.len > room) {
        version.flags &= ~(unsigned)VERSION_HAS_VALUE;
        version.value.len = 0;
        leave_out(l, OMIT_VERSION_VALUE, kv->key, 1);
    }
    note_revision(l, version.at.revision);
    hold(v, &version);
    for (; v->current.n > 1 && ((int64_t)(v->held.len - v->oldest) > room ||
                                (int64_t)v->current.n * VERSION_LOAD_ARGS + LOADER_SLACK_ARGS > l->args_max);
         v->current.n--) {
        for (size_t i = 0; i < VERSION_LOAD_ARGS; i++)
            pieces_next(&v->held, &v->oldest, &key);
        leave_out(l, OMIT_VERSION_SIZE, kv->key, 1);
    }
    if (v->oldest > v->held.len / 2) {
        memmove(v->held.text, v->held.text + v->oldest, v->held.len -= v->oldest);
        v->oldest = 0;
    }
    return !(v->held.failed || v->key.failed) || job_fail(l->job, JOB_OUTPUT, "out of memory");
}

/* ---- Requests ---- */

static void note_rejection(struct loader *l, const char *why)
{
    bool is_first = l->versions.refusal != OMIT_VERSIONS_REJECTED;
    if (is_first && l->sink->skips)
        sink_note(l->sink, "versions_rejected", "accepted with --skip: " REJECTED "%.600s", why);
    else if (is_first)
        sink_report_loss(l->sink, JOB_REFUSED, "versions_rejected", REJECTED "%.600s", why);
    l->versions.refusal = OMIT_VERSIONS_REJECTED;
}

/* False: the job has failed, or else l->versions.refusal says why the cluster rejects the request. */
static bool ask(struct loader *l, unsigned database)
{
    struct loader_versions *v = &l->versions;
    bool is_futile = v->refusal == OMIT_VERSIONS_DENIED;
    struct client *own = l->client;
    l->client = is_futile || l->job->fault != JOB_FINE ? NULL : loader_client_of(l, database);
    bool ok = l->client != NULL && loader_ask(l, false, 0);
    l->client = own;
    l->request.len = 0;
    l->n_args = 0;
    if (l->job->fault != JOB_REFUSED)
        return ok;
    l->job->fault = JOB_FINE;
    if (l->reply != NULL)
        note_rejection(l, l->job->why);
    else
        v->refusal = OMIT_VERSIONS_DENIED;
    return false;
}

/* A rule inside one of the cluster's own would override it, and could delete versions. */
static void plan_rule(struct loader *l, struct loader_rule *r)
{
    ADD(l, "VERSIONS", "RULES");
    if (!ask(l, r->rule.database))
        return leave_out(l, l->versions.refusal, prefix_of(r), 1);
    for (int64_t i = 0; i < l->reply->n; i++) {
        const struct resp_value *prefix = &l->reply->parts[i].parts[1];
        if (bytes_have_prefix(prefix_of(r), bytes_at(prefix->bytes, prefix->len)))
            return leave_out(l, OMIT_RULE_EXISTS, prefix_of(r), 1);
    }
    r->is_wanted = true;
    ADD(l, "VLIST");
    loader_add(l, prefix_of(r));
    ADD(l, "COUNT", "1", "KEYSONLY");
    r->has_all_changes = ask(l, r->rule.database) && l->reply->parts[0].n == 0 &&
                         l->reply->parts[1].type != RESP_BULK && r->rule.since.time_ms != 0 &&
                         l->sink->n_lines_missing == 0;
}

static bool accept_limits(struct loader *l)
{
    const struct omission_row *rows = l->sink->omissions.rows;
    uint64_t n = rows[OMIT_VERSION_SIZE].n + rows[OMIT_VERSION_VALUE].n;
    return n == 0 || sink_foresee_loss(l->sink, JOB_REFUSED, "skip", nullptr,
                                       "versions that exceed max_value_bytes, max_request_bytes or max_args would be "
                                       "lost, or lose their values: %" PRIu64,
                                       n);
}

bool loader_versions_plan(struct loader *l)
{
    struct loader_versions *v = &l->versions;
    if (!spool_key(l))
        return false;
    if (v->spool.file != NULL && (fflush(v->spool.file) != 0 || fseek(v->spool.file, 0, SEEK_SET) != 0))
        return draft_fail(l->job, &v->spool);
    if (v->n_keys == 0 && v->rules.len == 0)
        return true;
    ADD(l, "VERSIONS", "RULES");
    bool is_allowed = ask(l, 0);
    if (is_allowed && !accept_limits(l))
        return false;
    for (size_t i = 0; rule_at(l, i) != NULL; i++)
        plan_rule(l, rule_at(l, i));
    if (l->is_dry && !is_allowed)
        omissions_add_count(&l->sink->omissions, v->refusal, l->sink->read.n[CONTENT_VERSIONS]);
    return l->job->fault == JOB_FINE;
}

/* ---- Writing ---- */

static bool keep(struct loader *l, const struct loader_rule *r, bool moves_start)
{
    ADD(l, "VERSIONS", "KEEP");
    loader_add(l, prefix_of(r));
    ADD(l, moves_start ? "SINCE" : "LAST");
    loader_add_number(l, moves_start ? (int64_t)r->rule.since.revision : r->rule.last);
    if (!moves_start)
        ADD(l, "FOR");
    loader_add_number(l, moves_start ? r->rule.since.time_ms : r->rule.for_ms);
    return ask(l, r->rule.database);
}

/* Longer prefixes go first: a shorter one would record the keys that they exclude, and hide them from a second run. */
bool loader_versions_write_rules(struct loader *l)
{
    struct loader_rule *r;
    for (size_t len = VERSION_PREFIX_BYTES_MAX + 1; len-- > 0;) {
        for (size_t i = 0; (r = rule_at(l, i)) != NULL; i++) {
            if (!r->is_wanted || r->rule.prefix.len != len)
                continue;
            r->is_wanted = keep(l, r, false);
            l->versions.n_rules_written += r->is_wanted;
            if (!r->is_wanted)
                leave_out(l, l->versions.refusal, prefix_of(r), 1);
        }
    }
    return l->job->fault == JOB_FINE;
}

static struct bytes piece_at(const struct loader *l, size_t at)
{
    struct bytes piece;
    pieces_next(&l->versions.held, &at, &piece);
    return piece;
}

/* The replies stay NULL if the requests fail. */
static void ask_all(struct loader *l, unsigned database, struct loader_pipeline *p)
{
    l->pipeline = p;
    if (p->n > 0)
        ask(l, database);
    l->pipeline = NULL;
}

/* Versions belong to a key only if the newest one is its state. That is not so if the key was skipped, or if the
 * cluster has kept a key of its own. A key that has ended with its TTL or its session is no such case.
 * `now` is the reply to MGET or EXISTS. */
static bool differs(const struct version *newest, struct bytes value, const struct resp_value *now)
{
    now = now->type == RESP_ARRAY ? now->parts : now;
    if (now->type == RESP_BULK)
        return !bytes_equal(bytes_at(now->bytes, now->len), value);
    if (now->type == RESP_INT && now->n > 0)
        return newest->type == VALUE_NIL;
    return newest->type != VALUE_NIL && (newest->flags & VERSION_IS_EPHEMERAL) == 0 && newest->ttl_ms == 0;
}

static void compare(struct loader *l, const struct batch *b, bool ret_differs[LOADER_PIPELINE_MAX])
{
    struct loader_pipeline p = {b->n};
    for (size_t i = 0; i < b->n; i++) {
        ADD(l, b->keys[i].newest.flags & VERSION_HAS_VALUE ? "MGET" : "EXISTS");
        loader_add(l, piece_at(l, b->starts[i]));
        p.requests[i].argc = 2;
    }
    ask_all(l, b->keys[0].database, &p);
    for (size_t i = 0; i < b->n && p.replies[i] != NULL; i++) {
        const struct key_versions *k = &b->keys[i];
        ret_differs[i] = differs(&k->newest, piece_at(l, b->starts[i] + k->len - k->value_at), p.replies[i]);
        resp_value_free(p.replies[i]);
    }
}

static void count_key(struct loader *l, const struct key_versions *k, struct bytes key, size_t n_kept,
                      enum omission reason)
{
    struct loader_rule *r;
    l->versions.n_written += n_kept;
    if (n_kept < k->n)
        leave_out(l, reason, key, k->n - n_kept);
    for (size_t i = 0; n_kept == 0 && (r = rule_at(l, i)) != NULL; i++)
        r->has_all_changes &= r->rule.database != k->database || !bytes_have_prefix(key, prefix_of(r));
}

static void write_batch(struct loader *l, struct batch *b)
{
    struct loader_pipeline p = {0};
    bool is_other[LOADER_PIPELINE_MAX] = {false};
    struct bytes arg;
    if (!l->has_filled || l->sink->skips)
        compare(l, b, is_other);
    for (size_t i = 0; i < b->n; i++) {
        if (is_other[i])
            continue;
        ADD(l, "VERSIONS", "LOAD");
        for (size_t at = b->starts[i]; at < b->starts[i] + b->keys[i].len && pieces_next(&l->versions.held, &at, &arg);)
            loader_add(l, arg);
        p.requests[p.n++].argc = 3 + (int)b->keys[i].n * VERSION_LOAD_ARGS;
    }
    ask_all(l, b->keys[0].database, &p);
    for (size_t i = 0, n_replies = 0; i < b->n; i++) {
        struct resp_value *reply = is_other[i] ? NULL : p.replies[n_replies++];
        bool is_done = reply != NULL && reply->type == RESP_INT;
        if (reply != NULL && !is_done)
            note_rejection(l, reply->bytes);
        count_key(l, &b->keys[i], piece_at(l, b->starts[i]), is_done ? (size_t)reply->n : 0,
                  is_other[i] ? OMIT_VERSIONS_OTHER_KEY
                  : is_done   ? OMIT_VERSIONS_NOT_KEPT
                              : l->versions.refusal);
        resp_value_free(reply);
    }
    b->n = l->versions.held.len = 0;
}

static bool write_keys(struct loader *l)
{
    struct loader_versions *v = &l->versions;
    struct batch b = {0};
    struct key_versions k;
    v->held.len = 0;
    for (uint64_t i = 0; i < v->n_keys && l->job->fault == JOB_FINE; i++) {
        job_tell(l->job, "writing the versions of key %" PRIu64 " of %" PRIu64, i + 1, v->n_keys);
        if (fread(&k, sizeof k, 1, v->spool.file) != 1)
            return job_fail_errno(l->job, JOB_OUTPUT, v->spool.path);
        if (b.n == LOADER_PIPELINE_MAX || v->held.len > BATCH_BYTES || (b.n > 0 && k.database != b.keys[0].database))
            write_batch(l, &b);
        b.starts[b.n] = v->held.len;
        b.keys[b.n++] = k;
        void *args = buf_extend(&v->held, k.len);
        if (args == NULL || fread(args, k.len, 1, v->spool.file) != 1)
            return job_fail_errno(l->job, JOB_OUTPUT, v->spool.path);
    }
    if (b.n > 0)
        write_batch(l, &b);
    return l->job->fault == JOB_FINE;
}

bool loader_versions_write(struct loader *l)
{
    struct loader_versions *v = &l->versions;
    const struct loader_rule *r;
    if (v->n_keys == 0 && v->rules.len == 0)
        return true;
    v->is_writing = true;
    cleanup_set_message(VERSIONS_ARE_PARTIAL, l->retry_options);
    if (!write_keys(l))
        return false;
    for (size_t i = 0; (r = rule_at(l, i)) != NULL; i++)
        if (r->is_wanted && r->has_all_changes)
            keep(l, r, true);
    v->is_writing = l->job->fault != JOB_FINE;
    return !v->is_writing;
}

void loader_versions_close(struct loader *l)
{
    draft_close(&l->versions.spool);
    key_set_release(&l->versions.seen);
    buf_release(&l->versions.rules);
    buf_release(&l->versions.key);
    buf_release(&l->versions.held);
}
