/* audience.c - a rule names a field by the keys that lead to it, without array indexes. The keys themselves are fixed
 * words in every panel. */
#include "node/server/web/audience.h"
#include "node/server/conn/login.h"
#include "node/server/conn/server.h"
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

constexpr size_t PATH_BYTES_MAX = 96;
constexpr unsigned FIXED_WORDS = 0;

static const struct rule {
    const char *path;
    unsigned needs;
} rules[] = {
    /* now.json */
    {".health.level", FIXED_WORDS},
    {".health.client_tls", FIXED_WORDS},
    {".health.peer_auth", FIXED_WORDS},
    {".health.login_required", FIXED_WORDS},
    {".health.summary", SEES_STATUS},
    {".health.problems", SEES_STATUS},
    {".health.notes", SEES_STATUS},
    {".health.next", SEES_STATUS},
    {".node.cluster", SEES_STATUS},
    {".members.address", SEES_STATUS},
    {".members.trouble", SEES_STATUS},
    {".members.says.holdfast_version", FIXED_WORDS},
    {".members.says.readyz", SEES_STATUS}, /* That of a 0.6 node can quote a path. */
    {".clients.top.id", FIXED_WORDS},
    {".clients.top.last", FIXED_WORDS},
    {".clients.top.waits", FIXED_WORDS},
    {".clients.top.address", SEES_CLIENTS},
    {".clients.top.name", SEES_CLIENTS},
    {".slow.command", FIXED_WORDS},
    {".slow.address", SEES_SLOW},
    {".slow.name", SEES_SLOW},
    {".locks.top.name", SEES_LOCKS},
    {".locks.top.holders.token", SEES_LOCKS},
    {".locks.top.holders.name", SEES_SESSIONS},
    {".locks.top.holders.owner", SEES_JOBS}, /* An owner can be the name of a run. */
    {".locks.top.waiters.token", SEES_LOCKS},
    {".locks.top.waiters.name", SEES_SESSIONS},
    {".locks.top.waiters.owner", SEES_JOBS},
    {".recent.columns", FIXED_WORDS},
    /* hour.json */
    {".columns", FIXED_WORDS},
    /* jobs.json */
    {".queues.top.name", SEES_JOBS},
    {".dead.queue.name", SEES_JOBS},
    {".dead.id", SEES_JOBS},
    {".dead.error", SEES_JOB_ERRORS},
    {".workflows.top.state", FIXED_WORDS},
    {".workflows.top.name", SEES_JOBS},
    {".workflows.top.error", SEES_JOB_ERRORS},
    {".workflows.top.steps.kind", FIXED_WORDS},
    {".workflows.top.steps.state", FIXED_WORDS},
    {".workflows.top.steps.name", SEES_JOBS},
    {".workflows.top.steps.key", SEES_JOBS},
    {".workflows.top.steps.lock", SEES_JOBS | SEES_LOCKS},
    {".schedules.top.obstacle", FIXED_WORDS},
    {".schedules.top.name", SEES_JOBS},
    {".schedules.top.cron", SEES_JOBS},
    {".schedules.top.zone", SEES_JOBS},
    {".schedules.top.queue", SEES_JOBS},
};

/* Error messages quote names, even those that the server writes. */
unsigned audience_of_visitors(const struct config *config)
{
    unsigned audience = config->page_lock_names ? SEES_LOCKS : 0;
    if (config->expose_job_names)
        audience |= SEES_JOBS | (config->expose_job_errors ? SEES_JOB_ERRORS : 0);
    return audience;
}

/* The documents cover all names, so a user who may read only some names gets those through commands instead. */
unsigned audience_of_user(const struct config *config, struct conn *c, bool may_browse)
{
    struct bytes rights = login_rights(c);
    unsigned audience = audience_of_visitors(config);
    if (rights_allow_any(rights, "info"))
        audience |= SEES_STATUS;
    if (rights_allow_any(rights, "client|list"))
        audience |= SEES_CLIENTS;
    if (rights_allow_any(rights, "slowlog|get"))
        audience |= SEES_SLOW;
    if (login_reads_all_keys(c) && rights_allow_any(rights, "session|list"))
        audience |= SEES_SESSIONS;
    if (login_reads_all_keys(c) && rights_allow_any(rights, "lock|list") && may_browse)
        audience |= SEES_LOCKS | SEES_JOBS;
    return audience;
}

static const struct rule *find_rule(const char *path)
{
    for (size_t i = 0; i < countof(rules); i++)
        if (strcmp(rules[i].path, path) == 0)
            return &rules[i];
    return nullptr;
}

/* Returns a new reference, or nullptr without memory. */
static json_t *copy_for(unsigned audience, json_t *json, const char *path, const struct rule *rule)
{
    if (!json_is_object(json) && !json_is_array(json)) {
        bool is_shown = rule != nullptr ? (rule->needs & ~audience) == 0 : !json_is_string(json);
        return is_shown ? json_incref(json) : json_null();
    }
    json_t *copy = json_is_array(json) ? json_array() : json_object(), *part;
    const char *key;
    int rc = 0;
    for (size_t i = 0; i < json_array_size(json); i++)
        rc |= json_array_append_new(copy, copy_for(audience, json_array_get(json, i), path, rule));
    json_object_foreach(json, key, part)
    {
        char inner[PATH_BYTES_MAX];
        snprintf(inner, sizeof inner, "%s.%s", path, key);
        rc |= json_object_set_new(copy, key, copy_for(audience, part, inner, find_rule(inner)));
    }
    if (rc == 0)
        return copy;
    json_decref(copy);
    return nullptr;
}

char *audience_text(unsigned audience, json_t *document)
{
    json_t *copy = document != nullptr ? copy_for(audience, document, "", nullptr) : nullptr;
    char *text = json_dumps(copy, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(4));
    json_decref(copy);
    return text;
}
