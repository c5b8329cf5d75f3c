/* loader_fill.c - the full restore. The keys go to databases that are not in use, which then take their places in one
 * atomic step (OP_STAGED). */
#include "node/cli/import/loader_internal.h"
#include "node/cli/transfer/cleanup.h"
#include "node/client/leader_conn.h"
#include "store/codec/level.h"
#include <inttypes.h>

#define BY_KEY "restore key by key with --prefix ''"
#define NOT_ATOMIC "the cluster's rules keep versions of too many of the keys for an atomic restore"

/* For each database, the replies of VERSIONS RULES. */
static const char rules_script[] = "local rules = {}\n"
                                   "for database = 0, 15 do\n"
                                   "  redis.call('SELECT', database)\n"
                                   "  rules[database + 1] = redis.call('VERSIONS', 'RULES')\n"
                                   "end\n"
                                   "return rules";

/* ---- The staging databases ---- */

/* *ret is nullptr if the user may not read the rules. */
static bool read_rules(struct loader *l, struct resp_value **ret)
{
    *ret = nullptr;
    ADD(l, "EVAL_RO", rules_script, "0");
    if (!loader_ask(l, false, 0) || l->reply->type != RESP_ARRAY || l->reply->n != DATABASES)
        return loader_ignore_refusal(l);
    *ret = l->reply;
    l->reply = nullptr;
    return true;
}

static bool keeps_versions(const struct resp_value *rules, unsigned database, struct bytes key)
{
    enum { AT_PREFIX = 1, AT_LAST = 3 };
    bool keeps = false;
    for (int64_t i = 0; i < rules->parts[database].n; i++) { /* A longer prefix comes later. */
        const struct resp_value *fields = rules->parts[database].parts[i].parts;
        if (bytes_have_prefix(key, bytes_at(fields[AT_PREFIX].bytes, fields[AT_PREFIX].len)))
            keeps = fields[AT_LAST].n > 0;
    }
    return keeps;
}

/* Prefers a database without rules, in which staged keys get no versions. Returns 0 if none is left. */
static unsigned find_spare(const bool is_taken[DATABASES], const struct resp_value *rules)
{
    unsigned spare = 0;
    for (unsigned i = DATABASES - 1; i > 0; i--) {
        if (!is_taken[i] && (rules == nullptr || rules->parts[i].n == 0))
            return i;
        if (!is_taken[i] && spare == 0)
            spare = i;
    }
    return spare;
}

static bool choose_places(struct loader *l, const struct resp_value *rules)
{
    bool is_taken[DATABASES];
    memcpy(is_taken, l->uses, sizeof is_taken);
    for (unsigned i = 0; i < DATABASES; i++) {
        if (!l->uses[i])
            continue;
        if ((l->places[i] = find_spare(is_taken, rules)) == 0)
            return job_fail(
                l->job, JOB_REFUSED,
                "the backup uses too many databases for an atomic restore (limit: %d): use 'holdfast recover', "
                "or " BY_KEY,
                DATABASES / 2);
        is_taken[l->places[i]] = true;
    }
    return true;
}

/* STAGED ADOPT adds a version for each key that a rule of its staging database covers. Below feature level 7, it also
 * does so for the rules of the target database. One command can add only so many versions. */
static bool can_adopt(struct loader *l, const struct resp_value *rules)
{
    struct record *r = &l->sink->record;
    unsigned targets[DATABASES];
    uint64_t n = 0, bytes = 0;
    if (rules == nullptr || !loader_rewind(l))
        return rules == nullptr;
    for (unsigned i = 0; i < DATABASES; i++)
        if (l->uses[i])
            targets[l->places[i]] = i;
    bool records_targets = l->level != 0 && l->level < LEVEL_SEVENTH;
    for (uint64_t i = 0; i < l->n; i++) {
        if (!loader_read_back(l, r))
            return false;
        struct bytes key = record_key(r);
        unsigned n_versions = keeps_versions(rules, r->database, key) +
                              (records_targets && keeps_versions(rules, targets[r->database], key));
        n += n_versions;
        bytes += n_versions * (VERSION_OVERHEAD_BYTES + key.len + (value_has_parts(r->type) ? key.len : r->pieces.len));
    }
    return (n <= VERSION_BULK_KEYS_MAX && (l->change_bytes_max == 0 || bytes <= (uint64_t)l->change_bytes_max)) ||
           job_fail(l->job, JOB_REFUSED, NOT_ATOMIC " (%" PRIu64 " keys with about %" PRIu64 " bytes): %s" BY_KEY, n,
                    bytes, records_targets ? "upgrade the cluster to feature level 7, or " : "");
}

static bool plan_staging(struct loader *l)
{
    struct resp_value *rules;
    bool ok = read_rules(l, &rules) && choose_places(l, rules) && can_adopt(l, rules);
    resp_value_free(rules);
    return ok;
}

/* ---- The restore ---- */

static bool is_empty(struct loader *l)
{
    uint64_t n;
    return loader_count_keys(l, false, &n) &&
           (n == 0 || job_fail(l->job, JOB_REFUSED,
                               "the cluster has %" PRIu64
                               " key%s, but a full restore requires an empty cluster. Select the keys to add "
                               "with --prefix, --match or --database; --prefix '' selects all keys%s",
                               n, n == 1 ? "" : "s", l->sink->put_user != NULL ? ", and --only-users none" : ""));
}

/* Clients may have chosen one of those databases: what they wrote is neither dropped nor moved unasked. */
static bool has_staged_at_most(struct loader *l, uint64_t n)
{
    uint64_t n_staged;
    return loader_count_keys(l, true, &n_staged) &&
           (n_staged <= n || job_fail(l->job, JOB_BUSY,
                                      "the staging databases, which are marked by the key " STAGED_KEY ", hold %" PRIu64
                                      " keys from an interrupted restore or from other clients: "
                                      "use --replace to delete all keys in those databases",
                                      n_staged - n));
}

static bool stage(struct loader *l)
{
    struct record *r = &l->sink->record;
    struct bytes source;
    char target[12];
    bool ok = true;
    for (size_t at = 0; ok && pieces_next(&l->scripts, &at, &source);) {
        ADD(l, "SCRIPT", "LOAD");
        loader_add(l, source);
        ok = loader_ask(l, true, 0);
    }
    for (unsigned i = 0; ok && i < DATABASES; i++) {
        snprintf(target, sizeof target, "%u", i);
        record_begin(r, l->places[i], bytes_of_text(STAGED_KEY), VALUE_RAW, 0);
        pieces_add(&r->pieces, bytes_of_text(target));
        ok = !l->uses[i] || loader_write_one(l, r);
    }
    return ok && loader_write_all(l);
}

static bool adopt(struct loader *l)
{
    int64_t staged = 0;
    for (unsigned i = 0; i < DATABASES; i++)
        staged += l->uses[i];
    cleanup_set_message("the restore may be partial: if the cluster has the keys, run it again with --prefix '', and "
                        "otherwise with --replace");
    ADD(l, "GUARD", LOADER_NAME, l->token, "STAGED", "ADOPT");
    if (!loader_ask(l, true, 0)) {
        if (l->reply == NULL || !leader_conn_reply_is(l->reply, "TOOLARGE"))
            return false;
        l->job->fault = JOB_FINE;
        return job_fail(l->job, JOB_REFUSED, NOT_ATOMIC ": " BY_KEY);
    }
    return (l->reply->type == RESP_INT && l->reply->n == staged) ||
           job_fail(l->job, JOB_REFUSED,
                    "other clients wrote keys during the restore: stop those clients, or merge the "
                    "backup with --prefix ''");
}

bool loader_fill(struct loader *l)
{
    if (!(l->is_dry || loader_take_lock(l)) || !is_empty(l) || !plan_staging(l))
        return false;
    if (!loader_jobs_end(l) || (!l->replaces && !(has_staged_at_most(l, 0) && loader_jobs_check_empty(l))))
        return false;
    if (!loader_versions_plan(l))
        return false;
    if (l->is_dry)
        return true;
    if (!loader_settings_write(l, SETTING_BEFORE_DATA))
        return false;
    l->is_staging = true;
    cleanup_set_message("the restore is partial: its keys are staged, but not in place; run it again with --replace");
    l->has_filled = loader_reset_staged(l, l->revision) && stage(l) && has_staged_at_most(l, l->n_written) && adopt(l);
    l->n_written = l->has_filled ? l->n - l->n_expired : 0;
    if (!l->has_filled) {
        if (l->job->fault == JOB_REFUSED)
            loader_reset_staged(l, 0);
        return false;
    }
    l->retry_options = " with --prefix ''";
    return loader_versions_write_rules(l) && loader_jobs_write(l, true) && loader_versions_write(l) &&
           loader_settings_write(l, SETTING_AFTER_DATA);
}
