/* omissions.c - the codes are part of the JSON output, and never change. */
#include "node/cli/import/omissions.h"
#include "node/cli/import/json_out.h"

static const struct {
    const char *code, *text;
} reasons[OMISSIONS] = {
    [OMIT_TYPE] = {"unsupported_type", "keys of an unsupported type"},
    [OMIT_FIELD_TTL] = {"field_ttl", "hashes with TTLs on fields"},
    [OMIT_LIMIT] = {"over_limit", "keys that exceed a limit"},
    [OMIT_LEASE] = {"lease", "keys with an etcd lease"},
    [OMIT_FLAGS] = {"consul_flags", "keys with Consul flags"},
    [OMIT_DENIED] = {"no_permission", "keys that the source's user may not read"},
    [OMIT_CHANGING] = {"changing", "keys that kept changing while they were read"},
    [OMIT_RATE_LIMIT] = {"rate_limit", "rate limits and circuit breakers"},
    [OMIT_EXISTS] = {"exists", "keys that already exist (use --replace to overwrite them)"},
    [OMIT_EXPIRED] = {"expired", "keys that expired before they were written"},
    [OMIT_DELETED] = {"deleted", "keys that were deleted or expired during the scan"},
    [OMIT_CONFLICT] = {"duplicate", "other values of repeated keys (the first is kept, or the last with --replace)"},
    [OMIT_EMPTY] = {"empty", "empty lists, hashes, sets and sorted sets"},
    [OMIT_RESERVED] = {"reserved_name", "temporary keys of an earlier restore or import"},
    [OMIT_DATABASE] = {"other_database", "keys in databases that were not selected"},
    [OMIT_FUNCTION] = {"function", "Redis function libraries"},
    [OMIT_EPHEMERAL] = {"ephemeral", "ephemeral keys, which end with their sessions"},
    [OMIT_JOBS] = {"jobs", "queues, workflows and schedules (--database selects only keys)"},
    [OMIT_PRODUCER_IDS] = {"producer_ids", "the IDs that streams remember for XADD IDMP"},
    [OMIT_LOCKS] = {"lock", "locks, which end with their sessions"},
    [OMIT_SCRIPTS] = {"script", "loaded scripts (only a full restore loads them)"},
    [OMIT_USERS] = {"user", "users (add them from a backup with 'holdfast restore FILE --only-users')"},
    [OMIT_USER_EXISTS] = {"user_exists", "users that already exist (use --replace to overwrite them)"},
    [OMIT_USER_SAME] = {"user_unchanged", "users that are already as in the backup"},
    [OMIT_USER_PREFIX] = {"user_outside_prefix", "users that are not limited to the prefix"},
    [OMIT_OWN_USER] = {"own_user", "the user that runs this command, which stays unchanged"},
    [OMIT_DEFAULT_USER] = {"default_user", "the password and rules of the default user, which stays unchanged"},
    [OMIT_OLD_PASSWORD] = {"old_password", "users' old passwords that a rotation was about to remove"},
    [OMIT_USER_HOSTS] = {"user_hosts", "users' lists of hosts (install their current bundles before a rotation)"},
    [OMIT_VERSIONS] = {"no_versions", "versions and version rules (--no-versions)"},
    [OMIT_VERSIONS_DENIED] = {"versions_no_permission", "versions and version rules, which need an administrator"},
    [OMIT_VERSIONS_REJECTED] = {"versions_rejected", "versions and version rules that the cluster rejected"},
    [OMIT_VERSIONS_OTHER_KEY] = {"versions_key_differs",
                                 "versions of keys that were skipped or have another value here"},
    [OMIT_VERSIONS_NOT_KEPT] = {"versions_not_kept", "versions that no rule here keeps, or whose keys have their own"},
    [OMIT_VERSION_SIZE] = {"versions_over_limit", "older versions of a key that exceed max_request_bytes or max_args"},
    [OMIT_VERSION_VALUE] = {"version_value_over_limit", "values of versions that exceed a limit"},
    [OMIT_RULE_EXISTS] = {"version_rule_exists", "version rules for prefixes that already have a rule, which stays"},
};

void omissions_add_count(struct omissions *o, enum omission reason, uint64_t n)
{
    o->rows[reason].n += n;
}

void omission_row_add_example(struct omission_row *row, struct bytes name)
{
    size_t len = name.len < OMISSION_EXAMPLE_BYTES_MAX ? name.len : OMISSION_EXAMPLE_BYTES_MAX;
    if (row->n_examples == OMISSION_EXAMPLES_MAX)
        return;
    for (size_t i = 0; i < row->n_examples; i++)
        if (bytes_equal(bytes_at(row->examples[i], row->lens[i]), bytes_at(name.base, len)))
            return;
    if (len > 0)
        memcpy(row->examples[row->n_examples], name.base, len);
    row->lens[row->n_examples++] = len;
}

void omissions_add_example(struct omissions *o, enum omission reason, struct bytes name)
{
    omission_row_add_example(&o->rows[reason], name);
}

void omissions_add(struct omissions *o, enum omission reason, struct bytes name)
{
    omissions_add_count(o, reason, 1);
    omissions_add_example(o, reason, name);
}

uint64_t omissions_skipped(const struct omissions *o)
{
    uint64_t n = 0;
    for (size_t i = 0; i <= OMIT_RATE_LIMIT; i++)
        n += o->rows[i].n;
    return n;
}

const char *omission_text(enum omission reason)
{
    return reasons[reason].text;
}

json_t *omissions_json(const struct omissions *o)
{
    json_t *all = json_array();
    for (size_t i = 0; i < OMISSIONS; i++) {
        const struct omission_row *row = &o->rows[i];
        if (row->n == 0)
            continue;
        json_t *examples = json_array();
        for (size_t k = 0; k < row->n_examples; k++)
            json_array_append_new(examples, json_out_bytes(bytes_at(row->examples[k], row->lens[k])));
        json_array_append_new(all, json_pack("{s:s, s:I, s:o}", "reason", reasons[i].code, "count", (json_int_t)row->n,
                                             "examples", examples));
    }
    return all;
}
