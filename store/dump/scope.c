/* scope.c - a user must be able both to list a name and to read what it holds. The reference of EXPORT START has the
 * same table of commands. A kind of item that is missing here is in nobody's scope. */
#include "store/dump/scope.h"
#include <stdcountof.h>

void scope_init(struct scope *s, struct bytes rights, bool (*allows_any)(struct bytes rights, const char *commands))
{
    bool keys = allows_any(rights, "scan keys");
    bool queues = allows_any(rights, "queue|list") && allows_any(rights, "queue|info");
    bool jobs = queues && allows_any(rights, "queue|jobs");
    bool runs = allows_any(rights, "workflow|list") && allows_any(rights, "workflow|get");
    *s = (struct scope){
        .rights_len = rights.len,
        .kinds = {[KIND_STRING] = keys && allows_any(rights, "get mget vget"),
                  [KIND_LIST] = keys && allows_any(rights, "lrange"),
                  [KIND_HASH] = keys && allows_any(rights, "hgetall hscan"),
                  [KIND_SET] = keys && allows_any(rights, "smembers sscan"),
                  [KIND_ZSET] = keys && allows_any(rights, "zrange zscan"),
                  [KIND_STREAM] = keys && allows_any(rights, "xrange") && allows_any(rights, "xinfo|stream"),
                  [KIND_LIMIT] = keys && allows_any(rights, "type"),
                  [KIND_BREAKER] = keys && allows_any(rights, "type")},
        .items = {[ITEM_QUEUE] = queues,
                  [ITEM_JOB] = jobs,
                  [ITEM_JOB_ATTEMPT] = jobs && allows_any(rights, "queue|get"),
                  [ITEM_BATCH] = jobs && allows_any(rights, "queue|batch"),
                  [ITEM_WORKFLOW] = runs,
                  [ITEM_STEP] = runs,
                  [ITEM_STEP_ATTEMPT] = runs,
                  [ITEM_EVENT] = runs,
                  [ITEM_SIGNAL] = runs,
                  [ITEM_SIGNAL_ID] = runs && allows_any(rights, "workflow|await"),
                  [ITEM_MAP_ITEM] = runs && allows_any(rights, "workflow|results"),
                  [ITEM_SCHEDULE] = allows_any(rights, "schedule|list") && allows_any(rights, "schedule|get"),
                  [ITEM_DUE] = allows_any(rights, "schedule|list") && allows_any(rights, "schedule|due")},
        .other_databases = allows_any(rights, "select"),
        .ttls = allows_any(rights, "ttl pttl"),
        .key_versions = allows_any(rights, "vget"),
        .locks = allows_any(rights, "lock|list") && allows_any(rights, "lock|info"),
        .versions = keys && allows_any(rights, "versions|keys") && allows_any(rights, "versions|list"),
        .rules = allows_any(rights, "versions|rules")};
    memcpy(s->rights, rights.base, rights.len);
}

bool scope_has_name(const struct scope *s, unsigned database, struct bytes name)
{
    return (database == 0 || s->other_databases) && user_may_read(bytes_at(s->rights, s->rights_len), name);
}

/* A rule also counts if it covers a pattern that the user may read. Unlike in VERSIONS RULES, a write-only pattern does
 * not count, because none of its keys are in the scope. */
bool scope_has_rule(const struct scope *s, const struct version_rule *rule)
{
    bool is_shown = scope_has_name(s, 0, rule->prefix) ||
                    user_has_pattern_under(bytes_at(s->rights, s->rights_len), ACCESS_READ, rule->prefix);
    return is_shown && s->rules && (rule->database == 0 || s->other_databases);
}

bool scope_trim_key(const struct scope *s, struct dump_key *key)
{
    if (!s->ttls)
        key->ttl_ms = key->expires_at_ms = 0;
    if (!s->key_versions)
        key->version = 0;
    return s->kinds[value_kind(key->type)] && scope_has_name(s, key->database, key->name);
}

static void hide(struct job_item *item, enum item_field field)
{
    item->has[field] = false;
    item->text[field].len = 0;
    item->number[field] = 0;
}

/* As in the replies of QUEUE GET and WORKFLOW GET. SCHEDULE GET always shows the schedule's queue. */
static void hide_links(const struct scope *s, struct job_item *item)
{
    /* The field with the other name, and a field that is hidden unless the user may read that name. */
    static const enum item_field links[][2] = {{FIELD_PARENT, FIELD_PARENT_POSITION},
                                               {FIELD_PARENT, FIELD_PARENT_INDEX},
                                               {FIELD_PARENT, FIELD_PARENT},
                                               {FIELD_RUN, FIELD_KEEPS_DELAY},
                                               {FIELD_RUN, FIELD_RUN},
                                               {FIELD_FORMER_QUEUE, FIELD_FORMER_QUEUE}};
    for (size_t i = 0; i < countof(links); i++)
        if (item->has[links[i][0]] && !scope_has_name(s, 0, item->text[links[i][0]]))
            hide(item, links[i][1]);
    if (item->kind == ITEM_SCHEDULE || !item->has[FIELD_QUEUE] || scope_has_name(s, 0, item->text[FIELD_QUEUE]))
        return;
    hide(item, FIELD_QUEUE);
    if (item->kind == ITEM_WORKFLOW) {
        hide(item, FIELD_ID);
        hide(item, FIELD_GROUP);
        hide(item, FIELD_JOB_CREATED_AT);
    }
}

/* Only writes return the payload of a waiting signal, the IDs of signals, and the claims of periods. No command returns
 * who has put a job. */
bool scope_trim_item(const struct scope *s, struct job_item *item)
{
    bool may_write = user_may_write(bytes_at(s->rights, s->rights_len), item->text[FIELD_NAME]);
    if (item->kind == ITEM_SIGNAL && !(may_write && s->items[ITEM_SIGNAL_ID])) {
        hide(item, FIELD_PAYLOAD);
        hide(item, FIELD_TYPE);
    }
    for (enum item_field field = FIELD_ACTION; item->kind == ITEM_JOB && field <= FIELD_DETAIL; field++)
        hide(item, field);
    hide_links(s, item);
    return s->items[item->kind] && scope_has_name(s, 0, item->text[FIELD_NAME]) &&
           (may_write || (item->kind != ITEM_SIGNAL_ID && item->kind != ITEM_DUE));
}
