/* sink.c - selects records, passes them on, and counts the rest. */
#include "node/cli/import/sink.h"
#include "store/text/glob.h"
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>

constexpr size_t MESSAGE_BYTES = 1500;
#define SCOPE_ROOM_BYTES (2 * VERSION_PREFIX_BYTES_MAX + 2) /* A pattern may escape every byte. */

bool sink_name_matches(const struct sink *s, struct bytes name)
{
    if (s->wants_only_users)
        return false;
    if (s->prefix != NULL)
        return bytes_have_prefix(name, bytes_of_text(s->prefix));
    return s->match == NULL || glob_match((const uint8_t *)s->match, strlen(s->match), name.base, name.len);
}

void sink_omit_database(struct sink *s, unsigned database, uint64_t n_keys)
{
    char name[16];
    snprintf(name, sizeof name, "db%u", database);
    omissions_add_count(&s->omissions, OMIT_DATABASE, n_keys);
    omissions_add_example(&s->omissions, OMIT_DATABASE, bytes_of_text(name));
}

static bool wants_database(const struct sink *s, unsigned database)
{
    return !s->wants_only_users && (s->database < 0 || (unsigned)s->database == database);
}

static bool is_reserved(struct bytes key)
{
    return bytes_equal(key, bytes_of_text(STAGED_KEY)) || bytes_equal(key, bytes_of_text(LOADER_NAME));
}

bool sink_select(struct sink *s, unsigned database, struct bytes key)
{
    if (!sink_name_matches(s, key))
        return false;
    if (!wants_database(s, database)) {
        sink_omit_database(s, database, 1);
        return false;
    }
    if (is_reserved(key))
        omissions_add(&s->omissions, OMIT_RESERVED, key);
    return !is_reserved(key);
}

static bool wants_job(const struct sink *s, struct bytes name)
{
    return s->database < 0 && sink_name_matches(s, name);
}

bool sink_select_job(struct sink *s, struct bytes name)
{
    if (s->database >= 0 && sink_name_matches(s, name))
        omissions_add(&s->omissions, OMIT_JOBS, name);
    return wants_job(s, name);
}

bool sink_put_item(struct sink *s, const struct job_item *item)
{
    struct bytes name = item->text[FIELD_NAME];
    if (!(item->kind < ITEM_HEADS ? sink_select_job(s, name) : wants_job(s, name)))
        return true;
    s->read.n[CONTENT_QUEUES] += item->kind == ITEM_QUEUE;
    s->read.n[CONTENT_JOBS] += item->kind == ITEM_JOB;
    s->read.n[CONTENT_WORKFLOWS] += item->kind == ITEM_WORKFLOW;
    s->read.n[CONTENT_SCHEDULES] += item->kind == ITEM_SCHEDULE;
    job_tell(s->job, "%" PRIu64 " jobs and %" PRIu64 " workflows read", s->read.n[CONTENT_JOBS],
             s->read.n[CONTENT_WORKFLOWS]);
    return s->put_item(s->ctx, item);
}

bool sink_put(struct sink *s)
{
    const struct record *r = &s->record;
    struct bytes key;
    size_t at = 0;
    if (!pieces_next(&r->pieces, &at, &key))
        return job_fail(s->job, JOB_OUTPUT, "out of memory");
    if (at == r->pieces.len) {
        omissions_add(&s->omissions, OMIT_EMPTY, key);
        return true;
    }
    s->has_selected[r->database % DATABASES] = true;
    job_tell(s->job, "%" PRIu64 " keys read", ++s->read.n[CONTENT_KEYS]);
    return s->put(s->ctx, r);
}

bool sink_put_from_file(struct sink *s)
{
    const struct record *r = &s->record;
    struct bytes key = record_key(r);
    unsigned kind = 2 * (unsigned)r->type + (r->ttl_ms != 0);
    enum key_set_result result = key_set_add(&s->seen, r->database, key, bytes_at(r->pieces.text, r->pieces.len), kind);
    if (result == KEY_SET_NO_MEMORY)
        return job_fail(s->job, JOB_OUTPUT, "out of memory");
    if (result == KEY_SET_OTHER_CONTENT)
        omissions_add(&s->omissions, OMIT_CONFLICT, key);
    return sink_put(s);
}

/* The prefix that all selected keys have, as far as a rule can name it. */
static struct bytes scope_of(const struct sink *s, uint8_t room[SCOPE_ROOM_BYTES])
{
    struct bytes scope = bytes_of_text(s->prefix != NULL ? s->prefix : "");
    if (s->match != NULL)
        scope = bytes_at(room, glob_prefix(bytes_at(s->match, strnlen(s->match, SCOPE_ROOM_BYTES)), room));
    return bytes_at(scope.base, scope.len < VERSION_PREFIX_BYTES_MAX ? scope.len : VERSION_PREFIX_BYTES_MAX);
}

bool sink_put_rule(struct sink *s, const struct version_rule *rule)
{
    uint8_t room[SCOPE_ROOM_BYTES];
    const struct bytes scope = scope_of(s, room);
    if (!wants_database(s, rule->database))
        return true;
    if (bytes_have_prefix(scope, rule->prefix) && rule->prefix.len >= s->covering[rule->database].prefix.len)
        s->covering[rule->database] = *rule;
    if (!bytes_have_prefix(rule->prefix, scope))
        return true;
    if (s->put_rule == NULL) {
        omissions_add(&s->omissions, OMIT_VERSIONS, rule->prefix);
        return true;
    }
    s->read.n[CONTENT_RULES]++;
    return s->put_rule(s->ctx, rule);
}

static bool put_narrowed_rules(struct sink *s)
{
    uint8_t room[SCOPE_ROOM_BYTES];
    const struct bytes scope = scope_of(s, room);
    for (unsigned i = 0; i < DATABASES; i++) {
        struct version_rule rule = s->covering[i];
        bool is_wider = rule.for_ms != 0 && rule.prefix.len < scope.len;
        rule.prefix = scope;
        if (is_wider && s->has_selected[i] && !sink_put_rule(s, &rule))
            return false;
    }
    return true;
}

void sink_note_wider_rules(struct sink *s)
{
    if (s->match != NULL && s->read.n[CONTENT_RULES] > 0 && strcmp(s->match + strcspn(s->match, "*?["), "*") != 0)
        sink_note(s, "version_rules_wider",
                  "version rules apply to prefixes, so they also cover keys that --match does not select; "
                  "--no-versions leaves them out");
}

bool sink_put_version(struct sink *s, const struct key_version *v)
{
    if (!sink_name_matches(s, v->key) || !wants_database(s, v->database) || is_reserved(v->key))
        return true;
    if (s->put_version == NULL) {
        omissions_add(&s->omissions, OMIT_VERSIONS, v->key);
        return true;
    }
    s->has_selected[v->database] = true;
    job_tell(s->job, "%" PRIu64 " versions read", ++s->read.n[CONTENT_VERSIONS]);
    return s->put_version(s->ctx, v);
}

bool sink_put_script(struct sink *s, struct bytes sha, struct bytes source)
{
    if (s->put_script != NULL)
        return s->put_script(s->ctx, source);
    if (!s->wants_only_users)
        omissions_add(&s->omissions, OMIT_SCRIPTS, sha);
    return true;
}

bool sink_put_user(struct sink *s, const struct dump_user *user)
{
    bool is_default = bytes_equal(user->name, bytes_of_text(USER_DEFAULT));
    if (!is_default && s->put_user != NULL)
        return s->put_user(s->ctx, user);
    if (!is_default || !bytes_equal(user->text, bytes_of_text(USER_TEXT_DEFAULT)))
        omissions_add(&s->omissions, is_default ? OMIT_DEFAULT_USER : OMIT_USERS, user->name);
    return true;
}

void sink_omit_lock(struct sink *s, struct bytes name)
{
    if (sink_name_matches(s, name))
        omissions_add(&s->omissions, OMIT_LOCKS, name);
}

bool sink_skip(struct sink *s, enum omission reason, struct bytes key, const char *why)
{
    omissions_add(&s->omissions, reason, key);
    if (s->first_skip[0] == '\0')
        snprintf(s->first_skip, sizeof s->first_skip, "'%.*s' %s", RECORD_SHOWN(key), why);
    return true;
}

void sink_skip_unnamed(struct sink *s, enum omission reason, uint64_t n, const char *why)
{
    omissions_add_count(&s->omissions, reason, n);
    if (s->first_skip[0] == '\0')
        snprintf(s->first_skip, sizeof s->first_skip, "%s", why);
}

static void add_code(struct sink *s, const char *code)
{
    if (code == nullptr)
        return;
    for (size_t i = 0; i < s->n_codes; i++)
        if (strcmp(s->codes[i], code) == 0)
            return;
    assert(s->n_codes < SINK_CODES_MAX);
    s->codes[s->n_codes++] = code;
}

bool sink_foresee_loss(struct sink *s, enum job_fault fault, const char *option, const char *code, const char *format,
                       ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    add_code(s, code);
    return s->reporter->foresee_loss(s->job, fault, option, message) || job_fail_reported(s->job, fault);
}

void sink_report_loss(struct sink *s, enum job_fault fault, const char *code, const char *format, ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    add_code(s, code);
    s->reporter->report_loss(s->job, fault, message);
}

void sink_note(struct sink *s, const char *code, const char *format, ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    add_code(s, code);
    s->reporter->note(s->job, message);
}

bool sink_end(struct sink *s)
{
    key_set_release(&s->seen);
    if (!s->skips && s->first_skip[0] != '\0')
        return job_fail(s->job, JOB_INPUT, "%s; use --skip to omit such keys", s->first_skip);
    if (s->has_source_been_written &&
        !sink_foresee_loss(s, JOB_INPUT, "accept-loss", "source_changed",
                           "the source executed writes while it was read, so the copy may lack some of them: stop its "
                           "writers first"))
        return false;
    return put_narrowed_rules(s);
}

void sink_release(struct sink *s)
{
    buf_release(&s->record.pieces);
    key_set_release(&s->seen);
}
